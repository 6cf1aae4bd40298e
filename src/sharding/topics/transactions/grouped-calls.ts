/**
 * Finds the groups of calls (engine/library/call-group.ts) among a transaction's changes on one shard.
 * The changes are still sent, locked and stored one by one, so every release can finish them.
 */
import { META_SHARD } from "../../../cluster/slot-map.ts";
import type { CallGroup } from "../../../engine/library/call-group.ts";
import { CallGrouper, groupedCallOf } from "../../../engine/library/call-grouper.ts";
import { topicRef } from "../../../models/events/messages/topic-ref.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { TopicRoutingDependencies } from "../routing/topic-dependencies.ts";
import type { PreparedTopicChange } from "./stored-changes.ts";

type Dependencies = Pick<TopicRoutingDependencies, "model" | "shard" | "clock" | "links">;

export class GroupedTopicChanges {
  readonly groups: CallGroup[] = [];
  readonly #deps: Dependencies;
  readonly #changes: readonly PreparedTopicChange[];
  readonly #byPosition: (CallGroup | undefined)[] = [];

  constructor(deps: Dependencies, changes: readonly PreparedTopicChange[]) {
    this.#deps = deps;
    this.#changes = changes;
    if (changes.length < 2) return;
    const grouper = new CallGrouper({ model: deps.model, clock: deps.clock, isRouted: true });
    for (const change of changes) {
      const mayJoin = (change.kind === "run" || "selector" in change) && !needsResult(change);
      const call = mayJoin ? groupedCallOf(change.namespaceId, change) : undefined;
      const group = call && grouper.add(call);
      if (change.kind === "publish") grouper.addOtherPublish(change.event);
      else if (change.kind === "children") grouper.addOtherPublish();
      else if (group === undefined) grouper.close();
      else if (group.calls.length === 1) this.groups.push(group);
      this.#byPosition.push(group);
    }
  }

  has(at: number): boolean {
    return this.#byPosition[at] !== undefined;
  }

  /** Returns whether the change at this position was applied with its group. */
  apply(tx: Transaction, at: number): boolean {
    const group = this.#byPosition[at];
    if (group === undefined) return false;
    if (this.#byPosition[at - 1] !== group && this.#hasTopics(group, at)) {
      // A dry run limits the size of each command, and would count the group as its first one.
      const isLimited = tx.atFinish !== undefined && this.#changes[at]?.kind === "run";
      group.apply(tx, isLimited ? this.#deps.shard.operationBytesMax : Infinity);
    }
    return group.isApplied;
  }

  /** A topic may have been deleted since it was routed or prepared. Only the meta shard creates one. */
  #hasTopics({ calls }: CallGroup, from: number): boolean {
    const { model, links } = this.#deps;
    return calls.every(({ namespaceId, topic }, index) => {
      const id = model.catalog.find(topicRef(namespaceId, topic))?.id;
      const { topicId = id } = this.#changes[from + index] ?? {};
      return id === topicId && (id !== undefined || links.own === META_SHARD);
    });
  }
}

function needsResult({ mayFail, foreseen, actor }: PreparedTopicChange): boolean {
  return mayFail === true || foreseen !== undefined || actor !== undefined;
}
