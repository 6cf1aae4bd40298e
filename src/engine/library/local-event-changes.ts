/** Queues the event operations of one interactive transaction for its commit on this shard. */
import { asOneStep } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import type { EncodedBatch } from "../../models/events/results/batches.ts";
import type { TopicName } from "../../models/events/topic-holds.ts";
import type { InteractiveTransaction } from "../../shard/interactive.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { AtomicEventChange } from "../events/atomic-event-change.ts";
import type { ReplacementDraftDependencies } from "../events/drafted-replacement.ts";
import { createTransactionEventsApi } from "../events/events-scope.ts";
import type { CallGroup, CallGroupDependencies, GroupedCall } from "./call-group.ts";
import { CallGrouper } from "./call-grouper.ts";
import { sortableCallOf } from "./call-order.ts";
import type { SortableCall } from "./call-order.ts";
import {
  applyDeferredEventOperation,
  isRunCheck,
  topicsNamedBy,
} from "./deferred-event-operation.ts";
import type { DeferredEventOperation } from "./deferred-event-operation.ts";
import { InterleavedCalls } from "./interleaved-calls.ts";
import { LocalPublishes } from "./local-publishes.ts";
import { SlicedCalls } from "./sliced-calls.ts";
import type { SlicedCall } from "./sliced-calls.ts";

export class LocalEventChanges {
  readonly #deps: ReplacementDraftDependencies;
  readonly #transaction: InteractiveTransaction;
  readonly #publishes: LocalPublishes;
  readonly #groups: CallGrouper;
  /** The checks of runs, which precede all changes. */
  readonly #checks: ((tx: Transaction) => void)[] = [];
  #interleaved: InterleavedCalls | undefined;
  readonly #topics: TopicName[] = [];
  readonly #sliced: SlicedCalls<unknown>;

  constructor(
    deps: ReplacementDraftDependencies & CallGroupDependencies,
    transaction: InteractiveTransaction,
  ) {
    this.#deps = deps;
    this.#transaction = transaction;
    this.#publishes = new LocalPublishes(deps, transaction, this.#atCommit);
    this.#sliced = new SlicedCalls({ ...deps, transaction, topics: () => this.#topics });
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
    for (const name of topicsNamedBy(change)) this.#topics.push([namespaceId, name]);
    const call = sortableCallOf(namespaceId, change);
    if (call !== undefined) return this.#addSortable(call, heldBytes);
    this.#endGroups();
    if (change.kind === "publish") this.#groups.addOtherPublish(change.event);
    if ("selector" in change) {
      const atomic = new AtomicEventChange(model, { ...change, namespaceId }, () => clock.now());
      this.#atCommit((tx) => atomic.steps(tx), heldBytes);
      return transaction.prepareCommit(atomic);
    }
    const apply = (tx: Transaction): void => {
      applyDeferredEventOperation(createTransactionEventsApi(model, tx, namespaceId), change);
    };
    if (change.kind === "settle")
      return this.#atCommit((tx) => asOneStep(() => apply(tx)), heldBytes, change.deliveryId);
    if (change.kind === "batch") this.#groups.addOtherPublish();
    this.#publishes.beforeOtherPublish();
    return this.#atCommit((tx) => asOneStep(() => apply(tx)), heldBytes);
  }

  addLargeBatch(batch: EncodedBatch, heldBytes: number): void {
    const { batches } = this.#deps.model.results;
    for (const { topic } of [batch.join, ...batch.reserved])
      this.#topics.push([batch.namespaceId, topic]);
    this.#endGroups();
    this.#groups.addOtherPublish();
    this.#publishes.beforeOtherPublish();
    this.#atCommit((tx) => asOneStep(() => void batches.start(tx, batch)), heldBytes);
  }

  readonly #atCommit = (
    call: SlicedCall<unknown>,
    heldBytes: number,
    deliveryId?: string,
  ): void => {
    const transaction = this.#transaction;
    const sliced = this.#sliced;
    const at = sliced.length;
    transaction.atCommit((tx) => sliced.apply(tx, at), heldBytes);
    sliced.add(call, deliveryId);
    transaction.onUndone(() => sliced.removeLast());
  };

  /** No group may reach beyond its InterleavedCalls, which applies either all of its calls or none. */
  #endGroups(): void {
    this.#groups.close();
    if (this.#interleaved?.isNeeded === true) this.#publishes.beforeOtherPublish();
    else this.#publishes.endGroups();
    this.#interleaved = undefined;
  }

  #addSortable(call: SortableCall, heldBytes: number): void {
    const interleaved = (this.#interleaved ??= new InterleavedCalls(this.#deps, this.#groups));
    const applySorted = (tx: Transaction) => applyWithOthers(tx, interleaved, call);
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

  #addToGroup(call: GroupedCall, heldBytes: number, applySorted: SlicedCall<boolean>): void {
    const { operation } = call;
    const transaction = this.#transaction;
    if (operation.kind === "run") this.#publishes.beforeOtherPublish();
    else this.#publishes.endGroups();
    // This comes first, because it throws if the transaction is too large.
    this.#atCommit((tx) => this.#applyCall(tx, call, { group, applySorted }), heldBytes);
    const group: CallGroup = this.#groups.add(call);
    if (group.calls.length === 1) transaction.prepareCommit(group);
    transaction.onUndone(() => group.removeLast());
  }

  *#applyCall(
    tx: Transaction,
    call: GroupedCall,
    { group, applySorted }: { group: CallGroup; applySorted: SlicedCall<boolean> },
  ): Steps<void> {
    if ((yield* applySorted(tx)) || (yield* applyWithOthers(tx, group, call))) return;
    const events = createTransactionEventsApi(this.#deps.model, tx, call.namespaceId);
    applyDeferredEventOperation(events, call.operation);
  }
}

/** Applies the group at its first call. Returns whether the call is applied. */
function* applyWithOthers(
  tx: Transaction,
  group: CallGroup | InterleavedCalls,
  call: SortableCall,
): Steps<boolean> {
  if (group.calls[0] === call) yield* group.apply(tx);
  return group.isApplied;
}
