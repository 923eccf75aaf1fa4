// This file replaces main.js of the web UI. It shows a simulated cluster, which runs the
// real code in virtual time. The address of the page has the seed and all actions, so that a
// copy of the address repeats the run.

import "./wasm_exec.js";
import { html } from "./marks.js";
import { Page } from "./page.js";

const modes = [["kill", "Kill", "Kill a process, or start it again"], ["pause", "Pause", "Pause a process, or resume it"], ["cut", "Cut off", "Move a node to the other side of a partition"]];
const speeds = [[0.1, "1/10 speed"], [0.25, "1/4 speed"], [1, "real time"], [4, "4 times"], [16, "16 times"]];
const precision = 10; // milliseconds
const longestTick = 0.05; // seconds. A slow browser simulates slowly instead of in jumps

class Simulator {
  constructor() {
    const address = new URLSearchParams(location.hash.slice(1));
    const number = (name, usual) => Number.parseInt(address.get(name) ?? usual) || usual;
    this.seed = number("seed", 1);
    this.nodes = Math.min(Math.max(number("nodes", 12), 2), 200);
    this.compares = address.get("compare") === "partners";
    // An action is a time in milliseconds and a text: 2400-kill n3.
    this.actions = (address.get("actions") ?? "").split(",").filter(Boolean).map(text => {
      const [at, ...action] = text.split("-");
      return { at: Math.round(Number.parseInt(at) / precision) * precision, action: action.join("-") };
    });
    this.mode = "kill";
    this.speed = 1;
    this.controls();
    this.restart();
    let last = performance.now();
    const tick = now => {
      const seconds = Math.min((now - last) / 1000, longestTick);
      last = now;
      if (this.isRunning) this.advance(seconds * 1000 * this.speed);
      requestAnimationFrame(tick);
    };
    requestAnimationFrame(tick);
  }

  // restart begins the run again, with the same actions at the same times.
  restart() {
    this.now = this.pending = 0;
    this.done = 0; // the number of performed actions
    const titles = this.compares ? ["as over UDP", "with overlay peers, as over QUIC"] : [""];
    this.page = new Page({ name: "simulated cluster", titles, time: at => `${(at / 1000).toFixed(2)} s`, choose: id => this.act(`${this.mode} ${id}`) });
    this.page.connection("", "");
    this.setLoss(0);
    this.call("create", JSON.stringify(titles.map((_, i) => ({ seed: this.seed, nodes: this.nodes, detector: ["", "partners"][i] }))));
    this.run(true);
    this.save();
    this.show(this.call("advance", 0));
  }

  // call calls the program, and reports its errors.
  call(name, argument) {
    const result = JSON.parse(simulation[name](argument));
    if (result?.error) {
      this.run(false);
      this.page.connection(result.error, "failed");
      throw new Error(result.error);
    }
    return result;
  }

  // advance runs the simulation for a time, and performs the actions that are due.
  advance(milliseconds) {
    this.pending += milliseconds;
    let frames;
    while (this.pending >= precision) {
      const next = this.actions[this.done];
      const step = Math.min(this.pending - this.pending % precision, next ? Math.max(next.at - this.now, 0) : Infinity);
      this.pending -= step;
      this.now += step;
      const shown = this.call("advance", step);
      shown.forEach((frame, i) => frame.changes = [...frames?.[i].changes ?? [], ...frame.changes ?? []]);
      frames = shown;
      if (next && next.at <= this.now) {
        this.perform(next.action);
      }
    }
    if (frames) this.show(frames);
  }

  show(frames) {
    this.page.show(frames);
    this.clock.textContent = `${(this.now / 1000).toFixed(1)} s`;
  }

  // act performs an action now. It discards later ones from the address.
  act(action) {
    this.actions.splice(this.done, Infinity, { at: this.now, action });
    this.perform(action);
    this.save();
    this.show(this.call("advance", 0));
  }

  perform(action) {
    this.call("act", action);
    this.done++;
    if (action.startsWith("loss ")) this.setLoss(action.slice(5));
  }

  setLoss(percent) {
    this.loss.value = percent;
    this.lost.textContent = `${percent} %`;
  }

