/** Implements `PointStore` on this shard's own storage. */
import { unlimitedMemoryAccount } from "../../../influxql/memory-account.ts";
import { addConditionInputColumns } from "../../../influxql/select/plan/collect-input-columns.ts";
import {
  bindColumnsToMeasurement,
  createFilterFieldResolver,
} from "../../../influxql/select/plan/groups.ts";
import { EventLoopPacer } from "../../../influxql/select/plan/pacer.ts";
import type { PacingContext } from "../../../influxql/select/plan/pacer.ts";
import type { InputColumn } from "../../../influxql/select/plan/plan.ts";
import { QueryPointBatch } from "../../../influxql/select/plan/points.ts";
import {
  compilePointFilter,
  evaluateTagComparisons,
} from "../../../influxql/select/plan/predicate.ts";
import type { TimeWindowId } from "../../../models/series/catalog/rows.ts";
import {
  POINT_TIME_NS_MAX,
  POINT_TIME_NS_MIN,
  windowOffsetToEpochNs,
} from "../../../models/series/catalog/series-time.ts";
import { fieldTypeName } from "../../../models/series/columns/field-type.ts";
import type { PointBatch } from "../../../models/series/columns/series-scan.ts";
import { SeriesIdUnion } from "../../../models/series/index/series-id-union.ts";
import type { WriteBatch } from "../../../models/series/lines/write-batch.ts";
import type { DeleteCondition } from "../../../models/series/points/deleter.ts";
import type { PointDropScope } from "../../../models/series/points/drop-markers.ts";
import { logPointRemoval } from "../../../models/series/points/point-removal-log.ts";
import type { SeriesStorage } from "../../../models/series/points/storage.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type {
  EmptySeries,
  FindEmptySeriesRequest,
  FieldCondition,
  PointDeleteRequest,
  PointStore,
} from "./point-store.ts";
import { handlePointReadRequest, enclosingScanRange } from "./point-views.ts";
import type { ShardPointSnapshots, PointsBySeriesAndTime } from "./point-views.ts";
import { runInSlices, runSlice } from "../../../ports/run-slice.ts";
import { nextSlice, nextUpkeepSlice } from "../../../ports/scheduler.ts";

/** The number of series that seriesIn() reads before it yields to the event loop. */
const SERIES_PER_TICK = 256;

export class LocalPointStore implements PointStore {
  readonly isSpread = false;
  readonly #shard: Shard;
  readonly #storage: SeriesStorage;
  readonly #clock: Clock;

  constructor(shard: Shard, storage: SeriesStorage, clock: Clock) {
    this.#shard = shard;
    this.#storage = storage;
    this.#clock = clock;
  }

  room(): Promise<void> | undefined {
    return this.#storage.backpressure();
  }

  catchUp(): Promise<void> {
    return this.#storage.catchUp();
  }

  write(tx: Transaction, batch: WriteBatch): void {
    this.#storage.write(tx, batch);
  }

  drop(tx: Transaction, what: PointDropScope): void {
    this.#storage.drop(tx, what);
  }

  seal(): Promise<void> {
    return this.#storage.seal();
  }

