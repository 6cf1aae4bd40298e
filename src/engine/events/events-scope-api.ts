/** The events interface inside transact(). */
import type {
  AnyEventInput,
  ChangedEvents,
  EventDelivery,
  EventSelector,
  NackOptions,
  PublishOptions,
  PublishReceipt,
} from "./events-api.ts";
import type { AckOptions, BatchInput } from "./results-api.ts";
import type { RunCommand, RunReply } from "../../models/events/run-data/run-requests.ts";

/** An event being processed by a consumer, or the id of its delivery. */
export type DeliveryRef = string | Pick<EventDelivery, "deliveryId">;

/** Events in a running transaction. */
export interface EventsScope {
  /** Publishes an event. The receipt reports a duplicate; a bad event throws INVALID_ARGUMENT. */
  publish(event: AnyEventInput, options?: PublishOptions): PublishReceipt;
  /** Publishes the events of a batch. Returns false, and does nothing, if the batch exists. */
  startBatch(batch: BatchInput): boolean;
  /** Like EventsApi.cancel(), but atomic. Throws TOO_LARGE if too many events are selected. */
  cancel(selector: EventSelector): number;
  /** Like cancel(), but returns the counts by previous state. */
  cancelEvents(selector: EventSelector): ChangedEvents;
  /** Like EventsApi.reschedule(), but atomic. */
  reschedule(selector: EventSelector, at: number): number;
  /** Like reschedule(), but returns the counts by previous state. */
  rescheduleEvents(selector: EventSelector, at: number): ChangedEvents;
  /**
   * Acknowledges the event only if the transaction commits, so the transaction's writes happen
   * exactly once. Throws NOT_FOUND if the consumer no longer holds the event; then nothing is
   * written.
   */
  ack(delivery: DeliveryRef, options?: AckOptions): void;
  /** Like EventDelivery.nack(), but takes effect only if the transaction commits. */
  nack(delivery: DeliveryRef, error?: string, options?: NackOptions): void;
  /** Like EventDelivery.postpone(), but takes effect only if the transaction commits. */
  postpone(delivery: DeliveryRef, delayMs: number): void;
  /** Changes a workflow run. This is a low-level operation: applications use `tx.workflows`. */
  changeRun(command: RunCommand): RunReply;
}
