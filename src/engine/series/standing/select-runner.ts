/**
 * Runs SELECT statements for continuous queries, streams and subscriptions, over either all stored
 * points or only the points of given writes.
 */
import type { CancelSignal } from "../../../base/cancellation.ts";
import { getOrCreate } from "../../../base/maps.ts";
import { executeSelect } from "../../../influxql/execute-select.ts";
import { planWithoutRunning } from "../../../influxql/plan-without-running.ts";
import { listResultGroups, findAffectedWindows } from "../../../influxql/analyze-select.ts";
import type { WindowsAffectedByChange } from "../../../influxql/analyze-select.ts";
import { findLikelyMistakes } from "../../../influxql/likely-mistakes.ts";
import type { Expression, SelectStatement } from "../../../influxql/ast.ts";
import type { MemoryAccount } from "../../../influxql/memory-account.ts";
import type {
  GroupNameAndTags,
  IncrementalSelectSpan,
  SelectContext,
  SelectLimits,
  SeriesChunk,
} from "../../../influxql/result.ts";
import type { MeasurementInfo, SelectDataSource } from "../../../influxql/select-data-source.ts";
import { createPacingContext, EventLoopPacer } from "../../../influxql/select/plan/pacer.ts";
import type { SelectPlan } from "../../../influxql/select/plan/plan.ts";
import { findCandidateSeries } from "../../../influxql/select/plan/series-finder.ts";
import type { WriteBatch } from "../../../models/series/lines/write-batch.ts";
import { pointRemovalToWriteBatch } from "../../../models/series/points/point-removal-log.ts";
import type { PointRemoval } from "../../../models/series/points/point-removal-log.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Random } from "../../../ports/random.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { Snapshot } from "../../../store/base-tree.ts";
import { WriteBatchDataSource } from "../state/write-batch-data-source.ts";
import { affectedMeasurements } from "../results/feed-item.ts";
import type { SeriesModels } from "../state/series-models.ts";
import type {
  ReadsMeasurementPredicate,
  DefaultDatabaseAndPolicy,
} from "../results/statement-sources.ts";
import { openSelectSnapshot, openLocalDataSource } from "../state/select-snapshot.ts";
import type { SelectSnapshot } from "../state/select-snapshot.ts";
import { StorageDataSource, TagCache } from "../state/storage-data-source.ts";
import { splitAtFieldTypeChanges, restrictDataToTimeRange } from "../state/type-spans.ts";
import type { StableFieldTypesTimeRange } from "../state/type-spans.ts";
import { backgroundPacerOf } from "../../../ports/background-pacer.ts";

const limits: SelectLimits = {
  seriesMax: 0,
  pointsMax: 0,
  bucketsMax: 0,
  heldMax: 0,
  chunkRows: 5000,
};

/** A step reads the schema of one measurement, or compares a few hundred names. */
const WARNING_STEPS_MAX = 400;

export interface StandingSelectRunnerOptions {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly random: Random;
  readonly models: SeriesModels;
  /** The memory budget that all queries share. */
  readonly queryMemory: MemoryAccount;
}

export class StandingSelectRunner {
  readonly #options: StandingSelectRunnerOptions;
  readonly #tags: TagCache;
  /** Caches of derived data, shared by all queries that process the same write. */
  readonly #batches = new WeakMap<readonly WriteBatch[], WriteBatchDataSource>();
  readonly #spans = new WeakMap<readonly WriteBatch[], readonly StableFieldTypesTimeRange[]>();
  readonly #measurements = new WeakMap<readonly WriteBatch[], readonly MeasurementInfo[]>();

  constructor(options: StandingSelectRunnerOptions) {
    this.#options = options;
    this.#tags = new TagCache(options.models.index);
  }