  step() {
    this.run(false);
    if (this.done < this.actions.length) return this.advance(Math.max(this.actions[this.done].at - this.now, precision));
    const frames = this.call("step");
    this.now = frames[0].at;
    this.show(frames);
  }

  run(isRunning) {
    this.isRunning = isRunning;
    this.runButton.textContent = isRunning ? "Stop" : "Run";
  }

  save() {
    const address = new URLSearchParams({ seed: this.seed, nodes: this.nodes });
    if (this.compares) address.set("compare", "partners");
    if (this.actions.length) address.set("actions", this.actions.map(a => `${a.at}-${a.action}`).join(","));
    history.replaceState(null, "", `#${address}`);
  }

  controls() {
    const button = (textContent, onclick, title = "") => html("button", { type: "button", textContent, onclick, title });
    const number = (name, text, least, most) => {
      const input = html("input", { type: "number", min: least, max: most, value: this[name], id: name });
      input.onchange = () => {
        this[name] = Math.min(Math.max(Math.round(input.valueAsNumber) || least, least), most);
        input.value = this[name];
        this.actions = [];
        this.restart();
      };
      return html("div", {}, html("label", { htmlFor: name, textContent: text }), input);
    };
    this.clock = html("output", { id: "clock" });
    this.runButton = button("Stop", () => this.run(!this.isRunning), "Space");
    this.runButton.className = "primary";
    const speed = html("select", { ariaLabel: "Speed", onchange: () => this.speed = Number(speed.value) },
      ...speeds.map(([value, text]) => html("option", { value, textContent: text, selected: value === 1 })));
    const choices = modes.map(([mode, text, title]) => button(text, () => {
      this.mode = mode;
      choices.forEach((choice, i) => choice.ariaPressed = modes[i][0] === mode);
    }, title));
    choices.forEach((choice, i) => choice.ariaPressed = i === 0);
    this.lost = html("output", { textContent: "0 %" });
    this.loss = html("input", { type: "range", id: "loss", min: 0, max: 60, step: 5, value: 0,
      oninput: () => this.lost.textContent = `${this.loss.value} %`, onchange: () => this.act(`loss ${this.loss.value}`) });
    const compare = html("input", { type: "checkbox", id: "compare", checked: this.compares, onchange: () => {
      this.compares = compare.checked;
      this.restart();
    } });
    const controls = document.getElementById("controls");
    controls.hidden = false;
    controls.replaceChildren(
      html("div", {}, this.runButton, button("Next change", () => this.step(), "."), speed, this.clock),
      html("div", {}, html("label", { textContent: "Click a node to" }), ...choices),
      html("div", {}, button("Partition", () => this.act("split"), "Partition the network into halves"), button("Heal", () => this.act("heal"))),
      html("div", {}, html("label", { htmlFor: "loss", textContent: "Loss" }), this.loss, this.lost));
    document.getElementById("settings").replaceChildren(
      number("seed", "Seed", 1, 2 ** 31), number("nodes", "Nodes", 2, 200),
      html("div", {}, compare, html("label", { htmlFor: "compare", textContent: "Compare with QUIC" })),
      html("div", {}, button("Replay", () => this.restart(), "Replay the run with the same actions"),
        button("Clear", () => { this.actions = []; this.restart(); }, "Start again without actions")));
    document.addEventListener("keydown", e => {
      if (e.target !== document.body) return;
      if (e.key === " ") this.run(!this.isRunning);
      else if (e.key === ".") this.step();
      else return;
      e.preventDefault();
    });
  }
}

async function start() {
  const status = document.getElementById("connection");
  if (!globalThis.WebAssembly) {
    status.textContent = "This browser has no WebAssembly, which the simulator needs.";
    return;
  }
  status.textContent = "loading the simulator …";
  const answer = await fetch("simulator.wasm");
  if (!answer.ok) throw new Error(`simulator.wasm: ${answer.status}. Build it with make sim-page.`);
  const go = new Go();
  const { instance } = await WebAssembly.instantiate(await answer.arrayBuffer(), go.importObject);
  go.run(instance);
  globalThis.simulator = new Simulator();
}

start().catch(error => {
  document.getElementById("connection").textContent = error.message;
  throw error;
});
