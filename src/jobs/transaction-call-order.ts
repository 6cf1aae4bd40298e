/**
 * Keeps the calls on events, jobs and workflows of an async transaction in the order in which they
 * were made, also if they are not awaited. Some calls must first wait: for a schema, for the slices
 * of a large batch, or for the lookup of a document of 0.2.0. They all do that at once, and are then
 * sent in order. No call waits for the reply to an earlier one.
 */
import { LazyCopy } from "../base/lazy-copy.ts";
import type { RemoteTransactionEvents } from "../engine/library/async-transaction-api.ts";
import { copyArguments } from "../engine/library/copy-arguments.ts";
import { isThenable } from "../engine/library/transact.ts";
import type { TransactionCallTracker } from "../engine/library/transaction-call-tracker.ts";

type Call = (...args: readonly unknown[]) => Promise<unknown>;

export class TransactionCallOrder {
  /** Resolves when the last call has been sent. It is undefined if that has happened. */
  #last: Promise<void> | undefined;

  /**
   * Calls `send` with the prepared value, after all earlier calls were sent. If `takesSteps` accepts
   * the value, later calls wait until `send` has finished.
   */
  send<T, U>(
    prepared: T | Promise<T>,
    send: (value: T) => U | Promise<U>,
    takesSteps?: (value: T) => boolean,
  ): U | Promise<U> {
    if (this.#last === undefined && !isThenable(prepared)) return send(prepared);
    const ready = Promise.resolve(prepared);
    // A failure is reported in the call's turn.
    ready.catch(() => {});
    const sent = (this.#last?.then(() => ready) ?? ready).then(async (value) => {
      // The result is wrapped, so that the next call does not wait for it.
      return { result: takesSteps?.(value) === true ? await send(value) : send(value) };
    });
    const release = (): void => {
      if (this.#last === last) this.#last = undefined;
    };
    const last = (this.#last = sent.then(release, release));
    return sent.then(({ result }) => result);
  }

  /** Returns event operations that wait for their turn. `calls` tracks those that do. */
  ordered(
    events: RemoteTransactionEvents,
    calls: Pick<TransactionCallTracker, "watch">,
  ): RemoteTransactionEvents {
    const member = (name: string): Call => {
      const call = Reflect.get(events, name) as Call;
      return (...args) => {
        if (this.#last === undefined) return call(...args);
        const sent = this.send(copyArguments(args), (copied) => call(...copied));
        return calls.watch(`events.${name}`, Promise.resolve(sent));
      };
    };
    return new Proxy<object>({}, new LazyCopy(events, member)) as RemoteTransactionEvents;
  }
}
