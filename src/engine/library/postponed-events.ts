/**
 * The pending events that a transaction moves to a time in the future. They keep their offsets, so
 * their reschedules commute with publishes (call-order.ts), unless they fire before the commit.
 */
import { tryOrUndefined } from "../../base/or-undefined.ts";
import { mapInSteps } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import { PendingEventSet } from "../../models/events/changes/pending-event-set.ts";
import type { EventLocation } from "../../models/events/dedup/find-event.ts";
import { topicRef } from "../../models/events/messages/topic-ref.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { CallGroupDependencies, GroupedCall } from "./call-group.ts";

export class PostponedEvents {
  readonly #deps: CallGroupDependencies;
  readonly #events: EventLocation[] = [];
  #earliestAt = Infinity;

  constructor(deps: CallGroupDependencies) {
    this.#deps = deps;
  }

  /** Returns false unless the reschedule postpones the only event with each of its ids. */
  add({ namespaceId, topic: name, ids, operation }: GroupedCall): boolean {
    const { model, clock } = this.#deps;
    if (operation.kind !== "reschedule" || !(operation.at > clock.now())) return false;
    const topic = tryOrUndefined(() => model.catalog.find(topicRef(namespaceId, name)));
    const events = ids.map((id) => topic && model.changes.findOnlyPending(topic, id));
    if (!events.every((event) => event !== undefined)) return false;
    this.#events.push(...events);
    this.#earliestAt = Math.min(this.#earliestAt, operation.at);
    return true;
  }

  *areUnchanged(tx: Transaction): Steps<boolean> {
    if (this.#earliestAt <= Math.max(tx.now, this.#deps.clock.now())) return false;
    const pending = new PendingEventSet(tx);
    return !(yield* mapInSteps(this.#events, (event) => pending.add(event))).includes(false);
  }
}
