/**
 * The operations that the function of a remote transaction has called. It must await each of them.
 * If one without `await` fails, the transaction must fail, too, instead of being applied in part.
 *
 * A missing `await` is detected by `then`: `await` calls it for promises of our own class, too.
 */
import { CronosError } from "../../base/errors.ts";

/** The outcome of one operation, and whether it is awaited. */
class Operation<T> extends Promise<T> {
  isAwaited = false;
  #name = "";

  /** What then(), catch() and finally() make is a plain promise. */
  static override get [Symbol.species](): PromiseConstructor {
    return Promise;
  }

  static of<T>(name: string, outcome: Promise<T>): Operation<T> {
    const operation = new Operation<T>((resolve, reject) => outcome.then(resolve, reject));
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

  /** `left < 0` with a forgotten `await` would compare a promise, and be false. */
  [Symbol.toPrimitive](): never {
    throw new CronosError(
      "INVALID_ARGUMENT",
      `Result of ${this.#name}() was used before it was ready: write await before the call`,
    );
  }
}

/** Those of its class, too. */
function namesOf(api: object): string[] {
  const names: string[] = [];
  for (const name in api) names.push(name);
  return names;
}

export class AwaitedCalls {
  readonly #open = new Set<Operation<unknown>>();
  /** The error of the first operation that failed without being awaited. */
  #failure: { readonly reason: unknown } | undefined;

  /** The same outcome; an unhandled rejection of it does not end the process. */
  watch<T>(name: string, outcome: Promise<T>): Promise<T> {
    const operation = Operation.of(name, outcome);
    this.#open.add(operation);
    void operation.settled().then((end) => {
      this.#open.delete(operation);
      if ("failure" in end && !operation.isAwaited) this.#failure ??= { reason: end.failure };
    });
    return operation;
  }

  /** Waits for pending operations, then throws the first error that was not awaited. */
  async allDone(): Promise<void> {
    while (this.#open.size > 0) await Promise.all(Array.from(this.#open, (one) => one.settled()));
    if (this.#failure !== undefined) throw this.#failure.reason;
  }

  /** An interface whose functions are watched, those of its parts included. */
  watched<Api extends object>(api: Api, path = ""): Api {
    const entries = namesOf(api).map((name): [string, unknown] => {
      const value: unknown = Reflect.get(api, name);
      if (typeof value === "object" && value !== null) {
        return [name, this.watched(value as object, `${path}${name}.`)];
      }
      if (typeof value !== "function") return [name, value];
      return [name, this.#watchedCall(`${path}${name}`, value as (...args: unknown[]) => unknown)];
    });
    return Object.fromEntries(entries) as Api;
  }

  #watchedCall(
    name: string,
    call: (...args: unknown[]) => unknown,
  ): (...args: unknown[]) => unknown {
    return (...args) => {
      const answer = call(...args);
      return answer instanceof Promise ? this.watch(name, answer) : answer;
    };
  }
}
