/**
 * Runs the recurring schedules of a shard: sleeps until the next occurrence, then publishes what is
 * due and stores the time of the one after it, both in one operation. So a kill at any moment
 * leaves either both or neither, and every occurrence becomes one event.
 *
 * Runs on the shard's leader only. In memory it keeps when to look at which schedule. The rows
 * decide what happens then, so an extra look does no harm.
 *
 * states of a schedule:   sleeping ──its time comes──> waiting ──a place is free──> running
 *                            ^                                                        │
 *                            └──────────── durable, or failed: again later ───────────┘
 *
 * Stored instants are checked when the database is opened and when the clock was set back; see
 * clock-follower.ts.
 */
import { CronosError, isCronosError } from "../../../base/errors.ts";
import type { Key } from "../../../base/key.ts";
import type { Clock, Timer } from "../../../ports/clock.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { Sleeper } from "../timing/alarm.ts";
import { ClockFollower } from "./clock-follower.ts";
import { prefixEnd, scheduleKey, scheduleKeyTopic, schedulesPrefix } from "../topics/rows.ts";
import type { OccurrenceEvent, OccurrencesOutcome, Schedule, ScheduleInput } from "./schedule.ts";
import {
  deleteSchedule,
  putSchedule,
  readSchedulePlace,
  publishExtraOccurrence,
  setSchedulePaused,
  publishDueOccurrences,
} from "./schedules.ts";
import type { ExtraOccurrence, RefusedRuns, ScheduleName, SchedulePlace } from "./schedules.ts";

/** Most schedules of a shard. */
export const SCHEDULES_MAX = 100_000;
/** Most schedules whose operations are under way at once: midnight must not hold the event loop. */
const RUNNING_MAX = 32;
/** How long to wait after an operation failed for the time being, and after it failed otherwise. */
const RETRY_MS = 1000;
const FAULT_RETRY_MS = 60_000;

export interface ScheduleRunnerOptions {
  /** Wakes a sleeper at a time, wall clock, or soon after; a new time takes the old one's place. */
  readonly alarm: {
    set(sleeper: Sleeper, at: number): void;
    cancel(sleeper: Sleeper): void;
  };
  readonly clock: Pick<Clock, "now" | "onSetBack">;
  /** Runs an operation; resolves when it is durable. */
  readonly execute: (operation: (tx: Transaction) => void) => Promise<void>;
  /** Publishes the events as part of the operation, except those whose id is known. */
  readonly publish: (
    tx: Transaction,
    events: readonly OccurrenceEvent[],
    topicId: number,
  ) => OccurrencesOutcome;
  /** Whether the schedule of this key must wait for its run with this id; see overlap-check.ts. */
  readonly isUnfinished: (tx: Transaction, key: Key, id: string) => boolean;
  /** The topic moves between shards, or has moved: its rows here must not be used. */
  readonly isClosed?: (topicId: number) => boolean;
  /** So many occurrences were published durably. */
  readonly onPublished: (runs: number) => void;
  /** `publish` has thrown LIMIT_EXCEEDED. The schedule continues with its next occurrence. */
  readonly onRefused?: (topicId: number, refusal: RefusedRuns) => void;
  /**
   * The operation of a schedule failed, and not because nothing can be written now, which is
   * reported elsewhere. It is tried again.
   */
  readonly onError: (error: unknown) => void;
}

/** A schedule as the runner sees it. */
class Entry implements Sleeper {
  readonly key: Key;
  nextAt: number | undefined;
  /** Waiting or running: it is not to be woken. */
  isAwake = false;
  /**
   * When it was woken: the lateness of an occurrence depends on that, not on the time it waited
   * since.
   */
  wokenAt = 0;
  readonly #onWake: (entry: Entry) => void;

  constructor(key: Key, onWake: (entry: Entry) => void) {
    this.key = key;
    this.#onWake = onWake;
  }

  wake(now: number): void {
    this.wokenAt = now;
    this.#onWake(this);
  }
}

