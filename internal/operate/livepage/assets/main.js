// This file shows a running cluster. In the simulator, another file replaces it.

import { Lists } from "./lists.js";
import { Page } from "./page.js";
import { Problems, problemsByMember } from "./problems.js";

const find = id => document.getElementById(id);
const page = new Page({
  time: at => new Date(at).toLocaleTimeString("en-GB"),
  details: id => fetch(`member?${new URLSearchParams({ id })}`).then(answer => answer.json()),
  async act(action) {
    const answer = await fetch("act", { method: "POST", body: action });
    if (!answer.ok) page.connection(await answer.text(), "failed");
  },
});
page.connection("connecting", "");

function choose(id) {
  document.body.classList.add("has-details");
  page.select(id);
}
const nameOf = id => page.nameOf(id);
const problems = new Problems(choose, nameOf), lists = new Lists(choose, nameOf);
const state = { roster: new Map(), problems: new Map() };

// The server sends an event at least every 2 s. If it is frozen, the connection stays open without an error.
let silence;
function connection(text, status) {
  page.connection(text, status);
  clearTimeout(silence);
  if (status === "live") silence = setTimeout(() => connection("no answer for 5 s", "failed"), 5000);
  else if (state.overview) problems.disconnect();
}

// A frame follows each overview and each roster.
const events = new EventSource("frames"); // it reconnects by itself
events.addEventListener("open", () => page.clearChanges()); // the first frame repeats them
events.addEventListener("overview", e => {
  state.overview = JSON.parse(e.data);
  state.problems = problemsByMember(state.overview);
  if (find("status").hidden) find("status").append(find("history"));
  find("status").hidden = false;
});
events.addEventListener("roster", e => state.roster = new Map(Object.entries(JSON.parse(e.data).members)));
events.addEventListener("frame", e => {
  state.frame = JSON.parse(e.data);
  for (const m of state.frame.members) m.problems = state.problems.get(m.id);
  page.show([state.frame]);
  if (state.overview) problems.show(state.overview, state.frame);
  lists.show(state);
  connection("live", "live");
});
events.addEventListener("failure", e => connection(JSON.parse(e.data), "failed"));
// The browser gives up if the server refuses it, as one does that has restarted with a new secret.
const expired = 'this link has expired: run "hearsay ui" for a new one';
events.addEventListener("error", () => connection(events.readyState === EventSource.CLOSED ? expired : "disconnected, retrying", "failed"));
