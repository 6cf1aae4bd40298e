/**
 * Finds the work that holds the thread for too long. The scheduler says which work is running.
 *
 * Code that continues after I/O has no name, because following promises would slow down every
 * request. Its time is what the event loop did not spend idle, and the work in progress is reported
 * as its possible cause.
 */
import type { Clock } from "./clock.ts";
import { ProcessorStopwatch } from "./processor-stopwatch.ts";
import type { StopwatchClock } from "./processor-stopwatch.ts";

/** Work that holds the thread for longer than this is reported. */
export const STALL_MS = 100;
/** Work that has just run for `ms` is a more likely cause of a stall than short requests. */
const BUSY = { ms: 2, keptMs: 1000, keptMax: 8 };
const CAUSES_MAX = 4;
/** This many clients that leave together are a possible cause themselves. */
const DEPARTURES_MIN = 200;
/** The intervals of checkTurn(). Waking an idle process 20 times a second costs 0.5 % of a core. */
const TURN_CHECK = { busyMs: STALL_MS / 2, idleMs: 500, idleShare: 0.03 };

/** What is running, for fairness and for reports. */
export interface Work {
  /** The connection or other party whose slices share one place in the rotation. */
  readonly client: object | string;
  /** It is set for the work of a client. See request-origin.ts. */
  readonly origin?: string;
  readonly isUpkeep?: boolean;
  /** Whether its name gives way to that of any work which begins inside of it. */
  readonly isFallback?: boolean;
  /** Whether it is waiting for other clients, such as a subscription. */
  readonly isWaiting?: boolean;
  describe(): WorkDescription;
}

export interface WorkDescription {
  readonly operation: string;
  /** The client's address and user. Background work has none. */
  readonly client?: string;
}

/** Work that has held the thread for more than STALL_MS. */
export interface Stall extends WorkDescription {
  readonly ms: number;
  /** The part of `ms` in which the thread ran. In the rest it waited for a processor or a disk. */
  readonly processorMs: number;
  /** It is set if the operation is only the most likely cause, and lists the other possible ones. */
  readonly alternatives?: readonly WorkDescription[];
}

export type StallListener = (stall: Stall) => void;
export type StallClock = StopwatchClock & Pick<Clock, "idleMs">;

const unknownWork: WorkDescription = { operation: "a long request or background task" };
const manySteps = backgroundWork("many short steps in a row");
const departures = backgroundWork("closing many connections or requests");

export class StallDetector {
  readonly #clock: StallClock;
  readonly #stopwatch: ProcessorStopwatch;
  readonly #listeners = new Set<StallListener>();
  readonly #upkeepListeners = new Set<StallListener>();
  /** The requests that have not been answered, oldest first. */
  readonly #requests = new Set<Work>();
  /** The work that has recently been busy, newest first. */
  #busy: readonly { readonly work: Work; readonly at: number }[] = [];
  /** The work that the scheduler has begun. It is undefined in the gaps between such work. */
  #running: { readonly work: Work | undefined } | undefined;
  #gapWatchers = 0;
  /** When the running work or the gap began, and the stopwatch's and the idle time then. */
  #since = 0;
  #workedBefore = 0;
  #idleBefore = 0;
  /** The event loop's busy time at the last checkTurn(), plus the stalls since then. */
  #explainedMs: number | undefined;
  #workedAtTurnCheck = 0;
  #busyAtTurnCheck = Number.NEGATIVE_INFINITY;
  #turnCheckMs = TURN_CHECK.busyMs;
  #departures = 0;

  constructor(clock: StallClock) {
    this.#clock = clock;
    this.#stopwatch = new ProcessorStopwatch(clock);
  }

  /** Whether anybody needs the names of requests. */
  get isWatched(): boolean {
    return this.#listeners.size > 0;
  }

  /** Calls `listener` after each stall, until the returned function is called. */
  onStall(listener: StallListener): () => void {
    return this.#add(this.#listeners, listener);
  }

  /** Works like onStall(), for the slices of background work only. */
  onUpkeepStall(listener: StallListener): () => void {
    return this.#add(this.#upkeepListeners, listener);
  }

