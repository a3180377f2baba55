// Requests, formats and tables for all sections of the dashboard. Text from a node never becomes markup.
"use strict";
const at = (id) => document.getElementById(id);
const isKnown = (value) => value !== null && value !== undefined;
const sum = (values) => values.reduce((total, value) => total + value, 0);
const greatest = (values) => values.reduce((most, value) => Math.max(most, value));
const plural = (number, noun) => `${number} ${noun}${number === 1 ? "" : "s"}`;
const shown = (value, format) => isKnown(value) ? format(value) : "–";
const rate = (value) => value > 0 && value < 1 ? String(+value.toPrecision(2)) : count(value);
const percent = (value) => `${+value.toFixed(1)}%`;
const failure = (error) => make("p", { class: "bad" }, error.message);

function bytes(value) {
  const power = value >= 1 ? Math.min(4, Math.floor(Math.log2(value) / 10)) : 0;
  return +(value / 1024 ** power).toFixed(power && value / 1024 ** power < 100 ? 1 : 0) + " " +
    ["B", "KiB", "MiB", "GiB", "TiB"][power];
}
function span(seconds) {
  const minutes = Math.floor(seconds / 60);
  return minutes >= 2880 ? `${Math.floor(minutes / 1440)} days` : minutes >= 120 ? `${Math.floor(minutes / 60)} h`
    : minutes >= 2 ? `${minutes} min` : `${Math.floor(seconds)} s`;
}
// The time of day in the browser's zone.
const clock = (seconds, length = 8) => new Date(seconds * 1000).toTimeString().slice(0, length);
function moment(seconds) {
  const date = new Date(seconds * 1000), isToday = date.toDateString() === new Date().toDateString();
  return (isToday ? "" : date.toLocaleDateString("en", { weekday: "short" }) + " ") + clock(seconds);
}

// A hung node accepts connections and never answers, so every request has a time limit.
async function ask(path, { seconds = 5, ...options } = {}) {
  let response, answer;
  try {
    // The origin has no credentials in it, unlike the page's own URL, and fetch refuses those.
    response = await fetch(location.origin + path, { ...options, signal: AbortSignal.timeout(seconds * 1000) });
    answer = await response.json();
  } catch (cause) {
    if (!(cause instanceof SyntaxError)) throw new Error("The node is not responding.", { cause });
  }
  if (!response.ok || !answer) throw new Error(answer?.error ?? `The node returned status ${response.status}.`);
  return answer;
}

// Leaves unchanged content alone, which keeps selections and spares screen readers, and restores the focus otherwise.
function fill(id, ...children) {
  const box = at(id), next = make("div", {}, ...children), focused = document.activeElement?.id;
  if (box.innerHTML === next.innerHTML) return;
  box.replaceChildren(...next.childNodes);
  if (focused) at(focused)?.focus({ preventScroll: true });
}

// Options are [value, label]. The choice stays if it is still offered.
function offer(id, options, chosen = at(id).value) {
  fill(id, ...options.map(([value, label]) => make("option", { value }, label)));
  if (at(id).value !== chosen && options.some(([value]) => value === chosen)) at(id).value = chosen;
}

// A column is [title, a row's text or element, classes]. On a phone each row becomes a card with labelled cells.
function table(columns, rows, empty) {
  if (rows.length === 0) return make("p", { class: "soft" }, empty);
  return make("table", {},
    make("thead", {}, make("tr", {}, ...columns.map(([title, , kind = ""]) =>
      make("th", { scope: "col", class: kind }, title)))),
    make("tbody", {}, ...rows.map((row) => make("tr", {}, ...columns.map(([title, cell, kind = ""]) =>
      make("td", { class: kind, "data-label": title }, cell(row) ?? ""))))));
}
