// This file shows a running cluster. In the simulator, another file replaces it.

import { Page } from "./page.js";

const page = new Page({
  time: at => new Date(at).toLocaleTimeString("en-GB"),
  details: id => fetch(`member?${new URLSearchParams({ id })}`).then(answer => answer.json()),
  async act(action) {
    const answer = await fetch("act", { method: "POST", body: action });
    if (!answer.ok) page.connection(await answer.text(), "failed");
  },
});
page.connection("connecting", "");

// The server sends an event at least every 2 s. If it is frozen, the connection stays open without an error.
let silence;
function connection(text, state) {
  page.connection(text, state);
  clearTimeout(silence);
  if (state === "live") silence = setTimeout(() => page.connection("no answer for 5 s", "failed"), 5000);
}

const frames = new EventSource("frames"); // it reconnects by itself
frames.addEventListener("frame", e => {
  page.show([JSON.parse(e.data)]);
  connection("live", "live");
});
frames.addEventListener("failure", e => connection(JSON.parse(e.data), "failed"));
frames.addEventListener("error", () => connection("disconnected, retrying", "failed"));
