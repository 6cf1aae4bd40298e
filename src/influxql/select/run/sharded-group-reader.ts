/**
 * The groups of a SELECT whose points are on several shards. Aggregates are pushed down to the
 * shards if their partial results can be merged. Otherwise, the streams fetch the points.
 */
import { must } from "../../../base/assert.ts";
import { upperBound } from "../../../models/series/points/bounds.ts";
import type {
  RequestedSeries,
  PartialAggregate,
  ShardPointReader,
  SeriesScanPage,
  MeasurementReadSpec,
  PushedDownAggregateCall,
} from "../../shard-point-reader.ts";
import type { ScanTimeBounds } from "../compile/time-bounds.ts";
import { countWindowsInRange } from "../compile/windows.ts";
import type { ResultGroup, PointStream } from "../plan/groups.ts";
import { LazyList } from "../plan/list.ts";
import type { RandomAccessList } from "../plan/list.ts";
import type { EventLoopPacer, PausableWork } from "../plan/pacer.ts";
import { functionCallKey } from "../plan/plan.ts";
import type { QueryPointBatch } from "../plan/points.ts";
import { accumulatePoints } from "./fold-points.ts";
import type { WindowAggregationScan } from "./fold-points.ts";
import { ReadAheadPageCache } from "./read-ahead.ts";
import type { ItemIndexRange, ReadAheadRequest } from "./read-ahead.ts";
import { deserializePoints } from "./serialize-points.ts";

/** The target number of values per request, and the maximum number of streams or groups in one. */
const PAGE_VALUES = 256 * 1024;
const PAGE_ITEMS = 128;
/**
 * The points in a stream's first fetch: FEW_POINTS if few should suffice, otherwise BLOCK_POINTS.
 */
const FEW_POINTS = 64;
const BLOCK_POINTS = 1024;
const GROWTH = 8;
/** The assumed number of windows of a query without a lower time bound. */
const GUESSED_WINDOWS = 1_000;
const STREAMS_PER_STEP = 1024;

export interface ShardedGroupReaderSettings {
  readonly shards: ShardPointReader;
  readonly pacer: EventLoopPacer;
  readonly countPoints: (count: number) => void;
}

/** A shard's partial result for a group, and the indexes of the streams that it covers. */
interface ShardPartialResult {
  readonly result: PartialAggregate;
  readonly places: readonly number[];
}

export class ShardedGroupReader {
  readonly groups: RandomAccessList<ResultGroup>;
  readonly #planned: RandomAccessList<ResultGroup>;
  /** The number of each group's first stream, counted across all groups, followed by the total. */
  readonly #starts: Float64Array;
  readonly #settings: ShardedGroupReaderSettings;
  readonly #pages: ReadAheadPageCache<SeriesScanPage | undefined>;
  readonly #parts: ReadAheadPageCache<readonly ShardPartialResult[]>;
  readonly #folds = new WeakMap<
    WindowAggregationScan,
    Omit<ReadAheadRequest<readonly ShardPartialResult[]>, "group">
  >();

