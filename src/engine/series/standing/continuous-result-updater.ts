/**
 * Computes the results of continuous queries and keeps them up to date. A window is recomputed when
 * it receives late points, when its source points are retracted, or when the target rejected it.
 *
 * No point is missed. A run sees everything that is durable when it begins, and from that moment
 * new points in its windows count as late. Those windows are recomputed
 * LATE_WINDOW_RECOMPUTE_DELAY_MS later, so that one run covers many late writes.
 */
import { maxBigInt, minBigInt } from "../../../base/bigints.ts";
import { CronosError } from "../../../base/errors.ts";
import type { LogIndex } from "../../../base/ids.ts";
import { StepMeter } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import { POINT_TIME_NS_MAX } from "../../../models/series/catalog/series-time.ts";
import { hasReplacementMarker } from "../../../models/series/lines/replacement-marker.ts";
import type { WriteBatch } from "../../../models/series/lines/write-batch.ts";
import { pointRemovalToWriteBatch } from "../../../models/series/points/point-removal-log.ts";
import type { PointRemoval } from "../../../models/series/points/point-removal-log.ts";
import type { Timer } from "../../../ports/clock.ts";
import { runInSlices } from "../../../ports/run-slice.ts";
import type { SeriesFeedPoints } from "../results/feed-item.ts";
import { latePointCutoff, mergeTimeSpans } from "./continuous-schedule.ts";
import type { ContinuousQueryPlan, ContinuousRunState } from "./continuous-plan.ts";
import type { TimeSpan } from "./continuous-schedule.ts";
import type { StoredContinuousQuery } from "../state/definition-contents.ts";
import {
  earliestSecondOfBatch,
  LateWindowTracker,
  findLateWindows,
  parseStoredTimeSpans,
  serializeTimeSpans,
} from "./late-windows.ts";
import { PointRetractionQueue } from "./point-retraction-queue.ts";
import { LatePointWatcher } from "./late-point-watcher.ts";
import type { ReadObserver } from "./continuous-run.ts";
import type { IntoWriteRejection } from "./rejection.ts";
import { RejectedWindowRetryQueue } from "./rejected-windows.ts";
import type {
  ContinuousQueryId,
  ContinuousQueryRegistry,
  ContinuousQueryTurn,
  ContinuousRunnerOptions,
} from "./continuous-query-registry.ts";
import { seriesTaskKey } from "../results/task-owners.ts";

/** How long late points are collected before their windows are recomputed. */
export const LATE_WINDOW_RECOMPUTE_DELAY_MS = 1000;
/**
 * The pause after a recomputation, as a multiple of its duration. It leaves time for scheduled
 * runs.
 */
const RECOMPUTE_PAUSE_FACTOR = 4;
export const RECOMPUTE_PAUSE_MS_MAX = 30_000;
/** The retry delay after a transient failure, such as a full disk. */
export const FAILED_RUN_RETRY_MS = 10_000;
/**
 * The interval at which rejected results are retried. They are also retried after any definition
 * changes.
 */
export const REJECTED_RESULTS_RETRY_MS = 60_000;
/**
 * The maximum number of windows in one run, so that a long backfill does not starve other queries.
 */
export const WINDOWS_PER_RUN_MAX = 10_000n;
const PARTLY_EXPIRED_MESSAGE =
  "groups keep their results when retention has removed some of their points";

/** Checking whether a point is late takes about as long as reading this many bytes of rows. */
const LATE_CHECK_COST = 8;

/** A part of a log record that may contain late points. */
interface CheckedWrite {
  readonly batch: WriteBatch;
  readonly index: LogIndex;
  /** If it is given, the batch stands for deleted points. */
  readonly removal: PointRemoval | undefined;
  /** The earliest time in the batch, rounded down. */
  readonly first: bigint;
}

interface ComputeRequest extends ReadObserver {
  readonly span: TimeSpan;
  readonly known: bigint;
}

export class ContinuousResultUpdater {
  readonly #options: ContinuousRunnerOptions;
  readonly #queries: ContinuousQueryRegistry;
  readonly #late = new LateWindowTracker();
  readonly #removals = new PointRetractionQueue();
  /** The queries whose computed windows have received a point with the replacement marker. */
  readonly #readsReplacements = new Set<string>();
  readonly #watch: LatePointWatcher;
  readonly #rejected = new RejectedWindowRetryQueue();
  #lateTimer: Timer | undefined;
  #rejectedTimer: Timer | undefined;
  /** The monotonic time before which late windows are not recomputed. */
  #pausedUntil = 0;

