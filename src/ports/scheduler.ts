/**
 * Shares the thread among all work of a process, so that nothing delays due events for long.
 * docs/design/scheduler.md has the reasons.
 *
 *   urgent    firing, commits, delivery, acknowledgements and heartbeats never wait here
 *   requests  start at once until the turn of the event loop has used REQUESTS_MS, then queue
 *   tasks     short queries of streams, subscriptions and rules, in order, for up to TASKS.ms
 *   long      slices of queries and bulk writes, rotating among clients
 *   upkeep    slices of expiry, retention, flushes and index builds
 *
 * All slices of a turn together take about TIME_SLICE_MS. No class starves.
 *
 * While memory is short, long requests run one after another, because each holds a growing reply.
 */
import { Fifo } from "../base/fifo.ts";
import { OldestFirstQueue } from "../base/oldest-first-queue.ts";
import { RotatingQueue } from "../base/rotating-queue.ts";
import type { Clock, Timer } from "./clock.ts";
import { stepOfRequest } from "./request-origin.ts";
import { StallDetector } from "./stall-detector.ts";
import type { StallClock, Work } from "./stall-detector.ts";

/** How long any long work may run before it awaits nextSlice() or nextUpkeepSlice(). */
export const TIME_SLICE_MS = 4;
const REQUESTS_MS = 10;
/**
 * A due event needs three turns to reach its worker. So for `forMs` after a delivery, requests and
 * tasks get shorter turns. That costs some throughput, because fewer writes share a commit.
 */
const DELIVERING = { forMs: 10_000, requestsMs: 4 };
/**
 * A write that begins a log file needs a dozen turns. So while an urgent write has an age in this
 * range, requests get short turns. An older write waits for the disk or the network, not for turns.
 */
const OVERDUE_WRITE = { fromMs: 20, toMs: 150, requestsMs: 1 };
/**
 * The time and the number of waiting tasks in a turn. Streams must keep up with writes, so they get
 * almost as much as requests. The number ends a turn under a clock that stands still.
 */
const TASKS = { ms: 8, count: 256 };
const taskWork: Work = {
  client: {},
  isUpkeep: true,
  describe: () => ({ operation: "standing queries and bindings" }),
};
/** The first slices of a request go first, so that light queries overtake heavy ones. */
const YOUNG_SLICES = 20;
/**
 * Firing, storing and sending an event take several turns. So that not each of them waits for a
 * slice, a full turn is followed by some without slices, as long as these are short.
 */
const FREE_TURNS = { count: 4, ms: 1 };
/**
 * Some slices cannot be short, such as a commit of a flush. After one of this length, the next slices
 * wait for urgent writes, for at most half of its time.
 */
const LONG_SLICE_MS = 3 * TIME_SLICE_MS;
/**
 * Slices wait for an expected call for about a round trip. All such waits after a slice take at most
 * `perSlice` times as long as that slice, so long work keeps a third of the time.
 */
const EXPECTED_CALL = { ms: 2, perSlice: 2 };
/** While memory is short, no request begins if this many long ones are waiting. */
const WAITING_IN_SHORTAGE_MAX = 3;
/** While only the budget is nearly used, this many long requests still share the slices. */
const ROTATING_UNDER_PRESSURE_MAX = 7;

interface MemoryState {
  readonly isShort: boolean;
  readonly isHigh?: boolean;
}

export type SchedulerClock = StallClock & Pick<Clock, "soon" | "afterPromises">;

interface Task {
  readonly work: Work | undefined;
  slices: number;
  /** Orders requests by their start. Work without one counts as the oldest. */
  readonly number?: number | undefined;
}

interface Waiter {
  readonly task: Task;
  readonly resume: () => void;
}

interface UrgentWrite {
  readonly ended: Promise<void>;
  readonly timers: Pick<Clock, "after">;
}

