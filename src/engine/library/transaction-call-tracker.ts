/**
 * Tracks the calls made by an async transaction function, which must await each of them. If a call
 * fails without being awaited, the transaction must fail too, rather than be applied in part.
 *
 * A missing `await` is detected by overriding `then`, which `await` calls on a Promise subclass.
 * A call inside an async helper counts as awaited, even if the helper is not: the helper receives
 * the error, and there is no way to know whether it handles it.
 */
import { callWithList, variadic } from "../../base/argument-lists.ts";
import { CronosError } from "../../base/errors.ts";
import { LazyCopy } from "../../base/lazy-copy.ts";
import { runAfterMicrotasks } from "../../ports/machine-time.ts";

/** The promise of one call, which records whether it has been awaited. */
class AwaitTrackingPromise<T> extends Promise<T> {
  isAwaited = false;
  #name = "";

  /** Makes then(), catch() and finally() return plain promises. */
  static override get [Symbol.species](): PromiseConstructor {
    return Promise;
  }

  static of<T>(name: string, outcome: Promise<T>): AwaitTrackingPromise<T> {
    const operation = new AwaitTrackingPromise<T>((resolve, reject) =>
      outcome.then(resolve, reject),
    );
    operation.#name = name;
    return operation;
  }

  // oxlint-disable-next-line unicorn/no-thenable -- a promise that notes who waits for it
  override then<A = T, B = never>(
    onDone?: ((value: T) => A | PromiseLike<A>) | null,
    onFailed?: ((reason: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    this.isAwaited = true;
    return super.then(onDone, onFailed);
  }

  /** Settles when the operation is done or has failed; this does not count as awaiting it. */
  settled(): Promise<{ readonly failure?: unknown }> {
    return super.then(
      () => ({}),
      (failure: unknown) => ({ failure }),
    );
  }

  /**
   * Throws on coercion. Otherwise `balance < 0` with a forgotten `await` would silently be false.
   */
  [Symbol.toPrimitive](): never {
    throw new CronosError(
      "INVALID_ARGUMENT",
      `Result of ${this.#name}() was used before it was ready: write await before the call`,
    );
  }
}

export class TransactionCallTracker {
  readonly #open = new Set<AwaitTrackingPromise<unknown>>();
  /** The operations that failed before they were awaited. They may still be awaited later. */
  readonly #failures = new Map<AwaitTrackingPromise<unknown>, unknown>();

  /** Tracks a call and returns an equivalent promise that never causes an unhandled rejection. */
  watch<T>(name: string, outcome: Promise<T>): Promise<T> {
    const operation = AwaitTrackingPromise.of(name, outcome);
    this.#open.add(operation);
    void operation.settled().then((end) => {
      this.#open.delete(operation);
      if ("failure" in end && !operation.isAwaited) this.#failures.set(operation, end.failure);
    });
    return operation;
  }

  /** Waits for pending operations, then throws the first error that was not awaited. */
  async allDone(): Promise<void> {
    while (this.#open.size > 0) {
      await Promise.all(Array.from(this.#open, (one) => one.settled()));
      // Let pending promise callbacks run, because an async helper that awaited these calls may
      // make another.
      await new Promise<void>(runAfterMicrotasks);
    }
    for (const [operation, failure] of this.#failures) if (!operation.isAwaited) throw failure;
  }

  /**
   * Returns a copy of `api` in which every function is tracked, including those of nested objects.
   * Its members are made on demand, because a transaction uses only a few of them.
   */
  watched<Api extends object>(api: Api, path = ""): Api {
    return new Proxy({}, new LazyCopy(api, (name) => this.#watchedMember(api, name, path))) as Api;
  }

  #watchedMember(api: object, name: string, path: string): unknown {
    const value: unknown = Reflect.get(api, name);
    if (typeof value === "object" && value !== null) return this.watched(value, `${path}${name}.`);
    if (typeof value !== "function") return value;
    return this.#watchedCall(`${path}${name}`, value as (...args: unknown[]) => unknown);
  }

  #watchedCall(
    name: string,
    call: (...args: unknown[]) => unknown,
  ): (...args: unknown[]) => unknown {
    return variadic((args) => {
      const answer = callWithList(call, undefined, args);
      return answer instanceof Promise ? this.watch(name, answer) : answer;
    });
  }
}
