/**
 * Runs the recurring schedules of a shard. It sleeps until a schedule's next occurrence, and then
 * publishes the due events and stores the following instant in one operation. So a crash leaves
 * either both changes or neither, and every occurrence becomes exactly one event.
 *
 * It runs only on the shard's leader. Only the wake-up time of each schedule is kept in memory. The
 * rows decide what to publish, so a spurious wake-up is harmless. A schedule goes through these
 * states:
 *
 *   sleeping ──it is due──> waiting ──the turn has room──> running
 *      ^                                                      │
 *      └──────── durable, or failed and retried later ────────┘
 *
 * Stored instants are checked when the database is opened and when the clock is set back; see
 * schedule-clock-corrector.ts.
 */
import { CronosError, isCronosError } from "../../../base/errors.ts";
import type { Key } from "../../../base/key.ts";
import { getOrCreate } from "../../../base/maps.ts";
import type { Clock, Timer } from "../../../ports/clock.ts";
import { TIME_SLICE_MS } from "../../../ports/scheduler.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { AlarmTarget } from "../timing/alarm.ts";
import { ScheduleClockCorrector } from "./schedule-clock-corrector.ts";
import {
  prefixUpperBound,
  scheduleKey,
  topicIdFromScheduleKey,
  schedulesPrefix,
} from "../topics/rows.ts";
import type {
  OccurrenceEvent,
  OccurrencePublishOutcome,
  Schedule,
  ScheduleInput,
} from "./schedule.ts";
import {
  deleteSchedule,
  hasDefinition,
  putSchedule,
  readNextScheduleRun,
  publishManualRun,
  setSchedulePaused,
  publishDueOccurrences,
} from "./schedules.ts";
import type {
  ManualRunReceipt,
  ScheduleQuotaRefusal,
  ScheduleRef,
  NextScheduleRun,
  PublishedOccurrences,
} from "./schedules.ts";

/** The maximum number of schedules on a shard. */
export const SCHEDULES_MAX = 100_000;
/**
 * The runs that begin in one turn of the event loop, so that a burst at midnight does not block it.
 * They do not wait until earlier runs are durable, or the burst would take hundreds of syncs.
 */
export const RUNS_PER_TURN = { ms: 2 * TIME_SLICE_MS, count: 256 };
/** The maximum number of runs that wait for a lock or for storage. They may all continue at once. */
const DELAYED_MAX = 32;
/** The retry delays after a temporary error and after any other error. */
const RETRY_MS = 1000;
const FAULT_RETRY_MS = 60_000;
/** The bytes that a declared schedule may add on a full disk, including the row of a new topic. */
const DECLARATION_BYTES = 2048;

export interface ScheduleRunnerOptions {
  /**
   * Calls an object's wake() at or soon after a wall-clock time. Setting a new time replaces the
   * old time.
   */
  readonly alarm: {
    set(sleeper: AlarmTarget, at: number): void;
    cancel(sleeper: AlarmTarget): void;
  };
  readonly clock: Pick<Clock, "now" | "onSetBack" | "monotonic" | "soon">;
  /** Runs an operation; resolves when it is durable. */
  readonly execute: (operation: (tx: Transaction) => void) => Promise<void>;
  /** See Shard.useSpareReserve(). */
  readonly useSpareReserve?: (tx: Transaction, bytes: number) => void;
  /** See Shard.checkDiskSpace(). */
  readonly checkDiskSpace?: (tx: Transaction) => void;
  /** Publishes the events as part of the operation, and skips those with a duplicate id. */
  readonly publish: (
    tx: Transaction,
    events: readonly OccurrenceEvent[],
    target: { readonly topicId: number; readonly keepsOrder: boolean },
  ) => OccurrencePublishOutcome;
  /** Returns whether a schedule must wait for its previous event, `id`. See overlap-check.ts. */
  readonly isUnfinished: (tx: Transaction, key: Key, id: string) => boolean;
  /**
   * Returns whether the topic is moving or has moved to another shard, in which case its schedules
   * must not run here.
   */
  readonly isClosed?: (topicId: number) => boolean;
  /** Returns a promise while a sliced commit holds the topic. */
  readonly whenFree?: (topicId: number, dueAt: number) => Promise<void> | undefined;
  /** Called with the number of published occurrences once they are durable. */
  readonly onPublished: (runs: number) => void;
  /**
   * Called when `publish` has thrown LIMIT_EXCEEDED. The schedule continues with its next
   * occurrence.
   */
  readonly onRefused?: (topicId: number, refusal: ScheduleQuotaRefusal) => void;
  /**
   * Called when a schedule's operation fails and will be retried. Temporary write errors are
   * reported elsewhere instead.
   */
  readonly onError: (error: unknown) => void;
}