  async delete(...deletes: readonly PointDeleteRequest[]): Promise<void> {
    await this.#storage.deletePoints(
      ...deletes.map(({ where, ...what }) => ({ ...what, where: where && deleteCondition(where) })),
    );
  }

  async windows(policyId?: number): Promise<readonly TimeWindowId[]> {
    return this.#storage.windows(policyId);
  }

  async seriesIn(at: TimeWindowId): Promise<Uint32Array> {
    const ids = new SeriesIdUnion();
    for (let from = 0; ;) {
      const part = this.#storage.seriesIn(at, { from, limit: SERIES_PER_TICK });
      ids.add(new Uint32Array(part));
      if (part.length < SERIES_PER_TICK) return runInSlices(ids.finish(), this.#clock);
      from = (part.at(-1) as number) + 1;
      await nextSlice(this.#clock);
    }
  }

  /**
   * Deletes individual points, and records in the log which of them existed. Pass `isNoted` to skip
   * the recording when the meta shard's log already lists them.
   */
  async retract({ times, ...place }: PointsBySeriesAndTime, isNoted = false): Promise<void> {
    /** The series ids that the current operation has removed, by time. */
    const removed = new Map<bigint, number[]>();
    const matches = (batch: PointBatch, seriesId: number): Uint8Array => {
      return Uint8Array.from(batch.offsets(), (offset) => {
        const time = windowOffsetToEpochNs(batch.startHour, offset);
        if (times.get(seriesId)?.has(time) !== true) return 0;
        const ids = removed.get(time);
        if (ids !== undefined) ids.push(seriesId);
        else if (!isNoted) removed.set(time, [seriesId]);
        return 1;
      });
    };
    const afterStep = (tx: Transaction): void => {
      for (const [time, seriesIds] of removed) logPointRemoval(tx, { ...place, time, seriesIds });
      removed.clear();
    };
    await this.#storage.deletePoints({
      ...enclosingScanRange([...times.values()].flatMap((own) => Array.from(own))),
      policyId: place.policyId,
      seriesIds: times.keys(),
      where: { fieldIds: [], matches },
      afterStep,
    });
  }

  /** Returns the requested series that have no points, counting all writes that ran before the call. */
  async findEmptySeries(request: FindEmptySeriesRequest): Promise<Uint32Array> {
    const spans = request.policyIds.map((policyId) => {
      const ignored = request.ignored.filter((window) => window.policyId === policyId);
      const ignoredHours = new Set(ignored.map(({ startHour }) => startHour));
      return { policyId, from: POINT_TIME_NS_MIN, to: POINT_TIME_NS_MAX, ignoredHours };
    });
    // A view has only the durable points.
    await this.#shard.tipDurable();
    const view = this.#storage.view();
    try {
      const steps = view.seriesWithoutPoints(request.seriesIds, spans);
      for (;;) {
        const step = runSlice(steps, this.#clock);
        if (step.done === true) return step.value;
        await nextUpkeepSlice(this.#clock, "finding empty series");
      }
    } finally {
      view.release();
    }
  }

  withEmptySeries<T>(
    what: FindEmptySeriesRequest,
    work: (empty: EmptySeries) => Promise<T>,
  ): Promise<T> {
    return this.#storage.written.track(what.seriesIds, async (unwritten) => {
      return work({ ids: await this.findEmptySeries(what), unwritten });
    });
  }

  async ignoresSeveralWindows(): Promise<boolean> {
    return true;
  }

  withWindows(...[policyId, operation]: Parameters<PointStore["withWindows"]>): Promise<void> {
    return this.#shard.execute((tx) => operation(tx, this.#storage.windows(policyId)));
  }

  async views(pace: PacingContext): Promise<ShardPointSnapshots> {
    const view = this.#storage.view();
    const reading = { view, pacer: new EventLoopPacer(pace), memory: unlimitedMemoryAccount };
    return {
      shards: [0],
      shardOf: () => 0,
      ask: (_shard, name, request) => handlePointReadRequest(name, request, reading),
      release: () => view.release(),
    };
  }
}

function deleteCondition({ condition, fields, tags }: FieldCondition): DeleteCondition {
  const columns = {
    fields: new Map(fields.map(({ name, type }) => [name, fieldTypeName(type)])),
    tags: new Set<string>(),
  };
  const slots: InputColumn[] = [];
  addConditionInputColumns(slots, condition);
  const binding = bindColumnsToMeasurement({ fields, columns }, slots);
  const find = createFilterFieldResolver(slots, columns);
  const isField = (name: string): boolean => columns.fields.has(name);
  return {
    fieldIds: binding.fieldIds,
    matches: (batch, seriesId) => {
      const own = new Map(tags.get(seriesId));
      const rest = evaluateTagComparisons(condition, {
        isField,
        tag: (name) => own.get(name) ?? "",
      });
      if (typeof rest === "boolean") return new Uint8Array(batch.count).fill(rest ? 1 : 0);
      return compilePointFilter(rest, find)(new QueryPointBatch(batch, binding, []));
    },
  };
}
