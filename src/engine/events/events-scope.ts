/**
 * Events inside a transaction: the operations of `tx.events` in db.transact().
 */
import { eventErrorNumber } from "../../models/events/messages/event-error.ts";
import type { EventsModel } from "../../models/events/events-model.ts";
import type { DeliveryOutcome } from "../../models/events/deliveries/delivery-outcome-writer.ts";
import { topicRef } from "../../models/events/messages/topic-ref.ts";
import type { WithTopicRef, TopicRef } from "../../models/events/messages/topic-ref.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { checkBatchEventCount } from "./batch-splitting.ts";
import { checkIdFormat } from "./batch-queries.ts";
import { checkDelay } from "./check-delay.ts";
import type { DeliveryRef, EventsScope } from "./events-scope-api.ts";
import { createCancelChange } from "./job-selector.ts";
import { publishInTransaction } from "./event-publishing.ts";
import { toChangedEventCounts, createRescheduleChange } from "./event-lookup-and-change.ts";
import type { ChangedEvents, AnyEventInput, EventSelector } from "./events-api.ts";
import { ackOutcome, nackOutcome } from "./nack-options.ts";
import { RUN_EVENT_TAG, runEventKinds } from "../../models/events/run-data/run-types.ts";
import { checkRunCommand } from "./run-request-shapes.ts";
import { withCallerTrace } from "./run-trace.ts";

/** Returns the event operations bound to a running transaction. */
export function createTransactionEventsApi(
  model: EventsModel,
  tx: Transaction,
  namespaceId: number,
): EventsScope {
  return scopeOf(model, tx, { namespaceId, check: (ref) => model.catalog.findWhole(ref) });
}

/**
 * Like createTransactionEventsApi(), for changes that were routed to this shard's partitions of a
 * topic.
 */
export function createShardTransactionEventsApi(
  model: EventsModel,
  tx: Transaction,
  namespaceId: number,
): EventsScope {
  return scopeOf(model, tx, { namespaceId, check: (ref) => model.catalog.findOpen(ref) });
}

function scopeOf(
  model: EventsModel,
  tx: Transaction,
  { namespaceId, check }: { readonly namespaceId: number; readonly check: (ref: TopicRef) => void },
): EventsScope {
  const settle = (delivery: DeliveryRef, outcome: DeliveryOutcome): void => {
    const id = typeof delivery === "string" ? delivery : delivery.deliveryId;
    const topic = model.responses.topicOf(id);
    if (topic !== undefined) check(topic.ref);
    model.responses.settleIn(tx, id, outcome);
  };
  const within = (selector: EventSelector): WithTopicRef<EventSelector> => {
    const topic = topicRef(namespaceId, selector.topic);
    check(topic);
    return { ...selector, topic };
  };
  const cancelEvents = (selector: EventSelector): ChangedEvents => {
    const change = createCancelChange(selector);
    return tx.savepoint(() =>
      toChangedEventCounts(model.changes.change(tx, within(selector), change)),
    );
  };
  const rescheduleEvents = (selector: EventSelector, at: number): ChangedEvents => {
    const change = createRescheduleChange(at, tx.now);
    return tx.savepoint(() =>
      toChangedEventCounts(model.changes.change(tx, within(selector), change)),
    );
  };
  return {
    publish: (event, options = {}) => {
      encodeAndCheckEvent(model, event, tx.now);
      const ref = topicRef(namespaceId, event.topic);
      check(ref);
      if (event.meta?.[RUN_EVENT_TAG] === runEventKinds.document) {
        const meta = model.runs.tagsOfDocumentEvent(tx, ref, event.id);
        if (meta !== undefined) encodeAndCheckEvent(model, { ...event, meta }, tx.now);
      }
      return tx.savepoint(() => publishInTransaction(tx, model, { options, namespaceId }));
    },
    startBatch: ({ id, children, join, onFailure }) => {
      checkIdFormat("Batch id", id);
      checkBatchEventCount(children.length);
      encodeAndCheckEvent(model, join, tx.now);
      const batch = { namespaceId, id, children, join, cancelsRest: onFailure === "cancel-rest" };
      return tx.savepoint(() => model.results.batches.start(tx, batch));
    },
    cancel: (selector) => cancelEvents(selector).changed,
    cancelEvents,
    reschedule: (selector, at) => rescheduleEvents(selector, at).changed,
    rescheduleEvents,
    ack: (delivery, options) => settle(delivery, ackOutcome(options)),
    nack: (delivery, error, options) => settle(delivery, nackOutcome(error, options)),
    postpone: (delivery, delayMs) => {
      checkDelay("Postpone delayMs", delayMs);
      settle(delivery, { ok: false, error: "", delayMs, isPostponed: true });
    },
    changeRun: (command) => {
      checkRunCommand(command);
      return tx.savepoint(() => model.runs.apply(tx, namespaceId, withCallerTrace(command)));
    },
  };
}

/**
 * Encodes the event into the model's list. Throws INVALID_ARGUMENT or TOO_LARGE if it cannot be
 * published. `now` is Unix ms.
 */
export function encodeAndCheckEvent(model: EventsModel, event: AnyEventInput, now: number): void {
  const { list } = model;
  list.encodeAll([event], now);
  if (list.error[0] !== eventErrorNumber.none) throw list.refusal(0, event);
}
