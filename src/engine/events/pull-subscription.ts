/**
 * Abstracts where a consumer's events come from: the embedded database or a server. Subscription
 * loops and workers are built on this interface, so they behave the same in both cases.
 */
import type { EventDelivery, Subscription } from "./events-api.ts";

/** An event being processed by a handler. */
export interface InProgressDelivery extends EventDelivery {
  /** True once the handler has acknowledged, rejected or postponed the event. */
  readonly isAnswered: boolean;
  /** For the join of a batch, the number that distinguishes the batch from later ones with its id. */
  readonly batchNumber?: number | undefined;
  /** Keeps the delivery from timing out until the returned function is called. */
  hold(): () => void;
  /** Aborts the event's `signal`. */
  abort(reason: Error): void;
}

export interface PullSubscription extends Subscription {
  /** Waits for the next event and marks it as in progress. Resolves to undefined after close(). */
  take(): Promise<InProgressDelivery | undefined>;
  /**
   * Returns a buffered event, if any, without waiting. The calling handler has just finished
   * `before`.
   */
  takeAfter(before: InProgressDelivery): InProgressDelivery | undefined;
  /** Hands out no more events. It is much cheaper than close(), which must still follow. */
  stopTaking?(): void;
  /**
   * Ends the subscription. Events that were neither acknowledged nor rejected fail with `error`.
   */
  abandon(error: string): Promise<void>;
}

/**
 * The error recorded for an event whose consumer loop exited without acknowledging or rejecting it.
 */
export const consumerLeftMessage = "Consumer left without an answer";

/**
 * Yields events until the source is closed. Leaving the loop fails any events that were neither
 * acknowledged nor rejected.
 */
export async function* iterateEvents(
  source: PullSubscription,
): AsyncGenerator<EventDelivery, void> {
  try {
    for (;;) {
      let event = await source.take();
      if (event === undefined) return;
      yield event;
      // The variable would keep the payload's buffer in memory until the next event arrives.
      event = undefined;
    }
  } finally {
    await source.abandon(consumerLeftMessage);
  }
}
