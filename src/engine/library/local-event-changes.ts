/** Queues the event operations of one interactive transaction for its commit on this shard. */
import type { InteractiveTransaction } from "../../shard/interactive.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { AtomicEventChange } from "../events/atomic-event-change.ts";
import type { ReplacementDraftDependencies } from "../events/drafted-replacement.ts";
import { createTransactionEventsApi } from "../events/events-scope.ts";
import type { CallGroup, GroupedCall } from "./call-group.ts";
import { CallGrouper } from "./call-grouper.ts";
import { sortableCallOf } from "./call-order.ts";
import type { SortableCall } from "./call-order.ts";
import { applyDeferredEventOperation, isRunCheck } from "./deferred-event-operation.ts";
import type { DeferredEventOperation } from "./deferred-event-operation.ts";
import { InterleavedCalls } from "./interleaved-calls.ts";
import { LocalPublishes } from "./local-publishes.ts";

export class LocalEventChanges {
  readonly #deps: ReplacementDraftDependencies;
  readonly #transaction: InteractiveTransaction;
  readonly #publishes: LocalPublishes;
  readonly #groups: CallGrouper;
  /** The checks of runs, which precede all changes. */
  readonly #checks: ((tx: Transaction) => void)[] = [];
  #interleaved: InterleavedCalls | undefined;

  constructor(deps: ReplacementDraftDependencies, transaction: InteractiveTransaction) {
    this.#deps = deps;
    this.#transaction = transaction;
    this.#publishes = new LocalPublishes(deps, transaction);
    this.#groups = new CallGrouper(deps);
    transaction.atCommit((tx) => {
      for (const check of this.#checks) check(tx);
    }, 0);
  }

  add(namespaceId: number, change: DeferredEventOperation, heldBytes: number): void {
    const { model, clock } = this.#deps;
    const transaction = this.#transaction;
    if (change.kind === "run") model.runs.reserved.note(transaction, namespaceId, change.command);
    if (isRunCheck(change)) {
      transaction.atCommit(() => {}, heldBytes);
      return void this.#checks.push((tx) => model.runs.apply(tx, namespaceId, change.command));
    }
    const call = sortableCallOf(namespaceId, change);
    if (call !== undefined) return this.#addSortable(call, heldBytes);
    this.#endGroups();
    if (change.kind === "publish") this.#groups.addOtherPublish(change.event);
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
    this.#endGroups();
    this.#groups.addOtherPublish();
    this.#publishes.beforeOtherPublish();
  }

  /** No group may reach beyond its InterleavedCalls, which applies either all of its calls or none. */
  #endGroups(): void {
    this.#groups.close();
    if (this.#interleaved?.isNeeded === true) this.#publishes.beforeOtherPublish();
    else this.#publishes.endGroups();
    this.#interleaved = undefined;
  }

  #addSortable(call: SortableCall, heldBytes: number): void {
    const interleaved = (this.#interleaved ??= new InterleavedCalls(this.#deps, this.#groups));
    const applySorted = (tx: Transaction): boolean => {
      if (interleaved.calls[0] === call) interleaved.apply(tx);
      return interleaved.isApplied;
    };
    if (call.kind === "publish") {
      const { event, options } = call.operation;
      this.#groups.addOtherPublish(event);
      this.#publishes.add(
        { namespaceId: call.namespaceId, event, options, heldBytes },
        applySorted,
      );
    } else this.#addToGroup(call, heldBytes, applySorted);
    interleaved.add(call);
    if (interleaved.calls.length === 1) this.#transaction.prepareCommit(interleaved);
    this.#transaction.onUndone(() => {
      this.#endGroups();
      interleaved.calls.pop();
    });
  }

  #addToGroup(
    call: GroupedCall,
    heldBytes: number,
    applySorted: (tx: Transaction) => boolean,
  ): void {
    const { namespaceId, operation } = call;
    const transaction = this.#transaction;
    if (operation.kind === "run") this.#publishes.beforeOtherPublish();
    else this.#publishes.endGroups();
    // This comes first, because it throws if the transaction is too large.
    transaction.atCommit((tx) => {
      if (applySorted(tx)) return;
      if (group.calls[0] === call) group.apply(tx);
      if (group.isApplied) return;
      applyDeferredEventOperation(
        createTransactionEventsApi(this.#deps.model, tx, namespaceId),
        operation,
      );
    }, heldBytes);
    const group: CallGroup = this.#groups.add(call);
    if (group.calls.length === 1) transaction.prepareCommit(group);
    transaction.onUndone(() => group.removeLast());
  }
}
