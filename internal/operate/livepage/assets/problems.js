// Problems shows the verdict about the whole cluster, and a card for each problem, as the server has grouped them. Members choose most of these texts, so
// they only become text nodes.

import { html, memberButton, spaced } from "./marks.js";
import { ago, counted, kindText } from "./words.js";

const maxNamed = 2; // members in a line
const maxPerCard = 20; // findings
const maxOpen = 2; // with more problems, all cards begin closed so that they fit on the screen
const listOf = { service: "services", map: "maps", job: "jobs", lock: "locks" }; // by the type of a subject
const headlines = { healthy: "Nothing is wrong", checking: "Checking the cluster…", failed: "The check has failed", incomplete: "Not fully checked" };
const find = id => document.getElementById(id);

export class Problems {
  // choose is called with the ID of a member that the user selects. nameOf returns the short name of a member.
  constructor(choose, nameOf) {
    this.choose = choose;
    this.nameOf = nameOf;
    this.isOpen = new Map(); // the user's choice, by the kind and the subject of a card
  }

  // show takes the latest overview and frame.
  show(overview, frame) {
    const cards = overview.problems ?? [], count = cards.length;
    const members = frame.members.filter(m => m.status !== "dead" && m.status !== "removed").length;
    this.showVerdict(overview.verdict, headlines[overview.verdict] ?? counted(count, "problem", "problems"));
    find("checked").textContent = checkText(overview, members, frame.at);
    const text = JSON.stringify([cards, overview.gaps]);
    if (text === this.text) return; // keeps the user's selection
    this.text = text;
    find("gaps").replaceChildren(...(overview.gaps ?? []).map(gap => html("li", {}, gap)));
    const leavesRoom = card => count <= maxOpen && (card === cards.at(-1) || !card.consequences);
    find("findings").replaceChildren(...cards.map(card => this.card(card, leavesRoom(card))));
  }

  showVerdict(verdict, headline) {
    find("problems").dataset.verdict = verdict;
    if (find("verdict").textContent !== headline) find("verdict").textContent = headline; // else a screen reader repeats it
    document.title = `${headline} · hearsay`;
  }

  card({ kind, subject, findings, consequences = [], unconfirmed }, isOpen) {
    const key = JSON.stringify([kind, subject]), list = listOf[subject.type], [first, ...others] = findings;
    const title = html("b", {}, [kindText(kind), namesOf(subject)].filter(Boolean).join(": "));
    const more = [others.length && `${others.length} more like it`,
      consequences.length && `as a result: ${[...new Set(consequences.map(f => kindText(f.kind)))].join(", ")}`].filter(Boolean);
    const summary = html("summary", {}, html("h3", {}, title, html("span", {}, ...this.members(subject.members ?? []))),
      ...unconfirmed ? [html("em", {}, "Last known. Nobody can tell yet whether this is over.")] : [],
      html("p", {}, first.problem), ...more.length ? [html("small", {}, more.join("; "))] : []);
    const remedies = new Set(), rest = [...others, ...consequences], hidden = rest.length - maxPerCard;
    const remedy = ({ remedy }) => { // each appears once
      const isNew = remedy && !remedies.has(remedy);
      remedies.add(remedy);
      return isNew ? [html("p", { className: "remedy" }, remedy)] : [];
    };
    const card = html("details", { open: this.isOpen.get(key) ?? isOpen }, summary, ...remedy(first),
      ...rest.slice(0, maxPerCard).flatMap(f => [this.further(f), ...remedy(f)]),
      ...hidden > 0 ? [html("p", { className: "remedy" }, `hearsay doctor lists the other ${hidden}.`)] : [],
      ...list ? [html("a", { href: `#${list}` }, `Show the ${list}`)] : []);
    summary.onclick = event => {
      if (!event.defaultPrevented) this.isOpen.set(key, !card.open);
    };
    return card;
  }

  // further returns a finding of a card that is not its first.
  further({ cause, kind, subject, nodes, problem }) {
    const names = namesOf(subject), heading = cause ? [html("b", {}, `As a result, ${kindText(kind)}${names && ` (${names})`}: `)] : [];
    return html("p", { className: "other" }, ...heading, problem, ...nodes ? [", says ", ...this.members(nodes)] : []);
  }

  members(ids) {
    const named = spaced(ids.slice(0, maxNamed).map(id => memberButton(id, this.nameOf(id), this.choose)));
    return ids.length > maxNamed ? [...named, `+${ids.length - maxNamed}`] : named;
  }
}

function namesOf({ names = [] }) {
  const named = names.slice(0, maxNamed).map(name => name || "unnamed").join(", ");
  return names.length > maxNamed ? `${named} +${names.length - maxNamed}` : named;
}

function checkText({ checked_at: at, checking, examined, verdict }, members, now) {
  if (!at) return verdict === "checking" || verdict === "problems" && checking ? "Asking all members. This can take 20 s." : "";
  return `${examined} of ${counted(Math.max(members, examined), "member", "members")} checked ${ago(at, now)}${checking ? ", checking again" : ""}`;
}

// problemsByMember returns a map from the ID of each member that a problem is about to the kinds of these problems, as words.
export function problemsByMember({ problems = [] }) {
  const kinds = new Map();
  for (const { kind, subject } of problems) {
    for (const id of subject.members ?? []) kinds.set(id, [...new Set([...kinds.get(id) ?? [], kindText(kind)])]);
  }
  return kinds;
}
