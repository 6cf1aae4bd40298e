/**
 * Where the events of a consumer come from: the database in this process, or a server. The loop and
 * the worker are built on it, so that both behave alike in both places.
 */
import type { EventDelivery, Subscription } from "./events-api.ts";

/** An event being processed by a handler. */
export interface TakenEvent extends EventDelivery {
  /** Its handler acknowledged, rejected or postponed it. */
  readonly isAnswered: boolean;
  /** Keeps the event for its handler, however long that takes; the result ends it. */
  hold(): () => void;
  /** Aborts its signal. */
  abort(reason: Error): void;
}

export interface EventSource extends Subscription {
  /** The next event, which is in work from now on; undefined after close(). */
  take(): Promise<TakenEvent | undefined>;
  /** The same for the handler that is done with `before`, if there is one at hand. */
  takeAfter(before: TakenEvent): TakenEvent | undefined;
  /** Ends a loop: its unanswered events have failed. */
  abandon(error: string): Promise<void>;
}

/** The error of an event that a loop left without an answer. */
export const leftError = "Consumer left without an answer";

/** Event after event, until the source is closed. Leaving the loop abandons what it left open. */
export async function* eventsOf(source: EventSource): AsyncGenerator<EventDelivery, void> {
  try {
    for (;;) {
      const event = await source.take();
      if (event === undefined) return;
      yield event;
    }
  } finally {
    await source.abandon(leftError);
  }
}
