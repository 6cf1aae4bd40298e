/** Decides when the commands of one connection may use the thread. See ports/scheduler.ts. */
import { schedulerOf } from "../../ports/scheduler.ts";
import type { Scheduler, SchedulerClock } from "../../ports/scheduler.ts";
import { ClientWork } from "../client-work.ts";
import type { ConnectedClient } from "./client.ts";
import type { CommandSpec } from "./command.ts";

const urgentCommands: ReadonlySet<string> = new Set([
  "ping",
  "COMMIT",
  "EVENT.TAKE",
  "EVENT.ACK",
  "EVENT.NACK",
  "EVENT.EXTEND",
  "EVENT.POSTPONE",
]);

/** A connection's urgent commands may use this much of a turn of the event loop. */
const URGENT_MS = 10;
/** A pause costs another sync, so this many run together even on a busy machine. */
const URGENT_COMMANDS_MIN = 128;

export class CommandTurns {
  /** Whether the commands that follow without a wait belong to a request that was admitted. */
  #isAdmitted = false;
  /** Whether the last wait that admit() returned was in the scheduler's queue. */
  #wasQueued = false;
  /** When the first urgent command of this turn began. */
  #urgentSince: number | undefined;
  #urgentCount = 0;
  readonly #clock: SchedulerClock;
  readonly #scheduler: Scheduler;
  readonly #work: ClientWork;

  constructor(client: ConnectedClient) {
    this.#clock = client.server.clock;
    this.#scheduler = schedulerOf(client.server.clock);
    this.#work = new ClientWork(client);
  }

  /** Returns a promise if the command must wait. `now` is -1 if the clock was not just read. */
  admit(spec: CommandSpec | undefined, now: number): Promise<void> | undefined {
    const scheduler = this.#scheduler;
    if (this.#isAdmitted && (now < 0 || !scheduler.areRequestsOver(now))) return undefined;
    const time = now < 0 ? undefined : now;
    if (urgentCommands.has(spec?.name ?? "")) return this.#admitUrgent(time);
    this.#isAdmitted = this.#wasQueued = true;
    return scheduler.admit(this.#work, time);
  }

  /** Continues after the wait that admit() has returned. */
  resume(): void {
    this.#isAdmitted = this.#wasQueued;
    if (!this.#wasQueued) this.#scheduler.enter(this.#work);
  }

  /** Ends the request, whose command continues after I/O until endWait(). */
  beginWait(): void {
    this.end();
    this.#scheduler.stalls.openRequest(this.#work);
  }

  endWait(): void {
    this.#scheduler.stalls.closeRequest(this.#work);
  }

  /** Ends the request, because the connection waits or has no more commands. */
  end(): void {
    this.#isAdmitted = false;
  }

  /** A long pipeline lets timers and other connections run, but does not queue behind requests. */
  #admitUrgent(now = this.#clock.monotonic()): Promise<void> | undefined {
    if (this.#urgentSince === undefined) {
      this.#urgentSince = now;
      this.#urgentCount = 0;
      this.#clock.soon(() => (this.#urgentSince = undefined));
    }
    if (++this.#urgentCount <= URGENT_COMMANDS_MIN || now - this.#urgentSince < URGENT_MS)
      return void this.#scheduler.enter(this.#work, now);
    this.#wasQueued = false;
    return new Promise((resume) => this.#clock.soon(resume));
  }
}
