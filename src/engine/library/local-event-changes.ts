/** Queues the event operations of one interactive transaction for its commit on this shard. */
import type { InteractiveTransaction } from "../../shard/interactive.ts";
import { AtomicEventChange } from "../events/atomic-event-change.ts";
import type { ReplacementDraftDependencies } from "../events/drafted-replacement.ts";
import { createTransactionEventsApi } from "../events/events-scope.ts";
import { mayJoinGroup } from "../events/publish-group.ts";
import { CancelGroup, singleCancelOf } from "./cancel-group.ts";
import type { SingleCancel } from "./cancel-group.ts";
import { applyDeferredEventOperation } from "./deferred-event-operation.ts";
import type { DeferredEventOperation } from "./deferred-event-operation.ts";
import { LocalPublishes } from "./local-publishes.ts";

export class LocalEventChanges {
  readonly #deps: ReplacementDraftDependencies;
  readonly #transaction: InteractiveTransaction;
  readonly #publishes: LocalPublishes;
  /** The group of the last operation, which the next one may join. */
  #cancels: CancelGroup | undefined;

  constructor(deps: ReplacementDraftDependencies, transaction: InteractiveTransaction) {
    this.#deps = deps;
    this.#transaction = transaction;
    this.#publishes = new LocalPublishes(deps, transaction);
  }

  add(namespaceId: number, change: DeferredEventOperation, heldBytes: number): void {
    const { model, clock } = this.#deps;
    const transaction = this.#transaction;
    const cancel = singleCancelOf(namespaceId, change);
    if (cancel !== undefined) return this.#addCancel(cancel, change, heldBytes);
    this.#cancels = undefined;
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
    if (change.kind !== "settle") this.beforeOtherPublish();
    transaction.atCommit((tx) => {
      applyDeferredEventOperation(createTransactionEventsApi(model, tx, namespaceId), change);
    }, heldBytes);
  }

  /** Keeps later publishes behind an operation that publishes events by itself. */
  beforeOtherPublish(): void {
    this.#cancels = undefined;
    this.#publishes.beforeOtherPublish();
  }

  #addCancel(cancel: SingleCancel, change: DeferredEventOperation, heldBytes: number): void {
    const transaction = this.#transaction;
    if (cancel.kind === "event") this.#publishes.endGroups();
    else this.#publishes.beforeOtherPublish();
    const open = this.#cancels;
    const group = open?.accepts(cancel) === true ? open : new CancelGroup(this.#deps, cancel);
    // Each call has a callback, which counts toward the transaction's size.
    transaction.atCommit(group === open ? () => {} : (tx) => group.apply(tx), heldBytes);
    if (group !== open) transaction.prepareCommit(group);
    group.calls.set(cancel.id, change);
    this.#cancels = group;
    transaction.onUndone(() => {
      this.#cancels = undefined;
      group.calls.delete(cancel.id);
    });
  }
}
