/**
 * Sends the messages by which the end of an event affects other topics and batches. The sending
 * operation handles a message for its own shard immediately. It stores any other as a row, and
 * sharding/topics/transactions/outbox-sender.ts delivers that exactly once.
 *
 * Work that would make an operation long is stored too: the messages of a draft, and those of a
 * cancellation with many descendants. They form the backlog (outbox-rows.ts). With one shard,
 * local-outbox-sender.ts delivers them.
 */
import { encodeKeyU48 } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { topicRef } from "../messages/topic-ref.ts";
import type { TopicCatalog } from "../topics/catalog.ts";
import { encodeJsonRowValue, decodeJsonRowValue } from "../topics/rows.ts";
import { batchRowKeys, namespaceIdOfBatchTable, tableOfBatch } from "./batch-rows.ts";
import type { BatchAddress, BatchRow, BatchChildOutcome } from "./batch-rows.ts";
import { LocalOutboxSender } from "./local-outbox-sender.ts";
import type { LocalOutboxSenderDependencies } from "./local-outbox-sender.ts";
import { OutboxOrder } from "./outbox-order.ts";
import {
  backlogPrefixOf,
  hasMessagesUpTo,
  lastBacklogNumber,
  lastOutboxKey,
  lastQueueNumber,
  queueKey,
} from "./outbox-rows.ts";
import { isCancellation, linkAddedBy } from "./run-message.ts";
import type { RunMessage } from "./run-message.ts";
import { areTopicsBeingPurged } from "./topic-purge.ts";

/** An operation cancels this many children and further descendants, and stores the other messages. */
export const CANCELS_PER_OPERATION = 32;
/** Behind a queue of this length, a cancellation joins the backlog. */
const LONG_QUEUE_MESSAGES = 128;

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

export interface JoinRelease {
  readonly id: string;
  readonly at: number;
  /** The number of the batch. Earlier releases omit it. */
  readonly number?: number;
}

/** The reply to a "probe" message: whether the batch's final (join) event is still known. */
export interface JoinProbeReply {
  readonly isKnown: boolean;
  readonly retentionMs?: number | undefined;
}