  /**
   * A task that can be woken together with many others awaits this before a query. It must look up
   * names afterwards, because they can change meanwhile.
   */
  turn(): Promise<void> | undefined {
    return backgroundPacerOf(this.#options.clock).admit();
  }

  /**
   * Runs a SELECT over the stored points, in a snapshot taken when the first chunk is requested.
   */
  async *stored(
    statement: SelectStatement,
    defaults: DefaultDatabaseAndPolicy,
    options: Partial<Pick<SelectContext, "signal" | "wants" | "seamless">> = {},
  ): AsyncGenerator<SeriesChunk, undefined> {
    const opening = this.#open(options.signal);
    const { data, shards, release } = opening instanceof Promise ? await opening : opening;
    try {
      yield* executeSelect(statement, { ...this.#context(data, defaults), shards, ...options });
    } finally {
      release();
    }
    return undefined;
  }

  /**
   * Returns the GROUP BY time windows whose results are affected when the given groups' points
   * change within a time span.
   */
  async reach(
    statement: SelectStatement,
    defaults: DefaultDatabaseAndPolicy,
    { seamless, groups }: { seamless: IncrementalSelectSpan; groups: readonly GroupNameAndTags[] },
  ): Promise<WindowsAffectedByChange> {
    const { data, shards, release } = await this.#open();
    try {
      const span = { start: seamless.from, end: seamless.to };
      const context = { ...this.#context(data, defaults), shards, seamless };
      return await findAffectedWindows(statement, context, { span, groups });
    } finally {
      release();
    }
  }

  /** Returns the groups that the retracted points belonged to. */
  groupsOf(
    statement: SelectStatement,
    defaults: DefaultDatabaseAndPolicy,
    removals: readonly PointRemoval[],
  ): Promise<GroupNameAndTags[]> {
    const data = this.#batchData(removals.map(pointRemovalToWriteBatch));
    return listResultGroups(statement, this.#context(data, defaults));
  }

  /**
   * Returns warnings about likely mistakes in a statement, without running it. A stream begins in the
   * same step, so a pattern that takes long to expand gets no warnings.
   */
  mistakes(statement: SelectStatement, defaults: DefaultDatabaseAndPolicy): readonly string[] {
    const data = openLocalDataSource({ ...this.#options, tags: this.#tags });
    const work = findLikelyMistakes(statement, this.#context(data, defaults));
    try {
      for (let steps = 0; steps < WARNING_STEPS_MAX; steps++) {
        const step = work.next();
        if (step.done === true) return step.value;
      }
      return [];
    } finally {
      work.return([]);
      data.release();
    }
  }

  /** Plans a statement against the current schema. */
  async plan(statement: SelectStatement, defaults: DefaultDatabaseAndPolicy): Promise<SelectPlan> {
    const data = openLocalDataSource({ ...this.#options, tags: this.#tags });
    try {
      const context = this.#context(data, defaults);
      return await new EventLoopPacer(context).run(planWithoutRunning(statement, context));
    } finally {
      data.release();
    }
  }

  #open(signal?: CancelSignal): SelectSnapshot | Promise<SelectSnapshot> {
    const { models, clock } = this.#options;
    const open = () =>
      openSelectSnapshot(
        { ...this.#options, tags: this.#tags },
        createPacingContext(clock, signal),
      );
    // Wait for direct writes that began before the query was defined, because they bypass the feed.
    return models.spread.directWritesDone()?.then(open) ?? open();
  }

  /** Runs a SELECT without functions over only the points of these durable batches. */
  async *batches(
    statement: SelectStatement,
    defaults: DefaultDatabaseAndPolicy,
    batches: readonly WriteBatch[],
  ): AsyncGenerator<SeriesChunk> {
    const data = this.#dataOf(batches);
    for (const span of this.#spansOf(batches)) {
      yield* executeSelect(statement, this.#context(restrictDataToTimeRange(data, span), defaults));
    }
  }

  /**
   * Returns false if the tags of the batches rule out any match for the condition, which must have
   * no time bounds. This check is fast, and returns true when in doubt.
   */
  mayFind(
    condition: Expression | undefined,
    reads: ReadsMeasurementPredicate,
    batches: readonly WriteBatch[],
  ): boolean {
    const data = this.#dataOf(batches);
    return this.#measurementsOf(batches, data).some((info) => {
      if (!reads(info.policyId, info.measurementId)) return false;
      const isField = (name: string): boolean => info.fields.some((field) => field.name === name);
      return findCandidateSeries(condition, { data, info, isField }).length > 0;
    });
  }

  #spansOf(batches: readonly WriteBatch[]): readonly StableFieldTypesTimeRange[] {
    return getOrCreate(this.#spans, batches, () => {
      const { shard, models } = this.#options;
      return splitAtFieldTypeChanges(batches, { view: shard.tip, catalog: models.catalog });
    });
  }

  #dataOf(batches: readonly WriteBatch[]): WriteBatchDataSource {
    return getOrCreate(this.#batches, batches, () => this.#batchData(batches));
  }

  #measurementsOf(
    batches: readonly WriteBatch[],
    data: SelectDataSource,
  ): readonly MeasurementInfo[] {
    const known = this.#measurements.get(batches);
    if (known !== undefined) return known;
    const { catalog } = this.#options.models;
    const found = affectedMeasurements(batches).flatMap(({ policyId, measurementId }) => {
      const name = catalog.measurementById(measurementId)?.name;
      const info = name === undefined ? undefined : data.measurement(policyId, name);
      return info === undefined ? [] : [info];
    });
    this.#measurements.set(batches, found);
    return found;
  }

  /**
   * Names and tags are read from the tip (the newest state) without a snapshot, because they do not
   * change for a durable write.
   */
  #batchData(batches: readonly WriteBatch[]): WriteBatchDataSource {
    const { shard, models } = this.#options;
    const { tip } = shard;
    const snapshot: Snapshot = {
      get: (key) => tip.get(key),
      range: (from, to, options) => tip.range(from, to, options),
      release: () => {},
    };
    const points = { scan: () => [], release: () => {} };
    const stored = new StorageDataSource({
      models,
      tags: this.#tags,
      snapshot,
      points,
      isShared: true,
    });
    return new WriteBatchDataSource(stored, batches);
  }

  #context(data: SelectDataSource, { database, policy }: DefaultDatabaseAndPolicy): SelectContext {
    const { clock, models, random, queryMemory } = this.#options;
    return {
      ...createPacingContext(clock),
      data,
      database,
      policy,
      now: models.pointClock.now(),
      limits,
      memory: queryMemory,
      random: () => random.next(),
      warn: () => {},
    };
  }
}
