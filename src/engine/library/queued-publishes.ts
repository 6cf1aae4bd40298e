/**
 * Groups the plain publishes after a Redis client's BEGIN. Any command may defer a write to the
 * commit, so a publish joins a group only if nothing else was deferred since the group's last event.
 */
import type { InteractiveTransaction } from "../../shard/interactive.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { DuplicatePrediction } from "../events/duplicate-prediction.ts";
import type { AnyEventInput } from "../events/events-api.ts";
import { PublishGroup } from "./publish-group.ts";
import type { PublishGroupDependencies } from "./publish-group.ts";

export interface QueuedPublish {
  readonly namespaceId: number;
  /** It must pass isPlainPublish(), and have an absolute time. */
  readonly event: AnyEventInput;
  readonly expected: DuplicatePrediction | undefined;
  readonly heldBytes: number;
}

/** The group that each callback of InteractiveTransaction.atCommit() belongs to. */
const groups = new WeakMap<object, PublishGroup>();

export function queuePublish(
  deps: PublishGroupDependencies,
  transaction: InteractiveTransaction,
  { namespaceId, event, expected, heldBytes }: QueuedPublish,
): void {
  const { lastAtCommit } = transaction;
  const last = lastAtCommit && groups.get(lastAtCommit);
  const group = last?.accepts(namespaceId) === true ? last : new PublishGroup(deps, namespaceId);
  const isFirst = group !== last;
  // Each event has a callback, which counts toward the transaction's size.
  const run = (tx: Transaction): void => void (isFirst && group.apply(tx));
  transaction.atCommit(run, heldBytes);
  if (isFirst) transaction.prepareCommit(group);
  groups.set(run, group);
  group.add(event, heldBytes, expected);
  transaction.onUndone(() => group.removeLast());
}
