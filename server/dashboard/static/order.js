// Puts a Compose file of this device into a form, and fills in what the server suggests for an order.
"use strict";
const MAX_BYTES = 256 * 1024;  // the server's limit

function offerUpload() {
  const button = $("#upload");
  if (!button) return;
  button.hidden = false;
  $("input", button).onchange = async ({target}) => {
    const [file] = target.files;
    if (!file) return;
    if (file.size > MAX_BYTES) return say(`This file is larger than ${MAX_BYTES / 1024} KiB, the limit for a Compose file.`);
    const content = new Uint8Array(await file.arrayBuffer());
    $("#file").value = new TextDecoder({255: "utf-16le", 254: "utf-16be"}[content[0]] ?? "utf-8").decode(content);
    target.value = "";  // so that the same file can be chosen again
    htmx.trigger("body", "prices");
  };
}
addEventListener("page", offerUpload);
offerUpload();

// With this secret, the server recognises the sealed values of a file that the customer has pasted before.
async function sendDigestKey() {
  const seed = await findSeed($("#file").dataset.key);
  if (!seed) return;
  const digestKey = await derive(seed, "digests");
  $("#file").form.addEventListener("formdata", event => event.formData.set("digest_key", digestKey));
}
if (canSign && $("#file")) sendDigestKey();

// Prices that are on their way would undo a newer choice. Each input asks for them again.
addEventListener("input", ({target}) => target.closest("#order") && htmx.trigger("#places", "htmx:abort"));

// The server chooses another farm or port if the customer's no longer fits.
// What the customer has once clicked would not follow by itself.
addEventListener("page", () => {
  for (const farm of $$("#places [type=radio]")) farm.checked = farm.defaultChecked;
  for (const option of $$("#country option, #to option")) option.selected = option.defaultSelected;
});

// The web address and the port follow the image and the name, until the customer types into them. See _suggestions.py.
const OWN = "-";
addEventListener("input", ({target}) => {
  const last = $$("[data-field]").find(hidden => hidden.dataset.field === target.id);
  if (last) last.value = OWN;
});
addEventListener("page", () => {
  for (const last of $$("[data-field]")) {
    const field = document.getElementById(last.dataset.field);
    const {next} = last.dataset;
    if (field?.value !== last.value || next === last.value || next === OWN) continue;
    field.value = last.value = next;
    if (field === document.activeElement) field.select();  // so that typing replaces it
  }
});

// Browsers do not restore the parts that were added to a form. So the review keeps its fields in this tab, for the Back button.
addEventListener("submit", ({target}) => {
  if (target.id !== "order") return;
  sessionStorage.draft = `draft ${Date.now()}`;
  history.replaceState(sessionStorage.draft, "", location.href);
});

async function restoreOrder(fields) {
  const reply = await fetch(location.href, {method: "POST", body: new URLSearchParams([...fields, ["do", "change"]])});
  const restored = $("#order", new DOMParser().parseFromString(await reply.text(), "text/html"));
  if (!restored) return;
  $("#order").replaceWith(restored);
  htmx.process(restored);
  dispatchEvent(new Event("page"));
}

addEventListener("pageshow", event => {
  if (!$("#order") || !(event.persisted || performance.getEntriesByType("navigation")[0].type === "back_forward")) return;
  const fields = !event.persisted && sessionStorage.getItem(history.state);
  if (fields) restoreOrder(JSON.parse(fields));
  else setTimeout(() => htmx.trigger("body", "prices"));  // the browser has kept what was typed, but shows the first prices
});
