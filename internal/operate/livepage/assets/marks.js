// Marks draw the status of a member by shape and colour.

const namespace = "http://www.w3.org/2000/svg";

// svg returns an SVG element with attributes and children.
export function svg(name, attributes = {}, ...children) {
  const element = document.createElementNS(namespace, name);
  for (const [key, value] of Object.entries(attributes)) element.setAttribute(key, value);
  element.append(...children);
  return element;
}

// html returns an HTML element with properties and children.
export function html(name, properties = {}, ...children) {
  const element = Object.assign(document.createElement(name), properties);
  element.append(...children);
  return element;
}

// spaced puts a space after each element, so that their texts stay apart when they are copied or read aloud.
export const spaced = elements => elements.flatMap(element => [element, " "]);

// memberButton returns a button with the name of a member, which calls choose with its ID.
export function memberButton(id, name, choose) {
  const onclick = event => {
    event.preventDefault(); // it may be in the summary of a card
    choose(id);
  };
  return html("button", { type: "button", className: "member", title: id, onclick }, name);
}

const circle = (r, x = 0, y = 0) => `M${x - r} ${y}a${r} ${r} 0 1 1 ${2 * r} 0a${r} ${r} 0 1 1 ${-2 * r} 0z`;

// shape returns the path of a mark with a radius.
export function shape(status, r) {
  const d = r * 1.28, x = r * 0.72;
  switch (status) {
    case "suspect": return `M0 ${-d}L${d} 0L0 ${d}L${-d} 0z`;
    case "dead": return `M${-x} ${-x}L${x} ${x}M${x} ${-x}L${-x} ${x}`;
    case "removed": return `M${-x} 0L${x} 0`;
    case "health": return `M0 ${-d}L${d} ${r}L${-d} ${r}z`;
    case "problem": return `M${-r} ${-r}H${r}V${r}H${-r}z`;
    case "views": return circle(r * 0.5);
    case "shards": return circle(r * 0.45, -x, x) + circle(r * 0.45, x, x) + circle(r * 0.45, 0, -x);
  }
  return circle(r);
}

// badge returns the path of the mark for a reported health, or "" if there is none.
export function badge(health, r) {
  const b = r * 0.62;
  switch (health) {
    case "degraded": return `M0 ${-b}L${b * 1.1} ${b}L${-b * 1.1} ${b}z`;
    case "unhealthy": return `M${-b} ${-b}H${b}V${b}H${-b}z`;
  }
  return "";
}

// icon returns a small picture of a mark.
export function icon(status, extra = "") {
  const tone = { health: "suspect" }[status] ?? status;
  return svg("svg", { viewBox: "-14 -14 28 28", class: `${tone} ${extra}`, "aria-hidden": "true" },
    svg("path", { class: "mark", d: shape(status, 10) }));
}

// healthIcon returns a small picture of a badge.
export function healthIcon(health) {
  return svg("svg", { viewBox: "-14 -14 28 28", "aria-hidden": "true" }, svg("path", { class: `health-${health}`, d: badge(health, 16) }));
}

// bars returns the path of the sign for a paused process, within a mark of a size.
export const bars = s => `M${-s * 0.45} ${-s * 0.5}h${s * 0.3}v${s}h${-s * 0.3}zM${s * 0.15} ${-s * 0.5}h${s * 0.3}v${s}h${-s * 0.3}z`;
