/**
 * The rule by which the load balancer chooses a move; docs/operations/shards.md states it for
 * operators. A shard's *gap* is its load minus the load of the least loaded shard. If the gap is
 * large, the shard's busiest unit that fits the gap moves to the least loaded shard. A unit is split
 * only if no whole one fits.
 */

/** Shards whose loads differ by fewer operations per second than this count as equally loaded. */
const IMBALANCE_OPS_PER_SECOND_MIN = 1_000;
/**
 * The smallest load difference between two shards that causes a move, as a fraction of the busier
 * shard's load.
 */
const GAP_SHARE_MIN = 1 / 4;
/**
 * The load that a topic or bucket must have to be moved, as fractions of the load difference
 * between the two shards. A smaller one is not worth a move, and a larger one would move back.
 */
const FIT = { min: 1 / 50, max: 2 / 3 } as const;

/** A namespace, or the part of a topic or bucket that is on one shard. */
export interface MovableUnit {
  /** An id that is unique among topics and buckets, such as "topic 7". */
  readonly id: string;
  readonly shard: number;
  /** Operations per second: events published, documents read or written. */
  readonly load: number;
  /** The topics and buckets of a namespace. */
  readonly members?: readonly MovableUnit[];
  mayMove(): boolean;
  /** Moves this shard's part of the topic or bucket to shard `to`. Rejects if the move fails. */
  move(to: number): Promise<void>;
  /**
   * Returns a subset of this topic or bucket that has about the given load and can move separately,
   * if there is one.
   */
  part?(load: number): MovableUnit | undefined;
}

export function loadsByShard(units: readonly MovableUnit[]): Map<number, number> {
  const loads = new Map<number, number>();
  for (const { shard, load } of units) loads.set(shard, (loads.get(shard) ?? 0) + load);
  return loads;
}

/**
 * Returns the topic or bucket to move next and its destination, if any. `targets` are the possible
 * destination shards, and `skipped` has the ids of the `units` that must not move.
 */
export function chooseNextMove(
  units: readonly MovableUnit[],
  targets: readonly number[],
  skipped: ReadonlySet<string> = new Set(),
): { readonly unit: MovableUnit; readonly to: number } | undefined {
  const loads = loadsByShard(units);
  const loadOf = (shard: number): number => loads.get(shard) ?? 0;
  const [to] = targets.toSorted((a, b) => loadOf(a) - loadOf(b));
  if (to === undefined) return undefined;
  const busiestFirst = (some: readonly MovableUnit[]): MovableUnit[] => {
    return some.filter(({ id }) => !skipped.has(id)).sort((a, b) => b.load - a.load);
  };
  for (const [from, load] of [...loads].sort((a, b) => b[1] - a[1])) {
    const gap = load - loadOf(to);
    if (gap < Math.max(IMBALANCE_OPS_PER_SECOND_MIN, load * GAP_SHARE_MIN)) break;
    const fits = (unit: MovableUnit): boolean => {
      return unit.load >= gap * FIT.min && unit.load <= gap * FIT.max && unit.mayMove();
    };
    const own = units.filter(({ shard }) => shard === from);
    const singles = busiestFirst(own.flatMap((each) => each.members ?? each));
    const parts = singles.flatMap((each) => each.part?.(gap / 2) ?? []);
    const unit = [...busiestFirst(own), ...singles, ...parts].find(fits);
    if (unit !== undefined) return { unit, to };
  }
  return undefined;
}
