/**
 * Serves the scan and aggregation requests of a query that runs on another shard
 * (shard-point-reader.ts).
 */
import { must } from "../../../base/assert.ts";
import { forEachInSteps, sortInSteps } from "../../../base/steps.ts";
import { fieldTypeCodes } from "../../../models/series/columns/field-type.ts";
import type { SeriesReadView } from "../../../models/series/columns/series-scan.ts";
import type { MemoryAccount } from "../../memory-account.ts";
import type {
  RequestedSeries,
  PartialAggregateRequest,
  PartialAggregate,
  AccumulatorState,
  ScanRequest,
  SerializedPoints,
  SeriesScanPage,
  MeasurementReadSpec,
  PushedDownAggregateCall,
} from "../../shard-point-reader.ts";
import { SeriesStreamFactory } from "../plan/groups.ts";
import type { StreamStep } from "../plan/groups.ts";
import type { PacingContext, EventLoopPacer } from "../plan/pacer.ts";
import type { QueryPointBatch } from "../plan/points.ts";
import type { AggregateResult } from "./accumulators.ts";
import { TimeBuckets } from "./buckets.ts";
import { accumulatePoints, divideScan } from "./fold-points.ts";
import type { ColumnAccumulator } from "./fold-points.ts";
import { makeAccumulator } from "./make-accumulator.ts";
import type { ScanTimeBounds } from "../compile/time-bounds.ts";
import { serializePoints } from "./serialize-points.ts";

export interface ShardReadContext {
  readonly view: SeriesReadView;
  readonly pacer: EventLoopPacer<PacingContext>;
  readonly memory: MemoryAccount;
}

/** A reply is encoded and decoded in one step each, so it ends once its strings have this length. */
export const REPLY_CHARACTERS_MAX = 4 * 1024 * 1024;

export async function scanSeries(
  { sources, series, bounds, pointsMax }: ScanRequest,
  { view, pacer }: ShardReadContext,
): Promise<SeriesScanPage[]> {
  const reader = new CountingReader(sources, view);
  const pages: SeriesScanPage[] = [];
  const room = { characters: REPLY_CHARACTERS_MAX };
  for (const requested of series) {
    if (room.characters <= 0) {
      // The query requests the rest of each page by itself, which here is the whole range.
      const next = bounds.isAscending ? bounds.from : bounds.to;
      pages.push({ sent: [], next, batches: 0, points: 0 });
      continue;
    }
    const sent: SerializedPoints[] = [];
    let remainingPoints = pointsMax;
    let left = 0;
    let next: bigint | undefined;
    for (const points of reader.read(requested, bounds)) {
      if (pacer.isDue()) await pacer.pause();
      if (points === undefined) continue;
      const wanted = Math.min(points.count, remainingPoints);
      const count = takeRowsThatFit(points, { wanted, isAscending: bounds.isAscending }, room);
      const first = bounds.isAscending ? 0 : points.count - count;
      left = points.count - count;
      const rows = left > 0 ? Uint32Array.from({ length: count }, (_, i) => first + i) : undefined;
      sent.push(serializePoints(points, rows));
      remainingPoints -= count;
      if (remainingPoints === 0 || room.characters <= 0 || bounds.takesFew === true) {
        next = bounds.isAscending ? points.time(count - 1) + 1n : points.time(first) - 1n;
        break;
      }
    }
    const { batches, points } = reader.takeCount();
    pages.push({ sent, next, batches, points: points - left });
    if (pacer.isDue()) await pacer.pause();
  }
  return pages;
}

/**
 * Subtracts the strings of up to `wanted` rows from `room`, in scan order, until it is used up.
 * Returns the number of those rows.
 */
function takeRowsThatFit(
  points: QueryPointBatch,
  { wanted, isAscending }: { readonly wanted: number; readonly isAscending: boolean },
  room: { characters: number },
): number {
  const texts: (readonly string[])[] = [];
  for (const slot of points.binding.slots.keys()) {
    const column = points.column(slot);
    if (column?.type === fieldTypeCodes.string) texts.push(column.values);
  }
  if (texts.length === 0) return wanted;
  let count = 0;
  for (; count < wanted && room.characters > 0; count++) {
    const row = isAscending ? count : points.count - 1 - count;
    for (const values of texts) room.characters -= values[row]?.length ?? 0;
  }
  return count;
}