export class Scheduler {
  readonly stalls: StallDetector;
  readonly #clock: SchedulerClock;
  readonly #requests = new Fifo<Waiter>();
  readonly #tasks = new Fifo<Waiter>();
  readonly #young = new RotatingQueue<Waiter>();
  readonly #long = new RotatingQueue<Waiter>();
  readonly #upkeep = new RotatingQueue<Waiter>();
  /** Takes the waiters of #young and #long while memory is short. */
  readonly #serial = new OldestFirstQueue<Waiter>(({ task }) => task.number ?? 0);
  #memory: MemoryState | undefined;
  #requestCount = 0;
  /** The order in which the queues get slices. An empty queue passes its slice to the next. */
  readonly #shares = [this.#young, this.#upkeep, this.#young, this.#long, this.#upkeep];
  #share = 0;
  /** The slices that were requested during this turn's slices. They wait for the next turn. */
  #deferred: (readonly [RotatingQueue<Waiter>, Waiter])[] | undefined;
  #current: Task | undefined;
  /** When the first request of this turn began. */
  #requestsSince: number | undefined;
  #areRequestsHeld = false;
  #isTurnPlanned = false;
  #wereTasksFull = false;
  #freeTurns = 0;
  #freeUntil = 0;
  /** The newest write that due events wait for, until it has settled. */
  #urgentWrite: UrgentWrite | undefined;
  /** When the urgent write that is being timed began. Newer ones are not timed until it has settled. */
  #urgentSince: number | undefined;
  /** Until when slices may wait for an urgent write, because of the last long slice. */
  #yieldsUntil = 0;
  /** It is set while slices wait for an urgent write. */
  #yieldTimer: Timer | undefined;
  #deliveringUntil = Number.NEGATIVE_INFINITY;
  /** Until when a call is expected, and until when slices may wait for such calls. */
  #expectsUntil = 0;
  #mayExpectUntil = 0;

  constructor(clock: SchedulerClock) {
    this.#clock = clock;
    this.stalls = new StallDetector(clock);
  }

