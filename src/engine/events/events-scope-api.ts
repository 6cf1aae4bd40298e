/** The events interface inside transact(). */
import type { AnyEventInput, ChangedEvents, EventDelivery, EventSelector } from "./events-api.ts";
import type { NackOptions, PublishOptions, PublishReceipt } from "./events-api.ts";

/** An event being processed by a consumer, or the id of its delivery. */
export type DeliveryRef = string | Pick<EventDelivery, "deliveryId">;

/** Events in a running transaction. */
export interface EventsScope {
  /** Throws INVALID_ARGUMENT for a bad event. A duplicate is reported in the receipt. */
  publish(event: AnyEventInput, options?: PublishOptions): PublishReceipt;
  /** EventsApi.cancel() in one operation: TOO_LARGE if these are too many events for that. */
  cancel(selector: EventSelector): number;
  cancelEvents(selector: EventSelector): ChangedEvents;
  /** EventsApi.reschedule() in one operation. */
  reschedule(selector: EventSelector, at: number): number;
  rescheduleEvents(selector: EventSelector, at: number): ChangedEvents;
  /**
   * Acknowledges the event if the transaction succeeds, and only then: so the transaction's writes
   * happen exactly once. NOT_FOUND when the consumer no longer has the event; then nothing is
   * written.
   */
  ack(delivery: DeliveryRef): void;
  /** EventDelivery.nack(), likewise. */
  nack(delivery: DeliveryRef, error?: string, options?: NackOptions): void;
  /** EventDelivery.postpone(), likewise. */
  postpone(delivery: DeliveryRef, delayMs: number): void;
}
