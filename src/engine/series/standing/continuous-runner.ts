/**
 * Runs continuous queries: on their schedule (continuous-schedule.ts), over the time that was
 * missed while the database was closed, and again over windows that received late points.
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
 *
 * No point is missed. A run sees everything that is durable when it begins, and from that moment
 * new points in its windows count as late. Those windows are recomputed LATE_DELAY_MS later, so
 * that one run covers many late writes.
 */
import { maxOf, minOf } from "../../../base/bigints.ts";
import { CronosError, toCronosError } from "../../../base/errors.ts";
import type { ErrorKind } from "../../../base/errors.ts";
import type { LogIndex } from "../../../base/ids.ts";
import { getOrCreate } from "../../../base/maps.ts";
import type { Defined } from "../../../models/series/catalog/definitions.ts";
import { MS_NS } from "../../../models/series/catalog/series-time.ts";
import type { WriteBatch } from "../../../models/series/lines/write-batch.ts";
import { batchOfRemoval } from "../../../models/series/points/removal-note.ts";
import type { Removal } from "../../../models/series/points/removal-note.ts";
import type { Timer } from "../../../ports/clock.ts";
import { InOrder } from "../../common/in-order.ts";
import {
  groupsTouched,
  lateBefore,
  mergeSpans,
  nextRun,
  spanOfRun,
  spanSince,
} from "./continuous-schedule.ts";
import type { ContinuousPlan, RunState } from "./continuous-plan.ts";
import type { TimeSpan } from "./continuous-schedule.ts";
import type { ContinuousContent } from "../state/definition-contents.ts";
import { LagWarnings } from "../results/standing-report.ts";
import type { StandingState } from "../results/standing-report.ts";
import type { FeedWorkOptions } from "./feed-consumer.ts";
import { firstSecond, LateGroups, lateSpans, readSpans, storedSpans } from "./late-groups.ts";
import { LateRemovals } from "./late-removals.ts";
import { LateWatch } from "./late-watch.ts";
import type { Rejection } from "./rejection.ts";
import { RejectedGroups } from "./rejected-groups.ts";

/** How long late points are collected before their windows are recomputed. */
export const LATE_DELAY_MS = 1000;
/**
 * The pause after a recomputation, as a multiple of its duration. It leaves time for scheduled
 * runs.
 */
const LATE_REST = 4;
export const LATE_REST_MS_MAX = 30_000;
/** The retry delay after a transient failure, such as a full disk. */
export const RETRY_MS = 10_000;
/**
 * The interval at which rejected results are retried. They are also retried after any definition
 * changes.
 */
export const REJECTED_RETRY_MS = 60_000;
/**
 * The maximum number of windows in one run, so that a long backfill does not starve other queries.
 */
export const RUN_GROUPS_MAX = 10_000n;
const KEPT = "groups keep their results when retention has removed some of their points";

export interface ContinuousRunnerOptions extends FeedWorkOptions<ContinuousContent> {
  /** Plans a query. If it throws, the query is tried again at its next scheduled time. */
  readonly plan: (databaseId: number, text: string) => ContinuousPlan;
}

interface Query {
  readonly databaseId: number;
  readonly name: string;
}

type Row = Defined<ContinuousContent>;

/** The in-memory state of one query. */
interface QueryRuns {
  /** The values of `ran` and `done` that the run in progress will save. */
  underWay?: { readonly ran: bigint; readonly done: bigint } | undefined;
  /** The last run included all writes up to record `index` in the windows starting at `from`. */
  counted?: { readonly index: LogIndex; readonly from: bigint };
  /** The time at which to continue a run that exceeded `RUN_GROUPS_MAX`. */
  reached?: bigint | undefined;
  /** The Unix ms at which to retry after a failure. */
  retryAt?: number | undefined;
  /** The Unix ms since which all runs have failed. */
  failingSince?: number | undefined;
  /** The Unix ms since which late points have been missing from the results. */
  lateSince?: number | undefined;
  /** The Unix ms since which the target has been rejecting results. */
  rejectedSince?: number | undefined;
  /** The problem that was logged last. */
  problem?: string | undefined;
  lag?: LagWarnings;
}

