/** Lets a transaction's changes on one shard run in time slices (engine/library/sliced-calls.ts). */
import { finishSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import { SlicedCalls } from "../../../engine/library/sliced-calls.ts";
import type { SlicedCallsOptions } from "../../../engine/library/sliced-calls.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { PreparedTopicChange } from "./stored-changes.ts";
import { topicNameOfChange } from "./topic-change.ts";
import type { TopicChangeResult } from "./topic-change.ts";

export type ApplyChange = (tx: Transaction) => TopicChangeResult;

/** Returns a function for each change. The commit must call them in order, in each of its runs. */
export function sliceChanges(
  options: Omit<SlicedCallsOptions, "topics"> & { readonly isLocked?: boolean },
  changes: readonly PreparedTopicChange[],
  apply: (tx: Transaction, change: PreparedTopicChange, at: number) => Steps<TopicChangeResult>,
): ApplyChange[] {
  const topics = () => changes.map((it) => [it.namespaceId, topicNameOfChange(it)] as const);
  const { aroundStep = (step) => step() } = options;
  let open: SlicedCalls<TopicChangeResult> | undefined;
  return changes.map((change, at) => {
    const call = (tx: Transaction) => apply(tx, change, at);
    // EXEC and scripts, which lock in advance, do not pause. Messages arrive in pages.
    if (options.isLocked === true || change.kind === "message") {
      open = undefined;
      return (tx) => aroundStep(() => finishSteps(call(tx)));
    }
    const sliced = (open ??= new SlicedCalls({ ...options, topics }));
    const position = sliced.length;
    sliced.add(call, change.kind === "settle" ? change.deliveryId : undefined);
    return (tx) => sliced.apply(tx, position);
  });
}
