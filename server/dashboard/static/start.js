// Sets the chosen theme before the page is drawn, and has what all scripts share.
"use strict";
try { document.documentElement.dataset.theme = localStorage.theme || "" } catch { /* storage is disabled */ }
const root = new URL("../..", document.currentScript.src).pathname;  // a proxy can serve the dashboard below a path
const $ = (selector, inside = document) => inside.querySelector(selector);
const $$ = (selector, inside = document) => [...inside.querySelectorAll(selector)];
