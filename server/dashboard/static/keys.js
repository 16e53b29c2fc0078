// The keys in this browser: people join with a new one, log in with it, and take it to other devices.
"use strict";
const hex = bytes => [...new Uint8Array(bytes)].map(each => each.toString(16).padStart(2, "0")).join("");
const bytes = text => new Uint8Array(text.match(/../g).map(each => parseInt(each, 16)));
const unpacked = text => hex(Uint8Array.from(atob(text.replace(/-/g, "+").replace(/_/g, "/")), each => each.charCodeAt()));
const PKCS8 = "302e020100300506032b657004220420";  // the header before the seed of an Ed25519 key
const result = request => new Promise((found, failed) => { request.onsuccess = () => found(request.result); request.onerror = () => failed(request.error); });
const imported = seed => crypto.subtle.importKey("pkcs8", bytes(PKCS8 + seed), "Ed25519", false, ["sign"]);
const canSign = isSecureContext && !!crypto.subtle;
const hasInvitation = !!$("#accept") && location.hash.startsWith("#inv");  // then invitation.js takes over, also if the link is cut off
const newSeed = () => hex(crypto.getRandomValues(new Uint8Array(32)));

// The keys stored in this browser, by public key: {seed, of, isNew}, where `of` is the name of its owner. A key is new until its file was saved.
// Firefox 129 cannot store a CryptoKey of Ed25519. Older entries have one, as {key, of} or by itself.
async function keys(mode, operation) {
  const opening = indexedDB.open("workloadmanager", 1);
  opening.onupgradeneeded = () => opening.result.createObjectStore("keys");
  return result(operation((await result(opening)).transaction("keys", mode).objectStore("keys")));
}
async function keyOf(name) {
  const found = await keys("readonly", store => store.get(name));
  return found?.seed ? imported(found.seed) : found?.key ?? found;
}
const staticFile = name => $("link[rel=stylesheet]").href.replace("page.css", name);
const library = file => import(staticFile(file));
const signed = async (key, text) => hex(await crypto.subtle.sign("Ed25519", key, new TextEncoder().encode(text)));

async function findSeed(name) {
  const found = await keys("readonly", all => all.get(name));
  return found?.seed;
}

// Return a secret for one purpose. It reveals nothing of the key.
async function derive(seed, purpose) {
  const key = await crypto.subtle.importKey("raw", bytes(seed), {name: "HMAC", hash: "SHA-256"}, false, ["sign"]);
  return hex(await crypto.subtle.sign("HMAC", key, new TextEncoder().encode(`workloadmanager/1 ${purpose}`)));
}

const NO_ANSWER = "The server does not answer. Try again in a moment.";
const REASONS = {NotSupportedError: "This browser cannot sign with Ed25519. Use a terminal.", TypeError: NO_ANSWER, SyntaxError: NO_ANSWER, NotAllowedError: "The camera cannot be used here."};  // as fetch() and json() fail
const explain = error => REASONS[error.name] || error.message;

// Do something once at a time, and say why that failed.
async function attempt(button, act) {
  button.disabled = true;
  $("#problem").textContent = "";
  try { await act(); } catch (error) { $("#problem").textContent = explain(error); }
  button.disabled = false;
}
const on = (form, act) => form?.addEventListener("submit", event => { event.preventDefault(); attempt($("button.first", form) ?? $("button", form), act); });

