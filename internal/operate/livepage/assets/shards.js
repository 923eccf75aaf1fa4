// Shards draw each shard as a dot beside its owner. A shard that moves flies to its new owner.

import { svg } from "./marks.js";

const innerRadius = 145; // of the free space for the text in the centre
const goldenAngle = Math.PI * (3 - Math.sqrt(5));

export class Shards {
  constructor() {
    this.element = svg("g", { class: "shards", "aria-hidden": "true" });
    this.dots = []; // by shard
    this.slots = new Map(); // for each owner the shards at its places, from the inside
  }

  // draw shows shards, or none if they are undefined. nodes has the positions of the members
  // on a circle, outer is the radius inside their marks, and selected the selected member.
  draw(shards, nodes, outer, selected) {
    const key = [...nodes].map(([id, { x, y }]) => `${id} ${x} ${y}`).join();
    if (shards !== this.shards || key !== this.key || selected !== this.selected) {
      const isNew = shards?.name !== this.shards?.name || shards?.owners.length !== this.dots.length;
      [this.shards, this.key, this.selected] = [shards, key, selected];
      if (isNew) this.clear(shards?.owners.length ?? 0);
      this.assign(shards?.owners ?? [], isNew);
      this.place(nodes, outer);
    }
  }

  clear(count) {
    this.dots = Array.from({ length: count }, () => {
      const dot = svg("circle", { class: "shard" });
      dot.addEventListener("animationend", () => dot.classList.remove("moved"));
      return dot;
    });
    this.slots.clear();
    this.owners = [];
    this.element.replaceChildren(...this.dots);
  }

  // assign moves shards to the places of their new owners. The last shard of the old owner fills
  // the free place, so that the others stay.
  assign(owners, isNew) {
    owners.forEach((owner, shard) => {
      const old = this.owners[shard];
      if (old === owner) return;
      const from = this.slots.get(old), last = from?.pop();
      if (last !== undefined && last !== shard) from[from.indexOf(shard)] = last;
      if (!this.slots.has(owner)) this.slots.set(owner, []);
      this.slots.get(owner).push(shard);
      if (!isNew) this.dots[shard].classList.add("moved");
    });
    this.owners = owners;
  }

  // place puts the dots of each member on a spiral, which fills a circle evenly.
  place(nodes, outer) {
    const most = Math.max(1, ...[...this.slots.values()].map(shards => shards.length));
    const part = 0.95 * Math.PI / Math.max(nodes.size, 1);
    const size = Math.min((outer - innerRadius) / 2, outer * part / (1 + part)); // of each circle
    const step = Math.min(7.5, size / Math.sqrt(most));
    this.element.style.display = step < 1.6 ? "none" : "";
    for (const [owner, shards] of this.slots) {
      const node = nodes.get(owner), scale = node ? (outer - size) / Math.hypot(node.x, node.y) : 0;
      shards.forEach((shard, i) => {
        const dot = this.dots[shard], r = step * Math.sqrt(i + 0.5), angle = i * goldenAngle;
        dot.setAttribute("r", (step * 0.6).toFixed(1));
        dot.classList.toggle("selected", owner === this.selected);
        dot.classList.toggle("unowned", !node);
        if (node) dot.style.transform = `translate(${(node.x * scale + r * Math.cos(angle)).toFixed(1)}px, ${(node.y * scale + r * Math.sin(angle)).toFixed(1)}px)`;
      });
    }
  }
}
