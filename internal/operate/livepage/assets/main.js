// This file shows a running cluster. In the simulator, another file replaces it.

import { keepingFocus } from "./focus.js";
import { Lists } from "./lists.js";
import { Page } from "./page.js";
import { Problems, problemsByMember } from "./problems.js";
import { duration } from "./words.js";

const find = id => document.getElementById(id);
const state = { roster: new Map(), problems: new Map() };
const page = new Page({
  time: at => new Date(at).toLocaleTimeString("en-GB"),
  details: id => state.roster.get(id),
  async act(action) {
    const answer = await fetch("act", { method: "POST", body: action });
    if (!answer.ok) page.addChange({ at: Date.now(), kind: "problem", text: await answer.text() });
  },
});
const choose = id => page.toggle(id), nameOf = id => page.nameOf(id);
const problems = new Problems(choose, nameOf), lists = new Lists(choose, nameOf);
find("status").append(find("history"));
find("status").hidden = false;
addEventListener("hashchange", () => page.select(undefined));

let sampledAt; // when the server has read the shown frame, on the browser's clock
let failure; // why the frame is not current, or undefined
let isServerLost = false;

function show(frame) {
  state.frame = frame;
  for (const m of frame.members) m.problems = state.problems.get(m.id);
  keepingFocus(() => {
    page.show([frame]);
    problems.show(state.overview, frame);
    lists.show(state);
  });
}

// showConnection withdraws the verdict and greys the page for as long as there is a failure.
function showConnection() {
  document.body.classList.toggle("is-outdated", failure !== undefined);
  if (failure === undefined) return page.connection("live", "live");
  page.connection(failure, "failed");
  problems.showVerdict("failed", "No connection");
  find("checked").textContent = sampledAt === undefined ? "No state has been seen yet."
    : `This is the last known state, from ${duration((Date.now() - sampledAt) / 1000)} ago.`;
}
setInterval(() => failure !== undefined && showConnection(), 1000);

// The server lists the loss of its node among the changes. Its own loss, only the page can list.
function loseServer(reason) {
  if (!isServerLost) page.addChange({ at: Date.now(), kind: "problem", text: "no connection to the server of this page" });
  [isServerLost, failure] = [true, reason];
  clearTimeout(silence);
  showConnection();
}

// The server sends an event at least every 2 s, or after 5 s if its node is frozen. If it is frozen itself, the connection stays open.
let silence;
function hearServer(reason) {
  if (isServerLost) page.addChange({ at: Date.now(), kind: "solved", text: "connected to the server of this page again" });
  [isServerLost, failure] = [false, reason];
  clearTimeout(silence);
  silence = setTimeout(() => loseServer("no answer for 8 s"), 8000);
  showConnection();
}

page.connection("connecting", "");
const events = new EventSource("frames"); // it reconnects by itself
events.addEventListener("open", () => page.clearChanges()); // the first frame repeats them
events.addEventListener("overview", e => {
  state.overview = JSON.parse(e.data);
  state.problems = problemsByMember(state.overview);
});
events.addEventListener("roster", e => state.roster = new Map(Object.entries(JSON.parse(e.data).members)));
// A frame or a failure follows each overview and each roster.
events.addEventListener("frame", e => {
  sampledAt = Date.now();
  show(JSON.parse(e.data));
  hearServer(undefined);
});
events.addEventListener("failure", e => {
  const { reason, frame, age } = JSON.parse(e.data);
  if (frame) {
    sampledAt = Date.now() - age;
    show(frame);
  }
  hearServer(reason);
});
// The browser gives up if the server refuses it, as one does that has restarted with a new secret.
const expired = 'this link has expired: run "hearsay ui" for a new one';
events.addEventListener("error", () => loseServer(events.readyState === EventSource.CLOSED ? expired : "disconnected, retrying"));
