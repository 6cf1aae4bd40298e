/** Reads the points of a list of series one after the other, from this shard or from all shards. */
import { must } from "../../../base/assert.ts";
import { getOrCreate, pushToMapList } from "../../../base/maps.ts";
import type { MemoryAccount } from "../../../influxql/memory-account.ts";
import type { ScanTimeBounds } from "../../../influxql/select/compile/time-bounds.ts";
import { SeriesStreamFactory } from "../../../influxql/select/plan/groups.ts";
import type { EventLoopPacer, PacingContext } from "../../../influxql/select/plan/pacer.ts";
import { serializePoints } from "../../../influxql/select/run/serialize-points.ts";
import type {
  SerializedPoints,
  SeriesScanPage,
  ShardPointReader,
} from "../../../influxql/shard-point-reader.ts";
import type { SelectSnapshot } from "../state/select-snapshot.ts";
import type { FoundMetric, FoundSeries } from "./metric-finder.ts";

/** The limits of one round of requests to the shards. */
const ROUND_POINTS_MAX = 512 * 1024;
const ROUND_SERIES_MAX = 1024;
const FIRST_PAGE_POINTS = 2048;
const PAGE_POINTS_MAX = 64 * 1024;
const POINT_BYTES = 16;

export interface PointReadingContext {
  readonly snapshot: SelectSnapshot;
  readonly pacer: EventLoopPacer<PacingContext>;
  readonly memory: MemoryAccount;
}

/** Receives a batch of points, and returns whether it wants the next batch of the series. */
type PointConsumer = (points: SerializedPoints) => boolean;

export interface PointReader {
  /** Reads the next series of the list. */
  readNext(consume: PointConsumer): Promise<void>;
  skipNext(): void;
}

export function createPointReader(
  series: readonly FoundSeries[],
  bounds: ScanTimeBounds,
  context: PointReadingContext,
): PointReader {
  const { data, shards } = context.snapshot;
  if (shards !== undefined) return new PagedPointReader(series, bounds, { ...context, shards });
  const { pacer } = context;
  const factories = new Map<FoundMetric, SeriesStreamFactory>();
  const scanning = { view: data, countPoints: () => {} };
  let position = 0;
  return {
    skipNext: () => void position++,
    async readNext(consume) {
      const { metric, id } = must(series[position++]);
      const factory = getOrCreate(
        factories,
        metric,
        () => new SeriesStreamFactory(metric.spec, scanning),
      );
      for (const points of factory.of(id, undefined)?.read(bounds) ?? []) {
        if (points !== undefined && !consume(serializePoints(points))) break;
        if (pacer.isDue()) await pacer.pause();
      }
    },
  };
}

type ShardReadingContext = PointReadingContext & { readonly shards: ShardPointReader };

/**
 * Requests the first pages of many series at once. The page size follows the longest series of the
 * previous round, so that few series need a request of their own.
 */
class PagedPointReader implements PointReader {
  readonly #series: readonly FoundSeries[];
  readonly #bounds: ScanTimeBounds;
  readonly #context: ShardReadingContext;
  readonly #firstPages = new Map<FoundSeries, SeriesScanPage>();
  #position = 0;
  #pagePoints: number;

  constructor(
    series: readonly FoundSeries[],
    bounds: ScanTimeBounds,
    context: ShardReadingContext,
  ) {
    this.#series = series;
    this.#bounds = bounds;
    this.#context = context;
    this.#pagePoints =
      ROUND_POINTS_MAX / Math.min(series.length, ROUND_POINTS_MAX / FIRST_PAGE_POINTS);
  }

  async readNext(consume: PointConsumer): Promise<void> {
    const { shards, memory } = this.#context;
    if (this.#firstPages.size === 0) await this.#requestRound();
    const series = must(this.#series[this.#position++]);
    let page = must(this.#firstPages.get(series));
    this.#firstPages.delete(series);
    memory.release(page.points * POINT_BYTES);
    let { points } = page;
    while (page.sent.every(consume) && page.next !== undefined) {
      const pages = await shards.scan(shards.shardOf(series.id), {
        ...requestedSeries([series]),
        bounds: { ...this.#bounds, from: page.next, takesFew: false },
        pointsMax: PAGE_POINTS_MAX,
      });
      page = must(pages[0]);
      points += page.points;
    }
    this.#pagePoints = Math.max(this.#pagePoints, 2 * points);
  }

  skipNext(): void {
    const series = must(this.#series[this.#position++]);
    const page = this.#firstPages.get(series);
    if (page === undefined) return;
    this.#firstPages.delete(series);
    this.#context.memory.release(page.points * POINT_BYTES);
  }

  async #requestRound(): Promise<void> {
    const { shards, memory } = this.#context;
    const bounds = this.#bounds;
    const pointsMax =
      bounds.takesFew === true ? 1 : Math.min(Math.floor(this.#pagePoints), PAGE_POINTS_MAX);
    const count = Math.min(Math.floor(ROUND_POINTS_MAX / pointsMax), ROUND_SERIES_MAX);
    this.#pagePoints = ROUND_POINTS_MAX / ROUND_SERIES_MAX;
    const byShard = new Map<number, FoundSeries[]>();
    for (const series of this.#series.slice(this.#position, this.#position + count)) {
      pushToMapList(byShard, shards.shardOf(series.id), series);
    }
    const requests = Array.from(byShard, async ([shard, own]) => {
      const pages = await shards.scan(shard, { ...requestedSeries(own), bounds, pointsMax });
      for (const [at, page] of pages.entries()) {
        memory.hold(page.points * POINT_BYTES);
        this.#firstPages.set(must(own[at]), page);
      }
    });
    await Promise.all(requests);
  }
}

function requestedSeries(all: readonly FoundSeries[]) {
  const indexes = new Map<FoundMetric, number>();
  const series = all.map(
    ({ metric, id }) => [getOrCreate(indexes, metric, () => indexes.size), id] as const,
  );
  return { sources: Array.from(indexes.keys(), ({ spec }) => spec), series };
}