  constructor(options: ContinuousRunnerOptions, queries: ContinuousQueryRegistry) {
    this.#options = options;
    this.#queries = queries;
    this.#watch = new LatePointWatcher({
      ...options,
      kept: () =>
        this.#queries.list().flatMap(({ content }) => (hasPosition(content) ? [content.seen] : [])),
      keep: () => this.#savePositions(),
      note: (fed) => runInSlices(this.#checkForLatePoints(fed), options.clock),
    });
    for (const query of this.#queries.list()) {
      const key = seriesTaskKey(query);
      this.#late.add(key, parseStoredTimeSpans(query.content.late));
      if (query.content.readsReplacements === true) this.#readsReplacements.add(key);
    }
  }

  /** Must be called with the keys of all queries when definitions or permissions have changed. */
  changed(keys: ReadonlySet<string>): void {
    this.#late.keepOnly(keys);
    this.#removals.keepOnly(keys);
    this.#rejected.keepOnly(keys);
    for (const key of this.#readsReplacements) {
      if (!keys.has(key)) this.#readsReplacements.delete(key);
    }
    if (keys.size > 0) this.#watch.start();
    else this.#watch.stop();
    if (!this.#late.isEmpty) this.#armLate();
    // Retry rejected results soon, because the change may have fixed their target.
    this.#rejectedTimer?.cancel();
    this.#rejectedTimer = undefined;
    this.#armRejected(LATE_WINDOW_RECOMPUTE_DELAY_MS);
  }

  /** Works like changed(), if the only change is a new query. */
  added(): void {
    this.#watch.start();
  }

  close(): void {
    this.#lateTimer?.cancel();
    this.#rejectedTimer?.cancel();
    this.#watch.stop();
  }

  /**
   * Computes the windows of a time span, and resolves with whether the target measurement accepted
   * all results.
   */
  async compute(
    query: ContinuousQueryId,
    plan: ContinuousQueryPlan,
    { span, known, onRead }: ComputeRequest,
  ): Promise<boolean> {
    const part = plan.wholePart(span, known);
    const rejection = await plan.run(span, { ...this.#runState(query, known), onRead });
    this.#recordRejection(query, span, rejection);
    const kept = part?.from === span.from ? undefined : `dropped points: ${PARTLY_EXPIRED_MESSAGE}`;
    if (rejection !== undefined)
      this.#queries.reportProblem(query, `could not write all: ${rejection.message}`);
    // While earlier results are still rejected, keep reporting that error.
    else if (this.#queries.stateOf(query).rejectedSince === undefined)
      this.#queries.reportProblem(query, kept);
    return rejection === undefined;
  }

  /** Like compute(), but throws problems to the caller instead of logging them. */
  async computeOrThrow(
    query: ContinuousQueryId,
    plan: ContinuousQueryPlan,
    wanted: TimeSpan,
  ): Promise<void> {
    const part = plan.wholePart(wanted, wanted.to);
    if (part === undefined) throw new CronosError("INVALID_ARGUMENT", PARTLY_EXPIRED_MESSAGE);
    const rejection = await plan.run(part, this.#runState(query, part.to));
    this.#recordRejection(query, part, rejection);
    if (rejection !== undefined) throw new CronosError("INVALID_ARGUMENT", rejection.message);
  }

  /** Saves a query's progress in its row, unless the query was dropped or replaced. */
  async saveProgress(
    query: ContinuousQueryId,
    change: Partial<StoredContinuousQuery>,
  ): Promise<void> {
    const { shard, definitions } = this.#options;
    await shard.execute((tx) => {
      const content = definitions.get(query.databaseId, query.name);
      if (content === undefined || content.text !== (change.text ?? content.text)) return;
      // Save the late and the rejected windows together with the log position (`seen`), because a
      // restart looks for late points only after that position.
      const key = seriesTaskKey(query);
      const late = serializeTimeSpans(
        mergeTimeSpans([...this.#late.of(key), ...this.#rejected.of(key)]),
      );
      const seen = this.#removals.settledUpTo(key, this.#watch.seen);
      const progress = {
        seen,
        late,
        readsReplacements: this.#readsReplacements.has(key) || undefined,
      };
      definitions.saveProgress(tx, { ...query, content: { ...content, ...change, ...progress } });
    });
    this.#queries.clearBackgroundError();
  }

  #savePositions(): void {
    void this.#queries.enqueueInBackground(() => {
      return this.#queries.runEach(this.#queries.list(), async ({ query, content, onRead }) => {
        onRead();
        if (hasPosition(content)) await this.saveProgress(query, {});
      });
    });
  }

  *#checkForLatePoints({ batches, removals, index, places }: SeriesFeedPoints): Steps<void> {
    const readers = [...this.#options.readersOf(places)];
    if (readers.length === 0) return;
    const meter = new StepMeter();
    for (const change of [...batches, ...removals]) {
      const removal = "rows" in change ? undefined : change;
      const batch = "rows" in change ? change : pointRemovalToWriteBatch(change);
      const write = { batch, index, removal, first: earliestSecondOfBatch(batch) };
      for (const query of readers) {
        if (meter.add(this.#markLateWindows(query, write) * LATE_CHECK_COST)) yield;
      }
    }
  }

  /**
   * Queues for recomputation the already computed windows of a query that a write affects. Returns
   * the number of rows that it has examined.
   */
  #markLateWindows(query: ContinuousQueryId, write: CheckedWrite): number {
    const { batch, index, removal, first } = write;
    const content = this.#options.definitions.get(query.databaseId, query.name);
    if (content === undefined || content.copies === true) return 0;
    const { ran, done } = content;
    const key = seriesTaskKey(query);
    const { inProgress, counted } = this.#queries.findState(key) ?? {};
    // It is not known yet where the first run begins, so until then any new point may be late.
    const upTo = inProgress?.done ?? (done === "" ? POINT_TIME_NS_MAX : BigInt(done));
    if (first >= upTo || (done === "" && index <= content.seen)) return 0;
    try {
      const plan = this.#queries.plan(content);
      const isFirstReplacement = !this.#readsReplacements.has(key) && hasReplacementMarker(batch);
      if (isFirstReplacement && findLateWindows(batch, plan, upTo).length > 0) {
        this.#readsReplacements.add(key);
      }
      const at = inProgress?.ran ?? (ran === "" ? undefined : BigInt(ran));
      // Find the time before which points are late. A backfill has no last run time yet and
      // continues after the computed windows, so use their end.
      let before =
        at === undefined ? upTo : latePointCutoff(plan.intervals, { ran: at, done: upTo });
      if (counted !== undefined && index <= counted.index) before = minBigInt(before, counted.from);
      // Treat a deleted point in any computed window as late, because scheduled runs cannot find
      // groups that have lost all their points.
      const spans = findLateWindows(batch, plan, removal === undefined ? before : upTo);
      if (spans.length === 0) return batch.rows;
      this.#late.add(key, spans);
      if (removal !== undefined && !this.#removals.add(key, removal, index)) {
        this.#queries.reportProblem(
          query,
          "keeps results of points that were rolled back: there are too many",
        );
      }
      this.#queries.stateOf(query).lateSince ??= this.#options.clock.now();
      this.#armLate();
    } catch {
      // Skip a query that cannot be planned now. The error is reported when it runs.
    }
    return batch.rows;
  }

  #armLate(leastMs = LATE_WINDOW_RECOMPUTE_DELAY_MS): void {
    if (this.#queries.isClosed) return;
    const { clock } = this.#options;
    this.#lateTimer ??= clock.after(
      Math.max(leastMs, this.#pausedUntil - clock.monotonic()),
      () => {
        this.#lateTimer = undefined;
        void this.#queries.enqueueInBackground(() => this.#runLate());
      },
    );
  }

  async #runLate(): Promise<void> {
    const { clock, refusal } = this.#options;
    const started = clock.monotonic();
    let hasFailed = false;
    const late = this.#queries.list().filter((row) => this.#late.of(seriesTaskKey(row)).length > 0);
    await this.#queries.runEach(late, async (turn) => {
      const { query, content } = turn;
      // The late windows of a stopped query are kept until it may run again.
      if (content.done === "" || refusal?.(query) !== undefined) return;
      const spans = spansBefore(this.#late.take(seriesTaskKey(query)), BigInt(content.done));
      const taken = clock.now();
      const { length: removals } = this.#removals.of(seriesTaskKey(query));
      await this.#queries.reportingFailure(query, () => this.#runSpans(turn, spans));
      turn.onRead();
      if (spans.length === 0) this.#removals.settle(seriesTaskKey(query), removals);
      hasFailed ||= spans.length > 0;
      const runs = this.#queries.stateOf(query);
      if (spans.length > 0) runs.lateSince ??= taken;
      else runs.lateSince = this.#late.of(seriesTaskKey(query)).length > 0 ? taken : undefined;
      this.#late.add(seriesTaskKey(query), spans);
      await this.saveProgress(query, { text: content.text });
    });
    const ended = clock.monotonic();
    this.#pausedUntil =
      ended + Math.min((ended - started) * RECOMPUTE_PAUSE_FACTOR, RECOMPUTE_PAUSE_MS_MAX);
    if (!this.#late.isEmpty)
      this.#armLate(hasFailed ? FAILED_RUN_RETRY_MS : LATE_WINDOW_RECOMPUTE_DELAY_MS);
  }

  /** Recomputes time spans, and removes each from `spans` once it is written. */
  async #runSpans(
    { query, content, onRead }: ContinuousQueryTurn,
    spans: TimeSpan[],
  ): Promise<void> {
    const plan = this.#queries.plan(content);
    for (let [span] = spans; span !== undefined && !this.#queries.isClosed; [span] = spans) {
      const most = span.from + WINDOWS_PER_RUN_MAX * plan.intervals.interval;
      const to = most < span.to ? most : span.to;
      const isLast = to === span.to && spans.length === 1;
      const request = { span: { from: span.from, to }, known: to };
      await this.compute(query, plan, isLast ? { ...request, onRead } : request);
      if (to < span.to) spans[0] = { from: to, to: span.to };
      else spans.shift();
    }
  }

  #armRejected(delayMs: number): void {
    if (this.#queries.isClosed || this.#rejected.isEmpty) return;
    this.#rejectedTimer ??= this.#options.clock.after(delayMs, () => {
      this.#rejectedTimer = undefined;
      void this.#queries
        .enqueueInBackground(() => this.#runRejected())
        .then(() => {
          this.#armRejected(REJECTED_RESULTS_RETRY_MS);
        });
    });
  }

  async #runRejected(): Promise<void> {
    const rows = this.#queries.list();
    const rejected = rows.filter((row) => this.#rejected.of(seriesTaskKey(row)).length > 0);
    await this.#queries.runEach(rejected, async ({ query, content, onRead }) => {
      if (this.#options.refusal?.(query) !== undefined) return;
      const key = seriesTaskKey(query);
      await this.#queries.reportingFailure(query, () => {
        const plan = this.#queries.plan(content);
        const most = { interval: plan.intervals.interval, groupsMax: WINDOWS_PER_RUN_MAX };
        return this.#rejected.retry(key, most, async (span) => {
          if (this.#queries.isClosed) return false;
          return this.compute(query, plan, { span, known: span.to });
        });
      });
      onRead();
      await this.saveProgress(query, { text: content.text });
    });
  }

  #recordRejection(
    query: ContinuousQueryId,
    span: TimeSpan,
    rejection: IntoWriteRejection | undefined,
  ): void {
    const key = seriesTaskKey(query);
    if (rejection?.canPass === true) this.#rejected.add(key, span);
    else this.#rejected.remove(key, span);
    const runs = this.#queries.stateOf(query);
    const isAny = this.#rejected.of(key).length > 0;
    runs.rejectedSince = isAny ? (runs.rejectedSince ?? this.#options.clock.now()) : undefined;
    this.#armRejected(REJECTED_RESULTS_RETRY_MS);
  }

  #runState(query: ContinuousQueryId, known: bigint): ContinuousRunState {
    const { done = "" } = this.#options.definitions.get(query.databaseId, query.name) ?? {};
    const key = seriesTaskKey(query);
    return {
      known: done === "" ? known : maxBigInt(known, BigInt(done)),
      removals: this.#removals.of(key),
      readsReplacements: this.#readsReplacements.has(key),
    };
  }
}

/** An earlier release stored no position until a query's first run. */
function hasPosition({ done, seen }: StoredContinuousQuery): boolean {
  return done !== "" || seen > 0;
}

/** Leaves out the windows from `done` on, because scheduled runs will compute them. */
function spansBefore(spans: readonly TimeSpan[], done: bigint): TimeSpan[] {
  return spans
    .filter(({ from }) => from < done)
    .map(({ from, to }) => ({ from, to: minBigInt(to, done) }));
}
