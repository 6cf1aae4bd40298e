/**
 * The effects that the end of an event has on other topics and on batches. With one shard, a
 * message is handled at once, by the operation that sends it. A message for another shard is a row
 * of that operation, and sharding/topics/outbox-sender.ts delivers it exactly once.
 */
import { keyU48 } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { topicRef } from "../messages/topic-ref.ts";
import type { Catalog } from "../topics/catalog.ts";
import { jsonValue, outboxPrefix, prefixEnd, readLastOffset } from "../topics/rows.ts";
import type { BatchRow, ChildEnd } from "./batch-rows.ts";

/** To the meta shard, which has the rows of all batches. */
export type BatchMessage = { readonly number: number } & (
  | { readonly kind: "ended"; readonly index: number; readonly end: ChildEnd }
  /** Children may have ended without a delivery. */
  | { readonly kind: "recheck" }
  /** The answer to "probe". */
  | { readonly kind: "probed"; readonly isKnown: boolean }
);

/** To the shard of a topic. */
export type TopicMessage = { readonly namespaceId: number; readonly topic: string } &
  /** The copy of a dead letter of the topic `source`: an Event message, in base64. */
  (
    | {
        readonly kind: "copy";
        readonly source: string;
        readonly id: string;
        readonly event: string;
      }
    /** Makes a join due. */
    | { readonly kind: "release"; readonly id: string; readonly at: number }
    /** Asks whether a join is still known. */
    | { readonly kind: "probe"; readonly id: string; readonly number: number }
    | ({ readonly kind: "sweep" } & Sweep)
  );

/** Children that have not been counted: see batch-keeper.ts. */
export interface Sweep extends Pick<BatchRow, "number" | "lastTopicId"> {
  readonly children: readonly (readonly [index: number, id: string])[];
  readonly cancels: boolean;
}

export type OutboxMessage = BatchMessage | TopicMessage;

export interface OutboxParts {
  readonly catalog: Catalog;
  /** It is the meta shard, or the only shard. */
  readonly isMeta: () => boolean;
  readonly receive: (tx: Transaction, message: OutboxMessage) => void;
}

export class Outbox {
  /** Called when a row was added. */
  onAdded = (): void => {};
  readonly #parts: OutboxParts;
  #last: number | undefined;

  constructor(parts: OutboxParts) {
    this.#parts = parts;
  }

  send(tx: Transaction, message: OutboxMessage): void {
    const { catalog, isMeta, receive } = this.#parts;
    const ref = "topic" in message ? topicRef(message.namespaceId, message.topic) : undefined;
    const isHere = ref === undefined || catalog.find(ref)?.isWhole !== false;
    // On other shards, a prepared transaction may hold the topic.
    if (isHere && isMeta()) return receive(tx, message);
    this.#last = (this.#last ?? readLastOffset(lastOutboxKey(tx) ?? keyU48(0))) + 1;
    tx.put(outboxPrefix + keyU48(this.#last), jsonValue(message));
    return tx.onApplied(() => this.onAdded());
  }
}

export function lastOutboxKey(view: ReadView): Key | undefined {
  const [row] = view.range(outboxPrefix, prefixEnd(outboxPrefix), { reverse: true, limit: 1 });
  return row?.[0];
}
