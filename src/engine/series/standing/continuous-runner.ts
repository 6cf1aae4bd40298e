/**
 * Runs continuous queries on their schedule (continuous-schedule.ts), including the runs that were
 * missed while the database was closed. continuous-result-updater.ts handles late points.
 *
 * A query's row stores its text and its progress:
 *
 *   ran    the time of the last run
 *   done   the time up to which windows are computed
 *   seen   the last log record that was checked for late points
 *   late   the windows that must be recomputed
 *
 * A run writes its results first and its row afterwards. If a crash interrupts it, the run is
 * repeated and overwrites the same points.
 */
import { minBigInt } from "../../../base/bigints.ts";
import { CronosError } from "../../../base/errors.ts";
import { forEachInSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { NamedCatalogObject } from "../../../models/series/catalog/catalog-objects.ts";
import { MILLISECOND_NS } from "../../../models/series/catalog/series-time.ts";
import type { Timer } from "../../../ports/clock.ts";
import { runInSlices } from "../../../ports/run-slice.ts";
import { SlicedPass } from "../../../ports/sliced-pass.ts";
import {
  alignToWindows,
  nextRunTime,
  timeSpanOfRun,
  timeSpanSinceLastRun,
} from "./continuous-schedule.ts";
import type { ContinuousQueryPlan } from "./continuous-plan.ts";
import type { TimeSpan } from "./continuous-schedule.ts";
import type { StoredContinuousQuery } from "../state/definition-contents.ts";
import { TaskLagLogger } from "../results/task-report.ts";
import type { SeriesTaskStatus } from "../results/task-report.ts";
import { ContinuousQueryRegistry } from "./continuous-query-registry.ts";
import type {
  ContinuousQueryId,
  ContinuousQueryTurn,
  ContinuousRunnerOptions,
} from "./continuous-query-registry.ts";
import {
  ContinuousResultUpdater,
  FAILED_RUN_RETRY_MS,
  WINDOWS_PER_RUN_MAX,
} from "./continuous-result-updater.ts";
import { seriesTaskKey } from "../results/task-owners.ts";

/** Finding a query's next run may plan it, which takes as long as reading this many bytes of rows. */
const SCHEDULE_COST = 512;

export class ContinuousQueryRunner {
  readonly #options: ContinuousRunnerOptions;
  readonly #queries: ContinuousQueryRegistry;
  readonly #results: ContinuousResultUpdater;
  /** The next scheduled run for each row. Every round and every change needs it for all queries. */
  readonly #nextRuns = new WeakMap<StoredContinuousQuery, number>();
  readonly #arming: SlicedPass;
  /** The new queries that are still due. Their first runs need no visit of the others. */
  readonly #added = new Map<string, ContinuousQueryId>();
  /** The Unix ms of the first run of any other query. It is outdated while `#mustVisitAll` is set. */
  #othersDueAt = Number.POSITIVE_INFINITY;
  #mustVisitAll = true;
  #timer: Timer | undefined;
  #isInRound = false;

  constructor(options: ContinuousRunnerOptions) {
    this.#options = options;
    this.#queries = new ContinuousQueryRegistry(options);
    this.#results = new ContinuousResultUpdater(options, this.#queries);
    this.#arming = new SlicedPass(options.clock, "scheduling continuous queries", () =>
      this.#arm(),
    );
  }

  /** Must be called when definitions or permissions have changed. */
  changed(): void {
    if (this.#queries.isClosed) return;
    const keys = new Set(this.#queries.list().map(seriesTaskKey));
    this.#queries.keepOnly(keys);
    this.#results.changed(keys);
    this.#mustVisitAll = true;
    this.#arming.request();
  }

  /** Works like changed(), if the only change is a new query. */
  added(query: ContinuousQueryId): void {
    if (this.#queries.isClosed) return;
    this.#results.added();
    this.#added.set(seriesTaskKey(query), query);
    this.#arming.request();
  }

  /**
   * Implements RUN CONTINUOUS QUERY. Computes the windows that overlap `span`, or by default the
   * windows that a scheduled run would compute now.
   */
  runNow(query: ContinuousQueryId, span: TimeSpan | undefined): Promise<void> {
    return this.#queries.enqueue(async () => {
      const content = this.#options.definitions.get(query.databaseId, query.name);
      if (content === undefined) return;
      const refusal = this.#options.refusal?.(query);
      if (refusal !== undefined) throw queryOwnerDeniedError(refusal);
      const plan = this.#queries.plan(content);
      const groups = span && alignToWindows(plan.intervals, span);
      const wanted = groups ?? timeSpanOfRun(plan.intervals, this.#now());
      if (wanted !== undefined) await this.#results.computeOrThrow(query, plan, wanted);
    });
  }

  /** Returns a query's last run time, lag and current error. */
  stateOf(query: ContinuousQueryId): SeriesTaskStatus {
    const content = this.#options.definitions.get(query.databaseId, query.name);
    if (content === undefined) return { lagMs: 0 };
    const runs = this.#queries.findState(seriesTaskKey(query)) ?? {};
    const { problem } = runs;
    const now = this.#options.clock.now();
    const due = this.#scheduledAt(content);
    const since = [due, runs.failingSince, runs.lateSince, runs.rejectedSince];
    const lagMs = now - Math.min(now, ...since.map((time) => time ?? now));
    if (content.ran === "") return { lagMs, error: problem };
    return { lastRun: Number(BigInt(content.ran) / MILLISECOND_NS), lagMs, error: problem };
  }

  /** Resolves when no run is in progress or queued. */
  async idle(): Promise<void> {
    await this.#queries.idle();
  }

  async close(): Promise<void> {
    this.#queries.close();
    this.#arming.close();
    this.#timer?.cancel();
    this.#results.close();
    await this.#queries.idle();
  }

  #now(): bigint {
    return BigInt(this.#options.clock.now()) * MILLISECOND_NS;
  }

  *#arm(): Steps<void> {
    // The round arms the timer when it ends. Otherwise each change would queue another round.
    if (this.#isInRound) return;
    if (this.#mustVisitAll) {
      this.#mustVisitAll = false;
      this.#added.clear();
      this.#othersDueAt = yield* this.#firstDueOfAll();
    }
    const now = this.#options.clock.now();
    yield* forEachInSteps(this.#addedRows(), (query) => {
      const due = this.#mayRun(query) ? this.#dueAt(query, query.content) : Infinity;
      if (due > this.#options.clock.now()) {
        this.#added.delete(seriesTaskKey(query));
        this.#othersDueAt = Math.min(this.#othersDueAt, due);
      }
      return SCHEDULE_COST;
    });
    const first = Math.min(this.#othersDueAt, this.#added.size > 0 ? now : Infinity);
    this.#timer?.cancel();
    this.#timer = undefined;
    if (Number.isFinite(first) && !this.#isInRound) {
      this.#timer = this.#options.clock.at(first, () => void this.#runRound());
    }
  }

  *#firstDueOfAll(): Steps<number> {
    let first = Number.POSITIVE_INFINITY;
    yield* forEachInSteps(this.#queries.list(), (query) => {
      const due = this.#dueAt(query, query.content);
      if (due < first && this.#mayRun(query)) first = due;
      return SCHEDULE_COST;
    });
    return first;
  }

  *#addedRows(): Iterable<NamedCatalogObject<StoredContinuousQuery>> {
    for (const [key, query] of this.#added) {
      const content = this.#options.definitions.get(query.databaseId, query.name);
      if (content === undefined || content.copies === true) this.#added.delete(key);
      else yield { ...query, content };
    }
  }

  async #runRound(): Promise<void> {
    this.#isInRound = true;
    await this.#queries.enqueueInBackground(() => this.#runDue());
    this.#isInRound = false;
    this.#arming.request();
  }

  #mayRun(query: ContinuousQueryId): boolean {
    return this.#options.refusal?.(query) === undefined;
  }

  /**
   * Returns the Unix ms of a query's next run. A query that cannot be planned is checked again in a
   * minute.
   */
  #dueAt(query: ContinuousQueryId, content: StoredContinuousQuery): number {
    const { clock } = this.#options;
    const { retryAt, reached } = this.#queries.findState(seriesTaskKey(query)) ?? {};
    if (retryAt !== undefined) return retryAt;
    if (reached !== undefined) return clock.now();
    return this.#scheduledAt(content) ?? clock.now() + 60_000;
  }

  /**
   * Returns the Unix ms of the scheduled run after the last successful one, or undefined if the
   * query cannot be planned.
   */
  #scheduledAt(content: StoredContinuousQuery): number | undefined {
    const known = this.#nextRuns.get(content);
    if (known !== undefined) return known;
    try {
      const { intervals } = this.#queries.plan(content);
      if (content.ran === "") return this.#options.clock.now();
      const next = nextRunTime(intervals, BigInt(content.ran));
      const nextMs = Number((next + MILLISECOND_NS - 1n) / MILLISECOND_NS);
      this.#nextRuns.set(content, nextMs);
      return nextMs;
    } catch {
      return undefined;
    }
  }

  async #runDue(): Promise<void> {
    const isDue = (query: ContinuousQueryId, content: StoredContinuousQuery): boolean =>
      this.#dueAt(query, content) <= this.#options.clock.now() && this.#mayRun(query);
    const due: NamedCatalogObject<StoredContinuousQuery>[] = [];
    // A pass that is still running may not have found the first run of the others yet.
    this.#mustVisitAll ||= this.#arming.isRunning || this.#othersDueAt <= this.#options.clock.now();
    const candidates = this.#mustVisitAll ? this.#queries.list() : this.#addedRows();
    const search = forEachInSteps(candidates, (query) => {
      if (isDue(query, query.content)) due.push(query);
      return SCHEDULE_COST;
    });
    await runInSlices(search, this.#options.clock);
    await this.#queries.runEach(due, async (turn) => {
      // The definition may have changed while other queries ran.
      if (isDue(turn.query, turn.content)) await this.#runOne(turn);
    });
  }

  async #runOne({ query, content, onRead }: ContinuousQueryTurn): Promise<void> {
    const runs = this.#queries.stateOf(query);
    const now = this.#now();
    const { shown, warn } = this.#options;
    runs.lag?.check(this.stateOf(query).lagMs);
    // Create the lag monitor only after the check above, so that the first run does not warn about
    // downtime before this process started.
    runs.lag ??= new TaskLagLogger(`Continuous query ${shown(query)}`, warn);
    let { done, ran } = content;
    runs.retryAt = undefined;
    // The delay before a failed run is retried. A failure leaves the last run time (`ran`)
    // unchanged, so the retry also covers the failed run's windows.
    let retryMs = 60_000;
    const failure = await this.#queries.reportingFailure(query, async () => {
      const plan = this.#queries.plan(content);
      retryMs = Number(
        (nextRunTime(plan.intervals, now) - now + MILLISECOND_NS - 1n) / MILLISECOND_NS,
      );
      const span = await this.#spanOf(plan, content, now);
      if (done === "") done = String(span.from);
      const from = runs.reached ?? span.from;
      runs.reached = undefined;
      const most = from + WINDOWS_PER_RUN_MAX * plan.intervals.interval;
      const to = most < span.to ? most : span.to;
      const known = BigInt(done);
      const doneThen = to > known ? to : known;
      runs.inProgress = { ran: now, done: doneThen };
      runs.counted = { index: this.#options.shard.durableIndex, from };
      if (to > from)
        await this.#results.compute(query, plan, { span: { from, to }, known, onRead });
      done = String(doneThen);
      if (to < span.to) runs.reached = to;
      else ran = String(now);
    });
    onRead();
    if (failure === "retry") retryMs = Math.min(retryMs, FAILED_RUN_RETRY_MS);
    // The query stays due until its row is saved. Set the retry time first, so that a failed save
    // does not cause a busy loop.
    runs.retryAt = Number(now / MILLISECOND_NS) + retryMs;
    await this.#results.saveProgress(query, { text: content.text, ran, done });
    if (failure === undefined) runs.retryAt = undefined;
    runs.failingSince = failure && (runs.failingSince ?? Number(now / MILLISECOND_NS));
    if (runs.reached === undefined) runs.inProgress = undefined;
  }

  /**
   * Returns the time span that a run at `now` must compute. The span is empty if there is nothing
   * to do.
   */
  async #spanOf(
    plan: ContinuousQueryPlan,
    { ran, done }: StoredContinuousQuery,
    now: bigint,
  ): Promise<TimeSpan> {
    const { intervals } = plan;
    if (ran !== "" && done !== "") {
      const known = { ran: BigInt(ran), done: BigInt(done) };
      return timeSpanSinceLastRun(intervals, known, now) ?? { from: known.done, to: known.done };
    }
    const { from: current } = alignToWindows(intervals, { from: now, to: now + 1n });
    const span = timeSpanOfRun(intervals, now) ?? { from: current, to: current };
    if (done !== "") return { from: minBigInt(BigInt(done), span.from), to: span.to };
    const first = (await plan.firstPast()) ?? span.from;
    const { from } = alignToWindows(intervals, { from: first, to: first + 1n });
    return { from: minBigInt(from, span.from), to: span.to };
  }
}

/** Returns the error of RUN CONTINUOUS QUERY for a query whose owner lacks permissions. */
export function queryOwnerDeniedError(refusal: string): CronosError {
  return new CronosError("PERMISSION_DENIED", `continuous query is stopped: ${refusal}`);
}
