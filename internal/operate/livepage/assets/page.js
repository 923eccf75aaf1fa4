// Page shows frames: the rings, the figures, the quorum, the cluster state, the selected member, the calls and the changes.

import { Details } from "./details.js";
import { bookmarkFocus } from "./focus.js";
import { legend } from "./legend.js";
import { html, icon } from "./marks.js";
import { list, otherProblems, Ring } from "./ring.js";
import { counted, statusText } from "./words.js";

const maxChanges = 200;
const find = id => document.getElementById(id);

export class Page {
  // name replaces the name of the cluster. titles has the name of each ring. time formats a
  // time in milliseconds. choose makes a click on a member an action, which also selects it.
  // act performs an action on a process, if the page can do so. details returns what a member publishes.
  constructor({ name, titles = [""], time, choose, act, details }) {
    this.details = details && new Details(details);
    this.name = name;
    this.titles = titles;
    this.time = time;
    this.act = act;
    this.frames = [];
    this.traffic = [];
    this.placements = [];
    this.placement = 0; // the index of the shown one
    const select = choose ? id => { choose(id); this.select(id); } : id => this.toggle(id);
    this.rings = titles.map(() => new Ring(select));
    find("rings").replaceChildren(...this.rings.map((ring, i) =>
      html("figure", {}, ...titles[i] ? [html("figcaption", {}, html("b", { textContent: titles[i] }), html("span"))] : [], ring.element)));
    addEventListener("keydown", event => {
      if (event.key !== "Escape" || this.selected === undefined) return;
      event.preventDefault(); // it would also clear the search field
      this.close();
    });
    this.showLegend(false);
    this.clearChanges();
    this.showMember();
  }

  // show draws the latest frame of each ring.
  show(frames) {
    this.frames = frames;
    this.showPlacements(frames[0].shards);
    frames.forEach((frame, i) => {
      this.rings[i].draw(frame, this.placements[this.placement]);
      if (this.titles[i]) this.rings[i].element.previousSibling.lastChild.textContent = `${frame.mistakes.suspicions} false suspicions, ${frame.mistakes.deaths} false deaths`;
    });
    frames.flatMap((frame, i) => (frame.changes ?? []).map(change => ({ ...change, title: this.titles[i] })))
      .sort((a, b) => a.at - b.at).forEach(change => this.addChange(change));
    const [frame] = frames;
    find("cluster").textContent = [this.name ?? `cluster ${frame.cluster}`, frame.self && `as ${frame.self} sees it`].filter(Boolean).join(", ");
    this.showLegend(frame.members.some(m => m.process));
    this.showFigures(frame);
    this.showQuorum(frame.quorum);
    this.showClusterState(frame.cluster_state);
    this.showMember();
    this.showCalls(frame);
  }

  nameOf(id) {
    return this.rings[0].nameOf(id);
  }

  // list names the first of some members.
  list(ids, count) {
    return list(ids.map(id => this.nameOf(id)), count);
  }

  showLegend(hasProcesses) {
    if (hasProcesses !== this.hasProcesses) find("legend").replaceChildren(...legend({ hasProcesses, isSimulated: !this.details }));
    this.hasProcesses = hasProcesses;
  }

  // showPlacements shows the shards of the first placement, and a choice if there are several.
  // placements is null if no owner has changed.
  showPlacements(placements) {
    if (!placements) return;
    const names = placements.map(p => p.name).join("\n");
    if (names !== this.names) {
      this.names = names;
      this.placement = 0;
      find("shards").replaceChildren(...placements.length ? [icon("shards"), "shards"] : [], ...placements.length > 1 ? [html("select",
        { ariaLabel: "Placement", onchange: e => { this.placement = e.target.selectedIndex; this.show(this.frames.map(f => ({ ...f, changes: [] }))); } },
        ...placements.map(p => html("option", { textContent: p.name || "unnamed" })))] : []);
    }
    this.placements = placements;
  }