export class ScheduleRunner {
  readonly #options: ScheduleRunnerOptions;
  readonly #entries = new Map<Key, Entry>();
  /** Those whose time has come, in order; a set, because one may leave it. */
  readonly #waiting = new Set<Entry>();
  #running = 0;
  readonly #follower: ClockFollower;
  /** There while there are schedules. */
  #watch: Timer | undefined;

  constructor(options: ScheduleRunnerOptions) {
    this.#options = options;
    this.#follower = new ClockFollower({
      ...options,
      onPlace: (place) => this.#place(place),
      onError: (error) => this.#retryMs(error),
    });
  }

  /** How many schedules there are. */
  get size(): number {
    return this.#entries.size;
  }

  /** The keys of their rows, in no order. */
  get keys(): Iterable<Key> {
    return this.#entries.keys();
  }

  /** How many there are of these topics. */
  countIn(topicIds: readonly number[]): number {
    const prefixes = new Set(topicIds.map((id) => schedulesPrefix(id)));
    const { length } = schedulesPrefix(0);
    const keys = Array.from(this.#entries.keys());
    return keys.filter((key) => prefixes.has(key.slice(0, length))).length;
  }

  /** To be called once, after load(): nothing sleeps until an instant that is too late. */
  start(): void {
    this.#follower.wake();
  }

  /** Loads the state from the rows: at the start, and when the tip rolled back. */
  load(view: ReadView): void {
    for (const key of this.#entries.keys()) this.#forget(key);
    this.loadTopic(view, undefined);
  }

  /** Adds the schedules of a topic, or of all. */
  loadTopic(view: ReadView, topicId: number | undefined): void {
    const prefix = schedulesPrefix(topicId);
    const places: SchedulePlace[] = [];
    for (const row of view.range(prefix, prefixEnd(prefix))) {
      if (this.#options.isClosed?.(scheduleKeyTopic(row[0])) === true) continue;
      const place = readSchedulePlace(row);
      if (place !== undefined) places.push(place);
    }
    for (const place of places) this.#place(place);
    this.#follower.doubt(places);
  }

  /** Creates or replaces a schedule; see putSchedule(). */
  put(tx: Transaction, topicId: number, input: ScheduleInput): Schedule {
    const key = scheduleKey(topicId, String(input.name));
    if (!this.#entries.has(key) && this.#entries.size >= SCHEDULES_MAX) {
      throw new CronosError("TOO_LARGE", `Database must have at most ${SCHEDULES_MAX} schedules`);
    }
    const schedule = putSchedule(tx, topicId, { input, now: this.#options.clock.now() });
    tx.onApplied(() => this.#place({ key, nextAt: schedule.nextAt }));
    return schedule;
  }

  /** Stops a schedule, or resumes it. NOT_FOUND if there is none. */
  setPaused(tx: Transaction, name: ScheduleName, paused: boolean): Schedule {
    const schedule = setSchedulePaused(tx, name, { paused, now: this.#options.clock.now() });
    const key = scheduleKey(name.topicId, name.name);
    tx.onApplied(() => this.#place({ key, nextAt: schedule.nextAt }));
    return schedule;
  }

  /**
   * Publishes an event now, whatever the rule or a pause says. NOT_FOUND if there is no schedule.
   */
  runNow(tx: Transaction, name: ScheduleName): ExtraOccurrence {
    const { clock, onPublished: onRuns, publish } = this.#options;
    const run = publishExtraOccurrence(tx, name, {
      now: clock.now(),
      publish: (events) => publish(tx, events, name.topicId),
    });
    tx.onDurable(() => onRuns(1));
    return run;
  }

  /** Removes a schedule; returns whether there was one. */
  delete(tx: Transaction, name: ScheduleName): boolean {
    const isDeleted = deleteSchedule(tx, name);
    if (isDeleted) tx.onApplied(() => this.#forget(scheduleKey(name.topicId, name.name)));
    return isDeleted;
  }

  /** The topic is deleted or closed. */
  forgetTopic(topicId: number): void {
    const prefix = schedulesPrefix(topicId);
    for (const key of this.#entries.keys()) if (key.startsWith(prefix)) this.#forget(key);
  }

  /** Publishes nothing more, except in operations that are under way. */
  close(): void {
    for (const key of this.#entries.keys()) this.#forget(key);
    this.#follower.close();
  }

  #place({ key, nextAt }: Pick<SchedulePlace, "key" | "nextAt">): void {
    let entry = this.#entries.get(key);
    if (entry === undefined) {
      entry = new Entry(key, (woken) => this.#onWake(woken));
      this.#entries.set(key, entry);
      this.#watch ??= this.#options.clock.onSetBack(() => this.#clockSetBack());
    }
    entry.nextAt = nextAt;
    this.#sleep(entry, nextAt);
  }

  #clockSetBack(): void {
    this.#follower.doubt(Array.from(this.#entries.keys(), (key) => ({ key, isZoned: true })));
  }

  /** Sets the entry's alarm, unless it is running (then that follows the run) or forgotten. */
  #sleep(entry: Entry, at: number | undefined): void {
    if (entry.isAwake || this.#entries.get(entry.key) !== entry) return;
    if (at === undefined) this.#options.alarm.cancel(entry);
    else this.#options.alarm.set(entry, at);
  }

  #forget(key: Key): void {
    const entry = this.#entries.get(key);
    if (entry === undefined) return;
    this.#entries.delete(key);
    this.#waiting.delete(entry);
    this.#follower.trust(key);
    this.#options.alarm.cancel(entry);
    if (this.#entries.size > 0) return;
    this.#watch?.cancel();
    this.#watch = undefined;
  }

  #onWake(entry: Entry): void {
    entry.isAwake = true;
    this.#waiting.add(entry);
    this.#runWaiting();
  }

  #runWaiting(): void {
    for (const entry of this.#waiting) {
      if (this.#running >= RUNNING_MAX) return;
      this.#waiting.delete(entry);
      this.#running++;
      void this.#run(entry);
    }
  }

  async #run(entry: Entry): Promise<void> {
    const { clock, execute, onPublished: onRuns } = this.#options;
    let retryAt: number | undefined;
    try {
      let runs = 0;
      await execute((tx) => {
        runs = this.#step(tx, entry);
      });
      if (runs > 0) onRuns(runs);
    } catch (error) {
      retryAt = clock.now() + this.#retryMs(error);
    }
    this.#running--;
    entry.isAwake = false;
    this.#sleep(entry, retryAt ?? entry.nextAt);
    this.#runWaiting();
  }

  /** How long to wait after this error; reports it unless nothing can be written now. */
  #retryMs(error: unknown): number {
    const isForNow = isCronosError(error) && (error.kind === "retry" || error.kind === "closed");
    if (!isForNow) this.#options.onError(error);
    return isForNow ? RETRY_MS : FAULT_RETRY_MS;
  }

  /** Publishes what is due and stores the progress; returns the number of events. */
  #step(tx: Transaction, entry: Entry): number {
    const { clock, publish, isUnfinished, onRefused } = this.#options;
    const topicId = scheduleKeyTopic(entry.key);
    if (this.#options.isClosed?.(topicId) === true) return 0;
    const taken = publishDueOccurrences(tx, entry.key, {
      // The clock may have been set back since.
      now: Math.min(entry.wokenAt, clock.now()),
      publishedAt: clock.now(),
      publish: (events) => publish(tx, events, topicId),
      isUnfinished: (id) => isUnfinished(tx, entry.key, id),
    });
    if (taken === undefined) return 0;
    tx.onApplied(() => {
      entry.nextAt = taken.nextAt;
    });
    const { refusal } = taken;
    if (refusal !== undefined) tx.onDurable(() => onRefused?.(topicId, refusal));
    return taken.published;
  }
}