/** The in-memory state of one schedule. */
class ScheduleAlarmEntry implements AlarmTarget {
  /** A run that waited in the alarm instead could count as missed, or be overtaken by a change. */
  readonly hasOwnQueue = true;
  readonly key: Key;
  nextAt: number | undefined;
  /**
   * Whether the schedule is queued to run or is running, in which case its alarm must not be set.
   */
  isAwake = false;
  /**
   * The time at which the alarm fired. Lateness is measured at this time, so waiting in the queue
   * does not count.
   */
  wokenAt = 0;
  /** Whether the previous step has left missed runs, which must stay behind those it published. */
  isCatchingUp = false;
  readonly #onWake: (entry: ScheduleAlarmEntry) => void;

  constructor(key: Key, onWake: (entry: ScheduleAlarmEntry) => void) {
    this.key = key;
    this.#onWake = onWake;
  }

  wake(now: number): void {
    this.wokenAt = now;
    this.#onWake(this);
  }
}

export class ScheduleRunner {
  /** Returns whether the topic's namespace was removed, in which case its schedules do not run. */
  isDisabled = (_topicId: number): boolean => false;
  readonly #options: ScheduleRunnerOptions;
  readonly #entries = new Map<Key, ScheduleAlarmEntry>();
  readonly #keysByTopic = new Map<number, Set<Key>>();
  /** The queue of due schedules. It is a set, so that a deleted schedule can be removed from it. */
  readonly #waiting = new Set<ScheduleAlarmEntry>();
  /** The runs that have begun, and whose operation has not been applied or failed yet. */
  readonly #delayed = new Set<ScheduleAlarmEntry>();
  #turn: { readonly end: number; begun: number } | undefined;
  readonly #corrector: ScheduleClockCorrector;
  /**
   * The listener that is told when the wall clock is set back. It exists only while there are
   * schedules.
   */
  #watch: Timer | undefined;

