/** Queues the event operations of one interactive transaction for its commit on this shard. */
import type { InteractiveTransaction } from "../../shard/interactive.ts";
import { AtomicEventChange } from "../events/atomic-event-change.ts";
import type { ReplacementDraftDependencies } from "../events/drafted-replacement.ts";
import { createTransactionEventsApi } from "../events/events-scope.ts";
import { mayJoinGroup } from "../events/publish-group.ts";
import type { CallGroup, GroupedCall } from "./call-group.ts";
import { CallGrouper, groupedCallOf } from "./call-grouper.ts";
import { applyDeferredEventOperation } from "./deferred-event-operation.ts";
import type { DeferredEventOperation } from "./deferred-event-operation.ts";
import { LocalPublishes } from "./local-publishes.ts";

export class LocalEventChanges {
  readonly #deps: ReplacementDraftDependencies;
  readonly #transaction: InteractiveTransaction;
  readonly #publishes: LocalPublishes;
  readonly #groups: CallGrouper;

  constructor(deps: ReplacementDraftDependencies, transaction: InteractiveTransaction) {
    this.#deps = deps;
    this.#transaction = transaction;
    this.#publishes = new LocalPublishes(deps, transaction);
    this.#groups = new CallGrouper(deps);
  }

  add(namespaceId: number, change: DeferredEventOperation, heldBytes: number): void {
    const { model, clock } = this.#deps;
    const transaction = this.#transaction;
    const call = groupedCallOf(namespaceId, change);
    if (call !== undefined) return this.#addToGroup(call, heldBytes);
    if (change.kind === "publish") this.#groups.addOtherPublish(change.event);
    else this.#groups.close();
    if (change.kind === "publish" && mayJoinGroup(change.event)) {
      const { event, options } = change;
      return this.#publishes.add({ namespaceId, event, options, heldBytes });
    }
    this.#publishes.endGroups();
    if ("selector" in change) {
      const atomic = new AtomicEventChange(model, { ...change, namespaceId }, () => clock.now());
      transaction.atCommit((tx) => atomic.apply(tx), heldBytes);
      return transaction.prepareCommit(atomic);
    }
    if (change.kind === "batch") this.beforeOtherPublish();
    else if (change.kind !== "settle") this.#publishes.beforeOtherPublish();
    transaction.atCommit((tx) => {
      applyDeferredEventOperation(createTransactionEventsApi(model, tx, namespaceId), change);
    }, heldBytes);
  }

  /** Keeps later publishes behind an operation that publishes events by itself. */
  beforeOtherPublish(): void {
    this.#groups.addOtherPublish();
    this.#publishes.beforeOtherPublish();
  }

  #addToGroup(call: GroupedCall, heldBytes: number): void {
    const { namespaceId, operation } = call;
    const transaction = this.#transaction;
    if (operation.kind === "run") this.#publishes.beforeOtherPublish();
    else this.#publishes.endGroups();
    // This comes first, because it throws if the transaction is too large.
    transaction.atCommit((tx) => {
      if (group.calls[0] === call) group.apply(tx);
      if (group.isApplied) return;
      applyDeferredEventOperation(
        createTransactionEventsApi(this.#deps.model, tx, namespaceId),
        operation,
      );
    }, heldBytes);
    const group: CallGroup = this.#groups.add(call);
    if (group.calls.length === 1) transaction.prepareCommit(group);
    transaction.onUndone(() => {
      this.#groups.close();
      group.removeLast();
    });
  }
}
