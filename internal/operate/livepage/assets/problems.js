// Problems shows the verdict about the whole cluster, and a card for each kind of problem. Members choose most of these texts, so
// they only become text nodes.

import { html, memberButton, spaced } from "./marks.js";
import { ago, counted, kindText } from "./words.js";

const maxNamed = 2; // members in a line
const maxPerCard = 20; // problems
const maxOpen = 2; // with more problems, all cards begin closed so that they fit on the screen
const nouns = { members: "member", services: "service", maps: "map", jobs: "job", locks: "lock" };
const headlines = { healthy: "Nothing is wrong", checking: "Checking the cluster…", failed: "The check has failed", incomplete: "Not fully checked" };
const find = id => document.getElementById(id);

export class Problems {
  // choose is called with the ID of a member that the user selects. nameOf returns the short name of a member.
  constructor(choose, nameOf) {
    this.choose = choose;
    this.nameOf = nameOf;
    this.isOpen = new Map(); // the user's choice, by the title of a card
  }

  // show takes the latest overview and frame.
  show(overview, frame) {
    const cards = cardsOf(overview), count = cards.flatMap(card => card.items).length;
    const members = frame.members.filter(m => m.status !== "dead" && m.status !== "removed").length;
    this.showVerdict(overview.verdict, headlines[overview.verdict] ?? counted(count, "problem", "problems"));
    find("checked").textContent = checkText(overview, members, frame.at);
    const text = JSON.stringify([cards, overview.gaps]);
    if (text === this.text) return; // keeps the user's selection
    this.text = text;
    find("gaps").replaceChildren(...(overview.gaps ?? []).map(gap => html("li", {}, gap)));
    find("findings").replaceChildren(...cards.map(card => this.card(card, count <= maxOpen)));
  }

  showVerdict(verdict, headline) {
    find("problems").dataset.verdict = verdict;
    if (find("verdict").textContent !== headline) find("verdict").textContent = headline; // else a screen reader repeats it
    document.title = `${headline} · hearsay`;
  }

  card({ title, list, items }, isOpen) {
    const [first, ...others] = items.slice(0, maxPerCard), hidden = items.length - maxPerCard;
    const members = [...new Set(items.flatMap(item => item.nodes))];
    const summary = html("summary", {}, html("h3", {}, html("b", {}, title), html("span", {}, ...this.members(members))), html("p", {}, first.problem),
      ...others.length ? [html("small", {}, `and ${items.length - 1} more`)] : []);
    const card = html("details", { open: this.isOpen.get(title) ?? isOpen }, summary, ...remedy(first),
      ...others.flatMap((item, i) => [html("p", { className: "other" }, ...this.members(item.nodes), " ", item.problem), ...remedy(item, items[i])]),
      ...hidden > 0 ? [html("p", { className: "remedy" }, `hearsay doctor lists the other ${hidden}.`)] : [],
      ...list ? [html("a", { href: `#${list}` }, `Show the ${list}`)] : []);
    summary.onclick = event => {
      if (!event.defaultPrevented) this.isOpen.set(title, !card.open);
    };
    return card;
  }

  members(ids) {
    const named = spaced(ids.slice(0, maxNamed).map(id => memberButton(id, this.nameOf(id), this.choose)));
    return ids.length > maxNamed ? [...named, `+${ids.length - maxNamed}`] : named;
  }
}

// remedy leaves out one that the previous problem has shown.
const remedy = (item, previous) => item.remedy && item.remedy !== previous?.remedy ? [html("p", { className: "remedy" }, item.remedy)] : [];

// cardsOf groups the problems, because each member of a large cluster may report its own share of one fault.
function cardsOf({ findings = [], alerts = [] }) {
  const found = [...Map.groupBy(findings, f => f.kind)].map(([kind, items]) => ({ title: kindText(kind), items }));
  const alerted = [...Map.groupBy(alerts, a => a.list)].map(([list, items]) =>
    ({ title: nouns[list], list, items: items.map(a => ({ nodes: [], problem: `${a.name || "unnamed"}: ${a.text}` })) }));
  return [...found, ...alerted];
}

function checkText({ checked_at: at, checking, examined, verdict }, members, now) {
  if (!at) return verdict === "checking" || verdict === "problems" && checking ? "Asking all members. This can take 20 s." : "";
  return `${examined} of ${counted(Math.max(members, examined), "member", "members")} checked ${ago(at, now)}${checking ? ", checking again" : ""}`;
}

// problemsByMember returns a map from the ID of each member that a finding names to the kinds of these findings, as words.
export function problemsByMember({ findings = [] }) {
  const kinds = new Map();
  for (const f of findings) {
    for (const id of f.nodes) kinds.set(id, [...new Set([...kinds.get(id) ?? [], kindText(f.kind)])]);
  }
  return kinds;
}
