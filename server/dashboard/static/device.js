// Makes the WireGuard key of a device, and puts it into the device's file. Its private half never leaves this browser.
"use strict";
const X25519 = "302e020100300506032b656e04220420";  // the header before a private key in PKCS #8
const packed = key => btoa(String.fromCharCode(...new Uint8Array(key)));

// The public half is the product with the base point, 9. Not every browser exports it from a private key.
async function publicHalf(secret) {
  const own = await crypto.subtle.importKey("pkcs8", bytes(X25519 + unpacked(secret)), "X25519", false, ["deriveBits"]);
  const base = await crypto.subtle.importKey("raw", bytes("09".padEnd(64, "0")), "X25519", true, []);
  return packed(await crypto.subtle.deriveBits({name: "X25519", public: base}, own, 256));
}

async function addDevice(form) {
  if (!canSign) throw new Error("Browsers can make keys only over https:// or on the server's own machine.");
  const key = crypto.getRandomValues(new Uint8Array(32));
  key[0] &= 248;
  key[31] = key[31] & 127 | 64;
  const known = await publicHalf(packed(key)).catch(() => { throw new Error("This browser cannot make a key for WireGuard. Update it, or use another one."); });
  localStorage[`order ${form.dataset.id} ${known}`] = packed(key);
  form.elements.public_key.value = known;
  form.submit();
}

// Return the private half of a device's key if this browser has made it: on this page, or with the order.
async function secretOf({id, key}) {
  const ordered = localStorage[`order ${id}`]?.match(/^PrivateKey *= *(\S+)/m)?.[1], [known, secret] = (localStorage.tunnel || "").split(" ");
  return localStorage[`order ${id} ${key}`] || (known === key && secret) || (ordered && await publicHalf(ordered).catch(() => "") === key && ordered);
}

async function showFile(section) {
  const secret = section.dataset.file && await secretOf(section.dataset);
  if (!secret) return;
  const file = section.dataset.file.replace("PrivateKey = \n", `PrivateKey = ${secret}\n`);
  $("a[download]", section).href = URL.createObjectURL(new Blob([file]));
  await draw($("canvas", section), file).catch(() => { $("canvas", section).hidden = true; });  // the file of a large network fits no code
  section.hidden = false;
  $("#elsewhere").hidden = true;
}

on($("#new-device"), () => addDevice($("#new-device")));
if ($("#shown")) showFile($("#shown"));
