/**
 * Measures the size of each database's points: its sealed blocks plus its unsealed chunks. The
 * measurement runs in small steps, and repeats every second while there are writes.
 */
import type { Key } from "../../base/key.ts";
import type { SeriesDatabase } from "../../models/series/catalog/catalog.ts";
import {
  pointChunkRowPrefix,
  prefixKeyRange,
  windowStatsPrefix,
} from "../../models/series/catalog/rows.ts";
import { readChunkPolicyId } from "../../models/series/points/chunk.ts";
import { readWindowsWithStats } from "../../models/series/points/window-stats.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Shard } from "../../shard/shard.ts";

const INTERVAL_MS = 1_000;
/** The maximum rows and bytes that one measurement step reads. Either takes about a millisecond. */
const STEP_ROWS = 1_000;
const STEP_BYTES = 4 * 1024 * 1024;

export interface PointStorageMeterDependencies {
  readonly shard: Pick<Shard, "tip" | "written">;
  readonly clock: Pick<Clock, "monotonic">;
}

export class PointStorageMeter {
  readonly #deps: PointStorageMeterDependencies;
  /** The measured bytes, keyed by retention policy id. */
  #bytes: ReadonlyMap<number, number> = new Map();
  #steps: Iterator<void> | undefined;
  /** The value of Shard.written when the last measurement began, and the time it ended. */
  #written = -1;
  #endedAt = -Infinity;

  constructor(deps: PointStorageMeterDependencies) {
    this.#deps = deps;
  }

  get isDue(): boolean {
    const { shard, clock } = this.#deps;
    if (this.#steps !== undefined) return true;
    return shard.written !== this.#written && clock.monotonic() - this.#endedAt >= INTERVAL_MS;
  }

  of({ policies }: SeriesDatabase): number {
    return policies.reduce((sum, { id }) => sum + (this.#bytes.get(id) ?? 0), 0);
  }

  step(): void {
    const steps = this.#steps ?? this.#measure();
    // Clear `#steps` first, so that the measurement restarts if the step throws.
    this.#steps = undefined;
    if (steps.next().done !== true) this.#steps = steps;
  }

  /** Runs all due steps and resolves to the bytes per retention policy id. */
  async measure(pause: () => Promise<void>): Promise<ReadonlyMap<number, number>> {
    while (this.isDue) {
      this.step();
      await pause();
    }
    return this.#bytes;
  }

  /**
   * Sums the sizes in steps. Blocks are read before chunks, so points that move from a chunk to a
   * block meanwhile are missed once rather than counted twice.
   */
  *#measure(): Generator<void, void> {
    const { shard, clock } = this.#deps;
    const { written } = shard;
    const bytes = new Map<number, number>();
    const add = (policyId: number, more: number): void => {
      bytes.set(policyId, (bytes.get(policyId) ?? 0) + more);
    };
    yield* this.#read(windowStatsPrefix, (key) => {
      const [window] = readWindowsWithStats(shard.tip, { start: key, end: `${key}\0` });
      if (window !== undefined) add(window.policyId, window.stats.bytes);
    });
    yield* this.#read(pointChunkRowPrefix, (_key, value) =>
      add(readChunkPolicyId(value), value.length),
    );
    this.#endedAt = clock.monotonic();
    this.#bytes = bytes;
    this.#written = written;
  }

  *#read(prefix: Key, take: (key: Key, value: Uint8Array) => void): Generator<void, void> {
    const { end } = prefixKeyRange(prefix);
    for (let start: Key | undefined = prefix; start !== undefined;) {
      const rows = this.#deps.shard.tip.range(start, end);
      let count = 0;
      let bytes = 0;
      start = undefined;
      for (const [key, value] of rows) {
        take(key, value);
        bytes += value.length;
        if (++count < STEP_ROWS && bytes < STEP_BYTES) continue;
        start = `${key}\0`;
        break;
      }
      if (start !== undefined) yield;
    }
  }
}
