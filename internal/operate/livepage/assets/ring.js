// Ring draws the members of a cluster on a circle, one arc for each zone.

import { keepingFocus } from "./focus.js";
import { badge, bars, shape, svg } from "./marks.js";
import { shortNames } from "./names.js";
import { Shards } from "./shards.js";
import { statusText } from "./words.js";

const radius = 310; // of the circle, in a picture of 1000 by 1000
const awayDistance = 64; // from the circle to the members behind a simulated split
const labelLimit = 64; // more members have labels only on demand
const levelLimit = 16; // the long labels of more members would overlap, unless they point outwards
const shortLabel = 4; // characters that fit between a member and the arc of its zone
const labelSize = 17, characterWidth = 11;
const leastLabelPixels = 11; // the texts of a small picture grow to stay this large
const greatestGrowth = 2.2; // of the texts, beyond which their room would leave too little for the circle
const zoneWidth = 34; // of the name of a zone inside the circle
const detailLength = 32; // characters that fit in the centre
const haloRadius = 15; // at least, so that it stands out among small marks
const labelDistance = 70; // between two members with a problem whose labels do not overlap
const letters = "ABCD";

const at = (angle, r) => [r * Math.sin(angle), -r * Math.cos(angle)];
const isGone = m => m.status === "dead" || m.status === "removed";
const plural = (n, noun) => `${n} ${noun}${n === 1 ? "" : "s"}`;

// list names the first members of a list, and counts the others. count is its length, if ids is only its start.
export const list = (ids, count = ids.length) => count > 4 ? `${ids.slice(0, 3).join(", ")} and ${count - 3} more` : ids.join(", ");

export class Ring {
  // choose is called with the ID of a member that the user selects.
  constructor(choose) {
    this.choose = choose;
    this.nodes = new Map(); // the elements by ID
    this.names = new Map(); // the short names by ID
    this.zones = svg("g");
    this.wall = svg("circle", { class: "wall", r: radius - awayDistance / 2 });
    this.shards = new Shards();
    this.accusations = svg("g");
    this.calls = svg("g");
    this.members = svg("g", { role: "group", "aria-label": "Members" });
    this.count = svg("text", { class: "count", y: 10 });
    this.summary = svg("text", { class: "summary", y: 52 });
    this.detail = svg("text", { class: "summary", y: 52, dy: "1.35em" });
    this.element = svg("svg", { class: "ring", role: "group" },
      svg("defs", {}, ...["arrow", "call-arrow"].map(id => svg("marker", { id, viewBox: "0 0 8 8", refX: 7, refY: 4, markerWidth: 9, markerHeight: 9, markerUnits: "userSpaceOnUse", orient: "auto" },
        svg("path", { class: id, d: "M0 0L8 4L0 8z" })))),
      this.zones, this.wall, this.shards.element, this.calls, this.accusations, this.count, this.summary, this.detail, this.members);
    this.members.addEventListener("keydown", e => this.move(e));
    this.width = 0; // in pixels, of the picture when it was last shown
    new ResizeObserver(([{ contentRect }]) => {
      if (!contentRect.width || contentRect.width === this.width) return;
      this.width = contentRect.width;
      requestAnimationFrame(() => this.frame && keepingFocus(() => this.draw(this.frame, this.lastShards)));
    }).observe(this.element);
  }

  // draw shows a frame, and the shards of a placement if there are any.
  draw(frame, shards) {
    this.frame = frame;
    const ids = this.width + frame.members.map(m => `${m.zone ?? ""}/${m.id}/${m.away ?? ""}`).join();
    if (ids !== this.ids) {
      this.ids = ids;
      this.place(frame.members);
    }
    const groupOf = new Map(frame.groups.flatMap((group, i) => group.map(id => [id, i])));
    for (const m of frame.members) this.update(this.nodes.get(m.id), m, groupOf.get(m.id) ?? 0, frame.groups.length > 1 && groupOf.has(m.id));
    this.nameTroubled(frame.members);
    this.drawShards(shards);
    this.accuse(frame.members);
    this.drawCalls(frame.calls ?? []);
    this.summarize(frame);
  }

