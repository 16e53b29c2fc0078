// Shows the log and the usage of a service. Its node sends them through the server, as docs/internals/mailbox.md describes.
"use strict";

const ASK_INTERVAL = 3000;  // milliseconds
const RETRY_INTERVAL = 15000;  // milliseconds
const ANSWER_TIMEOUT = 20;  // seconds
const GRANT_LIFETIME = 600;  // seconds
const MAX_LINES = 1000;
const DAY = 86400;  // seconds
const utf8 = text => new TextEncoder().encode(text);

// Sign a grant with a fresh key, and return the answer of the node.
async function askNode({node, nodeKey, gwid}, signingKey, wanted) {
  const {publicKey, privateKey} = await crypto.subtle.generateKey("X25519", false, ["deriveBits"]);
  const key = hex(await crypto.subtle.exportKey("raw", publicKey));
  const grant = JSON.stringify({node_id: node, gwid, key, ...wanted});
  const signature = await signed(signingKey, `tfgrid.tools/1 grant\n${grant}`);
  const reply = await send("POST", "questions", {grant, signature, wait: ANSWER_TIMEOUT}, "The server refuses: ");
  if (reply.refusal) throw new Error(`The node refuses: ${reply.refusal}.`);
  if (!reply.answer) throw new Error("The node does not answer. This page keeps asking.");
  const verifyingKey = await crypto.subtle.importKey("raw", bytes(nodeKey), "Ed25519", false, ["verify"]);
  const message = utf8(`tfgrid.tools/1 answer\n${grant}\n${reply.answer}`);
  const isSigned = reply.signature && await crypto.subtle.verify("Ed25519", verifyingKey, bytes(reply.signature), message);
  if (!isSigned) throw new Error("The answer is not shown, because the node has not signed it.");
  return decryptAnswer(privateKey, Uint8Array.from(atob(reply.answer), each => each.charCodeAt()));
}

async function decryptAnswer(privateKey, sealed) {
  const salt = sealed.slice(0, 32);
  const sender = await crypto.subtle.importKey("raw", salt, "X25519", false, []);
  const shared = await crypto.subtle.deriveBits({name: "X25519", public: sender}, privateKey, 256);
  const secret = await crypto.subtle.importKey("raw", shared, "HKDF", false, ["deriveKey"]);
  const derivation = {name: "HKDF", hash: "SHA-256", salt, info: utf8("tfgrid.tools/1")};
  const key = await crypto.subtle.deriveKey(derivation, secret, {name: "AES-GCM", length: 256}, false, ["decrypt"]);
  const plain = await crypto.subtle.decrypt({name: "AES-GCM", iv: new Uint8Array(12)}, key, sealed.slice(32));
  return JSON.parse(new TextDecoder().decode(plain));
}

function createLine([time, text]) {
  const stamp = document.createElement("span");
  stamp.className = "soft";
  stamp.textContent = formatMoment(new Date(time));
  const content = document.createElement("bdi");
  content.textContent = text;
  const line = document.createElement("div");
  line.dataset.time = time;
  line.append(stamp, " ", content);
  return line;
}

// Add new lines. The node repeats those of the last moment, which may have grown.
function showLines(list, log) {
  const isAtEnd = list.scrollHeight - list.scrollTop - list.clientHeight < 8;
  if (log.is_cut) list.replaceChildren();
  while (log.lines.length && list.lastChild?.dataset.time === log.lines[0][0]) list.lastChild.remove();
  list.append(...log.lines.map(createLine));
  while (list.children.length > MAX_LINES) list.firstChild.remove();
  if (isAtEnd) list.scrollTop = list.scrollHeight;
}

// The box of one service. It asks for as long as it is in the page.
class LiveLog {
  constructor(box) {
    this.box = box;
    this.list = $(".lines", box);
    this.pause = $("button", box);
    this.clockOffset = box.dataset.now - Date.now() / 1000;  // the clock of this device can be wrong
    this.version = "";
    this.samples = [];
    this.isPaused = false;
    this.pause.onclick = () => {
      this.isPaused = !this.isPaused;
      this.pause.textContent = this.isPaused ? "Resume" : "Pause";
    };
  }

  async start() {
    if (!canSign) return this.tell("This page can show the log only over https://.");
    this.key = await keyOf(this.box.dataset.customerKey).catch(() => null);
    if (!this.key) {
      $(".keyless", this.box).hidden = false;
      return;
    }
    this.tell("Asking the node…");
    while (this.box.isConnected) {
      let delay = ASK_INTERVAL;
      try {
        if (!document.hidden && !this.isPaused) await this.update();
      } catch (error) {
        this.tell(error.name === "NotSupportedError" ? "This browser cannot decrypt the log. Update it, or use a terminal." : explain(error));
        if (error.status) delay = RETRY_INTERVAL;
      }
      await new Promise(resolve => setTimeout(resolve, delay));
    }
  }

  async update() {
    const answer = await askNode(this.box.dataset, this.key, {
      expires: Math.floor(Date.now() / 1000 + this.clockOffset) + GRANT_LIFETIME,
      lines_since: this.list.lastChild?.dataset.time,
      log_version: this.version,
      samples_after: this.samples.at(-1)?.time,
    });
    if (this.isPaused || !this.box.isConnected) return;
    $(".answer", this.box).hidden = false;
    if (answer.log) {
      showLines(this.list, answer.log);
      this.version = answer.log.version;
    }
    this.samples.push(...answer.samples.map(([time, memory, millicores]) => ({time, memory, millicores})));
    this.samples = this.samples.filter(each => each.time >= answer.now - DAY);
    const exits = this.box.parentElement.dataset.exits.split(" ").map(Number);  // updates of the page leave the box alone
    for (const figure of $$("figure", this.box)) drawPlot(figure, this.samples, answer, exits);
    this.tell(this.list.lastChild ? "" : "The log is empty.");
  }

  tell(text) {
    const status = $("[role=status]", this.box);
    if (status.textContent !== text) status.textContent = text;  // screen readers announce each change
  }
}

function startLog() {
  const box = $(".log");
  if (!box || box.liveLog) return;
  box.liveLog = new LiveLog(box);
  box.liveLog.start();
}
addEventListener("page", startLog);
startLog();
