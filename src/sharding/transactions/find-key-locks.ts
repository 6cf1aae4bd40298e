/** Finds the key locks that a branch (branch.ts) needs to prepare or commit. */
import type { Steps } from "../../base/steps.ts";
import type { InteractiveTransaction } from "../../shard/interactive.ts";
import type { DocumentReadWriteSet } from "../locks/document-read-write-set.ts";
import { lockCoversInSteps } from "../locks/key-locks.ts";
import type { KeyLock } from "../locks/key-locks.ts";
import { requiredKeyLocksInSteps } from "../locks/lock-names.ts";
import type { RequiredKeyLocks } from "../locks/lock-names.ts";
import { encodeLockNames } from "./prepared-writes.ts";
import type { EncodedLockNames } from "./prepared-writes.ts";

export interface FoundKeyLocks extends RequiredKeyLocks {
  /** The lock that the transaction held, if it includes these names. */
  readonly coveredBy: KeyLock | undefined;
  /** The names of that lock, or else these names, for the prepared row. */
  readonly encodedNames: EncodedLockNames | undefined;
}

/** Does the work for each name in advance, because taking the lock and preparing cannot pause. */
export function* findKeyLocks(
  transaction: InteractiveTransaction,
  {
    rows,
    held,
    next,
  }: {
    readonly rows: DocumentReadWriteSet | undefined;
    readonly held: KeyLock | undefined;
    readonly next: "prepare" | "commit";
  },
): Steps<FoundKeyLocks> {
  const needed = yield* requiredKeyLocksInSteps(transaction, rows);
  const coveredBy =
    held !== undefined && (yield* lockCoversInSteps(held, needed)) ? held : undefined;
  const { nameSet } = coveredBy ?? needed;
  const encodedNames =
    next === "prepare" && nameSet !== undefined ? yield* encodeLockNames(nameSet) : undefined;
  return { ...needed, coveredBy, encodedNames };
}
