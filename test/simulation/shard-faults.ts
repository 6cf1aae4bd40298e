/** Kills, pauses and isolates the processes of simulated shards, and redistributes their slots. */
import assert from "node:assert/strict";
import type { SimulatedShards } from "../support/simulated-shards.ts";

export class ShardFaults {
  readonly counts = { kills: 0, spreads: 0 };
  readonly #all: SimulatedShards;
  /** The maximum random pause between two faults. */
  readonly #calmMsMax: number;
  #spreadOf: object | undefined;
  #wanted = 2;

  constructor(all: SimulatedShards, calmMsMax = 200) {
    this.#all = all;
    this.#calmMsMax = calmMsMax;
  }

  /** Injects one random fault or starts a redistribution of the slots. */
  async disturb(): Promise<void> {
    const all = this.#all;
    const { random, time } = all;
    const shard = random.below(all.doors);
    const kind = random.below(6);
    if (kind <= 2) {
      all.kill(shard, kind === 0 ? "power loss" : "kill");
      this.counts.kills++;
      await time.advance(random.below(40));
      await all.until(all.open(shard));
    } else if (kind === 3) all.processes[shard]?.host.cut();
    else if (kind === 4) {
      all.processes[shard]?.clock.pause();
      await time.advance(random.below(20) === 0 ? 12_000 : random.below(100));
      all.processes[shard]?.clock.resume();
    } else if (this.#spreadOf !== all.processes[0]) this.#wanted = 1 + random.below(all.doors);
    this.#goOnSpreading();
    await time.advance(20 + random.below(this.#calmMsMax));
  }

  #goOnSpreading(): void {
    const [life] = this.#all.processes;
    if (this.#spreadOf === life) return;
    this.#spreadOf = life;
    void this.#all
      .shards(0)
      .spreadOver(this.#wanted)
      .then(() => {
        if (this.#spreadOf === life) this.#spreadOf = undefined;
        return this.counts.spreads++;
      });
  }

  async rest(): Promise<void> {
    for (let ms = 0; this.#spreadOf !== undefined; ms += 100) {
      assert.ok(ms < 60_000, "The slots move for ever");
      await this.#all.time.advance(100);
    }
    await this.#all.time.advance(12_000);
  }
}
