/**
 * The groups of a SELECT whose points are on several shards. Aggregates are pushed down to the
 * shards if their partial results can be merged. Otherwise, the streams fetch the points.
 */
import { must } from "../../../base/assert.ts";
import { upperBound } from "../../../models/series/points/bounds.ts";
import type {
  RequestedSeries,
  PartialAggregate,
  PointShards,
  SeriesPage,
  MeasurementReadSpec,
  PushedDownCall,
} from "../../point-shards.ts";
import type { TimeBounds } from "../compile/time-bounds.ts";
import { windowCount } from "../compile/windows.ts";
import type { ResultGroup, PointStream } from "../plan/groups.ts";
import { LazyList } from "../plan/list.ts";
import type { RandomAccessList } from "../plan/list.ts";
import type { Pacer, PausableWork } from "../plan/pacer.ts";
import { callKey } from "../plan/plan.ts";
import type { QueryPointBatch } from "../plan/points.ts";
import { accumulatePoints } from "./fold-points.ts";
import type { WindowScan } from "./fold-points.ts";
import { ReadAhead } from "./read-ahead.ts";
import type { ItemRange, ReadAheadRequest } from "./read-ahead.ts";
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

export interface ShardedGroupsSettings {
  readonly shards: PointShards;
  readonly pacer: Pacer;
  readonly countPoints: (count: number) => void;
}

/** A shard's partial result for a group, and the indexes of the streams that it covers. */
interface ShardPart {
  readonly result: PartialAggregate;
  readonly places: readonly number[];
}

export class ShardedGroups {
  readonly groups: RandomAccessList<ResultGroup>;
  readonly #planned: RandomAccessList<ResultGroup>;
  /** The number of each group's first stream, counted across all groups, followed by the total. */
  readonly #starts: Float64Array;
  readonly #settings: ShardedGroupsSettings;
  readonly #pages: ReadAhead<SeriesPage | undefined>;
  readonly #parts: ReadAhead<readonly ShardPart[]>;
  readonly #folds = new WeakMap<
    WindowScan,
    Omit<ReadAheadRequest<readonly ShardPart[]>, "group">
  >();

