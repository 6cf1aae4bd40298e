/** Polls the other shards once a second for the size of their points. */
import { META_SHARD } from "../../cluster/slot-map.ts";
import type { SeriesDatabase } from "../../models/series/catalog/catalog.ts";
import type { Clock } from "../../ports/clock.ts";
import type { ShardedPointStore } from "../series/points/sharded-point-store.ts";

const INTERVAL_MS = 1_000;

export class RemotePointStorageMeter {
  readonly #points: ShardedPointStore;
  readonly #clock: Pick<Clock, "monotonic">;
  /** Each remote shard's bytes, keyed by retention policy id. */
  #bytes: readonly ReadonlyMap<number, number>[] = [];
  /** The time of the next poll, or Infinity while a poll is in flight. */
  #dueAt = -Infinity;

  constructor(points: ShardedPointStore, clock: Pick<Clock, "monotonic">) {
    this.#points = points;
    this.#clock = clock;
  }

  get isDue(): boolean {
    return this.#points.isInUse && this.#clock.monotonic() >= this.#dueAt;
  }

  of({ policies }: SeriesDatabase): number {
    const all = this.#points.isInUse ? this.#bytes : [];
    const each = all.flatMap((own) => policies.map(({ id }) => own.get(id) ?? 0));
    return each.reduce((sum, bytes) => sum + bytes, 0);
  }

  step(): void {
    this.#dueAt = Infinity;
    // If the poll fails because a shard is down, the previous sizes remain in use.
    void this.#poll()
      .catch(() => {})
      .then(() => (this.#dueAt = this.#clock.monotonic() + INTERVAL_MS));
  }

  async #poll(): Promise<void> {
    const others = this.#points.map.shards.filter((shard) => shard !== META_SHARD);
    const service = await this.#points.whenReachable(others);
    this.#bytes = await Promise.all(others.map((shard) => service.call(shard, "bytes")));
  }
}