  /**
   * Also reports the code that has no name, until the returned function is called. The process must
   * run no application, and must call checkTurn() regularly, so that short turns do not add up.
   */
  watchGaps(): () => void {
    if (this.#gapWatchers++ === 0) this.#restart(this.#clock.monotonic());
    return () => {
      if (--this.#gapWatchers > 0) return;
      this.#requests.clear();
      this.#explainedMs = undefined;
    };
  }

  /**
   * Works like check(), and also reports a long turn of the event loop that had no long step.
   * Returns after how many milliseconds it must be called again.
   */
  checkTurn(): number {
    this.check();
    const now = this.#clock.monotonic();
    const busyMs = now - (this.#clock.idleMs?.() ?? 0);
    const workedMs = this.#stopwatch.read(now) - this.#workedAtTurnCheck;
    const ms = busyMs - (this.#explainedMs ?? busyMs) - this.#turnCheckMs;
    if (ms > STALL_MS)
      this.#tell(this.#listeners, { ...this.#cause(manySteps), ...durations(ms, workedMs) });
    const isIdle = busyMs - this.#busyAtTurnCheck < TURN_CHECK.idleShare * this.#turnCheckMs;
    this.#explainedMs = this.#busyAtTurnCheck = busyMs;
    this.#workedAtTurnCheck += workedMs;
    this.#departures = 0;
    this.#turnCheckMs = isIdle ? TURN_CHECK.idleMs : TURN_CHECK.busyMs;
    return this.#turnCheckMs;
  }

  /** Records that a connection, call or request has ended. */
  noteDeparture(): void {
    this.#departures++;
  }

  /** Reports the current gap if it was long, and begins another. */
  check(): void {
    if (this.#running === undefined && this.#gapWatchers > 0) this.switchTo(undefined);
  }

  /** Records what runs from now on, and reports what ran before if it took too long. */
  switchTo(running: { readonly work: Work | undefined } | undefined, now?: number): void {
    const before = this.#running;
    this.#running = running;
    if (this.#listeners.size === 0 && this.#upkeepListeners.size === 0) return;
    // A caller may reuse a reading from before it has paused, while other work has run.
    now = Math.max(now ?? this.#clock.monotonic(), this.#since);
    const ms = now - this.#since;
    const areGapsWatched = this.#gapWatchers > 0;
    if (before !== undefined) this.#report(before.work, ms, now);
    else if (ms > STALL_MS && areGapsWatched) this.#report(undefined, ms - this.#idle(), now);
    if (ms >= BUSY.ms && before?.work && areGapsWatched) this.#noteBusy(before.work, now);
    this.#restart(now);
  }

  /** Registers a request that may wait for I/O. */
  openRequest(work: Work): void {
    if (this.#gapWatchers > 0) this.#requests.add(work);
  }

  closeRequest(work: Work): void {
    if (this.#gapWatchers === 0) return;
    // Its last step may have been long.
    if (this.#clock.monotonic() - this.#since > STALL_MS) this.check();
    this.#requests.delete(work);
  }

  #add(listeners: Set<StallListener>, listener: StallListener): () => void {
    listeners.add(listener);
    this.#restart(this.#clock.monotonic());
    return () => void listeners.delete(listener);
  }

  #restart(now: number): void {
    this.#since = now;
    this.#workedBefore = this.#stopwatch.read(now);
    if (this.#running === undefined && this.#gapWatchers > 0) this.#idleBefore += this.#idle();
  }

  /** Returns how long the event loop has been idle during this gap. */
  #idle(): number {
    return (this.#clock.idleMs?.() ?? 0) - this.#idleBefore;
  }

  #report(work: Work | undefined, ms: number, now: number): void {
    if (ms <= STALL_MS || (work?.isUpkeep !== true && !this.isWatched)) return;
    const workedMs = this.#stopwatch.read(now) - this.#workedBefore;
    const stall = { ...this.#cause(work), ...durations(ms, workedMs) };
    if (this.#explainedMs !== undefined) this.#explainedMs += ms;
    this.#tell(this.#listeners, stall);
    if (work?.isUpkeep === true) this.#tell(this.#upkeepListeners, stall);
  }

  #tell(listeners: ReadonlySet<StallListener>, stall: Stall): void {
    for (const listener of listeners) listener(stall);
  }

  #noteBusy(work: Work, now: number): void {
    const others = this.#busy.filter((each) => each.work.client !== work.client);
    this.#busy = [{ work, at: now }, ...others.slice(0, BUSY.keptMax - 1)];
  }

  #cause(named: Work | undefined): Pick<Stall, "operation" | "client" | "alternatives"> {
    if (named !== undefined && named.isFallback !== true) return named.describe();
    // Other promises may have continued under a fallback name.
    const others = this.#possibleCauses().filter(({ client }) => client !== named?.client);
    if (others.length === 0) return named?.describe() ?? unknownWork;
    const causes = new Map<string, WorkDescription>();
    for (const work of named === undefined ? others : [named, ...others]) {
      const cause = work.describe();
      if (causes.set(`${cause.operation} ${cause.client}`, cause).size === CAUSES_MAX) break;
    }
    const [first = unknownWork, ...alternatives] = causes.values();
    return { ...first, alternatives };
  }

  /** Returns the work that may have continued after I/O, the most likely first. */
  #possibleCauses(): Work[] {
    const busy = this.#busy
      .filter(({ at }) => this.#since - at < BUSY.keptMs)
      .map(({ work }) => work);
    const busyClients = new Set(busy.map(({ client }) => client));
    const requests = [...this.#requests].filter(({ isWaiting }) => isWaiting !== true);
    return [
      ...requests.filter(({ client }) => busyClients.has(client)),
      ...busy.filter(({ isUpkeep }) => isUpkeep),
      ...(this.#departures >= DEPARTURES_MIN ? [departures] : []),
      ...requests,
      ...busy.filter(({ isFallback }) => isFallback),
    ];
  }
}

function backgroundWork(operation: string): Work {
  return { client: {}, isFallback: true, describe: () => ({ operation }) };
}

function durations(ms: number, workedMs: number): Pick<Stall, "ms" | "processorMs"> {
  return { ms: Math.round(ms), processorMs: Math.round(Math.max(0, Math.min(ms, workedMs))) };
}
