/**
 * The pace of writes that take many operations. The next record holds everything that was written
 * since the last one, and every writer waits until it is on disk: so a long write waits, too,
 * before it has added much.
 */
import type { Clock } from "../../ports/clock.ts";
import type { Shard } from "../../shard/shard.ts";

/** Slices of work between two waits: each writes for a few milliseconds. */
const SLICES = 2;

export class WritePace {
  readonly #shard: Pick<Shard, "room" | "tipDurable" | "longWrites">;
  readonly #clock: Pick<Clock, "soon">;
  #slices = 0;

  constructor({ shard, clock }: { readonly shard: Shard; readonly clock: Clock }) {
    this.#shard = shard;
    this.#clock = clock;
  }

  /** To be awaited between slices; rejects if what was written is lost. */
  async next(): Promise<void> {
    if (++this.#slices % SLICES === 0) await this.#shard.tipDurable();
    await this.turn();
  }

  /** The same after a slice that has written almost nothing: it does not wait for the disk. */
  async turn(): Promise<void> {
    await new Promise<void>((resolve) => this.#clock.soon(resolve));
    this.#shard.longWrites.checkTime();
    await this.#shard.room();
  }
}
