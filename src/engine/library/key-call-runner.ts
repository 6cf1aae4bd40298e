/** Decides when and where the library's calls on keys and ordered maps run, on a single shard. */
import type { Shard } from "../../shard/shard.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { CallGate } from "../common/call-gate.ts";
import type { Session } from "../sessions/session.ts";

export interface KeyCallRunner {
  /** If it is set, calls that only read use this runner now. */
  readonly reader?: KeyCallRunner | undefined;
  /** A write of keys passes `gate`, and holds it while it waits for an eviction. */
  execute<T>(operation: (tx: Transaction) => T, gate?: CallGate): Promise<T>;
  /**
   * Runs a call that may take several time slices, with a session in the call's namespace. It holds
   * `gate` until it has taken effect.
   */
  inSession<T>(run: (session: Session) => T | Promise<T>, gate?: CallGate): Promise<T>;
}

/** Runs each call as a transaction of its own. Calls take effect in the order in which they are made. */
export class AutocommitKeyCallRunner implements KeyCallRunner {
  readonly #shard: Shard;
  readonly #openSession: () => Session;
  readonly #namespace: string;

  constructor(shard: Shard, openSession: () => Session, namespace: string) {
    this.#shard = shard;
    this.#openSession = openSession;
    this.#namespace = namespace;
  }

  /** Reads usually queue with the writes, but need not wait for a transaction's pause. */
  get reader(): KeyCallRunner | undefined {
    const shard = this.#shard;
    if (!shard.pauses.admitsReads || shard.retryPriorities.exclusive !== undefined)
      return undefined;
    return {
      execute: (operation) => shard.executeNow(operation),
      inSession: (run) => this.#start(run),
    };
  }

  execute<T>(operation: (tx: Transaction) => T, gate?: CallGate): Promise<T> {
    const shard = this.#shard;
    if (gate !== undefined && shard.cacheWriters?.isCache(this.#namespace) === true) {
      const room = shard.room(this.#namespace);
      if (room !== undefined) return gate.after(room, () => shard.executeNow(operation));
    }
    return shard.executeWhenRoom(operation);
  }

  inSession<T>(run: (session: Session) => T | Promise<T>, gate?: CallGate): Promise<T> {
    const start = () => this.#start(run);
    const room = this.#shard.room(gate && this.#namespace);
    if (room === undefined) return start();
    return gate === undefined ? room.then(start) : gate.after(room, start);
  }

  async #start<T>(run: (session: Session) => T | Promise<T>): Promise<T> {
    const session = this.#openSession();
    session.enterNamespace(this.#namespace);
    const answer = run(session);
    // Closing the database waits for the call. If it is too late for that, the call fails itself.
    if (answer instanceof Promise) this.#shard.longWrites.run(() => answer).catch(() => {});
    const result = answer instanceof Promise ? await answer : answer;
    await session.settled();
    return result;
  }
}

/** Returns the target with the runner for a call that only reads. */
export function forReading<Target extends { readonly runner: KeyCallRunner }>(
  target: Target,
): Target {
  const runner = target.runner.reader;
  return runner === undefined ? target : { ...target, runner };
}