  // place computes the positions of all members, and draws the zones.
  place(members) {
    const zones = Map.groupBy(members.toSorted((a, b) => a.id.localeCompare(b.id, "en", { numeric: true })), m => m.zone ?? "");
    const names = [...zones.keys()].sort();
    const gap = names.length > 1 ? 0.09 : 0;
    // The marks become smaller, and then form several rows, until all fit.
    let size = 17, rows = 1;
    for (; size > 2.5; size -= 0.5) {
      const perRow = Math.floor((2 * Math.PI - gap * names.length) * radius / (size * 2.9));
      rows = Math.ceil(members.length / perRow);
      if (rows === 1 && size >= 9 || rows * size * 2.9 < radius * 0.45 && size < 9) break;
    }
    this.size = size;
    const perSlot = (2 * Math.PI - gap * names.length) / members.length;
    this.wall.style.display = members.some(m => m.away) ? "" : "none";
    const isQuiet = this.arrangeLabels(members.map(m => m.id));
    this.hasZonesInside = this.labels !== "short" && names.some(Boolean);
    this.zones.replaceChildren(...this.hasZonesInside ? [] : [svg("circle", { class: "track", r: radius })]);
    const placed = new Map();
    let angle = gap / 2;
    for (const name of names) {
      const inZone = zones.get(name), from = angle;
      inZone.forEach((m, i) => {
        const a = from + (i + 0.5) * perSlot, r = radius - (i % rows) * size * 2.9 - (m.away ? awayDistance : 0);
        placed.set(m.id, { angle: a, r, isQuiet });
      });
      angle += inZone.length * perSlot;
      if (name) this.zone(name, from, angle, isQuiet ? 352 : 408);
      angle += gap;
    }
    for (const [id, node] of this.nodes) if (!placed.has(id)) { node.element.remove(); this.nodes.delete(id); }
    for (const [id, place] of placed) this.nodes.set(id, this.put(this.nodes.get(id) ?? this.create(id), place));
    this.members.append(...[...placed.keys()].map(id => this.nodes.get(id).element)); // the order of the Tab key
    this.makeReachable();
  }

  // arrangeLabels chooses the names, their size and their direction, and makes room for them. It returns true if they appear only on
  // demand.
  arrangeLabels(ids) {
    this.names = shortNames(ids);
    const longest = ids.reduce((most, id) => Math.max(most, this.nameOf(id).length), 0);
    const isCramped = this.growthFor(longest) > greatestGrowth, isQuiet = isCramped || ids.length * this.growthFor(0) > labelLimit;
    this.growth = this.growthFor(isCramped ? 0 : longest);
    if (isCramped) this.labels = "inward";
    else if (isQuiet || longest * this.growth <= shortLabel) this.labels = "short";
    else this.labels = ids.length * this.growth <= levelLimit ? "level" : "radial";
    const reach = radius + 45 + (isCramped ? 0 : longest * characterWidth * this.growth);
    const x = Math.max(450, reach), y = { short: 428 + 18 * this.growth, level: 390, inward: 390, radial: reach }[this.labels];
    this.element.setAttribute("viewBox", `${-x} ${-y} ${2 * x} ${2 * y}`);
    this.element.style.setProperty("--growth", this.growth);
    return isQuiet;
  }

  // growthFor returns the factor for the size of texts at which labels of some characters can be read beside the circle.
  growthFor(characters) {
    if (!this.width) return 1;
    const leastScale = leastLabelPixels / labelSize, half = this.width / 2;
    const forCircle = half - characters * characterWidth * leastScale;
    return forCircle > 0 ? Math.max(1, leastScale / Math.min(half / 450, forCircle / (radius + 45))) : Infinity;
  }

  nameOf(id) {
    return this.names.get(id) ?? id;
  }

  // zone draws the arc and the name of a zone: at outerRadius, or on the circle if labels need the room outside.
  zone(name, from, to, outerRadius) {
    const [r, nameRadius] = this.hasZonesInside ? [radius, radius - 14 - zoneWidth * Math.sqrt(this.growth)] : [outerRadius, outerRadius + 14];
    const middle = (from + to) / 2, isBelow = Math.cos(middle) < 0;
    const [a, b] = isBelow ? [to, from] : [from, to];
    const arc = (start, end, r) => `M${at(start, r)}A${r} ${r} 0 ${to - from > Math.PI ? 1 : 0} ${isBelow ? 0 : 1} ${at(end, r)}`;
    const id = `zone-${Ring.paths = (Ring.paths ?? 0) + 1}`;
    this.zones.append(
      svg("path", { class: "zone", d: arc(a + (isBelow ? -0.02 : 0.02), b + (isBelow ? 0.02 : -0.02), r) }),
      svg("path", { id, fill: "none", d: arc(a, b, nameRadius + (isBelow ? 16 : 0)) }),
      svg("text", { class: "zone-name" }, svg("textPath", { href: `#${id}`, startOffset: "50%", "text-anchor": "middle" }, name)));
  }