  showFigures({ at, traffic, groups, agreement }) {
    if (this.traffic.at(-1)?.sent_bytes > traffic.sent_bytes) this.traffic = []; // a node has ended
    if (!this.traffic.length || at - this.traffic.at(-1).at >= 500) this.traffic.push({ at, ...traffic });
    while (this.traffic.length > 2 && at - this.traffic[1].at > 4000) this.traffic.shift();
    const [first] = this.traffic, seconds = (at - first.at) / 1000;
    const perNode = groups.flat().length > 1 ? " per node" : "", nodes = Math.max(groups.flat().length, 1);
    const rate = name => seconds > 0 ? bytes((traffic[name] - first[name]) / seconds / nodes) : ["–", ""];
    const shown = [["sent" + perNode, ...rate("sent_bytes")]];
    if (!perNode) shown.push(["received", ...rate("received_bytes")]);
    if (traffic.round_trip) shown.push(["round trip", twoDigits(traffic.round_trip), "ms"]);
    for (const [name, counter] of [["calls made", "calls_started"], ["calls handled", "calls_handled"], ["calls failed", "calls_failed"]]) {
      if (traffic[counter]) shown.push([name, ...seconds > 0 ? perSecond((traffic[counter] - (first[counter] ?? 0)) / seconds) : ["–", ""]]);
    }
    if (agreement.members && agreement.ratio < 1) shown.push(["agree", Math.round(agreement.ratio * agreement.members), `of ${agreement.members}`]);
    const text = shown.join();
    if (text === this.figures) return;
    this.figures = text;
    find("figures").replaceChildren(...shown.map(([name, value, unit]) =>
      html("div", {}, html("dt", { textContent: name }), html("dd", {}, value, html("small", { textContent: ` ${unit}` })))));
  }

  // showQuorum shows the state and the voters of the node's group, if it has one.
  showQuorum(quorum) {
    const section = find("quorum"), text = JSON.stringify(quorum);
    section.hidden = !quorum;
    if (!quorum || text === this.quorum) return;
    this.quorum = text;
    const { state, leader, voters, candidates } = quorum;
    const votes = voters.length ? `, ${voters.filter(v => v.present).length} of ${counted(voters.length, "voter", "voters")}` : "";
    section.dataset.state = state;
    section.querySelector("p").replaceChildren(html("b", { textContent: state.replace("_", " ") }), `${votes}, ${counted(candidates, "candidate", "candidates")}`);
    section.querySelector("ul").replaceChildren(...voters.map(v => {
      const notes = [v.zone, v.present ? v.member === leader && "Raft leader" : "missing"].filter(Boolean);
      return html("li", {}, icon(v.present ? "up" : "dead", "group-0"), this.nameOf(v.member), html("span", { textContent: ` ${notes.join(", ")}` }));
    }));
  }

  // showClusterState shows the gauges of the node's store, if it has one.
  showClusterState(gauges) {
    const section = find("cluster-state");
    section.hidden = !gauges;
    const lines = gauges ? [
      `${gauges.loaded ? "loaded" : "not loaded yet"}, ${counted(gauges.entries, "entry", "entries")}, kept by ${counted(gauges.participants, "member", "members")}`,
      `memory: ${size(gauges.memory_bytes)} of ${size(gauges.memory_limit_bytes)}`,
      gauges.file_failing ? "file: cannot be written" : gauges.file_bytes ? `file: ${size(gauges.file_bytes)}` : "no file"] : [];
    if (lines.join() === this.clusterState) return;
    this.clusterState = lines.join();
    section.querySelector("div").replaceChildren(...lines.map(text => html("p", { textContent: text })));
  }

  // showCalls lists the oldest open calls. The list stays after the first one, so that the page does not jump.
  showCalls({ calls = [], open_calls: count = 0 }) {
    const section = find("calls");
    if (count) section.hidden = false;
    section.lastElementChild.replaceChildren(...calls.map(c => html("li", {},
      html("b", { textContent: c.method }), html("time", { textContent: c.age < 1000 ? `${c.age} ms` : `${(c.age / 1000).toFixed(1)} s` }),
      html("p", { textContent: `${this.nameOf(c.caller)} waits for ${this.list(c.awaited, c.waiting)}${c.answered ? `; ${c.answered} answered` : ""}` }))),
    ...count > calls.length ? [html("li", {}, html("p", { textContent: `and ${count - calls.length} more` }))] : []);
  }

  // toggle opens the details of a member and takes the focus there, or closes them if they are open.
  toggle(id) {
    if (id === this.selected) return this.close();
    const opener = document.activeElement;
    this.returnFocus = bookmarkFocus();
    this.select(id);
    find("member").focus({ preventScroll: true });
    opener.scrollIntoView({ block: "nearest" }); // the details may have taken its place
  }

