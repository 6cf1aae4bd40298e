/** Queues the event operations of one interactive transaction for its commit on this shard. */
import type { InteractiveTransaction } from "../../shard/interactive.ts";
import { AtomicEventChange } from "../events/atomic-event-change.ts";
import { createTransactionEventsApi } from "../events/events-scope.ts";
import { applyDeferredEventOperation } from "./deferred-event-operation.ts";
import type { DeferredEventOperation } from "./deferred-event-operation.ts";
import { isPlainPublish, PublishGroup } from "./publish-group.ts";
import type { PublishGroupDependencies } from "./publish-group.ts";

const noWrite = (): void => {};

export class LocalEventChanges {
  readonly #deps: PublishGroupDependencies;
  readonly #transaction: InteractiveTransaction;
  /** The publishes that the next one may join. */
  #group: PublishGroup | undefined;
  /**
   * A prepared event's delay starts just before the commit. So it must not follow an event that is
   * not prepared, which would then be due after it.
   */
  #mayPrepareGroups = true;

  constructor(deps: PublishGroupDependencies, transaction: InteractiveTransaction) {
    this.#deps = deps;
    this.#transaction = transaction;
  }

  add(namespaceId: number, change: DeferredEventOperation, heldBytes: number): void {
    const { model, now } = this.#deps;
    const transaction = this.#transaction;
    if (change.kind === "publish" && isPlainPublish(change.event, change.options))
      return this.#groupFor(namespaceId, heldBytes).add(change.event, heldBytes);
    if ("selector" in change) {
      this.#endGroup();
      const atomic = new AtomicEventChange(model, { ...change, namespaceId }, now);
      transaction.atCommit((tx) => atomic.apply(tx), heldBytes);
      return transaction.prepareCommit(atomic);
    }
    if (change.kind === "settle") this.#endGroup();
    else this.beforeOtherPublish();
    transaction.atCommit((tx) => {
      applyDeferredEventOperation(createTransactionEventsApi(model, tx, namespaceId), change);
    }, heldBytes);
  }

  /** Keeps later publishes behind an operation that publishes events by itself. */
  beforeOtherPublish(): void {
    this.#endGroup();
    this.#mayPrepareGroups = false;
  }

  #groupFor(namespaceId: number, heldBytes: number): PublishGroup {
    const transaction = this.#transaction;
    if (this.#group?.accepts(namespaceId) === true) {
      // The event still counts toward the transaction's size.
      transaction.atCommit(noWrite, heldBytes);
      return this.#group;
    }
    this.#endGroup();
    const group = new PublishGroup(this.#deps, namespaceId);
    transaction.atCommit((tx) => group.apply(tx), heldBytes);
    if (this.#mayPrepareGroups) transaction.prepareCommit(group);
    return (this.#group = group);
  }

  #endGroup(): void {
    if (this.#group?.isNeeded === false) this.#mayPrepareGroups = false;
    this.#group = undefined;
  }
}