  create(id) {
    const parts = {
      halo: svg("circle", { class: "halo" }),
      hit: svg("circle", { class: "hit" }), focus: svg("circle", { class: "focus" }), mark: svg("path", { class: "mark" }),
      letter: svg("text", { class: "letter" }), bars: svg("path", { class: "bars" }), badge: svg("path"), label: svg("text", { class: "label" }),
      title: svg("title"),
    };
    const element = svg("g", { role: "button", tabindex: -1 }, ...Object.values(parts));
    element.dataset.id = id;
    element.addEventListener("click", () => this.choose(id));
    element.addEventListener("focus", () => this.makeReachable(element));
    return { element, parts };
  }

  put(node, { angle, r, isQuiet }) {
    const [x, y] = at(angle, r), { parts } = node, s = this.size;
    node.element.style.transform = `translate(${x.toFixed(1)}px, ${y.toFixed(1)}px)`;
    parts.hit.setAttribute("r", s * 1.45);
    parts.halo.setAttribute("r", Math.max(s * 1.55, haloRadius));
    parts.focus.setAttribute("r", s * 1.75);
    const [lx, ly] = at(angle, (s * 1.75 + 13) * (this.labels === "inward" ? -1 : 1)), side = Math.sin(angle);
    const isCentred = this.labels === "short" && Math.abs(side) < 0.25;
    const pointsRight = side > 0 !== (this.labels === "inward");
    const turn = this.labels === "radial" ? angle * 180 / Math.PI + (side > 0 ? -90 : 90) : 0;
    parts.label.textContent = this.nameOf(node.element.dataset.id);
    parts.label.setAttribute("transform", `rotate(${turn} ${lx} ${ly})`);
    parts.label.setAttribute("x", lx);
    parts.label.setAttribute("y", ly);
    parts.label.setAttribute("text-anchor", isCentred ? "middle" : pointsRight ? "start" : "end");
    return Object.assign(node, { x, y, isQuiet, drawn: "" });
  }

  update(node, m, group, hasLetter) {
    const drawn = [m.status, m.returning, m.unreachable, m.health, describeServices(m), m.process, group, hasLetter, m.accusers, m.problems].join();
    if (node.drawn === drawn) return;
    const { element, parts } = node, s = this.size, isFirst = !node.drawn;
    node.drawn = drawn;
    const gone = isGone(m);
    element.setAttribute("class", ["node", `group-${group % 4}`, m.status, m.process === "stopped" && !gone ? "hollow" : "",
      node.isQuiet ? "quiet" : "", gone ? "gone" : "", m.problems ? "troubled" : "", m.id === this.selected ? "selected" : ""].join(" "));
    element.setAttribute("aria-label", describe(m));
    parts.title.textContent = describe(m);
    parts.mark.setAttribute("d", shape(m.status, s));
    parts.letter.textContent = hasLetter && s > 10 && !gone && !m.process?.match(/paused|stopped/) ? letters[group % 4] : "";
    parts.bars.setAttribute("d", m.process === "paused" && !gone ? bars(s) : "");
    parts.badge.setAttribute("class", `badge ${worstHealth(m)}`);
    parts.badge.setAttribute("d", gone ? "" : badge(worstHealth(m), s));
    parts.badge.setAttribute("transform", `translate(${s * 0.85} ${-s * 0.85})`);
    if (!isFirst && node.status !== m.status) {
      const pulse = svg("circle", { class: "pulse mark", r: s });
      pulse.addEventListener("animationend", () => pulse.remove());
      element.prepend(pulse);
    }
    node.status = m.status;
  }

  // nameTroubled shows the labels of members with a problem also in a large cluster, as far as there is room.
  nameTroubled(members) {
    const named = [];
    for (const m of members) {
      const node = this.nodes.get(m.id);
      const isNamed = Boolean(m.problems) && named.every(other => Math.hypot(other.x - node.x, other.y - node.y) > labelDistance * this.growth);
      node.element.classList.toggle("named", isNamed);
      if (isNamed) named.push(node);
    }
  }

  // accuse draws an arrow from each accuser to the member that does not answer it.
  accuse(members) {
    const arrows = members.filter(m => !isGone(m)).flatMap(m => (m.accusers ?? []).map(a => [this.nodes.get(a), this.nodes.get(m.id)]));
    const key = arrows.map(([from, to]) => `${from?.x},${to.x}`).join(";");
    if (key === this.arrows) return;
    this.arrows = key;
    this.accusations.replaceChildren(...arrows.filter(([from]) => from).map(([from, to]) => this.arrow(from, to, 0.32, "accusation", "arrow")));
  }

  // drawCalls draws an arrow from each caller to the members for which it waits.
  drawCalls(calls) {
    this.calls.replaceChildren(...calls.flatMap(c => c.awaited.map(id => [this.nodes.get(c.caller), this.nodes.get(id)]))
      .filter(([from, to]) => from && to && from !== to).map(([from, to]) => this.arrow(from, to, 0.22, "call", "call-arrow")));
  }

