// Derives the password and the login of a repository from the customer's key, as the command line does.
"use strict";
const setup = $("#backups");

// The name that a store has just admitted waits in this tab. If it came in the URL, a link could ask for the password of another app.
function chooseName() {
  const slot = `repository ${setup.dataset.id}`;
  if (!(setup.dataset.admitted && sessionStorage[slot])) sessionStorage[slot] = setup.dataset.repository;
  return sessionStorage[slot];
}

async function review() {
  if (!canSign) throw new Error("Browsers can use your key only over https:// or on the server's own machine. Use a terminal.");
  const seed = await findSeed(setup.dataset.key);
  if (!seed) {
    $("#add-key").hidden = false;
    $("#seed").focus();
    return;
  }
  const repository = chooseName();
  const fields = {repository, password: await derive(seed, `backup password ${repository}`), login: await derive(seed, `backup login ${repository}`)};
  const addFields = event => Object.entries(fields).forEach(([name, value]) => event.formData.set(name, value));
  setup.addEventListener("formdata", addFields, {once: true});  // so they are never in the page
  setup.submit();
}

async function saveKey() {
  await store(await readSeed(), setup.dataset.name, setup.dataset.key);
  $("#add-key").reset();
  await review();
}

on(setup, review);
on($("#add-key"), saveKey);