  private constructor(
    planned: RandomAccessList<ResultGroup>,
    starts: Float64Array,
    settings: ShardedGroupsSettings,
  ) {
    this.#planned = planned;
    this.#starts = starts;
    this.#settings = settings;
    this.#pages = new ReadAhead(starts.at(-1) ?? 0);
    this.#parts = new ReadAhead(planned.length);
    this.groups = new LazyList(planned.length, (place) => this.#groupAt(place));
  }

  static *of(
    groups: RandomAccessList<ResultGroup>,
    settings: ShardedGroupsSettings,
  ): PausableWork<ShardedGroups> {
    const starts = new Float64Array(groups.length + 1);
    for (let place = 0; place < groups.length; place++) {
      starts[place + 1] = (starts[place] ?? 0) + must(groups.at(place)).streams.length;
      if (place % STREAMS_PER_STEP === 0) yield;
    }
    return new ShardedGroups(groups, starts, settings);
  }

  /**
   * Works like accumulateStreams() on the shards. Returns undefined if a function needs all points.
   */
  fold({ place = 0, streams }: ResultGroup, scan: WindowScan): Promise<void> | undefined {
    const calls = scan.leaves.flatMap(({ shared }) => shared ?? []);
    if (calls.length < scan.leaves.length) return undefined;
    const wanted = this.#folds.get(scan) ?? this.#foldOf(scan, calls);
    this.#folds.set(scan, wanted);
    const group = { from: place, to: place + 1 };
    return this.#parts.get(place, { ...wanted, group }).then(async (parts) => {
      const { pacer, countPoints } = this.#settings;
      for (const { result } of parts) countPoints(result.points);
      await pacer.run(mergeParts(parts, streams, scan));
      if (pacer.isDue()) await pacer.pause();
    });
  }

  #foldOf({ buckets: { options } }: WindowScan, calls: readonly PushedDownCall[]) {
    const { interval, bounds, hasStart } = options;
    const windows = interval && hasStart ? windowCount(interval, bounds.from, bounds.to) : 1;
    const values = 2 * calls.length * (interval && !hasStart ? GUESSED_WINDOWS : windows);
    const { shards, pacer } = this.#settings;
    const { heldMax } = pacer.context.limits;
    const load = async (range: ItemRange): Promise<ShardPart[][]> => {
      const parts = Array.from({ length: range.to - range.from }, (): ShardPart[] => []);
      const asked = await pacer.run(this.#groupsByShard(range));
      const answers = [...asked].map(async ([shard, { sources, groups }]) => {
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
      kind: `${kindOf(bounds)} ${calls.map(({ call }) => callKey(call))}`,
      pageItems: Math.max(1, Math.min(PAGE_ITEMS, Math.floor(PAGE_VALUES / values))),
      load,
    };
  }

  *#groupsByShard({ from, to }: ItemRange): PausableWork<Map<number, RequestedGroups>> {
    const byShard = new Map<number, RequestedGroups>();
    for (let group = from; group < to; group++) {
      let place = 0;
      for (const stream of must(this.#planned.at(group)).streams) {
        const shard = this.#settings.shards.shardOf(must(stream.series).id);
        const asked = byShard.get(shard) ?? { sources: new Sources(), groups: new Map() };
        const own = asked.groups.get(group) ?? { series: [], places: [] };
        byShard.set(shard, asked);
        asked.groups.set(group, own);
        own.series.push(asked.sources.toRequestedSeries(stream));
        own.places.push(place);
        if (++place % STREAMS_PER_STEP === 0) yield;
      }
    }
    return byShard;
  }

  #groupAt(place: number): ResultGroup {
    const { name, tags, streams: planned } = must(this.#planned.at(place));
    const group = { from: this.#starts[place] ?? 0, to: this.#starts[place + 1] ?? 0 };
    const streams = new LazyList(planned.length, (at): PointStream => {
      const stream = must(planned.at(at));
      const { series, isUnordered, rowTies } = stream;
      if (series === undefined) return stream;
      const read: PointStream["read"] = (bounds) => this.#read(stream, bounds, { at, group });
      return { tags: stream.tags, isUnordered, rowTies, series, read };
    });
    return { name, tags, streams, place };
  }

  async *#read(
    stream: PointStream,
    bounds: TimeBounds,
    { at, group }: { readonly at: number; readonly group: ItemRange },
  ): AsyncGenerator<QueryPointBatch> {
    const { binding } = must(stream.series);
    const allPoints = PAGE_VALUES / (binding.slots.length + 1);
    // Divide the budget among the group's streams, since all of them may be open at once.
    const most = Math.max(BLOCK_POINTS, Math.floor(allPoints / (group.to - group.from)));
    let pointsMax = bounds.takesFew === true ? FEW_POINTS : BLOCK_POINTS;
    const first = { bounds: { ...bounds, isAgain: false }, pointsMax };
    const pageItems = Math.min(PAGE_ITEMS, Math.ceil(allPoints / pointsMax));
    const load = (range: ItemRange) => this.#scan(this.#streamsIn(range), first);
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

  #streamsIn({ from, to }: ItemRange): PointStream[] {
    const streams: PointStream[] = [];
    for (let place = upperBound(this.#starts, from) - 1; from + streams.length < to; place++) {
      const own = must(this.#planned.at(place)).streams;
      const start = this.#starts[place] ?? 0;
      const end = Math.min(own.length, to - start);
      for (let at = Math.max(0, from - start); at < end; at++) streams.push(must(own.at(at)));
    }
    return streams;
  }

  /** Fetches one page per stream from the shards. Streams of subquery rows get undefined. */
  async #scan(
    streams: readonly PointStream[],
    wanted: { readonly bounds: TimeBounds; readonly pointsMax: number },
  ): Promise<(SeriesPage | undefined)[]> {
    const { shards } = this.#settings;
    const owners = streams.map(({ series }) => series && shards.shardOf(series.id));
    const pages: (SeriesPage | undefined)[] = [];
    const asking = [...new Set(owners)].map(async (shard) => {
      if (shard === undefined) return;
      const places = owners.flatMap((owner, place) => (owner === shard ? [place] : []));
      const sources = new Sources();
      const series = places.map((place) => sources.toRequestedSeries(must(streams[place])));
      const answer = await shards.scan(shard, { ...wanted, sources: sources.all, series });
      for (const [at, place] of places.entries()) pages[place] = answer[at];
    });
    await Promise.all(asking);
    return pages;
  }
}

/** The series requested from one shard, keyed by group index. */
interface RequestedGroups {
  readonly sources: Sources;
  readonly groups: Map<number, { readonly series: RequestedSeries[]; readonly places: number[] }>;
}

/** Collects and numbers the distinct sources of one request. */
class Sources {
  readonly #places = new Map<MeasurementReadSpec, number>();

  get all(): MeasurementReadSpec[] {
    return [...this.#places.keys()];
  }

  toRequestedSeries({ series, tags }: PointStream): RequestedSeries {
    const { source, id, filter, binding } = must(series);
    const place = this.#places.get(source) ?? this.#places.size;
    this.#places.set(source, place);
    return filter === "all" && binding.tagSlots.size === 0 ? [place, id] : [place, id, tags];
  }
}

function* mergeParts(
  parts: readonly ShardPart[],
  streams: RandomAccessList<PointStream>,
  { buckets, leaves }: WindowScan,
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

function kindOf({ from, to, isAscending, takesFew = false }: TimeBounds): string {
  return `${from} ${to} ${isAscending} ${takesFew}`;
}