/** A message to the shard that holds a topic. */
export type TopicOutboxMessage = { readonly namespaceId: number; readonly topic: string } &
  /** An Event message, in base64: a dead letter of the topic `source`, or an alert if that is "". */
  (
    | {
        readonly kind: "copy";
        readonly source: string;
        readonly id: string;
        readonly event: string;
      }
    /** Makes a batch's final (join) event due, now that all its child events have ended. */
    | ({ readonly kind: "release" } & JoinRelease)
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

export interface OutboxDependencies extends Omit<
  LocalOutboxSenderDependencies,
  "isResponsible" | "deliver"
> {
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
  whenTopicFree(topicId: number): Promise<void>;
}

export class CrossShardOutbox {
  linked: LinkedShardState | undefined;
  /** Called when a message was stored for later delivery. It is set only with several shards. */
  onAdded: (() => void) | undefined;
  readonly #deps: OutboxDependencies;
  readonly #local: LocalOutboxSender;
  readonly #order = new OutboxOrder();
  #lastInQueue: number | undefined;
  #lastInBacklog = 0;
  /** The number of children that the running operation has cancelled. */
  #cancels = 0;

  constructor(deps: OutboxDependencies) {
    this.#deps = deps;
    this.#local = new LocalOutboxSender({
      ...deps,
      isResponsible: () => this.onAdded === undefined && deps.isOnlyShard(),
      deliver: (tx, row) => this.#deliver(tx, decodeJsonRowValue(row)),
    });
  }

  /** Resumes the delivery after a start, or after writes were lost. */
  load(view: ReadView): void {
    if (lastOutboxKey(view) === undefined) return;
    this.#order.addUnknown(lastQueueNumber(view));
    this.#local.mayHaveMessages = true;
    this.#deps.alarm.set(this.#local, 0);
  }

  send(tx: Transaction, message: OutboxMessage): void {
    if (this.#isDiscarded(tx, message)) return;
    const isLocal = this.#isLocal(tx, message);
    if (isLocal && this.linked !== undefined) tx.dependOn?.(() => this.#isUnlocked(message));
    if (isLocal && this.#fitsOperation(tx, message)) return this.#deps.receive(tx, message);
    if (message.kind === "run" && (isLocal || this.#belongsInBacklog(tx, message)))
      this.#addToBacklog(tx, tx, message);
    else this.#addToQueue(tx, message);
    return this.deliverAfter(tx);
  }

  /** Leaves the message to a later operation, even if it is for this shard. */
  queue(tx: Transaction, message: BatchOutboxMessage | TopicOutboxMessage): void {
    this.#addToQueue(tx, message);
    this.deliverAfter(tx);
  }

  /**
   * Stores a message in a draft. It may then precede those that are sent during the draft, which
   * come from other runs, because a change of its run drops its part.
   */
  write(draft: Pick<Transaction, "put">, message: OutboxMessage): void {
    if (message.kind === "run") this.#addToBacklog(draft, this.#deps.shard.tip, message);
    else this.#addToQueue(draft, message);
  }

  /** Must be called in the operation that stores the rows of write(), before it sends anything. */
  deliverAfter(tx: Transaction): void {
    this.#noteMessages();
    // The sender may find the outbox empty while the operation is paused.
    tx.onUndone(() => {}, this.#noteMessages);
    tx.onApplied(this.onAdded ?? this.#wakeLocal);
  }

  /** Delivers the current messages of a database with one shard. */
  flush(): Promise<void> {
    return this.#local.flush();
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

  readonly #noteMessages = (): void => void (this.#local.mayHaveMessages = true);
  readonly #wakeLocal = (): void => this.#deps.alarm.set(this.#local, 0);

  #addToQueue(rows: Pick<Transaction, "put">, message: OutboxMessage): void {
    this.#lastInQueue ??= lastQueueNumber(this.#deps.shard.tip);
    rows.put(queueKey(++this.#lastInQueue), encodeJsonRowValue(message));
    if (message.kind === "run") this.#order.add(message, this.#lastInQueue);
  }

  #addToBacklog(rows: Pick<Transaction, "put">, view: ReadView, message: RunMessage): void {
    this.#lastInBacklog = Math.max(this.#lastInBacklog, lastBacklogNumber(view, message)) + 1;
    const key = backlogPrefixOf(message) + encodeKeyU48(this.#lastInBacklog);
    rows.put(key, encodeJsonRowValue(message));
  }

  /** A large cancel without a draft arrives as many small operations. */
  #belongsInBacklog(view: ReadView, message: RunMessage): boolean {
    if (lastBacklogNumber(view, message) > 0) return true;
    const earlier = (this.#lastInQueue ?? 0) - LONG_QUEUE_MESSAGES;
    return (
      earlier > 0 && isCancellation(message.action) && hasMessagesUpTo(view, queueKey(earlier))
    );
  }

  #deliver(tx: Transaction, message: OutboxMessage): void {
    const { catalog, receive } = this.#deps;
    if (this.#isDiscarded(tx, message)) return;
    if (message.kind === "run") {
      // A start whose parent is gone could create a topic in a namespace that was purged since.
      const parent = linkAddedBy(message.action);
      if (parent && !catalog.find(topicRef(message.namespaceId, parent.topic))) return;
    }
    receive(tx, message);
  }

  #fitsOperation(tx: Transaction, message: OutboxMessage): boolean {
    const kind = message.kind === "run" ? message.action.kind : undefined;
    if (kind !== "cancelChild" && kind !== "disownChild") return true;
    if (this.#cancels === 0) {
      const reset = (): void => void (this.#cancels = 0);
      tx.onApplied(reset);
      let cancels = 0;
      tx.onUndone(
        () => ([cancels, this.#cancels] = [this.#cancels, 0]),
        () => (this.#cancels = cancels),
      );
    }
    return ++this.#cancels <= CANCELS_PER_OPERATION;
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

  /** Returns the part of #isLocal() that can change without a write. */
  #isUnlocked(message: OutboxMessage): boolean {
    if (!("topic" in message)) return this.ownsTable(tableOfBatch(message));
    const topic = this.#deps.catalog.find(topicRef(message.namespaceId, message.topic));
    return this.#deps.isMeta() || !topic || this.linked?.isTopicLocked(topic.id) === false;
  }

  /** The messages of runs keep their order, also if their target has just moved to this shard. */
  #wouldOvertake(view: ReadView, message: OutboxMessage): boolean {
    if (message.kind !== "run") return false;
    if (this.onAdded === undefined && !this.#local.mayHaveMessages) return false;
    const number = this.#order.predecessorOf(message);
    if (number > 0 && hasMessagesUpTo(view, queueKey(number))) return true;
    return lastBacklogNumber(view, message) > 0;
  }
}