  // arrow returns a curve between two members. With a smaller bend it passes closer to the centre.
  arrow(from, to, bend, className, marker) {
    const cx = (from.x + to.x) * bend, cy = (from.y + to.y) * bend;
    const distance = Math.hypot(cx - to.x, cy - to.y) || 1, stop = this.size * 1.9 / distance;
    return svg("path", { class: className, "marker-end": `url(#${marker})`,
      d: `M${from.x} ${from.y}Q${cx} ${cy} ${to.x + (cx - to.x) * stop} ${to.y + (cy - to.y) * stop}` });
  }

  // summarize writes the state of the cluster into the centre.
  summarize({ members, groups, self }) {
    const having = status => members.filter(m => m.status === status).map(m => m.id);
    const suspects = having("suspect"), dead = having("dead"), live = members.length - dead.length - having("removed").length;
    let count = live, summary = live === 1 ? "member" : "members", detail = self ? "" : "all views agree";
    if (members.length && members.every(m => m.process === "stopped")) {
      [count, summary, detail] = [0, "members", "no node is running"];
    } else if (groups.length > 1) {
      [count, summary] = [groups.length, "groups see different members"];
      detail = groups.slice(0, 4).map((g, i) => `${letters[i]}: ${plural(g.length, "node")}`).join("  ·  ");
    } else if (suspects.length) {
      detail = this.mention(suspects.length === 1 ? "suspect" : "suspects", suspects);
    } else if (members.some(m => m.accusers && !isGone(m))) {
      detail = this.mention("accused", members.filter(m => m.accusers && !isGone(m)).map(m => m.id));
    } else if (dead.length) {
      detail = this.mention("dead", dead);
    }
    this.count.textContent = count;
    this.summary.textContent = summary;
    this.detail.textContent = detail;
    this.element.setAttribute("aria-label", `${count} ${summary}. ${detail}`);
  }

  // mention names the members in a state, or counts them if their names do not fit in the centre.
  mention(state, ids) {
    const text = `${state}: ${list(ids.map(id => this.nameOf(id)))}`;
    return text.length * this.growth <= detailLength ? text : `${ids.length} ${state}`;
  }

  drawShards(shards) {
    this.lastShards = shards;
    this.shards.draw(shards, this.nodes, radius - this.size * 1.9 - (this.hasZonesInside ? zoneWidth * this.growth : 0), this.selected);
  }

  select(id) {
    this.nodes.get(this.selected)?.element.classList.remove("selected");
    this.selected = id;
    this.nodes.get(id)?.element.classList.add("selected");
    if (this.size) this.drawShards(this.lastShards);
  }

  // makeReachable lets the Tab key reach one member. The arrow keys reach the others.
  makeReachable(element = this.members.firstElementChild) {
    this.members.querySelector("[tabindex='0']")?.setAttribute("tabindex", -1);
    element?.setAttribute("tabindex", 0);
  }

  move(event) {
    const node = event.target.closest(".node");
    const step = { ArrowRight: "nextElementSibling", ArrowDown: "nextElementSibling", ArrowLeft: "previousElementSibling", ArrowUp: "previousElementSibling" }[event.key];
    if (step) (node[step] ?? this.members[step[0] === "n" ? "firstElementChild" : "lastElementChild"]).focus();
    else if (event.key === "Enter" || event.key === " ") this.choose(node.dataset.id);
    else return;
    event.preventDefault();
    event.stopPropagation();
  }
}

// worstHealth returns the worst health of a member and its services, or "" if none has a problem.
function worstHealth(m) {
  const all = [m.health, ...Object.values(m.failing_services ?? {})];
  return ["unhealthy", "degraded"].find(health => all.includes(health)) ?? "";
}

const describeServices = m => Object.entries(m.failing_services ?? {}).map(([name, health]) => `service ${name} ${health}`);

// otherProblems returns the kinds of the findings about a member that its status does not tell.
export const otherProblems = m => (m.problems ?? []).filter(kind => kind !== m.status);

// describe returns the state of a member as text.
export function describe(m) {
  const parts = [statusText(m.status)];
  if (m.returning) parts.push("returning");
  if (m.unreachable) parts.push("unreachable");
  if (m.accusers?.length) parts.push(`no answer to ${m.accusers.join(", ")}`);
  if (m.health && m.health !== "unreported") parts.push(m.health);
  parts.push(...describeServices(m), ...otherProblems(m));
  if (m.process && m.process !== "running") parts.push(`the process is ${m.process}`);
  return `${m.id}: ${parts.join(", ")}`;
}
