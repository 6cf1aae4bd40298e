/** A call of atomic() that has not run yet: a function of `tx` with its arguments. */
import { CronosError } from "../../base/errors.ts";
import type { RemoteTransaction } from "../../engine/library/async-transaction-api.ts";
import { isDeferredOperation } from "../../engine/library/atomic/bound-call.ts";
import { Expectation } from "../../engine/library/atomic/expectation.ts";

/** The calls that one function of atomic() has described. */
export interface CallList {
  readonly calls: CallDescription[];
  isOpen: boolean;
}

export interface CallParts {
  /** The operation, such as "bucket.updateOne". */
  readonly operation: string;
  /** The name of the bucket or time series database, if any. */
  readonly subject: string | undefined;
  readonly run: (tx: RemoteTransaction) => Promise<unknown>;
}

/** An own property, so that spreading a call throws instead of adding nothing. */
const missingResult: PropertyDescriptor = {
  enumerable: true,
  get(this: CallDescription): never {
    return this[Symbol.toPrimitive]();
  },
};

export class CallDescription {
  readonly #list: CallList;
  readonly #parts: CallParts;
  #expectation: Expectation | undefined;

  constructor(list: CallList, parts: CallParts) {
    this.#list = list;
    this.#parts = parts;
    this.#checkOpen();
    list.calls.push(this);
    Object.defineProperty(this, "result", missingResult);
  }

  /** These are static, so that a user who mistakes the object for a result finds no fields. */
  static partsOf(call: CallDescription): CallParts & { expectation: Expectation | undefined } {
    const { operation, subject, run } = call.#parts;
    return { operation, subject, run, expectation: call.#expectation };
  }

  /** Returns the call as it is written, such as `tx.bucket("stock").updateOne()`. */
  static nameOf(call: CallDescription): string {
    const { operation, subject } = call.#parts;
    const [model = "", ...rest] = operation.split(".");
    const args = subject === undefined ? "" : JSON.stringify(subject);
    const isFunction = subject !== undefined || model === "keys" || model === "zmap";
    return `tx.${model}${isFunction ? `(${args})` : ""}.${rest.join(".")}()`;
  }

  expect(expected: unknown): this {
    this.#checkOpen();
    if (isDeferredOperation(this.#parts.operation))
      throw this.#misuse("takes effect at commit, so it has no result to expect()");
    if (this.#expectation !== undefined) throw this.#misuse("already has an expect()");
    this.#expectation = Expectation.of(expected);
    return this;
  }

  // oxlint-disable-next-line unicorn/no-thenable -- makes `await` fail instead of doing nothing
  then(): never {
    throw this.#misuse("cannot be awaited: return it in the array, or use transact()");
  }

  [Symbol.toPrimitive](): never {
    throw this.#misuse("has no result yet: use expect(), or transact()");
  }

  // Reading any other property throws too. Otherwise `call.matched` would be undefined, and a call
  // that is used as a value would be stored as an empty object.
  static {
    const get = (inherited: object, name: string | symbol, call: object): unknown => {
      const isMistake = typeof name === "string" && !(name in inherited) && #parts in call;
      return isMistake ? call[Symbol.toPrimitive]() : Reflect.get(inherited, name);
    };
    Object.setPrototypeOf(this.prototype, new Proxy({}, { get }));
  }

  #checkOpen(): void {
    if (!this.#list.isOpen) throw this.#misuse("was used after the function had returned");
  }

  #misuse(problem: string): CronosError {
    const text = `In atomic(), ${CallDescription.nameOf(this)} ${problem}`;
    return new CronosError("INVALID_ARGUMENT", text);
  }
}
