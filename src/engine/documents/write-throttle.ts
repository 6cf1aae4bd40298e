/**
 * Throttles writes that take many operations. A log record holds everything written since the
 * previous record, and all writers wait for its fsync. A long write therefore waits for the disk
 * regularly, which keeps records small and other writers fast.
 */
import type { Clock } from "../../ports/clock.ts";
import type { Shard } from "../../shard/shard.ts";
import { nextUpkeepSlice, schedulerOf } from "../../ports/scheduler.ts";

/** The number of time slices between two waits for the disk. */
const SLICES = 2;

export class WriteThrottle {
  readonly #shard: Pick<Shard, "room" | "roomForBulk" | "tipDurable" | "longWrites">;
  readonly #nextSlice: () => Promise<void>;
  #slices = 0;

  /** `upkeep` names background work. Without it, the writes belong to the running request. */
  constructor({ shard, clock }: { readonly shard: Shard; readonly clock: Clock }, upkeep?: string) {
    this.#shard = shard;
    this.#nextSlice =
      upkeep === undefined ? schedulerOf(clock).join() : () => nextUpkeepSlice(clock, upkeep);
  }

  /** Must be awaited between time slices. Rejects if earlier writes failed to become durable. */
  async next(): Promise<void> {
    if (++this.#slices % SLICES === 0) await this.#shard.tipDurable();
    await this.nextTick();
  }

  /** Like next(), but never waits for durability. It suits slices that wrote almost nothing. */
  async nextTick(): Promise<void> {
    const room = this.#shard.roomForBulk();
    if (room !== undefined) await room;
    await this.#nextSlice();
    this.#shard.longWrites.checkTime();
    await this.#shard.room();
  }
}
