/**
 * The balancer's rule, which docs/operations/shards.md states for operators. A shard's *gap* is its
 * load minus that of the least loaded shard. A shard with a large gap gives that shard its busiest
 * unit that fits the gap.
 */

/** Operations per second. Shards that differ by less count as equally loaded. */
export const LOAD_GAP_MIN = 1_000;
/** The same as a share of the busier shard's load. */
const GAP_SHARE_MIN = 1 / 4;
/** Shares of the gap. A smaller unit is not worth a move, and a larger one would move back. */
const FIT = { min: 1 / 50, max: 2 / 3 } as const;

/** What one shard has of a topic or a bucket. */
export interface Unit {
  /** Unique over all kinds, such as "topic 7". */
  readonly id: string;
  readonly shard: number;
  /** Operations per second: events published, documents read or written. */
  readonly load: number;
  mayMove(): boolean;
  /** Resolves when it is there. Rejects if it stays. */
  move(to: number): Promise<void>;
  /** A part with about this load that can move by itself, if there is one. */
  part?(load: number): Unit | undefined;
}

export function loadsOf(units: readonly Unit[]): Map<number, number> {
  const loads = new Map<number, number>();
  for (const { shard, load } of units) loads.set(shard, (loads.get(shard) ?? 0) + load);
  return loads;
}

/** `targets` are the shards that may get units. `skipped` has ids. */
export function nextMove(
  units: readonly Unit[],
  targets: readonly number[],
  skipped: ReadonlySet<string> = new Set(),
): { readonly unit: Unit; readonly to: number } | undefined {
  const loads = loadsOf(units);
  const loadOf = (shard: number): number => loads.get(shard) ?? 0;
  const [to] = targets.toSorted((a, b) => loadOf(a) - loadOf(b));
  if (to === undefined) return undefined;
  const busiestFirst = units.filter(({ id }) => !skipped.has(id)).sort((a, b) => b.load - a.load);
  for (const [from, load] of [...loads].sort((a, b) => b[1] - a[1])) {
    const gap = load - loadOf(to);
    if (gap < Math.max(LOAD_GAP_MIN, load * GAP_SHARE_MIN)) break;
    const fits = (unit: Unit): boolean => {
      return unit.load >= gap * FIT.min && unit.load <= gap * FIT.max && unit.mayMove();
    };
    const own = busiestFirst.filter(({ shard }) => shard === from);
    const unit = own.find(fits) ?? own.flatMap((each) => each.part?.(gap / 2) ?? []).find(fits);
    if (unit !== undefined) return { unit, to };
  }
  return undefined;
}