  close() {
    const hasFocus = find("member").contains(document.activeElement);
    this.select(undefined);
    if (hasFocus) this.returnFocus?.();
  }

  // select takes undefined for no member.
  select(id) {
    this.selected = id;
    for (const ring of this.rings) ring.select(id);
    this.showMember();
    if (id !== undefined) find("member").parentElement.scrollTop = find("member").offsetTop; // the quorum can push it out of sight
  }

  showMember() {
    this.details?.show(this.selected);
    const m = this.frames[0]?.members.find(m => m.id === this.selected);
    const lines = m ? [...otherProblems(m).map(kind => `problem: ${kind}`),
      m.returning && "returning", m.unreachable && "unreachable", m.zone && `zone ${m.zone}`, m.address, `generation ${m.generation}`, m.health && m.health !== "unreported" && `health ${m.health}`,
      m.accusers?.length && `no answer to ${m.accusers.join(", ")}`, this.shardsOf(m.id), m.process && `process ${m.process}`].filter(Boolean) : [];
    const text = [m?.id, m?.status, ...lines].join("\n");
    if (text === this.member) return;
    this.member = text;
    document.body.classList.toggle("has-details", Boolean(m));
    if (!m) return find("member").replaceChildren();
    const close = html("button", { type: "button", className: "close", ariaLabel: "Close the details", onclick: () => this.close() }, "×");
    find("member").replaceChildren(html("h3", {}, m.id, html("span", { textContent: statusText(m.status) })), close,
      ...lines.map(text => html("p", { textContent: text })), ...this.details ? [this.details.element] : [],
      ...this.act && m.process ? [this.processButton(m)] : []);
  }

  // processButton ignores the second half of a double click, which would meet the opposite action.
  processButton({ id, process }) {
    const [verb, text] = process === "stopped" ? ["start", "Start it again"] : ["kill", "Kill the process"];
    return html("button", { type: "button", className: "process", onclick: event => event.detail < 2 && this.act(`${verb} ${id}`) }, text);
  }

  // shardsOf returns the number of shards of a member as text, or "".
  shardsOf(id) {
    const shown = this.placements[this.placement];
    return shown?.counts[id] ? `owner of ${shown.counts[id]} of ${shown.count} shards` : "";
  }

  clearChanges() {
    this.lastChanges = new Map(); // by title
    find("changes").replaceChildren();
  }

  // addChange adds a line to the list. Equal changes within a second form one line.
  addChange(change) {
    const shown = find("changes"), last = this.lastChanges.get(change.title);
    if (change.members && last?.members && last.text === change.text && change.at - last.at < 1000) {
      last.members.push(...change.members);
      last.names.textContent = this.list(last.members);
      return;
    }
    change.names = html("b", { textContent: this.list(change.members ?? []) });
    this.lastChanges.set(change.title, change);
    shown.prepend(html("li", { className: "new" }, html("time", { textContent: this.time(change.at) }), icon(change.kind, "group-0"),
      html("span", {}, change.names, ` ${change.text}`, change.title ? ` (${change.title})` : "")));
    while (shown.children.length > maxChanges) shown.lastChild.remove();
  }

  // connection shows whether the page receives frames.
  connection(text, state) {
    const element = find("connection");
    if (element.textContent !== text) element.textContent = text;
    element.className = state;
  }
}

// twoDigits keeps all digits before the point, where toPrecision would use an exponent.
const twoDigits = n => n < 99.5 ? n.toPrecision(2) : n.toFixed(0);

function perSecond(n) {
  if (n >= 1e4) return [Math.round(n / 1e3), "k/s"];
  return [n > 0 && n < 9.95 ? n.toFixed(1) : Math.round(Math.max(n, 0)), "/s"];
}

function bytes(n) {
  if (n < 1000) return [Math.round(n), "B/s"];
  return n < 1e6 ? [twoDigits(n / 1e3), "kB/s"] : [twoDigits(n / 1e6), "MB/s"];
}

function size(n = 0) {
  const power = [1 << 10, 1 << 20, 1 << 30].filter(unit => n >= unit).length;
  return `${Number((n / 1024 ** power).toFixed(1))} ${["B", "KiB", "MiB", "GiB"][power]}`;
}
