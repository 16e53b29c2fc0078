// Live updates, keyboard shortcuts, copy buttons and local times. The pages are readable without it.
"use strict";

function say(text) {
  const message = $("#say");
  message.textContent = text;
  message.classList.add("on");
  clearTimeout(say.timer);
  say.timer = setTimeout(() => message.classList.remove("on"), 3600);
}

// Convert times from UTC to local time.
function localize() {
  const today = new Date();
  for (const element of $$("time")) {
    const moment = new Date(element.dateTime);
    const form = moment.toDateString() === today.toDateString() ? {hour: "2-digit", minute: "2-digit"} : {day: "numeric", month: "short"};
    if (element.matches(".exact")) Object.assign(form, {day: "numeric", month: "short", hour: "2-digit", minute: "2-digit", second: "2-digit"});
    if (moment.getFullYear() !== today.getFullYear()) form.year = "numeric";
    element.textContent = moment.toLocaleString("en-GB", form);
  }
}

// Updates keep typed text, what was opened, and the log, which only this browser can read.
const TYPED = "input:not([type=checkbox], [type=radio])";  // the value of any other control belongs to its label
htmx.registerExtension("keep", {
  htmx_before_morph_attr: (element, {attrName}) => !(attrName === "value" && element.matches(TYPED)) && !(attrName === "open" && element.matches(".stays")),
  htmx_before_morph_node: element => !element.matches(".log"),
});

// Browsers have six connections for a server. So one window has the stream, and tells the others what it notices.
const others = new BroadcastChannel(`events of ${root}`);

const live = {stream: null, turn: null, backoff: 1, timer: 0, lost: "", delay: 400,
  // Reload the page after a delay, once for several events. A list under the mouse pointer does not change.
  refresh(event) {
    if (event && $("[data-hold]:hover") && !document.hidden) return this.hold();
    this.timer ||= setTimeout(() => { this.timer = 0; this.began = performance.now(); htmx.trigger("#main", "refresh"); }, this.delay);
  },
  hold() {
    const first = $("[data-hold]");
    const note = $("#held") || Object.assign(document.createElement("button"), {id: "held", textContent: "Show changes"});
    first.before(note);
    note.onclick = first.onmouseleave = () => { note.remove(); this.refresh(); };
  },
  open() {
    if (document.hidden || this.stream || this.turn) return;
    if (!navigator.locks) return this.listen();  // over http:// from another machine
    const turn = this.turn = new AbortController(), asked = performance.now();
    const held = () => new Promise(release => { turn.signal.onabort = release; this.listen(performance.now() - asked > 500); });
    navigator.locks.request(others.name, {signal: turn.signal}, held).catch(() => {});  // it was hidden before its turn
    setTimeout(() => this.stream || this.check(), 500);  // another window has it
    this.show();
  },
  check() {  // for changes since the page was made
    const main = $("#main[hx-get]");
    if (main) fetch(main.getAttribute("hx-get"), {headers: {"page-seen": main.dataset.seen}}).then(reply => reply.status === 205 && this.refresh(reply), () => {});
  },
  listen(waited) {  // changes between two streams are missed
    this.stream = new EventSource(`${root}api/v2/events`);
    this.stream.onopen = () => { this.backoff = 1; if (this.lost || waited) this.refresh(); else this.check(); this.lost = ""; this.broadcast(); };
    this.stream.onerror = () => {
      this.close();
      this.lost ||= new Date().toLocaleTimeString("en-GB", {hour: "2-digit", minute: "2-digit"});
      this.broadcast();
      setTimeout(() => { this.open(); this.refresh(); }, this.backoff * 1000);
      this.backoff = Math.min(this.backoff * 2, 30);
    };
    for (const name of ["reservation", "work", "node", "refresh"]) this.stream.addEventListener(name, event => { this.refresh(event); this.broadcast(); });
  },
  close() { this.stream?.close(); this.turn?.abort(); this.stream = this.turn = null; },
  broadcast() { this.show(); others.postMessage(this.lost); },
  show() {
    $("#live").hidden = false;
    $("#live").classList.toggle("lost", !!this.lost);
    $("#live span").textContent = this.lost ? `offline since ${this.lost}` : "live";
  },
};

if ($("#main[hx-get]")) {  // pages with a form never change
  others.onmessage = event => { if (!document.hidden) { live.lost = event.data; live.show(); live.refresh(event); } };
  addEventListener("visibilitychange", () => { if (document.hidden) live.close(); else { live.open(); live.refresh(); } });
  setInterval(() => document.hidden || live.refresh(), 60000);  // remaining times change without events
  live.open();
}
document.addEventListener("htmx:after:request", event => {
  const {response, text} = event.detail.ctx;
  const isAway = response.status === 503;  // for a moment: keep the page, and try again later
  const isLoggedOut = new URL(response.raw.url).pathname === `${root}login`;
  const isOurs = text.includes('id="main"');  // also pages that refuse, but not those of a proxy
  if (isAway || isLoggedOut || !isOurs || $("#held")) event.preventDefault();
  if (isAway) { live.delay = 10000; live.refresh(event); }
  if (!isLoggedOut) return;
  if ($("#order, #file")) say("You are logged out. Log in in another window, and go on here."); else location.reload();
});
document.addEventListener("htmx:after:swap", () => {
  localize();
  dispatchEvent(new Event("page"));
  live.delay = Math.min(Math.max(400, 5 * (performance.now() - live.began)), 10000);  // slow pages reload less often
});

function theme() {
  const root = document.documentElement, isDark = matchMedia("(prefers-color-scheme: dark)").matches;
  const next = (root.dataset.theme || (isDark ? "dark" : "light")) === "dark" ? "light" : "dark";
  root.dataset.theme = next;
  try { localStorage.theme = next } catch { /* it applies only to this page */ }
}

addEventListener("click", async event => {
  const button = event.target.closest("[data-do], [data-copy]");
  if (!button) return;
  if (button.dataset.do === "theme") return theme();
  if (button.dataset.do === "help") return $("#help").showModal();
  try { await navigator.clipboard.writeText(button.dataset.copy); say(button.dataset.done || "Copied"); }
  catch { prompt("Copy this:", button.dataset.copy); }  // the clipboard needs https:// or localhost
});

addEventListener("keydown", event => {
  if (event.target.matches("input, textarea, select") || event.ctrlKey || event.metaKey || event.altKey || $("dialog[open]")) return;
  const links = $$("nav.main a, nav.grid a"), rows = $$("a.res"), at = rows.indexOf(document.activeElement);
  if (event.key === "/") { event.preventDefault(); $("#search") ? $("#search").focus() : location.assign(`${root}reservations#search`); }
  if (event.key === "?") $("#help").showModal();
  if (links[event.key - 1]) links[event.key - 1].click();
  if (event.key === "j" || event.key === "k") rows[Math.max(0, Math.min(rows.length - 1, at + (event.key === "j" ? 1 : -1)))]?.focus();
});

localize();
if (location.hash === "#search") $("#search")?.focus();
