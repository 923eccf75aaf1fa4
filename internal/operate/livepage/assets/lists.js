// Lists shows the tabs, the search field, and the chosen list as a table. The address of the page has the tab and the search, so that
// a reload keeps them. Members choose most of these texts, so they only become text nodes.

import { html, memberButton, spaced } from "./marks.js";
import { lists } from "./rows.js";

const maxNamed = 4; // members in a cell
const order = new Intl.Collator("en", { numeric: true });
const find = id => document.getElementById(id);

export class Lists {
  // choose is called with the ID of a member that the user selects. nameOf returns the short name of a member.
  constructor(choose, nameOf) {
    this.choose = choose;
    this.nameOf = nameOf;
    this.rows = new Map(); // the elements of the table, by key
    this.tabs = new Map(["cluster", ...Object.keys(lists)].map(name =>
      [name, html("a", { href: `#${name}` }, html("span", {}, name), html("small"), html("b"))]));
    find("tabs").replaceChildren(...this.tabs.values());
    find("views").hidden = false;
    find("search").value = new URLSearchParams(location.search).get("search") ?? "";
    find("search").oninput = () => {
      if (this.view === "cluster") location.hash = "members";
      this.saveSearch();
      this.draw();
    };
    addEventListener("hashchange", () => this.open());
    this.open();
  }

  // open switches to the tab in the address.
  open() {
    const name = location.hash.slice(1);
    this.view = this.tabs.has(name) ? name : "cluster";
    document.body.dataset.view = this.view;
    this.saveSearch(); // an earlier address may have another
    for (const [name, tab] of this.tabs) tab.ariaCurrent = name === this.view ? "page" : null;
    find("list").hidden = this.view === "cluster";
    find("columns").replaceChildren(...Object.entries(lists[this.view]?.columns ?? {}).map(heading));
    find("rows").replaceChildren();
    this.rows.clear();
    this.draw();
  }

  saveSearch() {
    const search = find("search").value, address = new URL(location);
    address.search = search && new URLSearchParams({ search });
    history.replaceState(null, "", address);
  }

  // show takes the state of the page, as rows.js describes it.
  show(state) {
    this.state = state;
    this.draw();
  }

  draw() {
    if (!this.state) return;
    const words = find("search").value.toLowerCase().split(/\s+/).filter(Boolean);
    const zones = new Map(this.state.frame.members.map(m => [m.id, m.zone]));
    for (const [name, list] of Object.entries(lists)) {
      const rows = list.rows(this.state).filter(row => words.every(word => textOf(row, zones).includes(word)));
      const tab = this.tabs.get(name);
      const troubled = rows.filter(row => row.isTroubled).length;
      tab.querySelector("small").textContent = rows.length || "";
      Object.assign(tab.querySelector("b"), { textContent: troubled || "", title: `${troubled} with a problem` });
      if (name !== this.view) continue;
      this.drawRows(rows.sort((a, b) => Boolean(b.isTroubled) - Boolean(a.isTroubled) || order.compare(a.key, b.key)));
      find("list-note").textContent = this.state.overview.notes?.[name] ?? "";
      find("list-empty").textContent = rows.length ? "" : this.emptyText(name, words);
    }
  }

  emptyText(name, words) {
    if (lists[name].needsOverview && !this.state.overview.listed) return "Asking the members…";
    return words.length ? `No ${name} match the search.` : `No ${name} are known.`;
  }

  // drawRows replaces only the cells that have changed, which keeps the user's selection and focus.
  drawRows(rows) {
    const body = find("rows"), keys = new Set(rows.map(row => row.key));
    for (const [key, { element }] of this.rows) {
      if (keys.has(key)) continue;
      element.remove();
      this.rows.delete(key);
    }
    let next = body.firstChild;
    for (const row of rows) {
      const element = this.drawRow(row);
      if (element === next) next = next.nextSibling;
      else body.insertBefore(element, next);
    }
  }

  drawRow({ key, isTroubled, cells }) {
    if (!this.rows.has(key)) this.rows.set(key, { element: html("tr", {}, ...Object.keys(lists[this.view].columns).map(cell)), drawn: [] });
    const { element, drawn } = this.rows.get(key);
    element.classList.toggle("troubled", Boolean(isTroubled));
    cells.forEach((parts, i) => {
      const text = JSON.stringify(parts);
      if (text !== drawn[i]) element.children[i].replaceChildren(...spaced(parts.flatMap(part => this.drawPart(part))));
      drawn[i] = text;
    });
    return element;
  }

  drawPart({ members, style, text, title = text }) {
    if (!members) return text ? [html("span", { className: style, title }, text)] : [];
    const named = members.slice(0, maxNamed).map(id => memberButton(id, this.nameOf(id), this.choose));
    const others = members.slice(maxNamed);
    return others.length ? [...named, html("span", { className: "soft", title: others.join(", ") }, `+${others.length}`)] : named;
  }
}

function heading([title, percent]) {
  const element = html("th", { scope: "col" }, title);
  element.style.width = `${percent}%`;
  return element;
}

// cell returns an empty cell with the title of its column, which a narrow list shows in place of the headings.
function cell(title) {
  const element = html("td");
  element.dataset.column = title;
  return element;
}

// textOf returns what the search looks at. A member also stands for its zone.
const textOf = (row, zones) =>
  row.cells.flat().flatMap(part => part.members?.flatMap(id => [id, zones.get(id)]) ?? part.text).join("\n").toLowerCase();
