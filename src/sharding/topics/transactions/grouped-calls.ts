/**
 * Finds the groups of calls (engine/library/call-group.ts) among a transaction's changes on one shard.
 * The changes are still sent, locked and stored one by one, so every release can finish them.
 */
import type { Steps } from "../../../base/steps.ts";
import { META_SHARD } from "../../../cluster/slot-map.ts";
import type { CallGroup } from "../../../engine/library/call-group.ts";
import { CallGrouper } from "../../../engine/library/call-grouper.ts";
import { sortableCallOf } from "../../../engine/library/call-order.ts";
import { InterleavedCalls } from "../../../engine/library/interleaved-calls.ts";
import { topicRef } from "../../../models/events/messages/topic-ref.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { TopicRoutingDependencies } from "../routing/topic-dependencies.ts";
import type { PreparedTopicChange } from "./stored-changes.ts";

type Dependencies = Pick<TopicRoutingDependencies, "model" | "shard" | "clock" | "links">;
type Group = CallGroup | InterleavedCalls;

export class GroupedTopicChanges {
  readonly groups: Group[] = [];
  readonly #deps: Dependencies;
  readonly #changes: readonly PreparedTopicChange[];
  readonly #byPosition: (CallGroup | undefined)[] = [];
  readonly #interleaved: (InterleavedCalls | undefined)[] = [];

  constructor(deps: Dependencies, changes: readonly PreparedTopicChange[]) {
    this.#deps = deps;
    this.#changes = changes;
    if (changes.length < 2) return;
    const groupDeps = { model: deps.model, clock: deps.clock, isRouted: true };
    const grouper = new CallGrouper(groupDeps);
    for (const change of changes) {
      const isCall = change.kind === "run" || change.kind === "publish" || "selector" in change;
      const call =
        isCall && !needsResult(change) ? sortableCallOf(change.namespaceId, change) : undefined;
      const interleaved =
        call && (this.#interleaved.at(-1) ?? new InterleavedCalls(groupDeps, grouper));
      if (call !== undefined) interleaved?.add(call);
      if (interleaved?.calls.length === 1) this.groups.push(interleaved);
      this.#interleaved.push(interleaved);
      const group = call === undefined || call.kind === "publish" ? undefined : grouper.add(call);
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
  isApplied(at: number): boolean {
    return this.#interleaved[at]?.isApplied === true || this.#byPosition[at]?.isApplied === true;
  }

  /** Applies the group that begins at this position, if any. */
  *apply(tx: Transaction, at: number): Steps<void> {
    // A dry run has no size limit of its own, and must not accept a command that cannot be finished.
    const bytesMax = tx.atFinish === undefined ? Infinity : this.#deps.shard.operationBytesMax;
    const sorted = this.#interleaved[at];
    if (sorted?.isNeeded && this.#interleaved[at - 1] !== sorted && this.#hasTopics(sorted, at))
      yield* sorted.apply(tx, bytesMax);
    const group = sorted?.isApplied === true ? undefined : this.#byPosition[at];
    if (group !== undefined && this.#byPosition[at - 1] !== group && this.#hasTopics(group, at))
      yield* group.apply(tx, this.#changes[at]?.kind === "run" ? bytesMax : Infinity);
  }

  /** A topic may have been deleted since it was routed or prepared. Only the meta shard creates one. */
  #hasTopics({ calls }: Group, from: number): boolean {
    const { model, links } = this.#deps;
    return calls.every(({ namespaceId, topic }, index) => {
      const id = model.catalog.find(topicRef(namespaceId, topic))?.id;
      const { topicId = id } = this.#changes[from + index] ?? {};
      return id === topicId && (id !== undefined || links.own === META_SHARD);
    });
  }
}

function needsResult({ mayFail, foreseen, expected, actor }: PreparedTopicChange): boolean {
  return (
    mayFail === true || foreseen !== undefined || expected !== undefined || actor !== undefined
  );
}
