/**
 * Sends the messages by which the end of an event affects other topics and batches. With one shard,
 * the sending operation handles a message immediately. A message for another shard is stored as a
 * row by that operation, and sharding/topics/transactions/outbox-sender.ts delivers it exactly once.
 */
import { encodeKeyU48 } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { topicRef } from "../messages/topic-ref.ts";
import type { TopicCatalog } from "../topics/catalog.ts";
import {
  encodeJsonRowValue,
  outboxPrefix,
  prefixUpperBound,
  eventOffsetFromKeySuffix,
} from "../topics/rows.ts";
import type { BatchRow, BatchChildOutcome } from "./batch-rows.ts";
import type { RunMessage } from "./run-message.ts";
import { areTopicsBeingPurged } from "./topic-purge.ts";

/**
 * A message about the batch `number`, sent to the shard that stores all batches (the meta shard).
 */
export type BatchOutboxMessage = { readonly number: number } & (
  | { readonly kind: "ended"; readonly index: number; readonly end: BatchChildOutcome }
  /** Stands for an "ended" message for each of these children. */
  | { readonly kind: "cancelled"; readonly indexes: readonly number[] }
  /**
   * Requests a check of the batch's unfinished children, which may have ended without a delivery.
   */
  | { readonly kind: "recheck" }
  /** The reply to a "probe" message: whether the batch's final (join) event is still known. */
  | { readonly kind: "probed"; readonly isKnown: boolean }
);

/** A message to the shard that holds a topic. */
export type TopicOutboxMessage = { readonly namespaceId: number; readonly topic: string } &
  /** The copy of a dead letter of the topic `source`: an Event message, in base64. */
  (
    | {
        readonly kind: "copy";
        readonly source: string;
        readonly id: string;
        readonly event: string;
      }
    /** Makes a batch's final (join) event due, now that all its child events have ended. */
    | { readonly kind: "release"; readonly id: string; readonly at: number }
    /**
     * Asks whether a batch's final (join) event is still known. If it is not, the batch is deleted.
     */
    | { readonly kind: "probe"; readonly id: string; readonly number: number }
    /** Restarts link-recheck.ts for a topic that has moved before it was done. */
    | { readonly kind: "recheckLinks" }
    | ({ readonly kind: "sweep" } & BatchChildrenCheckRequest)
  );

/**
 * A request to check those child events of a batch that have no recorded outcome yet. See
 * batch-maintenance.ts.
 */
export interface BatchChildrenCheckRequest extends Pick<BatchRow, "number" | "lastTopicId"> {
  readonly children: readonly (readonly [index: number, id: string])[];
  readonly cancels: boolean;
}

export type OutboxMessage = BatchOutboxMessage | TopicOutboxMessage | RunMessage;

export interface OutboxDependencies {
  readonly catalog: TopicCatalog;
  /** Returns whether this shard stores the batches: it is the meta shard, or the only shard. */
  readonly isMeta: () => boolean;
  readonly receive: (tx: Transaction, message: OutboxMessage) => void;
}

export class CrossShardOutbox {
  /** Called when a message was stored for later delivery. It is set only with several shards. */
  onAdded: (() => void) | undefined;
  readonly #deps: OutboxDependencies;
  #last: number | undefined;

  constructor(deps: OutboxDependencies) {
    this.#deps = deps;
  }

  send(tx: Transaction, message: OutboxMessage): void {
    if (this.#isDiscarded(tx, message)) return;
    if (this.#isLocal(tx, message)) return this.#deps.receive(tx, message);
    this.#last = (this.#last ?? eventOffsetFromKeySuffix(lastOutboxKey(tx) ?? encodeKeyU48(0))) + 1;
    tx.put(outboxPrefix + encodeKeyU48(this.#last), encodeJsonRowValue(message));
    return tx.onApplied(() => this.onAdded?.());
  }

  /** Returns whether send() would handle the message in the same operation. */
  isHandledAtOnce(view: ReadView, message: OutboxMessage): boolean {
    return !this.#isDiscarded(view, message) && this.#isLocal(view, message);
  }

  #isDiscarded(view: ReadView, message: OutboxMessage): boolean {
    const startsWork =
      message.kind === "release" || message.kind === "run" || message.kind === "copy";
    return startsWork && areTopicsBeingPurged(view, message.namespaceId);
  }

  #isLocal(view: ReadView, message: OutboxMessage): boolean {
    const { catalog, isMeta } = this.#deps;
    const ref = "topic" in message ? topicRef(message.namespaceId, message.topic) : undefined;
    const isHere = ref === undefined || catalog.find(ref)?.isWhole !== false;
    // Handle a local message immediately only on the meta shard. Other shards queue even messages
    // to their own topics, because a cross-shard transaction that is prepared but not yet committed
    // may be using the topic.
    return isHere && isMeta() && !this.#wouldOvertake(view, message);
  }

  /** The messages of runs keep their order, also if their target has just moved to this shard. */
  #wouldOvertake(view: ReadView, { kind }: OutboxMessage): boolean {
    return kind === "run" && this.onAdded !== undefined && lastOutboxKey(view) !== undefined;
  }
}

export function lastOutboxKey(view: ReadView): Key | undefined {
  const [row] = view.range(outboxPrefix, prefixUpperBound(outboxPrefix), {
    reverse: true,
    limit: 1,
  });
  return row?.[0];
}