const PATH = /(^|; |\n)(?:json|[a-z]+[._[][\w.[\]]*): /g;  // of a field in a request, which no form shows
async function send(method, path, body, but = "", more = {}) {
  const reply = await fetch(`${root}api/v2/${path}`, {method, headers: {"content-type": "application/json", ...more}, body: JSON.stringify(body)});
  const answer = await reply.json();
  if (!reply.ok) throw Object.assign(new Error(`${but}${answer.detail.replace(PATH, "$1")}.`), {status: reply.status});
  return answer;
}

// Read a key from a link, the content of a key file, or its 64 digits.
function parsed(text) {
  const link = new URLSearchParams(text.split("#")[1]);
  let file = {};
  try { if (text.trim().startsWith("{")) file = JSON.parse(text); }
  catch { throw new Error("This key file is cut off or damaged. Choose another copy of it."); }
  return {seed: link.get("key") || file.seed || text.trim(), of: link.get("name") || file.name || "", lock: file.lock};
}

// Return the seed of the key in the form. A file with a passphrase needs that too, and gets a field for it.
async function readSeed() {
  const {seed, lock} = parsed($("#seed").value);
  const passphrase = $("#passphrase");
  passphrase.parentElement.hidden = !lock;
  if (!lock) return seed;
  passphrase.focus();
  if (!passphrase.value) throw new Error("This key file has a passphrase. Type it, and send the form again.");
  const worker = new Worker(staticFile("unlock.js"));
  const opened = await new Promise((resolve, reject) => {
    worker.onmessage = event => resolve(event.data);
    worker.onerror = () => reject(new Error("This browser cannot open that file. Scan the key instead."));
    worker.postMessage({lock, passphrase: passphrase.value});
  }).finally(() => worker.terminate());
  passphrase.value = "";
  if (!opened) throw new Error("This is not the passphrase of that key file.");
  return hex(opened);
}

async function publicKeyOf(seed) {
  const {getPublicKeyAsync} = await library("noble-ed25519-3.3.0.mjs");  // not every browser finds it from a seed
  return hex(await getPublicKeyAsync(bytes(seed)));
}

// Store a key, and return its public half. Its owner can be known already.
async function store(seed, of, owner = "", isNew = false) {
  if (!/^[0-9a-f]{64}$/i.test(seed)) throw new Error("A key has 64 letters and digits: 0 to 9, and a to f.");
  await imported(seed);  // a browser that cannot sign keeps no key
  const name = await publicKeyOf(seed);
  if (owner && owner !== name) throw new Error("This is the key of somebody else.");
  await keys("readwrite", all => all.put({seed: seed.toLowerCase(), of: of.replace(/[\u2068\u2069]/g, ""), isNew}, name));
  navigator.storage?.persist?.().catch(() => {});  // Firefox asks, and nothing waits for the answer
  return name;
}

async function logIn(name, of) {
  const {challenge, role, origin} = await send("POST", "session/challenge", {role: `user:${of}`});
  const signature = await signed(await keyOf(name), `tfgrid.http/1 login ${role} ${origin}\n${challenge}`);
  try { await send("POST", "session", {role, challenge, signature}); } catch (error) {
    throw error.status === 403 || error.status === 401 ? new Error(`This is not the key of ${of}.`) : error;
  }
}

// Leave the login page: with the form that was sent after its session had ended, if there is one.
const goOn = () => $("#typed") ? $("#typed").submit() : location.assign($("#enter").dataset.next);

// Make a key for a new name, and add both to the phonebook.
async function join(of) {
  join.seed ||= newSeed();  // the same after a lost reply, as the name may be taken by now
  const name = await store(join.seed, of, "", true), json = JSON.stringify({name: of, pubkey: name});
  try {
    await send("POST", "users", {json, signature: await signed(await keyOf(name), `tfgrid.phonebook/1 register\n${json}`)});
  } catch (error) {
    if (error.status) await keys("readwrite", all => all.delete(name));  // it was refused
    if (error.status !== 409) throw error;
    Object.assign($("#lost"), {hidden: false, open: true});
    if ($("#more")) $("#more").open = true;
    throw new Error("Somebody has this name already. Is it you? Log in with your key file. If not, choose another name.");
  }
  await askToSave(name, of);
}

// The last step of joining: only saving the file of a new key logs in.
async function askToSave(name, of) {
  const save = $("#shown a[download]");
  save.onclick = () => { attempt(save, async () => {
    const {seed} = await keys("readonly", all => all.get(name));
    await logIn(name, of);
    await keys("readwrite", all => all.put({seed, of}, name));
    save.classList.remove("first");
    for (const each of $$("[data-saved]")) each.hidden = false;
    $("a[data-saved]").classList.add("first");
    $("a[data-saved]").focus();
  }); };
  $("#enter").hidden = $("#lost").hidden = true;
  await show(name);
}

// Show a key as a code for another device, and offer its file.
async function show(name) {
  const {key, of, seed = unpacked((await crypto.subtle.exportKey("jwk", key)).d)} = await keys("readonly", all => all.get(name));
  const file = {format: "workloadmanager-key/1", name: of, public_key: name, created: Math.floor(Date.now() / 1000), seed};
  const save = $("#shown a[download]");
  save.href = URL.createObjectURL(new Blob([JSON.stringify(file)]));
  save.download = `${of}.key`;
  $("#shown strong").textContent = of;
  await draw($("#shown canvas"), `${location.origin}${root}login#${new URLSearchParams({key: seed, name: of})}`);
  $("#shown").hidden = false;
  $("#shown").focus();
}

async function draw(canvas, text) {
  const {generate} = await library("lean-qr-2.7.4.mjs");
  generate(text).toCanvas(canvas, {off: [255, 255, 255]});
}

// Fill in the form for a key from a file, or with the camera, where the browser can read codes.
function fill(text) {
  const {seed, of} = parsed(text), form = $("#add-key");
  form.seed.value = seed;
  if (form.of) form.of.value ||= of;
  form.requestSubmit();
}

async function scan() {
  const video = $("#add-key video"), stream = await navigator.mediaDevices.getUserMedia({video: {facingMode: "environment"}});
  video.srcObject = stream;
  video.hidden = false;
  await video.play();
  const detector = new BarcodeDetector({formats: ["qr_code"]});
  let found = [];
  while (!found.length) {
    await new Promise(requestAnimationFrame);
    found = await detector.detect(video);
  }
  stream.getTracks().forEach(track => track.stop());
  video.hidden = true;
  fill(found[0].rawValue);
}

// List the keys, each with buttons: to log in with it, or to show and to remove it.
async function list() {
  const names = await keys("readonly", all => all.getAllKeys()), found = await keys("readonly", all => all.getAll());
  const lines = names.map((name, index) => [name, found[index]]).filter(([, {of}]) => of || !$("#enter"));
  $("#keys").hidden = !lines.length;
  $("#keys ul").replaceChildren(...lines.map(([name, {seed, key, isNew, of = `${name.slice(0, 16)}…`}]) => {
    const line = document.createElement("li"), acts = {};
    if ($("#enter")) acts["Log in"] = async () => { if (isNew) return askToSave(name, of); await logIn(name, of); goOn(); };
    else {
      if (seed || key?.extractable) acts["Show…"] = () => show(name);
      acts.Remove = async () => {
        if (!confirm(`Remove the key of ${of}? Without its file, or another device that has it, it is lost.`)) return;
        await keys("readwrite", all => all.delete(name));
        for (const each of Object.keys(localStorage)) if (/^(order |tunnel)/.test(each)) delete localStorage[each];
        $("#shown").hidden = true;
        await list();
      };
    }
    line.append(of, ...Object.entries(acts).map(([label, act]) => {
      const button = document.createElement("button");
      button.textContent = label;
      button.className = $("#enter") && !$("#more[open]") ? "first" : "";
      button.setAttribute("aria-label", `${label} ${$("#enter") ? "as" : "the key of"} ${of}`);
      button.onclick = () => attempt(button, act);
      return button;
    }));
    return line;
  }));
  return lines.length;
}

// When somebody orders, let the server know only the public half of the key that connects this browser's device.
async function keepTunnel() {
  const box = $("[type=checkbox][name=connect]"), file = $("#access"), base64 = text => `${text.replace(/-/g, "+").replace(/_/g, "/")}=`;
  if (box && !localStorage.tunnel) {
    const {d, x} = await crypto.subtle.exportKey("jwk", (await crypto.subtle.generateKey("X25519", true, ["deriveBits"])).privateKey);
    localStorage.tunnel = `${base64(x)} ${base64(d)}`;
  }
  const [known, secret] = (localStorage.tunnel || "").split(" ");
  if (box && known) box.value = known;
  if (file) file.href = file.href.replace(encodeURIComponent("PrivateKey = \n"), encodeURIComponent(`PrivateKey = ${secret}\n`));
}
const offer = () => canSign && keepTunnel().catch(() => {});  // for older browsers, the server makes the key and forgets it
addEventListener("page", offer);
offer();

async function offerLogin() {
  const number = await list();
  const form = $("#add-key"), more = $("#more");
  if ($("#join")) {
    $("#join").hidden = false;
    $("#join button").classList.toggle("first", !number);
  }
  on($("#join"), () => join($("#name").value.trim()));
  if (!form) return;  // the front page
  more.hidden = form.hidden = false;
  $("[method=post] .first").classList.toggle("first", !number && !$("#join") && !more.open);
  on(form, async () => { const of = form.of.value.trim(); await logIn(await store(await readSeed(), of), of); goOn(); });
  if (!location.hash || hasInvitation) return;
  const {seed, of} = parsed(location.hash);  // nobody is logged in without a click, as the link may be that of somebody else
  history.replaceState(null, "", location.pathname + location.search);
  more.open = true;
  [form.seed.value, form.of.value] = [seed, of];
  $("button.first", form).focus();
}

// The link that serve prints.
function logInAsGuest() {
  const secret = location.hash.slice("#secret=".length);
  history.replaceState(null, "", location.pathname + location.search);
  $("#secret").value = secret;
  $("#by-secret form").submit();
}

if ($("#by-secret") && location.hash.startsWith("#secret=")) logInAsGuest();
else if (canSign && $("#enter")) {
  if (!hasInvitation) offerLogin();
}
else if ($("#enter")) {
  if ($("#by-secret")) $("#by-secret").open = true;
  if ($("#insecure")) $("#insecure").hidden = false;
}
else if (canSign && $("#keys")) list();
if (canSign && $("#add-key")) {
  const scanning = $("#scan"), file = $("#add-key [type=file]");
  scanning.hidden = !window.BarcodeDetector;
  scanning.onclick = () => attempt(scanning, scan);
  file.onchange = () => attempt(file, async () => fill(await file.files[0].text()));
}
