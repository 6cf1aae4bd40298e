/**
 * A call that reaches the unpublished children of a large batch must publish them first, at a point
 * where it cannot pause. A sliced commit undoes the call, publishes them in steps, and repeats it.
 */
import { assert } from "../../base/assert.ts";
import { wrapEachStep } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import type { ChildBacklog } from "../../models/events/results/child-backlog.ts";
import { OperationTransaction } from "../../shard/operation.ts";
import type { Transaction } from "../../shard/transaction.ts";

/** A group of calls may reach one more chunk in each run, and repeating it would take quadratic time. */
const REPEATS_MAX = 8;

const needsChildren = new Error("The call must follow the children of a batch");

/** Calls `listener` whenever one of the steps is about to publish children. */
export function onChildrenNeeded<T>(
  backlog: ChildBacklog,
  steps: Steps<T>,
  listener: (publishing: Steps<void>) => void,
): Steps<T> {
  if (backlog.isEmpty) return steps;
  return wrapEachStep(steps, (step) => {
    backlog.beforePublishNow = listener;
    try {
      return step();
    } finally {
      backlog.beforePublishNow = undefined;
    }
  });
}

export function* publishChildrenFirst<T>(
  tx: Transaction,
  backlog: ChildBacklog,
  call: (tx: Transaction) => Steps<T>,
): Steps<T> {
  assert(tx instanceof OperationTransaction, "Calls must be applied in an operation");
  for (let repeats = 0; repeats < REPEATS_MAX && !backlog.isEmpty; repeats++) {
    const rollBack = tx.mark();
    let publishing: Steps<void> | undefined;
    try {
      return yield* onChildrenNeeded(backlog, call(tx), (steps) => {
        publishing = steps;
        throw needsChildren;
      });
    } catch (error) {
      if (error !== needsChildren || publishing === undefined) throw error;
      rollBack();
      yield* publishing;
    }
  }
  return yield* call(tx);
}
