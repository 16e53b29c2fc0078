// Accepts the invitation in the address of the login page, with a new key or with one that its user has.
"use strict";
const DAMAGED = "This link is damaged. Copy all of it again: it ends with #invitation= and 64 letters and digits.";
const quoteForShell = text => /^[\w.-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;

// Return the invited user with the invitation's own key. Mail programs add spaces and punctuation to links.
async function readInvitation() {
  const found = /^#invitation=([0-9a-f]{64})\W*$/i.exec(unescape(location.hash).replace(/\s/g, ""));
  if (!found) throw new Error(DAMAGED);
  const signer = await imported(found[1]);
  const path = `invitations/${await publicKeyOf(found[1])}`;
  return {...await send("GET", path, undefined, "This link does not work: "), signer, path};
}

// Return the public half of a user's key in this browser: from an earlier server, or from an attempt that failed.
async function findStoredKey(user) {
  const publicKeys = await keys("readonly", all => all.getAllKeys());
  const entries = await keys("readonly", all => all.getAll());
  return publicKeys.find((_, index) => entries[index].of === user);
}

// The key is stored before the server hears of it, and stays whatever the server answers.
async function acceptInvitation({name, signer, path}, publicKey) {
  const {isNew} = await keys("readonly", all => all.get(publicKey));
  const signature = await signed(signer, `tfgrid.phonebook/1 accept\n${publicKey}`);
  await send("POST", `${path}/accept`, {public_key: publicKey, signature}, "It was not accepted: ");
  if (isNew) {
    await askToSave(publicKey, name);
  } else {
    await logIn(publicKey, name);
    $("#enter").hidden = true;
    $("#accepted").hidden = false;
    $("#accepted a").focus();
  }
  history.replaceState(null, "", location.pathname + location.search);
  $("#purpose").textContent = `You have joined as ${name}.`;
  showCommands(name);
}

function showCommands(name) {
  const user = quoteForShell(name);
  const address = location.origin + root.slice(0, -1);
  $("#commands pre").textContent = [
    `workloadmanager key import ${user} ${quoteForShell(`${name}.key`)}`,
    `workloadmanager login ${address} --user ${user} --key ${user}`,
  ].join("\n");
  $("#commands").hidden = false;
}

// Offer to accept. That takes a click, as mail scanners open links, too.
async function offerInvitation(invitation) {
  const {name} = invitation;
  const findKey = async () => invitation.public_key || findStoredKey(name);
  const form = $("#add-key");
  $("#purpose").textContent = `You are invited as ${name}.`;
  if (await findKey()) $("#accept p").textContent = `This browser has a key of ${name} already, and uses that one.`;
  $("#more summary").textContent = "Use a key that you have";
  $("button.first", form).textContent = "Accept with this key";
  form.of.value = name;
  form.of.readOnly = true;
  for (const element of $$("#by-secret, #lost")) element.hidden = true;
  for (const element of $$("#accept, #more, #add-key")) element.hidden = false;
  $("#more").ontoggle = () => { $("#accept").hidden = $("#more").open; };
  on($("#accept"), async () => acceptInvitation(invitation, await findKey() || await store(newSeed(), name, "", true)));
  on(form, async () => acceptInvitation(invitation, await store(await readSeed(), name)));
}

async function openInvitation() {
  const invitation = await readInvitation();
  if (!invitation.public_key || await keyOf(invitation.public_key)) return offerInvitation(invitation);
  $("#more").open = true;
  $("#of").value = invitation.name;
  throw new Error(
    "This invitation was used already. If that was you, log in with your key. In a terminal, " +
    `“workloadmanager key export ${quoteForShell(invitation.name)} - --plain” prints it. If not, tell the operator at once.`);
}

async function refuseInvitation(error) {
  $("#by-secret").open = false;
  $("#enter").before($("#problem"));
  if (canSign) await offerLogin();
  $("#problem").textContent = explain(error);
}

addEventListener("hashchange", () => location.reload());  // a link was pasted while this page was open
if (hasInvitation && canSign) openInvitation().catch(refuseInvitation);
else if (hasInvitation) refuseInvitation(new Error("An invitation needs an address that begins with https://. Use a terminal: workloadmanager login 'LINK'"));
