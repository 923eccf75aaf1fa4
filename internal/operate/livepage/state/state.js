// This file shows the fields of the typed cluster state, and a page of the keys of one of them.

import { bookmarkFocus, keepingFocus } from "../focus.js";
import { html } from "../marks.js";
import { list } from "../ring.js";

// After a failure, each request may make the node call all members.
const refreshInterval = 1000, retryInterval = 5000;
const find = id => document.getElementById(id);

let access = {};
let field; // the selected one
let pageEnds = []; // the last key of each earlier page
let shownPage;
let counts = []; // each listed field, with the element that shows its number of keys
let timer, latestRequest;

async function request(path, options) {
  const answer = await fetch(path, options);
  if (!answer.ok) throw new Error((await answer.text()).trim());
  return answer.json();
}

// visible escapes invisible characters, such as those that reverse the direction of text. JSON keeps its meaning.
function visible(text) {
  const escape = unit => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return text.replace(/(?!\n)[\p{C}\p{Zl}\p{Zp}]/gu, character => character.split("").map(escape).join(""));
}

// keyText quotes a key unless it is one plain word. parseKey is its inverse.
const keyText = key => /^[^\p{C}\p{Z}"]+$/u.test(key) ? key : visible(JSON.stringify(key));

function parseKey(text) {
  try {
    return text.startsWith('"') ? JSON.parse(text) : text;
  } catch {
    throw new Error(String.raw`invalid key: it begins with a quote, so end it with one, and write \" and \\ inside it`);
  }
}

const button = (textContent, onclick) => html("button", { type: "button", textContent, onclick });
const show = (id, text) => { find(id).textContent = visible(text); };

function connection(text, state) {
  if (find("connection").textContent !== text) show("connection", text);
  find("connection").className = state;
}

// target names a field in a request. Each of its conflicting descriptions is that of its first member.
const target = f => ({ field: f.name, member: f.status === "conflict" ? f.members[0] : "" });
const isSelected = f => field !== undefined && JSON.stringify(target(f)) === JSON.stringify(target(field));

// loadFields makes the node call all members, so only an action of the viewer leads to it.
async function loadFields() {
  try {
    const { fields = [], gaps = [], ...allowed } = await request("fields");
    access = allowed;
    connection("", "");
    find("gaps").replaceChildren(...gaps.map(gap => html("li", {}, visible(gap))));
    select(fields, fields.find(isSelected) ?? fields[0]);
  } catch (error) {
    connection(error.message, "failed");
  }
}

function select(fields, chosen) {
  if (!chosen || !isSelected(chosen)) {
    pageEnds = [];
    find("prefix").value = "";
    find("editor").reset();
    find("keys").replaceChildren();
    show("note", "");
  }
  field = chosen;
  shownPage = undefined;
  const hadFocus = find("fields").contains(document.activeElement);
  counts = fields.map(f => ({ f, element: html("span", {}, f.keys.toLocaleString("en")) }));
  find("fields").replaceChildren(...counts.map(({ f, element }) => html("li", {},
    html("button", { type: "button", ariaPressed: f === field, onclick: () => select(fields, f) }, visible(f.name),
      html("small", {}, f.status === "used" ? "" : `${f.status}, `, element)))));
  if (hadFocus) find("fields").querySelector("[aria-pressed=true]")?.focus();
  showField();
  loadKeys();
}

function showField() {
  const isCounter = field?.merge === "sum";
  show("name", field?.name ?? "");
  show("about", field?.members ? `${field.type_text} · merge ${field.rules_text.replaceAll(",", ", ")} · used by ${list(field.members)}` : "");
  show("hint", hint());
  find("clear").hidden = !access.can_edit || field?.status !== "dropped";
  find("editor").hidden = !access.can_edit || !field?.members;
  find("pages").hidden = !field?.key_type;
  find("key").required = Boolean(field?.key_type);
  find("key").hidden = !field?.key_type;
  find("text").placeholder = isCounter ? "amount" : "value as JSON";
  show("submit", isCounter ? "Add" : "Set");
}

function hint() {
  if (!field) return "No running member describes any typed state.";
  if (field.status === "dropped") return "This field is no longer in the schema, but its keys still take memory.";
  if (field.status === "unknown") return "No running member describes this field. Start a service that uses it.";
  if (field.status === "conflict") return "Other members describe this field differently, and may ignore these values.";
  return access.can_edit ? "" : 'To make changes, run "hearsay ui -edit".';
}

// loadKeys shows the page of keys, and keeps it up to date while the tab is visible.
async function loadKeys() {
  clearTimeout(timer);
  latestRequest?.abort();
  if (!field?.members || document.hidden) return;
  const { signal } = latestRequest = new AbortController();
  const query = new URLSearchParams({ ...target(field), prefix: find("prefix").value });
  if (pageEnds.length) query.set("after", pageEnds.at(-1));
  const silence = setTimeout(() => connection("no answer for 5 s", "failed"), 5000);
  try {
    const page = await request(`keys?${query}`, { signal });
    keepingFocus(() => showKeys(page));
    showCounts(page.counts ?? []);
    connection("live", "live");
    timer = setTimeout(loadKeys, refreshInterval);
  } catch (error) {
    if (signal.aborted) return;
    connection(error.message, "failed");
    timer = setTimeout(loadKeys, retryInterval);
  } finally {
    clearTimeout(silence);
  }
}

function showKeys({ keys = [], has_more: hasMore }) {
  const last = keys.findLast(k => k.key !== undefined);
  find("previous").disabled = !pageEnds.length;
  find("next").disabled = !hasMore || !last;
  const earlier = pageEnds;
  find("next").onclick = () => turnTo([...earlier, last.key]);
  const page = JSON.stringify(keys);
  if (page === shownPage) return;
  shownPage = page;
  find("keys").replaceChildren(...keys.length ? keys.map(rowOf) : [html("tr", {}, html("td", {}, field.key_type ? "No keys." : "Not set."))]);
}

function showCounts(present) {
  for (const { f, element } of counts) {
    f.keys = present.find(({ type, number }) => type === f.type && number === f.number)?.keys ?? 0;
    element.textContent = f.keys.toLocaleString("en");
  }
}

function turnTo(ends) {
  pageEnds = ends;
  loadKeys();
}

function rowOf({ key, json, error }) {
  const name = key === undefined ? "" : keyText(key), actions = [];
  if (access.can_edit && (name || !field.key_type)) {
    actions.push(button("Edit", () => edit(name, json)),
      button("Remove", () => confirm(`Remove ${name || "the value"} from ${field.name}?`) && change("remove", name)));
  }
  return html("tr", {}, html("th", { scope: "row", hidden: !field.key_type }, name),
    html("td", {}, error ? `unreadable: ${visible(error)}` : html("code", {}, visible(json))),
    html("td", { className: "actions" }, ...actions));
}

function edit(name, json) {
  find("key").value = name;
  find("text").value = field.merge === "sum" ? "" : visible(json);
  find("text").focus();
}

async function change(action, name, text) {
  const restoreFocus = bookmarkFocus();
  find("submit").disabled = true; // a second click would add twice
  try {
    const key = field.key_type ? parseKey(name) : undefined;
    const note = await request("change", { method: "POST", body: JSON.stringify({ ...target(field), action, key, text }) });
    show("note", note);
    if (!note) find("editor").reset();
    await loadFields();
  } catch (error) {
    show("note", error.message);
  }
  find("submit").disabled = false;
  if (document.activeElement === document.body) restoreFocus();
}

find("editor").onsubmit = event => {
  event.preventDefault();
  change(field.merge === "sum" ? "add" : "set", find("key").value, find("text").value);
};
find("clear").onclick = () => confirm(`Remove all keys of ${field.name}?`) && change("clear");
find("refresh").onclick = loadFields;
find("prefix").oninput = () => turnTo([]);
find("previous").onclick = () => turnTo(pageEnds.slice(0, -1));
document.addEventListener("visibilitychange", loadKeys);

loadFields();