  /** Returns a promise if a request must wait for a later turn, and otherwise begins it. */
  admit(work: Work, now = this.#clock.monotonic()): Promise<void> | undefined {
    const task = { work, slices: 0, number: ++this.#requestCount };
    if (this.#requests.size > 0 || this.areRequestsOver(now)) return this.#queueRequest(task);
    this.#requestsSince ??= now;
    this.#planTurn();
    this.#begin(task, now);
    return undefined;
  }

  /** Whether requests have used up this turn, so that a pipeline must be admitted again. */
  areRequestsOver(now: number): boolean {
    return this.#mustRequestsWait() || now - (this.#requestsSince ?? now) >= this.#requestsMs(now);
  }

  #requestsMs(now: number): number {
    const age = now - (this.#urgentSince ?? now);
    const isOverdue = age >= OVERDUE_WRITE.fromMs && age < OVERDUE_WRITE.toMs;
    if (isOverdue) return OVERDUE_WRITE.requestsMs;
    return this.isDelivering(now) ? DELIVERING.requestsMs : REQUESTS_MS;
  }

  /** Records that an event was sent to a consumer. */
  noteDelivery(): void {
    this.#deliveringUntil = this.#clock.monotonic() + DELIVERING.forMs;
  }

  /** Whether events were delivered recently, so that their latency matters more than throughput. */
  isDelivering(now = this.#clock.monotonic()): boolean {
    return now < this.#deliveringUntil;
  }

  /** While requests are held, none begins. Urgent work and running requests continue. */
  holdRequests(isHeld: boolean): void {
    if (this.#areRequestsHeld && !isHeld) this.#planTurn();
    this.#areRequestsHeld = isHeld;
  }

  watchMemory(memory: MemoryState): void {
    this.#memory = memory;
  }

  /** Records that urgent work begins, so that it is named if it holds the thread. */
  enter(work: Work, now = this.#clock.monotonic()): void {
    this.#begin({ work, slices: 0 }, now);
  }

  /**
   * Registers a write that due events wait for. It can take many turns, for example if the log begins
   * a new file, and must not wait for a long slice in each of them.
   */
  expedite(written: Promise<void>, timers: UrgentWrite["timers"]): void {
    const isTimed = this.#urgentSince === undefined;
    if (isTimed) this.#urgentSince = this.#clock.monotonic();
    const end = (): void => {
      if (isTimed) this.#urgentSince = undefined;
      if (this.#urgentWrite === write) this.#urgentWrite = undefined;
    };
    const write = { ended: written.then(end, end), timers };
    this.#urgentWrite = write;
  }

  /**
   * Makes slices wait briefly for the next call of a client's transaction. If a slice ran in each of
   * its round trips, a hot row would get only a few dozen commits a second.
   */
  expectCall(now: number): void {
    // In a slice, the transaction is waiting for its own long call.
    if (this.#deferred === undefined) this.#expectsUntil = now + EXPECTED_CALL.ms;
  }

  /** Whether the running code has no name, for example because it continues after I/O. */
  get isUnnamed(): boolean {
    return this.#current?.work === undefined || this.#current.work.isFallback === true;
  }

  /** Identifies the running request for later steps, also on other shards. See request-origin.ts. */
  get requestOrigin(): string | undefined {
    return this.#current?.work?.origin;
  }

  /** Names the running code for reports, unless it has a name. */
  nameIfUnnamed(operation: string, origin?: string): void {
    if (!this.stalls.isWatched || !this.isUnnamed) return;
    const work = stepOfRequest(operation, origin);
    this.#begin({ slices: YOUNG_SLICES, ...this.#current, work }, this.#clock.monotonic());
  }

  /** Resolves when the running request may use its next slice. */
  nextSlice(): Promise<void> {
    // Work that has waited for I/O since its last slice is unknown, and has had a slice already.
    return this.#nextSliceOf(this.#current ?? { work: undefined, slices: YOUNG_SLICES });
  }

  /** Returns nextSlice() for the running request, also for use after it has waited for I/O. */
  join(): () => Promise<void> {
    const task = { work: this.#current?.work, slices: 0, number: this.#current?.number };
    return () => this.#nextSliceOf(task);
  }

  /**
   * Returns a function with which the running request queues for a turn, even if the thread is
   * free. Nothing else then runs until the request waits for I/O or a slice.
   */
  joinAlone(): () => Promise<void> {
    const task = { work: this.#current?.work, slices: 0, number: ++this.#requestCount };
    return () => this.#queueRequest(task);
  }

  #queueRequest(task: Task): Promise<void> {
    return new Promise((resume) => {
      this.#requests.push({ task, resume });
      this.#planTurn();
    });
  }

  get hasWaitingTasks(): boolean {
    return this.#tasks.size > 0;
  }

  /** Resolves when a short background task may run. See background-pacer.ts. */
  queueTask(): Promise<void> {
    return new Promise((resume) => {
      this.#tasks.push({ task: { work: taskWork, slices: YOUNG_SLICES }, resume });
      this.#planTurn();
    });
  }

  /** Resolves when background work may use its next slice. */
  nextUpkeepSlice(operation: string): Promise<void> {
    const work: Work = { client: {}, isUpkeep: true, describe: () => ({ operation }) };
    return this.#wait(this.#upkeep, { work, slices: YOUNG_SLICES });
  }

  #nextSliceOf(task: Task): Promise<void> {
    return this.#wait(task.slices++ < YOUNG_SLICES ? this.#young : this.#long, task);
  }

  #wait(queue: RotatingQueue<Waiter>, task: Task): Promise<void> {
    return new Promise((resume) => {
      if (this.#deferred === undefined) enqueue(queue, { task, resume });
      else this.#deferred.push([queue, { task, resume }]);
      this.#planTurn();
    });
  }

  /** The task counts as running until its promises have settled, or another one begins. */
  #begin(task: Task, now: number): void {
    if (this.#current === undefined) this.#clock.afterPromises(this.#endCurrent);
    this.#current = task;
    this.stalls.switchTo(task, now);
  }

  readonly #endCurrent = (): void => {
    this.#current = undefined;
    this.stalls.switchTo(undefined);
  };

  #planTurn(): void {
    if (this.#isTurnPlanned) return;
    this.#isTurnPlanned = true;
    this.#clock.soon(this.#turn);
  }

  readonly #turn = (): void => {
    this.#isTurnPlanned = false;
    this.#requestsSince = undefined;
    if (!this.#hasWaiters()) return;
    const now = this.#clock.monotonic();
    if (this.#freeTurns-- > 0 && now < this.#freeUntil) return this.#planTurn();
    const isCallExpected = now < Math.min(this.#expectsUntil, this.#mayExpectUntil);
    if (isCallExpected && this.#requests.size === 0) return this.#planTurn();
    this.#runRequests(now, this.#requests.size);
  };

  /** Resumes up to `count` requests. Those that queue again meanwhile wait for the next turn. */
  #runRequests(now: number, count: number): void {
    const next = count > 0 && !this.areRequestsOver(now) ? this.#requests.shift() : undefined;
    if (next === undefined) return this.#runTasks(now, now, TASKS.count);
    this.#requestsSince ??= now;
    this.#resume(next, now, (later) => this.#runRequests(later, count - 1));
  }

  /** Unlike requests, tasks that queue again continue in the same turn. */
  #runTasks(since: number, now: number, count: number): void {
    const isFull = now - since >= Math.min(TASKS.ms, this.#requestsMs(now));
    const next = count > 0 && !isFull ? this.#tasks.shift() : undefined;
    this.#wereTasksFull = isFull;
    if (next === undefined) return this.#runSlices(now, now);
    this.#resume(next, now, (later) => this.#runTasks(since, later, count - 1));
  }

  #runSlices(since: number, now: number): void {
    const isFirst = this.#deferred === undefined;
    if (isFirst) {
      this.#sortWaiters();
      this.#yieldToUrgentWrite(now);
    }
    this.#deferred ??= [];
    const isFull = now - since >= TIME_SLICE_MS / 2;
    const next = isFull || this.#yieldTimer !== undefined ? undefined : this.#takeSlice(isFirst);
    if (next !== undefined) return this.#resume(next, now, (end) => this.#runSlices(since, end));
    for (const [queue, waiter] of this.#deferred) enqueue(queue, waiter);
    this.#deferred = undefined;
    const wasBusy = isFull || this.#wereTasksFull || this.areRequestsOver(since);
    this.#freeTurns = wasBusy ? FREE_TURNS.count : 0;
    this.#freeUntil = now + FREE_TURNS.ms;
    if (now > since)
      this.#mayExpectUntil = now + EXPECTED_CALL.perSlice * Math.min(now - since, LONG_SLICE_MS);
    if (now - since >= LONG_SLICE_MS) this.#yieldsUntil = now + (now - since) / 2;
    this.#requestsSince = undefined;
    if (this.#hasWaiters()) this.#planTurn();
  }

  #yieldToUrgentWrite(now: number): void {
    const write = this.#urgentWrite;
    if (write === undefined || now >= this.#yieldsUntil) return;
    const resume = (): void => {
      if (this.#yieldTimer !== timer) return;
      timer.cancel();
      this.#yieldTimer = undefined;
      // The events must still be sent.
      this.#freeTurns = FREE_TURNS.count;
      this.#freeUntil = this.#clock.monotonic() + FREE_TURNS.ms;
      this.#planTurn();
    };
    const timer = write.timers.after(this.#yieldsUntil - now, resume);
    this.#yieldTimer = timer;
    this.#yieldsUntil = 0;
    void write.ended.then(resume);
  }

  #hasWaiters(): boolean {
    const requests = this.#areRequestsHeld ? 0 : this.#requests.size;
    const slices = this.#yieldTimer === undefined ? this.#longRequests() + this.#upkeep.size : 0;
    return requests + this.#tasks.size + slices > 0;
  }

  #longRequests(): number {
    return this.#young.size + this.#long.size + this.#serial.size;
  }

  #mustRequestsWait(): boolean {
    if (this.#areRequestsHeld) return true;
    return this.#longRequests() >= WAITING_IN_SHORTAGE_MAX && this.#memory?.isShort === true;
  }

  /** Moves the waiting long requests to the queues that the state of the memory calls for. */
  #sortWaiters(): void {
    const count = this.#longRequests();
    const isCrowded = count > ROTATING_UNDER_PRESSURE_MAX && this.#memory?.isHigh === true;
    const isShort = isCrowded || (count > 0 && this.#memory?.isShort === true);
    for (const queue of isShort ? [this.#young, this.#long] : [this.#serial]) {
      for (let waiter = queue.shift(); waiter !== undefined; waiter = queue.shift()) {
        if (isShort) this.#serial.push(waiter);
        else enqueue(this.#long, waiter);
      }
    }
  }

  /** A turn has one slice of a serial request at most, because the next would go to a newer one. */
  #takeSlice(mayBeSerial: boolean): Waiter | undefined {
    for (let left = this.#shares.length; left > 0; left--) {
      const queue = this.#shares[this.#share];
      const isSerial = mayBeSerial && queue !== this.#upkeep && this.#serial.size > 0;
      const waiter = isSerial ? this.#serial.shift() : queue?.shift();
      this.#share = (this.#share + 1) % this.#shares.length;
      if (waiter !== undefined) return waiter;
    }
    return undefined;
  }

  #resume({ task, resume }: Waiter, now: number, then: (now: number) => void): void {
    this.#begin(task, now);
    resume();
    this.#clock.afterPromises(() => then(this.#clock.monotonic()));
  }
}

function enqueue(queue: RotatingQueue<Waiter>, waiter: Waiter): void {
  queue.push(waiter.task.work?.client ?? waiter, waiter);
}

const schedulers = new WeakMap<SchedulerClock, Scheduler>();

/** Returns the scheduler of the process, real or simulated, that the clock belongs to. */
export function schedulerOf(clock: SchedulerClock): Scheduler {
  let scheduler = schedulers.get(clock);
  if (scheduler === undefined) schedulers.set(clock, (scheduler = new Scheduler(clock)));
  return scheduler;
}

/** Makes a clock use the scheduler of another clock of the same process. */
export function shareScheduler(clock: SchedulerClock, other: SchedulerClock): void {
  schedulers.set(clock, schedulerOf(other));
}

/** Pauses a request between two of its time slices. */
export function nextSlice(clock: SchedulerClock): Promise<void> {
  return schedulerOf(clock).nextSlice();
}

/** Pauses background work between two of its time slices. `operation` names it in reports. */
export function nextUpkeepSlice(clock: SchedulerClock, operation: string): Promise<void> {
  return schedulerOf(clock).nextUpkeepSlice(operation);
}