export class ContinuousRunner {
  readonly #options: ContinuousRunnerOptions;
  readonly #late = new LateGroups();
  readonly #removals = new LateRemovals();
  readonly #watch: LateWatch;
  readonly #rejected = new RejectedGroups();
  readonly #runs = new Map<string, QueryRuns>();
  #timer: Timer | undefined;
  #lateTimer: Timer | undefined;
  #rejectedTimer: Timer | undefined;
  /** The monotonic time before which late windows are not recomputed. */
  #restEnd = 0;
  /** The background error that was logged last. It is cleared when a row is saved. */
  #problem: string | undefined;
  /** The cached list of queries, which every write needs. */
  #known: { readonly version: number; readonly queries: readonly Row[] } | undefined;
  /** Serializes all runs. */
  readonly #queue = new InOrder();
  #isClosed = false;

  constructor(options: ContinuousRunnerOptions) {
    this.#options = options;
    this.#watch = new LateWatch({
      ...options,
      // A query that has computed nothing yet cannot have late points.
      kept: () => this.#queries().flatMap(({ content }) => (content.done ? [content.seen] : [])),
      keep: () => this.#keepSeen(),
      note: ({ batches, removals, index }) => {
        for (const batch of batches) this.#noteLate(batch, index);
        for (const removal of removals) this.#noteLate(batchOfRemoval(removal), index, removal);
      },
    });
    for (const query of this.#queries()) {
      this.#late.add(keyOf(query), readSpans(query.content.late));
    }
  }

  /** Must be called when definitions or permissions have changed. */
  changed(): void {
    if (this.#isClosed) return;
    const queries = this.#queries();
    const keys = new Set(queries.map(keyOf));
    this.#late.keepOnly(keys);
    this.#removals.keepOnly(keys);
    this.#rejected.keepOnly(keys);
    for (const key of this.#runs.keys()) if (!keys.has(key)) this.#runs.delete(key);
    if (queries.length > 0) this.#watch.start();
    else this.#watch.stop();
    if (!this.#late.isEmpty) this.#armLate();
    // Retry rejected results soon, because the change may have fixed their target.
    this.#rejectedTimer?.cancel();
    this.#rejectedTimer = undefined;
    this.#armRejected(LATE_DELAY_MS);
    this.#arm();
  }

  /**
   * Implements RUN CONTINUOUS QUERY. Computes the windows that overlap `span`, or by default the
   * windows that a scheduled run would compute now.
   */
  runNow(query: Query, span: TimeSpan | undefined): Promise<void> {
    return this.#enqueue(async () => {
      const content = this.#options.definitions.get(query.databaseId, query.name);
      if (content === undefined) return;
      const refusal = this.#options.refusal?.(query);
      if (refusal !== undefined) throw stoppedError(refusal);
      const plan = this.#plan(query, content);
      const groups = span && groupsTouched(plan.intervals, span);
      const wanted = groups ?? spanOfRun(plan.intervals, this.#now());
      if (wanted === undefined) return;
      const part = plan.wholePart(wanted, wanted.to);
      if (part === undefined) throw new CronosError("INVALID_ARGUMENT", KEPT);
      const rejection = await plan.run(part, this.#runState(query, part.to));
      this.#noteRejection(query, part, rejection);
      if (rejection !== undefined) throw new CronosError("INVALID_ARGUMENT", rejection.message);
    });
  }

  #queries(): readonly Row[] {
    const { definitions } = this.#options;
    if (this.#known?.version !== definitions.version) {
      const queries = definitions.list().filter(({ content }) => content.copies !== true);
      this.#known = { version: definitions.version, queries };
    }
    return this.#known.queries;
  }

  /** Returns a query's last run time, lag and current error. */
  stateOf(query: Query): StandingState {
    const content = this.#options.definitions.get(query.databaseId, query.name);
    if (content === undefined) return { lagMs: 0 };
    const runs = this.#runs.get(keyOf(query)) ?? {};
    const { problem } = runs;
    const now = this.#options.clock.now();
    const due = this.#scheduledAt(query, content);
    const since = [due, runs.failingSince, runs.lateSince, runs.rejectedSince];
    const lagMs = now - Math.min(now, ...since.map((time) => time ?? now));
    if (content.ran === "") return { lagMs, error: problem };
    return { lastRun: Number(BigInt(content.ran) / MS_NS), lagMs, error: problem };
  }

  /** Resolves when no run is in progress or queued. */
  async idle(): Promise<void> {
    await this.#queue.idle();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#lateTimer?.cancel();
    this.#rejectedTimer?.cancel();
    this.#watch.stop();
    await this.#queue.idle();
  }

  #now(): bigint {
    return BigInt(this.#options.clock.now()) * MS_NS;
  }

  #runsOf(query: Query): QueryRuns {
    const key = keyOf(query);
    return getOrCreate(this.#runs, key, () => ({}));
  }

  #arm(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    let first: number | undefined;
    for (const query of this.#queries()) {
      const due = this.#dueAt(query, query.content);
      if (due !== undefined && (first === undefined || due < first)) first = due;
    }
    if (first !== undefined && !this.#isClosed) {
      this.#timer = this.#options.clock.at(first, () => {
        void this.#inBackground(() => this.#runDue()).then(() => this.#arm());
      });
    }
  }

  /**
   * Returns the Unix ms of a query's next run, or undefined if its owner lacks permissions. A query
   * that cannot be planned is checked again in a minute.
   */
  #dueAt(query: Query, content: ContinuousContent): number | undefined {
    if (this.#options.refusal?.(query) !== undefined) return undefined;
    const now = this.#options.clock.now();
    const { retryAt, reached } = this.#runsOf(query);
    if (retryAt !== undefined) return retryAt;
    if (reached !== undefined) return now;
    return this.#scheduledAt(query, content) ?? now + 60_000;
  }

  /**
   * Returns the Unix ms of the scheduled run after the last successful one, or undefined if the
   * query cannot be planned.
   */
  #scheduledAt(query: Query, content: ContinuousContent): number | undefined {
    try {
      const { intervals } = this.#plan(query, content);
      if (content.ran === "") return this.#options.clock.now();
      return Number((nextRun(intervals, BigInt(content.ran)) + MS_NS - 1n) / MS_NS);
    } catch {
      return undefined;
    }
  }

  async #runDue(): Promise<void> {
    const now = this.#options.clock.now();
    for (const { databaseId, name } of this.#queries()) {
      const query = { databaseId, name };
      // Read the definition again, because it may have changed while other queries ran.
      const content = this.#options.definitions.get(databaseId, name);
      if (content === undefined || this.#isClosed) continue;
      const due = this.#dueAt(query, content);
      if (due !== undefined && due <= now) await this.#runOne(query, content);
    }
  }

  async #runOne(query: Query, content: ContinuousContent): Promise<void> {
    const runs = this.#runsOf(query);
    const now = this.#now();
    const { shown, warn } = this.#options;
    runs.lag?.look(this.stateOf(query).lagMs);
    // The first run skips the lag check, so downtime before this process started causes no warning.
    runs.lag ??= new LagWarnings(`Continuous query ${shown(query)}`, warn);
    let { done, ran } = content;
    runs.retryAt = undefined;
    // A failed run leaves `ran` unchanged, so the next run also computes its windows.
    let retryMs = 60_000;
    const failure = await this.#guarded(query, async () => {
      const plan = this.#plan(query, content);
      retryMs = Number((nextRun(plan.intervals, now) - now + MS_NS - 1n) / MS_NS);
      const span = await this.#spanOf(plan, content, now);
      if (done === "") done = String(span.from);
      const from = runs.reached ?? span.from;
      runs.reached = undefined;
      const most = from + RUN_GROUPS_MAX * plan.intervals.interval;
      const to = most < span.to ? most : span.to;
      const known = BigInt(done);
      const doneThen = to > known ? to : known;
      runs.underWay = { ran: now, done: doneThen };
      runs.counted = { index: this.#options.shard.durableIndex, from };
      if (to > from) await this.#compute(query, plan, { span: { from, to }, known });
      done = String(doneThen);
      if (to < span.to) runs.reached = to;
      else ran = String(now);
    });
    if (failure === "retry") retryMs = Math.min(retryMs, RETRY_MS);
    // The query stays due until its row is saved. Set the retry time first, so that a failed save
    // does not cause a busy loop.
    runs.retryAt = Number(now / MS_NS) + retryMs;
    await this.#keep(query, { text: content.text, ran, done });
    if (failure === undefined) runs.retryAt = undefined;
    runs.failingSince = failure && (runs.failingSince ?? Number(now / MS_NS));
    if (runs.reached === undefined) runs.underWay = undefined;
  }

  /**
   * Returns the span that a run at `now` must compute. The span is empty if there is nothing to do.
   */
  async #spanOf(
    plan: ContinuousPlan,
    { ran, done }: ContinuousContent,
    now: bigint,
  ): Promise<TimeSpan> {
    const { intervals } = plan;
    if (ran !== "" && done !== "") {
      const known = { ran: BigInt(ran), done: BigInt(done) };
      return spanSince(intervals, known, now) ?? { from: known.done, to: known.done };
    }
    const { from: current } = groupsTouched(intervals, { from: now, to: now + 1n });
    const span = spanOfRun(intervals, now) ?? { from: current, to: current };
    if (done !== "") return { from: minOf(BigInt(done), span.from), to: span.to };
    const first = (await plan.firstPast()) ?? span.from;
    const { from } = groupsTouched(intervals, { from: first, to: first + 1n });
    return { from: minOf(from, span.from), to: span.to };
  }

  /** Saves a query's progress in its row, unless the query was dropped or replaced. */
  async #keep(query: Query, change: Partial<ContinuousContent>): Promise<void> {
    const { shard, definitions } = this.#options;
    await shard.execute((tx) => {
      const content = definitions.get(query.databaseId, query.name);
      if (content === undefined || content.text !== (change.text ?? content.text)) return;
      // `late` must cover all late points up to `seen`, and all rejected results.
      const key = keyOf(query);
      const late = storedSpans(mergeSpans([...this.#late.of(key), ...this.#rejected.of(key)]));
      const seen = this.#removals.settledUpTo(key, this.#watch.seen);
      definitions.put(tx, { ...query, content: { ...content, ...change, seen, late } });
    });
    this.#problem = undefined;
  }

  #keepSeen(): void {
    void this.#inBackground(async () => {
      for (const { databaseId, name, content } of this.#queries()) {
        if (content.done !== "") await this.#keep({ databaseId, name }, {});
      }
    });
  }

  /**
   * Marks the computed windows that a batch affects. If `removal` is given, the batch stands for
   * retracted points.
   */
  #noteLate(batch: WriteBatch, index: LogIndex, removal?: Removal): void {
    const first = firstSecond(batch);
    for (const query of this.#queries()) {
      const { ran, done } = query.content;
      const key = keyOf(query);
      const { underWay, counted } = this.#runs.get(key) ?? {};
      const upTo = underWay?.done ?? (done === "" ? undefined : BigInt(done));
      if (upTo === undefined || first >= upTo) continue;
      try {
        const plan = this.#plan(query, query.content);
        const at = underWay?.ran ?? (ran === "" ? undefined : BigInt(ran));
        // During a backfill there is no `ran` yet, and the next run continues after `done`.
        let before = at === undefined ? upTo : lateBefore(plan.intervals, { ran: at, done: upTo });
        if (counted !== undefined && index <= counted.index) before = minOf(before, counted.from);
        // Scheduled runs cannot find groups that have lost all points, so a retraction always
        // counts as late.
        const spans = lateSpans(batch, plan, removal === undefined ? before : upTo);
        if (spans.length === 0) continue;
        this.#late.add(key, spans);
        if (removal !== undefined && !this.#removals.add(key, removal, index)) {
          this.#tell(query, "keeps results of points that were rolled back: there are too many");
        }
        this.#runsOf(query).lateSince ??= this.#options.clock.now();
        this.#armLate();
      } catch {
        // The query cannot be planned now. The error is reported when it runs.
      }
    }
  }

  #armLate(leastMs = LATE_DELAY_MS): void {
    if (this.#isClosed) return;
    const { clock } = this.#options;
    this.#lateTimer ??= clock.after(Math.max(leastMs, this.#restEnd - clock.monotonic()), () => {
      this.#lateTimer = undefined;
      void this.#inBackground(() => this.#runLate());
    });
  }

  async #runLate(): Promise<void> {
    const { clock, definitions, refusal } = this.#options;
    const started = clock.monotonic();
    let hasFailed = false;
    for (const { databaseId, name } of this.#queries()) {
      const query = { databaseId, name };
      const content = definitions.get(databaseId, name);
      // The late windows of a stopped query are kept until it may run again.
      if (content === undefined || refusal?.(query) !== undefined) continue;
      const spans = [...this.#late.take(keyOf(query))];
      if (spans.length === 0) continue;
      const taken = clock.now();
      const { length: removals } = this.#removals.of(keyOf(query));
      await this.#guarded(query, () => this.#runSpans(query, content, spans));
      if (spans.length === 0) this.#removals.settle(keyOf(query), removals);
      hasFailed ||= spans.length > 0;
      const runs = this.#runsOf(query);
      if (spans.length > 0) runs.lateSince ??= taken;
      else runs.lateSince = this.#late.of(keyOf(query)).length > 0 ? taken : undefined;
      this.#late.add(keyOf(query), spans);
      await this.#keep(query, { text: content.text });
    }
    const ended = clock.monotonic();
    this.#restEnd = ended + Math.min((ended - started) * LATE_REST, LATE_REST_MS_MAX);
    if (!this.#late.isEmpty) this.#armLate(hasFailed ? RETRY_MS : LATE_DELAY_MS);
  }

  /** Recomputes spans, and removes each from `spans` once it is written. */
  async #runSpans(query: Query, content: ContinuousContent, spans: TimeSpan[]): Promise<void> {
    const plan = this.#plan(query, content);
    for (let [span] = spans; span !== undefined && !this.#isClosed; [span] = spans) {
      const most = span.from + RUN_GROUPS_MAX * plan.intervals.interval;
      const to = most < span.to ? most : span.to;
      await this.#compute(query, plan, { span: { from: span.from, to }, known: to });
      if (to < span.to) spans[0] = { from: to, to: span.to };
      else spans.shift();
    }
  }

  #armRejected(delayMs: number): void {
    if (this.#isClosed || this.#rejected.isEmpty) return;
    this.#rejectedTimer ??= this.#options.clock.after(delayMs, () => {
      this.#rejectedTimer = undefined;
      void this.#inBackground(() => this.#runRejected()).then(() => {
        this.#armRejected(REJECTED_RETRY_MS);
      });
    });
  }

  async #runRejected(): Promise<void> {
    const { definitions, refusal } = this.#options;
    for (const { databaseId, name } of this.#queries()) {
      const query = { databaseId, name };
      const key = keyOf(query);
      const content = definitions.get(databaseId, name);
      if (content === undefined || refusal?.(query) !== undefined) continue;
      if (this.#rejected.of(key).length === 0) continue;
      await this.#guarded(query, () => {
        const plan = this.#plan(query, content);
        const most = { interval: plan.intervals.interval, groupsMax: RUN_GROUPS_MAX };
        return this.#rejected.retry(key, most, async (span) => {
          return !this.#isClosed && (await this.#compute(query, plan, { span, known: span.to }));
        });
      });
      await this.#keep(query, { text: content.text });
    }
  }

  #noteRejection(query: Query, span: TimeSpan, rejection: Rejection | undefined): void {
    const key = keyOf(query);
    if (rejection?.canPass === true) this.#rejected.add(key, span);
    else this.#rejected.remove(key, span);
    const runs = this.#runsOf(query);
    const isAny = this.#rejected.of(key).length > 0;
    runs.rejectedSince = isAny ? (runs.rejectedSince ?? this.#options.clock.now()) : undefined;
    this.#armRejected(REJECTED_RETRY_MS);
  }

  #plan({ databaseId }: Query, { text }: ContinuousContent): ContinuousPlan {
    return this.#options.plan(databaseId, text);
  }

  #runState(query: Query, known: bigint): RunState {
    const { done = "" } = this.#options.definitions.get(query.databaseId, query.name) ?? {};
    const removals = this.#removals.of(keyOf(query));
    return { known: done === "" ? known : maxOf(known, BigInt(done)), removals };
  }

  /** Computes a span, and resolves with whether the target accepted all results. */
  async #compute(
    query: Query,
    plan: ContinuousPlan,
    { span, known }: { readonly span: TimeSpan; readonly known: bigint },
  ): Promise<boolean> {
    const part = plan.wholePart(span, known);
    const rejection = await plan.run(span, this.#runState(query, known));
    this.#noteRejection(query, span, rejection);
    const kept = part?.from === span.from ? undefined : `dropped points: ${KEPT}`;
    if (rejection !== undefined) this.#tell(query, `could not write all: ${rejection.message}`);
    // While earlier results are still rejected, keep reporting that error.
    else if (this.#runsOf(query).rejectedSince === undefined) this.#tell(query, kept);
    return rejection === undefined;
  }

  /** Records a query's current problem, and logs it if it has changed. */
  #tell(query: Query, problem: string | undefined): void {
    const runs = this.#runsOf(query);
    if (problem !== undefined && problem !== runs.problem) {
      this.#options.warn(`Continuous query ${this.#options.shown(query)} ${problem}`);
    }
    runs.problem = problem;
  }

  /**
   * Calls `run`. If it fails, reports the error as the query's problem and resolves with the
   * error's kind.
   */
  async #guarded(query: Query, run: () => Promise<void>): Promise<ErrorKind | undefined> {
    try {
      await run();
      return undefined;
    } catch (error) {
      const { message, kind } = toCronosError(error);
      this.#tell(query, `failed: ${message}`);
      return kind;
    }
  }

  #enqueue(run: () => Promise<void>): Promise<void> {
    return this.#queue.run(() => (this.#isClosed ? undefined : run()));
  }

  /** Like #enqueue(), but logs errors instead of rejecting. */
  async #inBackground(run: () => Promise<void>): Promise<void> {
    try {
      await this.#enqueue(run);
    } catch (error) {
      const { kind, message } = toCronosError(error);
      if (kind === "closed" || message === this.#problem) return;
      this.#problem = message;
      this.#options.warn(`Continuous queries: ${message}`);
    }
  }
}

/** Returns the error of RUN CONTINUOUS QUERY for a query whose owner lacks permissions. */
export function stoppedError(refusal: string): CronosError {
  return new CronosError("PERMISSION_DENIED", `continuous query is stopped: ${refusal}`);
}

function keyOf({ databaseId, name }: Query): string {
  return `${databaseId} ${name}`;
}