  private constructor(
    planned: RandomAccessList<ResultGroup>,
    starts: Float64Array,
    settings: ShardedGroupReaderSettings,
  ) {
    this.#planned = planned;
    this.#starts = starts;
    this.#settings = settings;
    this.#pages = new ReadAheadPageCache(starts.at(-1) ?? 0);
    this.#parts = new ReadAheadPageCache(planned.length);
    this.groups = new LazyList(planned.length, (index) => this.#groupAt(index));
  }

  static *of(
    groups: RandomAccessList<ResultGroup>,
    settings: ShardedGroupReaderSettings,
  ): PausableWork<ShardedGroupReader> {
    const starts = new Float64Array(groups.length + 1);
    for (let index = 0; index < groups.length; index++) {
      starts[index + 1] = (starts[index] ?? 0) + must(groups.at(index)).streams.length;
      if (index % STREAMS_PER_STEP === 0) yield;
    }
    return new ShardedGroupReader(groups, starts, settings);
  }

  /**
   * Works like accumulateStreams() on the shards. Returns undefined if a function needs all points.
   */
  fold(
    { place = 0, streams }: ResultGroup,
    scan: WindowAggregationScan,
  ): Promise<void> | undefined {
    const calls = scan.leaves.flatMap(({ shared }) => shared ?? []);
    if (calls.length < scan.leaves.length) return undefined;
    const wanted = this.#folds.get(scan) ?? this.#foldOf(scan, calls);
    this.#folds.set(scan, wanted);
    const group = { from: place, to: place + 1 };
    return this.#parts.get(place, { ...wanted, group }).then(async (parts) => {
      const { pacer, countPoints } = this.#settings;
      for (const { result } of parts) countPoints(result.points);
      await pacer.run(mergePartialResults(parts, streams, scan));
      if (pacer.isDue()) await pacer.pause();
    });
  }

  #foldOf(
    { buckets: { options } }: WindowAggregationScan,
    calls: readonly PushedDownAggregateCall[],
  ) {
    const { interval, bounds, hasStart } = options;
    const windows =
      interval && hasStart ? countWindowsInRange(interval, bounds.from, bounds.to) : 1;
    const values = 2 * calls.length * (interval && !hasStart ? GUESSED_WINDOWS : windows);
    const { shards, pacer } = this.#settings;
    const { heldMax } = pacer.context.limits;
    const load = async (range: ItemIndexRange): Promise<ShardPartialResult[][]> => {
      const parts = Array.from({ length: range.to - range.from }, (): ShardPartialResult[] => []);
      const requested = await pacer.run(this.#groupsByShard(range));
      const answers = [...requested].map(async ([shard, { sources, groups }]) => {
        const own = [...groups.values()].map(({ series }) => series);
        const request = { sources: sources.all, groups: own, buckets: options, calls, heldMax };
        return [shard, groups, await shards.fold(shard, request)] as const;
      });
      // Merge in shard order, because the order of addition affects the last digits of sums.
      for (const [, groups, results] of (await Promise.all(answers)).sort(([a], [b]) => a - b)) {
        for (const [at, [group, { places }]] of [...groups].entries()) {
          parts[group - range.from]?.push({ result: must(results[at]), places });
        }
      }
      return parts;
    };
    return {
      kind: `${kindOf(bounds)} ${calls.map(({ call }) => functionCallKey(call))}`,
      pageItems: Math.max(1, Math.min(PAGE_ITEMS, Math.floor(PAGE_VALUES / values))),
      load,
    };
  }

  *#groupsByShard({ from, to }: ItemIndexRange): PausableWork<Map<number, RequestedGroups>> {
    const byShard = new Map<number, RequestedGroups>();
    for (let group = from; group < to; group++) {
      let index = 0;
      for (const stream of must(this.#planned.at(group)).streams) {
        const shard = this.#settings.shards.shardOf(must(stream.series).id);
        const requested = byShard.get(shard) ?? {
          sources: new RequestSourceTable(),
          groups: new Map(),
        };
        const own = requested.groups.get(group) ?? { series: [], places: [] };
        byShard.set(shard, requested);
        requested.groups.set(group, own);
        own.series.push(requested.sources.toRequestedSeries(stream));
        own.places.push(index);
        if (++index % STREAMS_PER_STEP === 0) yield;
      }
    }
    return byShard;
  }

  #groupAt(index: number): ResultGroup {
    const { name, tags, streams: planned } = must(this.#planned.at(index));
    const group = { from: this.#starts[index] ?? 0, to: this.#starts[index + 1] ?? 0 };
    const streams = new LazyList(planned.length, (at): PointStream => {
      const stream = must(planned.at(at));
      const { series, isUnordered, rowTies } = stream;
      if (series === undefined) return stream;
      const read: PointStream["read"] = (bounds) => this.#read(stream, bounds, { at, group });
      return { tags: stream.tags, isUnordered, rowTies, series, read };
    });
    return { name, tags, streams, place: index };
  }

  async *#read(
    stream: PointStream,
    bounds: ScanTimeBounds,
    { at, group }: { readonly at: number; readonly group: ItemIndexRange },
  ): AsyncGenerator<QueryPointBatch> {
    const { binding } = must(stream.series);
    const allPoints = PAGE_VALUES / (binding.slots.length + 1);
    // Divide the budget among the group's streams, since all of them may be open at once.
    const most = Math.max(BLOCK_POINTS, Math.floor(allPoints / (group.to - group.from)));
    let pointsMax = bounds.takesFew === true ? FEW_POINTS : BLOCK_POINTS;
    const first = { bounds: { ...bounds, isAgain: false }, pointsMax };
    const pageItems = Math.min(PAGE_ITEMS, Math.ceil(allPoints / pointsMax));
    const load = (range: ItemIndexRange) => this.#scan(this.#streamsIn(range), first);
    let page =
      bounds.isAgain === true
        ? (await this.#scan([stream], { bounds, pointsMax }))[0]
        : await this.#pages.get(group.from + at, { kind: kindOf(bounds), group, pageItems, load });
    while (page !== undefined) {
      this.#settings.countPoints(Math.max(0, page.points));
      for (const sent of page.sent) yield deserializePoints(sent, binding, stream.tags);
      const { from, to, isAscending } = bounds;
      if (page.next === undefined || page.next < from || page.next > to) return;
      const rest = isAscending ? { from: page.next, to } : { from, to: page.next };
      pointsMax = Math.min(most, pointsMax * GROWTH);
      [page] = await this.#scan([stream], { bounds: { ...rest, isAscending }, pointsMax });
    }
  }

  #streamsIn({ from, to }: ItemIndexRange): PointStream[] {
    const streams: PointStream[] = [];
    for (let index = upperBound(this.#starts, from) - 1; from + streams.length < to; index++) {
      const own = must(this.#planned.at(index)).streams;
      const start = this.#starts[index] ?? 0;
      const end = Math.min(own.length, to - start);
      for (let at = Math.max(0, from - start); at < end; at++) streams.push(must(own.at(at)));
    }
    return streams;
  }

  /** Fetches one page per stream from the shards. Streams of subquery rows get undefined. */
  async #scan(
    streams: readonly PointStream[],
    wanted: { readonly bounds: ScanTimeBounds; readonly pointsMax: number },
  ): Promise<(SeriesScanPage | undefined)[]> {
    const { shards } = this.#settings;
    const owners = streams.map(({ series }) => series && shards.shardOf(series.id));
    const pages: (SeriesScanPage | undefined)[] = [];
    const asking = [...new Set(owners)].map(async (shard) => {
      if (shard === undefined) return;
      const indexes = owners.flatMap((owner, index) => (owner === shard ? [index] : []));
      const sources = new RequestSourceTable();
      const series = indexes.map((index) => sources.toRequestedSeries(must(streams[index])));
      const answer = await shards.scan(shard, { ...wanted, sources: sources.all, series });
      for (const [at, place] of indexes.entries()) pages[place] = answer[at];
    });
    await Promise.all(asking);
    return pages;
  }
}

/** The series requested from one shard, keyed by group index. */
interface RequestedGroups {
  readonly sources: RequestSourceTable;
  readonly groups: Map<number, { readonly series: RequestedSeries[]; readonly places: number[] }>;
}

/** Collects and numbers the distinct sources of one request. */
class RequestSourceTable {
  readonly #indexes = new Map<MeasurementReadSpec, number>();

  get all(): MeasurementReadSpec[] {
    return [...this.#indexes.keys()];
  }

  toRequestedSeries({ series, tags }: PointStream): RequestedSeries {
    const { source, id, filter, binding } = must(series);
    const index = this.#indexes.get(source) ?? this.#indexes.size;
    this.#indexes.set(source, index);
    return filter === "all" && binding.tagSlots.size === 0 ? [index, id] : [index, id, tags];
  }
}

function* mergePartialResults(
  parts: readonly ShardPartialResult[],
  streams: RandomAccessList<PointStream>,
  { buckets, leaves }: WindowAggregationScan,
): PausableWork<void> {
  for (const { result } of parts) {
    const slots = result.starts?.map((start) => buckets.slotOf(start)) ?? buckets.order();
    let at = 0;
    for (const { accumulator, shared } of leaves) {
      if (shared?.sends !== "state") continue;
      for (const slot of slots) at = must(accumulator.merge?.(slot, result.state, at));
    }
  }
  const chosen = parts.flatMap(({ result, places }) => {
    return result.chosen.map(([at, sent]) => [must(places[at]), sent] as const);
  });
  if (chosen.length === 0) return;
  const choosing = { buckets, leaves: leaves.filter(({ shared }) => shared?.sends === "points") };
  // Process the candidates in stream order, which breaks ties between equal points.
  for (const [place, sent] of chosen.sort(([a], [b]) => a - b)) {
    const { series, tags } = must(streams.at(place));
    accumulatePoints(deserializePoints(sent, must(series).binding, tags), choosing);
    yield;
  }
}

function kindOf({ from, to, isAscending, takesFew = false }: ScanTimeBounds): string {
  return `${from} ${to} ${isAscending} ${takesFew}`;
}
