/**
 * A call of the library on keys, written as steps because its cost grows with the data.
 * sessions/sliced-calls.ts decides whether they run in time slices.
 */
import type { Key } from "../../base/key.ts";
import { finishSteps } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import type { SteppedTransaction } from "../../models/keys/hidden-collections.ts";
import type { KeyOperationContext } from "../../models/keys/keys.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { translateKeyErrors, writeKeyAtomically } from "./scope-errors.ts";
import type { Bytes } from "./zmap-api.ts";

/** `key` is the key as the caller gave it, for errors, and `names` are the keys to write. */
export type SteppedKeyCall<T> = { readonly key: Bytes } & (
  | { readonly read: (view: ReadView, keys: KeyOperationContext) => Steps<T> }
  | {
      readonly names: readonly Key[];
      /** See SlicedKeyWrite.isRemoval. */
      readonly isRemoval?: boolean;
      /** Whether programs expect it to be short, so that no later call may overtake it. */
      readonly isShort?: boolean;
      readonly write: (tx: SteppedTransaction, keys: KeyOperationContext) => Steps<T>;
    }
);

export function finishKeyCall<T>(
  tx: Transaction,
  keys: KeyOperationContext,
  call: SteppedKeyCall<T>,
): T {
  return "read" in call
    ? translateKeyErrors(call.key, () => finishSteps(call.read(tx, keys)))
    : writeKeyAtomically(tx, call.key, () => finishSteps(call.write(tx, keys)));
}
