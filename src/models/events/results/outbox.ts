/**
 * Sends the messages by which the end of an event affects other topics and batches. The sending
 * operation handles a message for its own shard immediately. It stores any other as a row, and
 * sharding/topics/transactions/outbox-sender.ts delivers that exactly once.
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
import { batchRowKeys, namespaceIdOfBatchTable, tableOfBatch } from "./batch-rows.ts";
import type { BatchAddress, BatchRow, BatchChildOutcome } from "./batch-rows.ts";
import type { RunMessage } from "./run-message.ts";
import { areTopicsBeingPurged } from "./topic-purge.ts";

/** A message to the shard of a batch. Release 0.2.0 omits the namespace of its shared batches. */
export type BatchOutboxMessage = BatchAddress &
  (
    | ({ readonly kind: "ended"; readonly index: number; readonly end: BatchChildOutcome } & Pick<
        BatchRow,
        "isPurged"
      >)
    /** Stands for an "ended" message for each of these children. */
    | { readonly kind: "cancelled"; readonly indexes: readonly number[] }
    /**
     * Requests a check of the batch's unfinished children, which may have ended without a delivery.
     */
    | ({ readonly kind: "recheck" } & Pick<BatchRow, "lastTopicId">)
    | ({ readonly kind: "probed" } & JoinProbeReply)
  );

/** The reply to a "probe" message: whether the batch's final (join) event is still known. */
export interface JoinProbeReply {
  readonly isKnown: boolean;
  readonly retentionMs?: number | undefined;
}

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
export interface BatchChildrenCheckRequest extends BatchAddress, Pick<BatchRow, "lastTopicId"> {
  readonly children: readonly (readonly [index: number, id: string])[];
  readonly cancels: boolean;
}

export type OutboxMessage = BatchOutboxMessage | TopicOutboxMessage | RunMessage;

export interface OutboxDependencies {
  readonly catalog: TopicCatalog;
  /** Returns whether this is the meta shard, or the only shard. */
  readonly isMeta: () => boolean;
  readonly isOnlyShard: () => boolean;
  readonly receive: (tx: Transaction, message: OutboxMessage) => void;
}

/** The state of a shard that is linked to others. */
export interface LinkedShardState {
  hasBatchesOf(namespaceId: number): boolean;
  /** Returns whether a transaction is being committed on the topic. */
  isTopicLocked(topicId: number): boolean;
}

export class CrossShardOutbox {
  linked: LinkedShardState | undefined;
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
    return this.queue(tx, message);
  }

  /** Leaves the message to a later operation, even if it is for this shard, which must be linked. */
  queue(tx: Transaction, message: OutboxMessage): void {
    this.#last = (this.#last ?? eventOffsetFromKeySuffix(lastOutboxKey(tx) ?? encodeKeyU48(0))) + 1;
    tx.put(outboxPrefix + encodeKeyU48(this.#last), encodeJsonRowValue(message));
    return tx.onApplied(() => this.onAdded?.());
  }

  /** Returns whether send() would handle the message in the same operation. */
  isHandledAtOnce(view: ReadView, message: OutboxMessage): boolean {
    return !this.#isDiscarded(view, message) && this.#isLocal(view, message);
  }

  /** Returns whether this shard may change a table of batches now. */
  ownsTable(table: Key): boolean {
    const namespaceId = namespaceIdOfBatchTable(table);
    if (namespaceId === undefined) return this.#deps.isMeta();
    return this.linked?.hasBatchesOf(namespaceId) ?? this.#deps.isOnlyShard();
  }

  #isDiscarded(view: ReadView, message: OutboxMessage): boolean {
    const startsWork =
      message.kind === "release" || message.kind === "run" || message.kind === "copy";
    return startsWork && areTopicsBeingPurged(view, message.namespaceId);
  }

  #isLocal(view: ReadView, message: OutboxMessage): boolean {
    const { catalog, isMeta } = this.#deps;
    if (!("topic" in message)) {
      // A missing batch may be in a prepared transaction. The meta shard never prepares.
      const isStored = isMeta() || view.get(batchRowKeys.batch(message)) !== undefined;
      return isStored && this.ownsTable(tableOfBatch(message));
    }
    const topic = catalog.find(topicRef(message.namespaceId, message.topic));
    if (isMeta()) return topic?.isWhole !== false && !this.#wouldOvertake(view, message);
    // The messages of runs are drafted before their operation, when its locks are not known yet.
    if (message.kind === "run" || topic?.isWhole !== true) return false;
    return this.linked?.isTopicLocked(topic.id) === false;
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