export async function computePartialAggregates(
  request: PartialAggregateRequest,
  { view, pacer, memory }: ShardReadContext,
): Promise<PartialAggregate[]> {
  const reader = new CountingReader(request.sources, view);
  const buckets = new TimeBuckets(request.buckets);
  const leaves = request.calls.map((shared) => leafOf(shared, request, memory));
  const choosing = leaves.filter(({ shared }) => shared?.sends === "points");
  const saving = leaves.filter((leaf) => !choosing.includes(leaf));
  const parts = divideScan({ buckets, leaves });
  const results: PartialAggregate[] = [];
  for (const group of request.groups) {
    const origins = new WeakMap<QueryPointBatch, Origin>();
    let order = 0;
    for (const [place, asked] of group.entries()) {
      for (const points of reader.read(asked, request.buckets.bounds)) {
        if (points !== undefined && choosing.length > 0)
          origins.set(points, { place, order: order++, rows: new Set() });
        for (const part of parts) {
          if (points !== undefined) accumulatePoints(points, part);
          if (pacer.isDue()) await pacer.pause();
        }
      }
      if (pacer.isDue()) await pacer.pause();
    }
    const slots = buckets.order();
    const state: AccumulatorState = [];
    for (const { accumulator } of saving) for (const slot of slots) accumulator.save?.(slot, state);
    const starts = buckets.isDense ? undefined : slots.map((slot) => buckets.startOf(slot));
    const chosen =
      choosing.length > 0 ? await collectSelectedPoints(choosing, { slots, origins }, pacer) : [];
    results.push({ starts, state, chosen, ...reader.takeCount() });
    buckets.reset();
    for (const { accumulator } of leaves) accumulator.reset();
  }
  return results;
}

function leafOf(
  shared: PushedDownAggregateCall,
  request: PartialAggregateRequest,
  memory: MemoryAccount,
): ColumnAccumulator {
  const [inner] = shared.call.args;
  // For a nested call, accumulate the inner one: count(distinct(v)) needs the same points as
  // distinct(v).
  const accumulator = makeAccumulator(inner?.kind === "call" ? inner : shared.call, {
    ...shared,
    isAscending: request.buckets.bounds.isAscending,
    keepsPoints: shared.sends === "points",
    isShared: true,
    random: () => 0,
    heldMax: request.heldMax,
    memory,
  });
  return { slot: shared.slot, accumulator: must(accumulator), shared };
}

/**
 * The origin of a batch: the index of its series, its position in the scan, and its selected rows.
 */
interface Origin {
  readonly place: number;
  readonly order: number;
  readonly rows: Set<number>;
}

/**
 * Collects the points that selectors such as top() chose on this shard. No others need to be sent,
 * because a point that is chosen overall is also chosen on its own shard.
 */
async function collectSelectedPoints(
  leaves: readonly ColumnAccumulator[],
  { slots, origins }: { slots: readonly number[]; origins: WeakMap<QueryPointBatch, Origin> },
  pacer: EventLoopPacer<PacingContext>,
): Promise<PartialAggregate["chosen"]> {
  const chosen = new Map<QueryPointBatch, Origin>();
  const choose = ({ points, row = 0 }: AggregateResult): number => {
    const origin = must(origins.get(must(points)));
    origin.rows.add(row);
    chosen.set(must(points), origin);
    return 0;
  };
  for (const { accumulator } of leaves) {
    for (const slot of slots) {
      const results = accumulator.results(slot);
      const cells = "next" in results ? await pacer.run(results) : results;
      await pacer.run(forEachInSteps(cells, choose));
      if (pacer.isDue()) await pacer.pause();
    }
  }
  const batches = await pacer.run(sortInSteps([...chosen], ([, a], [, b]) => a.order - b.order));
  const serialized: PartialAggregate["chosen"][number][] = [];
  for (const [points, { place, rows }] of batches) {
    serialized.push([place, serializePoints(points, Uint32Array.from(rows).sort())]);
    if (pacer.isDue()) await pacer.pause();
  }
  return serialized;
}

class CountingReader {
  readonly #streams: readonly SeriesStreamFactory[];
  #batches = 0;
  #points = 0;

  constructor(sources: readonly MeasurementReadSpec[], view: SeriesReadView) {
    const countPoints = (count: number): void => {
      this.#batches++;
      this.#points += count;
    };
    this.#streams = sources.map((source) => new SeriesStreamFactory(source, { view, countPoints }));
  }

  read([source, id, tags]: RequestedSeries, bounds: ScanTimeBounds): Iterable<StreamStep> {
    return this.#streams[source]?.of(id, tags)?.read(bounds) ?? [];
  }

  /** Returns the numbers of batches and points read since the previous call. */
  takeCount(): { readonly batches: number; readonly points: number } {
    const count = { batches: this.#batches, points: this.#points };
    this.#batches = this.#points = 0;
    return count;
  }
}
