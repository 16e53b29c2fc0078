// Signs reservations and deposits with a key of this browser.
"use strict";
const form = $("#sign");

// On the page of a reservation, let the button name and lead to the signer whose key this browser has.
async function nameSigner() {
  for (const link of $$("a[data-key]"))
    if (link.dataset.key && await keyOf(link.dataset.key) && !link.parentNode.firstElementChild.hidden) {
      link.parentNode.firstElementChild.hidden = true;
      link.hidden = false;
    }
}

async function prepare() {
  const key = canSign && await keyOf(form.dataset.key);
  form.hidden = !key;
  $("#add-key").hidden = !!key || !canSign;
  if (canSign) return;
  $("#problem").textContent = "Browsers can sign only over https:// or on the server's own machine. Use a terminal.";
  $("#terminal").open = true;
}

const jsonIn = text => new TextDecoder().decode(bytes(text)).replace(/^.*\n/, "");  // a text to sign, without its first line

// Register an order as it is shown, and put its number into the text to sign. If this is repeated, the server finds the first one.
async function register({bytes: text, tid, token, key}) {
  const shown = new TextDecoder().decode(bytes(text)), json = jsonIn(text);
  const order = () => send("POST", "reservations", {customer_tid: +tid, json}, "Nothing was ordered: ", {"idempotency-key": token});
  const {id} = await order().catch(async error => {
    if (error.status !== 401 && error.status !== 403) throw error;
    await logIn(key, tid);  // the session has ended since the page was made
    return order();
  });
  if ($("#access")) localStorage[`order ${id}`] = decodeURIComponent($("#access").href.split(",")[1]);  // for the page of the order
  Object.assign(form.dataset, {id, bytes: hex(new TextEncoder().encode(shown.replace(" 0 ", ` ${id} `)))});
}

// The signature names the request or the revision that the page shows. If that no longer waits, it would buy nothing, so the signer reads first.
async function checkRequest({id, requests, revision, key, tid}) {
  const found = await send("GET", `reservations/${id}`, undefined, "Nothing was signed: ").catch(error => {
    if (error.status !== 401 && error.status !== 403) throw error;
    return logIn(key, tid).then(() => send("GET", `reservations/${id}`));  // the session has ended since the page was made
  });
  const {status} = found;
  if (revision ? status.waiting === +revision : status.requests === +requests) return;
  form.hidden = true;
  $("#again").hidden = false;
  let why = "the customer has replaced the request";
  if (revision) {
    const latest = status.waiting || status.revision;
    why = latest > +revision ? `revision ${latest} has replaced revision ${revision}`
      : latest === +revision ? `others have signed revision ${revision}` : `revision ${revision} was declined or withdrawn`;
  }
  throw new Error(`Nothing was signed: ${why} since you opened this page.`);
}

// Agree to the renewals of a new order. This comes before its own signature, so that a failure starts nothing.
async function signRenewals({id, tid, key, bytes: text}, until) {
  const number = form.dataset.renewals = +(form.dataset.renewals ?? 0) + 1;
  const message = new TextEncoder().encode(`tfgrid.workloads/2 renew ${id} ${tid} ${number} ${until}\n${jsonIn(text)}`);
  const signature = hex(await crypto.subtle.sign("Ed25519", await keyOf(key), message));
  await send("PUT", `reservations/${id}/signatures/renew/${tid}`, {signature, number, until}, "Nothing was signed: ");
}

async function sign() {
  if (form.dataset.requests || form.dataset.waits) await checkRequest(form.dataset);
  if (form.dataset.id === "0") await register(form.dataset);
  const renew = $("#renew");
  if (renew?.checked || form.dataset.renewals) await signRenewals(form.dataset, renew.checked ? +renew.value : 0);
  const {id, purpose, tid, until, revision, key, bytes: text} = form.dataset;
  const signature = hex(await crypto.subtle.sign("Ed25519", await keyOf(key), bytes(text)));
  const inPath = revision && purpose !== "decline", about = +until ? {until: +until} : revision && !inPath ? {revision: +revision} : {};
  if (form.dataset.consent) about.number = +form.dataset.consent;
  const proposal = $("#proposal");  // the customer's own change is sent with its text
  if (proposal) await send("POST", `reservations/${id}/revisions`, {json: jsonIn(text), signature}, "Nothing was signed: ");
  else await send("PUT", `reservations/${id}${inPath ? `/revisions/${revision}` : ""}/signatures/${purpose}/${tid}`, {signature, ...about, ...Object.fromEntries(new FormData(form))}, "Nothing was signed: ");
  location.replace(root + (proposal?.dataset.next ?? `reservations/${id}`));  // the back button does not lead here
  return new Promise(() => {});  // meanwhile, the button stays off
}

async function signDeposit() {
  const {key, bytes: text, statement} = form.dataset;
  const signature = hex(await crypto.subtle.sign("Ed25519", await keyOf(key), bytes(text)));
  const {counted} = await send("POST", "deposits", {json: jsonIn(text), signature}, "Nothing was counted: ");
  if (!counted) throw new Error("This has counted already, so the balance stays as it is.");
  location.replace(root + statement);
  return new Promise(() => {});
}

// Store the signer's key.
async function save() {
  await store(await readSeed(), form.dataset.name, form.dataset.key);
  $("#add-key").reset();
  await prepare();
  $(".said, #differs").focus();  // not the button, as Enter may be pressed twice
}

// For the Back button: see order.js. Secrets are encrypted in these fields.
if ($("form#terminal [name=token]") && sessionStorage.draft) {
  const fields = [...new FormData($("form#terminal"))].filter(([name]) => name !== "json" && name !== "token");
  sessionStorage[sessionStorage.draft] = JSON.stringify(fields);
}

if (form) {
  on(form, form.dataset.statement ? signDeposit : sign);
  on($("#add-key"), save);
  prepare();
} else if (canSign) {
  addEventListener("page", nameSigner);
  nameSigner();
}
