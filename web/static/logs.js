// Shows the last lines of a service's log. Its node sends them through the customer's tunnel, not through the server.
// A frame shows them, and no script can read it. CORS would let every website read them.
"use strict";

// Only Chromium lets a page that came over https:// ask the local network over http://. Others keep the link and the command.
const canFrame = location.protocol === "http:" || "userAgentData" in navigator;

async function showLog(box) {
  const {from, order, isCustomer} = box.dataset, frame = $("iframe", box), hint = $(".hint", box);
  if (!canFrame || document.hidden || !(isCustomer || localStorage[`order ${order}`])) return;  // other devices are not in its network
  if (box.isAsking || frame.matches(":hover") || document.activeElement === frame) return;  // somebody reads
  box.isAsking = true;
  hint.hidden = !frame.hidden;
  const signal = AbortSignal.timeout(8000);  // without the tunnel, a request can hang for minutes
  const answers = await fetch(from, {mode: "no-cors", cache: "no-store", signal}).then(() => true, () => false);
  if (answers) frame.src = from;
  [frame.hidden, hint.hidden, box.isAsking] = [!answers, answers, false];
}

const showLogs = () => $$(".log[data-from]").forEach(showLog);
addEventListener("visibilitychange", showLogs);  // as after a visit to the app that connects
addEventListener("page", () => $(".log iframe:not([hidden])") || showLogs());
setInterval(showLogs, 10000);
showLogs();
