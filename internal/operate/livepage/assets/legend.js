// The legend explains each mark that a ring can have.

import { bars, healthIcon, html, icon, svg } from "./marks.js";

const arrow = (line, head) => svg("svg", { viewBox: "0 0 26 13", class: "wide", "aria-hidden": "true" },
  svg("path", { class: line, d: "M0 6.5H20" }), svg("path", { class: head, d: "M19 3L26 6.5L19 10z" }));

const halo = () => svg("svg", { viewBox: "-14 -14 28 28", "aria-hidden": "true" }, svg("circle", { class: "legend-halo", r: 12 }));

function marked(group, inner) {
  const picture = icon("up", group);
  picture.append(inner);
  return picture;
}

// legend returns the items of the legend. Only a demo and the simulator know the processes, and only the simulator all views.
export function legend({ hasProcesses, isSimulated }) {
  const items = [
    ...["up", "joining", "leaving", "suspect", "dead"].map(status => [icon(status, "group-0"), status]),
    [icon("removed"), "left"],
    ...["degraded", "unhealthy"].map(health => [healthIcon(health), health]),
    ...isSimulated ? [] : [[halo(), "has a problem"]],
    [arrow("legend-accusation", "arrow"), "gets no answer"],
    [arrow("legend-call", "call-arrow"), "open call"],
  ];
  if (hasProcesses) items.push([icon("up", "group-0 hollow"), "killed"]);
  if (isSimulated) items.push(
    [marked("group-0", svg("path", { class: "bars", d: bars(10) })), "paused"],
    [marked("group-1", svg("text", { class: "letter" }, "B")), "sees other members"]);
  return items.map(item => html("li", {}, ...item));
}
