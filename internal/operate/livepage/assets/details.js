// Details shows what the selected member publishes. Members choose these texts, so they only become text nodes.

import { healthIcon, html } from "./marks.js";

export class Details {
  // read returns the details of a member, or undefined.
  constructor(read) {
    this.read = read;
    this.element = html("dl", { id: "details" });
  }

  show(id) {
    const details = this.read(id) ?? {};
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
