/** The checked list of calls that a function of atomic() has returned. */
import { CronosError, isCronosError } from "../../base/errors.ts";
import { invalidArgumentError } from "../../base/invalid-argument.ts";
import type { RemoteTransaction } from "../../engine/library/async-transaction-api.ts";
import type { AtomicTransaction } from "../../engine/library/atomic/atomic-api.ts";
import { ATOMIC_CALLS_MAX, isDeferredOperation } from "../../engine/library/atomic/bound-call.ts";
import type { BoundCall } from "../../engine/library/atomic/bound-call.ts";
import { isThenable } from "../../engine/library/transact.ts";
import { CallDescription } from "./call-description.ts";
import type { CallList } from "./call-description.ts";
import { createDescribingTransaction } from "./describing-transaction.ts";

export type DescribeCalls = (tx: AtomicTransaction) => unknown;

export class DescribedCalls {
  readonly #calls: readonly CallDescription[];

  /** Calls `describe`. Throws INVALID_ARGUMENT unless it returns each of its calls exactly once. */
  constructor(describe: DescribeCalls, namespace: string | undefined) {
    const list: CallList = { calls: [], isOpen: true };
    try {
      this.#calls = checkedList(describe(createDescribingTransaction(list, namespace)), list);
    } finally {
      list.isOpen = false;
    }
  }

  bind(tx: RemoteTransaction): BoundCall[] {
    return this.#calls.map((call) => {
      const { operation, run, expectation } = CallDescription.partsOf(call);
      return { isDeferred: isDeferredOperation(operation), expectation, run: () => run(tx) };
    });
  }

  /** Returns the error of the transaction with the name of the call that has caused it. */
  explain(error: unknown): unknown {
    if (!isCronosError(error) || error.code === "CONFLICT") return error;
    const { code, message, details, cause } = error;
    const suspects = this.#suspectsOf(error);
    const names = suspects
      .slice(0, 3)
      .map(([at, call]) => `${at}, ${CallDescription.nameOf(call)},`);
    if (names.length === 0) return error;
    const which = `${names.join(" or ")}${suspects.length > names.length ? " or a later one" : ""}`;
    const call = suspects.length === 1 ? { call: suspects[0]?.[0] } : {};
    const text = `Call ${which} of atomic() failed: ${message}`;
    return new CronosError(code, text, { cause, details: { ...details, ...call } });
  }

  /** A commit on several shards does not report which of the deferred changes it has refused. */
  #suspectsOf({ code, details }: CronosError): (readonly [number, CallDescription])[] {
    const all = [...this.#calls.entries()];
    if (details["call"] !== undefined) return all.filter(([at]) => at === details["call"]);
    const pattern = causesAtCommit[code];
    return all.filter(([, call]) => pattern?.test(CallDescription.partsOf(call).operation));
  }
}

const causesAtCommit: Partial<Record<CronosError["code"], RegExp>> = {
  NOT_FOUND: /^(?:events\.(?:ack|nack|postpone|changeRun)|workflows\.signal)$/,
  INVALID_ARGUMENT: /^(?:events|series|jobs|workflows)\./,
};

function checkedList(returned: unknown, { calls }: CallList): readonly CallDescription[] {
  const field = "result of the atomic() function";
  if (returned instanceof CallDescription)
    throw new CronosError("INVALID_ARGUMENT", `Invalid ${field}: put the call in an array`);
  if (isThenable(returned)) {
    // The function continues, and fails at its first call or await.
    Promise.resolve(returned).catch(() => {});
    const text = "The function of atomic() must not be async: to await results, use transact()";
    throw new CronosError("INVALID_ARGUMENT", text);
  }
  if (!Array.isArray(returned))
    throw invalidArgumentError(field, returned, "an array of the calls on tx");
  if (returned.length > ATOMIC_CALLS_MAX)
    throw invalidArgumentError(
      `length of the ${field}`,
      returned.length,
      `at most ${ATOMIC_CALLS_MAX}`,
    );
  const omitted = new Set<unknown>(calls);
  for (const [at, each] of returned.entries()) {
    if (omitted.delete(each)) continue;
    if (each instanceof Promise) {
      const text = `Invalid item ${at} of the ${field}, which is a promise: call tx, not db`;
      throw new CronosError("INVALID_ARGUMENT", `${text}. A call on db commits by itself`);
    }
    const shown: unknown = each instanceof CallDescription ? CallDescription.nameOf(each) : each;
    const expected = "a call on this tx that is not in the array yet";
    throw invalidArgumentError(`item ${at} of the ${field}`, shown, expected);
  }
  for (const call of omitted as Set<CallDescription>) {
    const name = CallDescription.nameOf(call);
    const text = `In atomic(), ${name} is missing from the returned array, and would not run`;
    throw new CronosError("INVALID_ARGUMENT", text);
  }
  return [...(returned as CallDescription[])];
}
