/** Decides when and where the library's calls on keys and ordered maps run, on a single shard. */
import type { Shard } from "../../shard/shard.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { Session } from "../sessions/session.ts";

/** Returns a promise if a sliced write is using the call's keys. It is asked again afterwards. */
export type BusyCheck = () => Promise<void> | undefined;

export interface KeyCallRunner {
  execute<T>(operation: (tx: Transaction) => T, whenBusy?: BusyCheck): Promise<T>;
  /** Runs a call that may take several time slices, with a session in the call's namespace. */
  inSession<T>(run: (session: Session) => T | Promise<T>, whenBusy?: BusyCheck): Promise<T>;
}

/** Runs each call as a transaction of its own. Calls on the same key take effect in order. */
export class AutocommitKeyCallRunner implements KeyCallRunner {
  readonly #shard: Shard;
  readonly #openSession: () => Session;
  readonly #namespace: string;

  constructor(shard: Shard, openSession: () => Session, namespace: string) {
    this.#shard = shard;
    this.#openSession = openSession;
    this.#namespace = namespace;
  }

  execute<T>(operation: (tx: Transaction) => T, whenBusy?: BusyCheck): Promise<T> {
    const shard = this.#shard;
    const room = shard.backpressure();
    if (room === undefined && whenBusy?.() === undefined) return shard.execute(operation);
    return this.#after(room, whenBusy, async () => {
      const result = shard.run(operation, { mayRead: true });
      await shard.tipDurable();
      return result;
    });
  }

  inSession<T>(run: (session: Session) => T | Promise<T>, whenBusy?: BusyCheck): Promise<T> {
    const start = async (): Promise<T> => {
      const session = this.#openSession();
      session.enterNamespace(this.#namespace);
      const answer = run(session);
      // Closing the database waits for the call. If it is too late for that, the call fails itself.
      if (answer instanceof Promise) this.#shard.longWrites.run(() => answer).catch(() => {});
      const result = answer instanceof Promise ? await answer : answer;
      await session.settled();
      return result;
    };
    return this.#after(this.#shard.backpressure(), whenBusy, start);
  }

  #after<T>(
    room: Promise<void> | undefined,
    whenBusy: BusyCheck | undefined,
    start: () => Promise<T>,
  ): Promise<T> {
    if (room !== undefined) return room.then(() => this.#after(undefined, whenBusy, start));
    let wait: Promise<unknown> | undefined = whenBusy?.();
    if (wait === undefined) return start();
    const { retryPriorities, longWrites } = this.#shard;
    return longWrites.run(async () => {
      while (wait !== undefined) {
        await wait;
        wait = whenBusy?.() ?? retryPriorities.exclusive?.ended;
      }
      return start();
    });
  }
}
