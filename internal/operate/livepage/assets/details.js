// Details shows what the selected member publishes. Members choose these texts, so they only become text nodes.

import { healthIcon, html } from "./marks.js";

const interval = 1000; // between two requests, in milliseconds

export class Details {
  // read returns a promise of the details of a member.
  constructor(read) {
    this.read = read;
    this.element = html("dl", { id: "details" });
  }

  // follow keeps the details of a member current, until it is called again. It takes undefined for no member.
  async follow(id) {
    const turn = this.turn = Symbol();
    this.show({});
    while (id !== undefined && turn === this.turn) {
      const details = await this.read(id).catch(() => null); // the header shows a lost connection
      if (details && turn === this.turn) this.show(details);
      await new Promise(resolve => setTimeout(resolve, interval));
    }
  }

  show(details) {
    const text = JSON.stringify(details);
    if (text === this.text) return; // keeps the user's selection
    this.text = text;
    const { version, roles = [], labels = {}, services = {} } = details;
    this.element.replaceChildren(
      ...group("Version", version ? [chip(version)] : []),
      ...group("Roles", roles.map(chip)),
      ...group("Labels", Object.entries(labels).map(([name, value]) => chip(`${name}=${value}`))),
      ...group("Services", Object.entries(services).sort(([, a], [, b]) => severity(b) - severity(a)).map(service)));
  }
}

const group = (title, items) => items.length ? [html("dt", {}, title), ...items] : [];
const chip = text => html("dd", { className: "chip" }, text);
const severity = ({ health }) => ({ degraded: 1, unhealthy: 2 })[health] ?? 0;

function service([name, state]) {
  const problem = severity(state) ? [healthIcon(state.health), state.health] : [];
  return html("dd", {}, name, " ", html("span", {}, state.address ?? "", ...problem));
}
