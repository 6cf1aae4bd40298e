/** Implements `db.clock`, which exposes the database's clock to applications. */
import { CronosError } from "../../base/errors.ts";
import { invalidArgumentError } from "../../base/invalid-argument.ts";
import type { Clock, Timer } from "../../ports/clock.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import type { ProtectedPauses } from "../../shard/protected-pauses.ts";
import { checkDelay } from "../events/check-delay.ts";
import { forwardMissingMembers } from "../common/forward-members.ts";
import type { AdvanceOptions, Database, DatabaseClock, MovableClock } from "./database-api.ts";

/** How long advance() waits by default for a running handler, in real time. */
const ADVANCE_TIMEOUT_MS_DEFAULT = 1000;

/** The `db.clock` of a database that uses the system clock. */
export class SystemDatabaseClock implements DatabaseClock {
  readonly #clock: Clock;
  readonly #pauses: ProtectedPauses | undefined;

  constructor(clock: Clock, pauses?: ProtectedPauses) {
    this.#clock = clock;
    this.#pauses = pauses;
  }

  /** Adapts `after` for time limits of handlers. It is static to keep it out of `db.clock`. */
  static forTimeLimits(clock: DatabaseClock, after: Clock["after"]): Clock["after"] {
    const pauses = #pauses in clock ? clock.#pauses : undefined;
    return pauses ? (ms, expire) => pauses.timeLimit(after, ms, expire) : after;
  }

  now(): number {
    return this.#clock.now();
  }

  after(ms: number, fire: () => void): Timer {
    checkAfter(ms, fire);
    // As setTimeout() does, this keeps the process alive: a program may wait for nothing else.
    const alive = this.#clock.keepAlive();
    const timer = this.#clock.after(ms, () => {
      alive.cancel();
      fire();
    });
    return {
      cancel: () => {
        timer.cancel();
        alive.cancel();
      },
    };
  }

  /** Gives a clear error to untyped programs that were written for a simulated clock. */
  async advance(): Promise<void> {
    throw new CronosError(
      "INVALID_ARGUMENT",
      'This database uses the system clock: open it with { clock: "simulated" } to advance it',
    );
  }
}

function checkAfter(ms: number, fire: () => void): void {
  checkDelay("Clock after ms", ms);
  if (typeof fire !== "function")
    throw invalidArgumentError("clock.after() fire", fire, "a function");
}

/** Replaces a simulated `database.clock` with its public wrapper, which validates arguments. */
export function withClockArgumentChecks<Db extends Pick<Database, "clock">>(database: Db): Db {
  const { clock } = database;
  if (!(clock instanceof SimulatedClock)) return database;
  return Object.assign(database, {
    clock: forwardMissingMembers(clock, new ArgumentCheckedSimulatedClock(clock)),
  });
}

/** The public wrapper of a simulated clock, which moves only on request. */
class ArgumentCheckedSimulatedClock implements MovableClock {
  readonly #clock: SimulatedClock;

  constructor(clock: SimulatedClock) {
    this.#clock = clock;
  }

  now(): number {
    return this.#clock.now();
  }

  after(ms: number, fire: () => void): Timer {
    checkAfter(ms, fire);
    return this.#clock.afterInHandler(ms, fire);
  }

  step(ms: number): void {
    if (!Number.isSafeInteger(ms)) throw invalidArgumentError("clock.step() ms", ms, "an integer");
    this.#clock.step(ms);
  }

  async advance(ms: number, options: AdvanceOptions = {}): Promise<void> {
    checkDelay("Clock advance ms", ms);
    const { patienceMs = ADVANCE_TIMEOUT_MS_DEFAULT } = options;
    checkDelay("Clock patienceMs", patienceMs);
    await this.#clock.advanceInHandler(ms, { patienceMs });
  }
}