  constructor(options: ScheduleRunnerOptions) {
    this.#options = options;
    this.#corrector = new ScheduleClockCorrector({
      ...options,
      onPlace: (nextRun) => this.#setNextRun(nextRun),
      onError: (error) => this.#retryMs(error),
    });
  }

  /** The number of schedules. */
  get size(): number {
    return this.#entries.size;
  }

  /** The row keys of all schedules, in no particular order. */
  get keys(): Iterable<Key> {
    return this.#entries.keys();
  }

  /** Returns the number of schedules of these topics. */
  countIn(topicIds: readonly number[]): number {
    return topicIds.reduce((sum, id) => sum + (this.#keysByTopic.get(id)?.size ?? 0), 0);
  }

  /**
   * Starts recomputing the stored next run times, which are wrong if the clock was set back or the
   * time zone database changed. Call it once, after the schedules were added.
   */
  start(): void {
    this.#corrector.wake();
  }

  /** Loads the schedules of a topic from their rows. */
  loadTopic(view: ReadView, topicId: number): void {
    const prefix = schedulesPrefix(topicId);
    const nextRuns: NextScheduleRun[] = [];
    for (const row of view.range(prefix, prefixUpperBound(prefix))) {
      const nextRun = readNextScheduleRun(row);
      if (nextRun !== undefined) nextRuns.push(nextRun);
    }
    this.add(nextRuns);
  }

  /** Begins to run schedules whose rows have been read, unless their topic is closed. */
  add(nextRuns: readonly NextScheduleRun[]): void {
    const { isClosed } = this.#options;
    const open = nextRuns.filter(({ key }) => isClosed?.(topicIdFromScheduleKey(key)) !== true);
    for (const nextRun of open) this.#setNextRun(nextRun);
    this.#corrector.queueCheck(open);
  }

  /** Creates or replaces a schedule; see putSchedule(). */
  put(
    tx: Transaction,
    topicId: number,
    { input, calledAt }: { readonly input: ScheduleInput; readonly calledAt: number },
  ): Schedule {
    const key = scheduleKey(topicId, String(input.name));
    if (!this.#entries.has(key) && this.#entries.size >= SCHEDULES_MAX) {
      throw new CronosError("TOO_LARGE", `Database must have at most ${SCHEDULES_MAX} schedules`);
    }
    // A worker may declare its topic's schedule before its first job, also on a full disk. Further
    // schedules are refused there, because a program may create them without limit.
    if (this.#entries.has(key) || !this.#keysByTopic.has(topicId))
      this.#options.useSpareReserve?.(tx, DECLARATION_BYTES);
    // Declaring a schedule again must add nothing, or a quota or a full disk could refuse it.
    if (!hasDefinition(tx, key, input)) this.#publishIfAwake(tx, key, calledAt);
    const schedule = putSchedule(tx, topicId, { input, now: this.#options.clock.now() });
    tx.onApplied(() => this.#setNextRun({ key, nextAt: schedule.nextAt }));
    return schedule;
  }

  /**
   * Pauses or resumes a schedule. Throws NOT_FOUND if it does not exist. A pause publishes only one
   * step of the due runs, so that it can stop a long catch-up.
   */
  setPaused(
    tx: Transaction,
    name: ScheduleRef,
    { paused, calledAt }: { readonly paused: boolean; readonly calledAt: number },
  ): Schedule {
    const key = scheduleKey(name.topicId, name.name);
    if (paused) this.#publishDue(tx, key, calledAt);
    const schedule = setSchedulePaused(tx, name, { paused, now: this.#options.clock.now() });
    tx.onApplied(() => this.#setNextRun({ key, nextAt: schedule.nextAt }));
    return schedule;
  }

  /**
   * Publishes an extra event now, even if the schedule is paused. Throws NOT_FOUND if it is
   * unknown.
   */
  runNow(tx: Transaction, name: ScheduleRef): ManualRunReceipt {
    const { clock, onPublished: onRuns, publish } = this.#options;
    this.#publishIfAwake(tx, scheduleKey(name.topicId, name.name), clock.now());
    const run = publishManualRun(tx, name, {
      now: clock.now(),
      publish: (events) => publish(tx, events, { topicId: name.topicId, keepsOrder: false }),
    });
    tx.onDurable(() => onRuns(1));
    return run;
  }

  /** Removes a schedule; returns whether there was one. */
  delete(tx: Transaction, name: ScheduleRef): boolean {
    const isDeleted = deleteSchedule(tx, name);
    if (isDeleted) tx.onApplied(() => this.#forget(scheduleKey(name.topicId, name.name)));
    return isDeleted;
  }

  /** Stops running the schedules of a topic that was deleted or is moving to another shard. */
  forgetTopic(topicId: number): void {
    for (const key of this.#keysByTopic.get(topicId) ?? []) this.#forget(key);
  }

  /** Stops all schedules. Operations that have already started still complete. */
  close(): void {
    for (const key of this.#entries.keys()) this.#forget(key);
    this.#corrector.close();
  }

  /**
   * Publishes one step of the runs that were due when a change was called, so that the change does
   * not overtake them. Runs that cannot be stored, for example on a full disk, do not prevent
   * the change.
   */
  #publishDue(tx: Transaction, key: Key, calledAt: number): void {
    const { clock, checkDiskSpace, onPublished } = this.#options;
    const entry = this.#entries.get(key);
    const until = Math.min(calledAt, clock.now());
    if (entry?.nextAt === undefined || entry.nextAt > until) return;
    const isNoticed = entry.isAwake && entry.nextAt <= entry.wokenAt;
    try {
      tx.savepoint(() => {
        const taken = this.#step(tx, entry, isNoticed ? Math.min(entry.wokenAt, until) : until);
        if (taken === undefined) return;
        checkDiskSpace?.(tx);
        if (taken.published > 0) tx.onDurable(() => onPublished(taken.published));
      });
    } catch (error) {
      if (!isCronosError(error) || (isTemporary(error) && error.code !== "DISK_FULL")) throw error;
    }
  }

  /** A change must not overtake an occurrence that only waits for its turn, or for its topic. */
  #publishIfAwake(tx: Transaction, key: Key, calledAt: number): void {
    if (this.#entries.get(key)?.isAwake === true) this.#publishDue(tx, key, calledAt);
  }

  #setNextRun({ key, nextAt }: Pick<NextScheduleRun, "key" | "nextAt">): void {
    let entry = this.#entries.get(key);
    if (entry === undefined) {
      entry = new ScheduleAlarmEntry(key, (woken) => this.#onWake(woken));
      this.#entries.set(key, entry);
      getOrCreate(this.#keysByTopic, topicIdFromScheduleKey(key), () => new Set()).add(key);
      this.#watch ??= this.#options.clock.onSetBack(() => this.#clockSetBack());
    }
    entry.nextAt = nextAt;
    this.#sleep(entry, nextAt);
  }

  #clockSetBack(): void {
    this.#corrector.queueCheck(Array.from(this.#entries.keys(), (key) => ({ key, isZoned: true })));
  }

  /**
   * Sets the schedule's alarm to `at`, or cancels it for undefined. Does nothing if the schedule
   * was removed, or is queued or running, since the end of a run sets the alarm.
   */
  #sleep(entry: ScheduleAlarmEntry, at: number | undefined): void {
    if (entry.isAwake || this.#entries.get(entry.key) !== entry) return;
    if (at === undefined) this.#options.alarm.cancel(entry);
    else this.#options.alarm.set(entry, at);
  }

  #forget(key: Key): void {
    const entry = this.#entries.get(key);
    if (entry === undefined) return;
    this.#entries.delete(key);
    const topicId = topicIdFromScheduleKey(key);
    const ofTopic = this.#keysByTopic.get(topicId);
    if (ofTopic?.delete(key) === true && ofTopic.size === 0) this.#keysByTopic.delete(topicId);
    this.#waiting.delete(entry);
    this.#corrector.cancelCheck(key);
    this.#options.alarm.cancel(entry);
    if (this.#entries.size > 0) return;
    this.#watch?.cancel();
    this.#watch = undefined;
  }

  #onWake(entry: ScheduleAlarmEntry): void {
    entry.isAwake = true;
    this.#waiting.add(entry);
    this.#runWaiting();
  }

  #runWaiting(): void {
    for (const entry of this.#waiting) {
      if (this.#delayed.size >= DELAYED_MAX || !this.#takeRoomInTurn()) return;
      this.#waiting.delete(entry);
      // It would occupy the place of a schedule that can run.
      const held = this.#options.whenFree?.(topicIdFromScheduleKey(entry.key), entry.nextAt ?? 0);
      if (held !== undefined) {
        void held.then(() => this.#entries.get(entry.key) === entry && this.#onWake(entry));
        continue;
      }
      void this.#run(entry);
    }
  }

  #takeRoomInTurn(): boolean {
    const { clock } = this.#options;
    if (this.#turn === undefined) {
      this.#turn = { end: clock.monotonic() + RUNS_PER_TURN.ms, begun: 0 };
      clock.soon(() => {
        this.#turn = undefined;
        this.#runWaiting();
      });
    }
    return this.#turn.begun++ < RUNS_PER_TURN.count && clock.monotonic() < this.#turn.end;
  }

  async #run(entry: ScheduleAlarmEntry): Promise<void> {
    const { clock, execute, onPublished: onRuns } = this.#options;
    let retryAt: number | undefined;
    this.#delayed.add(entry);
    try {
      let runs = 0;
      await execute((tx) => {
        tx.onApplied(() => this.#delayed.delete(entry));
        runs = this.#step(tx, entry, entry.wokenAt)?.published ?? 0;
      });
      if (runs > 0) onRuns(runs);
    } catch (error) {
      retryAt = clock.now() + this.#retryMs(error);
    }
    this.#delayed.delete(entry);
    entry.isAwake = false;
    this.#sleep(entry, retryAt ?? entry.nextAt);
    this.#runWaiting();
  }

  /** Returns the retry delay for this error, and reports the error unless it is temporary. */
  #retryMs(error: unknown): number {
    const isForNow = isCronosError(error) && isTemporary(error);
    if (!isForNow) this.#options.onError(error);
    return isForNow ? RETRY_MS : FAULT_RETRY_MS;
  }

  /** Publishes the occurrences that were due at `noticedAt`, and stores the progress. */
  #step(
    tx: Transaction,
    entry: ScheduleAlarmEntry,
    noticedAt: number,
  ): PublishedOccurrences | undefined {
    const { clock, publish, isUnfinished, onRefused } = this.#options;
    const topicId = topicIdFromScheduleKey(entry.key);
    if (this.#options.isClosed?.(topicId) === true) return undefined;
    if (this.isDisabled(topicId)) {
      // Check again later instead of dropping the schedule, because the removal may be rolled back.
      entry.nextAt = clock.now() + FAULT_RETRY_MS;
      return undefined;
    }
    const taken = publishDueOccurrences(tx, entry.key, {
      // Use the earlier time, because the clock may have been set back since the alarm fired.
      now: Math.min(noticedAt, clock.now()),
      publishedAt: clock.now(),
      isCatchingUp: entry.isCatchingUp,
      publish: (events, keepsOrder) => publish(tx, events, { topicId, keepsOrder }),
      isUnfinished: (id) => isUnfinished(tx, entry.key, id),
    });
    if (taken === undefined) return undefined;
    tx.onApplied(() => {
      entry.nextAt = taken.nextAt;
      entry.isCatchingUp = taken.isCatchingUp === true;
    });
    const { refusal } = taken;
    if (refusal !== undefined) tx.onDurable(() => onRefused?.(topicId, refusal));
    return taken;
  }
}

function isTemporary({ kind }: CronosError): boolean {
  return kind === "retry" || kind === "closed";
}
