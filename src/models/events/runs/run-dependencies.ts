/** What workflow runs need from the events model. */
import type { Steps } from "../../../base/steps.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { EventFields } from "../messages/event-encoder.ts";
import type { DecodedEvent } from "../messages/stored-event.ts";
import type { BatchChildOutcome } from "../results/batch-rows.ts";
import type { LinkedEvent } from "../results/linked-event.ts";
import type { EventIdentity } from "../run-data/run-types.ts";
import type { Topic } from "../topics/topic.ts";
import type { RunMessage } from "../results/run-message.ts";

export type EventPosition = Pick<DecodedEvent, "partition" | "offset">;

export type RunDeliveryOutcome =
  | { readonly result?: string | undefined }
  | { readonly error: string; readonly stack?: string | undefined };

/** The newest event with an id. It has an `end` if it has finished. */
export interface FoundEvent {
  readonly position: EventPosition;
  readonly end: BatchChildOutcome | undefined;
  read(): DecodedEvent;
  identity(): EventIdentity | undefined;
  wasDebounced(): boolean;
}

/** Operations on events. They do not notify runs, batches or waiting steps. */
export interface RunEvents {
  /** Throws unless the event could be published. */
  check(event: EventFields): void;
  /** Publishes an event. Quotas refuse only `isNewWork`. */
  publish(tx: Transaction, topic: Topic, event: EventFields & { isNewWork?: boolean }): void;
  /** Publishes events whose ids are unused. Quotas refuse them only if one `isNewWork`. */
  publishAll(
    tx: Transaction,
    topic: Topic,
    events: Iterable<EventFields & { isNewWork?: boolean }>,
  ): Steps<void>;
  /** Cancels the unfinished events with this id. */
  cancel(tx: Transaction, topic: Topic, id: string): void;
  /** Like cancel() and publish(), but the new event keeps the last progress report. */
  replace(tx: Transaction, topic: Topic, event: EventFields): void;
  /** Acknowledges a delivery or makes a dead letter. Returns false if it is not in progress. */
  settle(tx: Transaction, deliveryId: string, outcome: RunDeliveryOutcome): boolean;
  /** Returns the event of a delivery that is in progress. */
  delivered(topic: Topic, deliveryId: string): DecodedEvent | undefined;
  /** Defined while a worker that has lost an event with this id, such as to a seek, is still busy with it. */
  msSinceLost(topic: Topic, id: string): number | undefined;
  /** Whether publishing an event with this id would be a duplicate. */
  isIdKnown(view: ReadView, topic: Topic, id: string): boolean;
  find(view: ReadView, topic: Topic, id: string): FoundEvent | undefined;
  /** These work like find() and cancel(), but spare other events with the id. */
  findLinked(view: ReadView, event: LinkedEvent): FoundEvent | undefined;
  cancelLinked(tx: Transaction, event: LinkedEvent): void;
  /** Cancels the debounced event that waits for this one, if there is one. */
  cancelSuccessor(tx: Transaction, event: LinkedEvent): void;
  purgeDeadLetter(tx: Transaction, topic: Topic, position: EventPosition): void;
  wakeReaders(tx: Transaction, topic: Topic, position: EventPosition): void;
}

export interface RunDependencies {
  readonly clock: { now(): number };
  readonly events: RunEvents;
  send(tx: Transaction, message: RunMessage): void;
  /** Reports the end of a run or job to the batch or step that waits for it. */
  reportEnd(tx: Transaction, event: { topicId: number; id: string }, end: BatchChildOutcome): void;
  wakeAt(topic: Topic, at: number): void;
}
