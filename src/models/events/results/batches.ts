/**
 * Batches: children, and a join that becomes due when all of them have ended.
 *
 * The join is published together with the children, but held (HELD_AT). So permissions, quotas and
 * its id are checked at the start, and nothing can reject it when the last child ends.
 */
import { must } from "../../../base/assert.ts";
import { CronosError } from "../../../base/errors.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { DelayedFields, EventFields } from "../messages/event-encoder.ts";
import { timedEvent } from "../messages/event-encoder.ts";
import { eventError } from "../messages/event-error.ts";
import { EventList } from "../messages/event-list.ts";
import { HELD_AT } from "../messages/schedule-time.ts";
import { topicRef } from "../messages/topic-ref.ts";
import type { PublishHow, PublishOutcome } from "../publish/publish.ts";
import { findStored } from "../topics/lookup.ts";
import { jsonValue, prefixEnd, readJson } from "../topics/rows.ts";
import type { Topic } from "../topics/topic.ts";
import { BatchKeeper } from "./batch-keeper.ts";
import type { BatchKeeperParts } from "./batch-keeper.ts";
import type { BatchRow, ChildEnd, ChildLink, ChildName } from "./batch-rows.ts";
import { batchKeys, CHUNK_CHILDREN, isJoined, readJsonRow } from "./batch-rows.ts";

type NewEvent = EventFields | DelayedFields;

export interface NewBatch {
  readonly namespaceId: number;
  readonly id: string;
  readonly children: readonly NewEvent[];
  readonly join: NewEvent;
  readonly cancelsRest: boolean;
}

export interface BatchesParts extends BatchKeeperParts {
  publish(tx: Transaction, list: EventList, how: PublishHow): PublishOutcome;
}

export class Batches {
  readonly keeper: BatchKeeper;
  readonly #parts: BatchesParts;
  readonly #list = new EventList();

  constructor(parts: BatchesParts) {
    this.#parts = parts;
    this.keeper = new BatchKeeper(parts, (tx, link) => {
      this.#count(tx, link, { state: "cancelled" });
    });
  }

  /** Returns false if the batch exists. Throws ALREADY_EXISTS if the id of an event is known. */
  start(tx: Transaction, { children, join, ...facts }: NewBatch): boolean {
    const { namespaceId, id } = facts;
    if (tx.get(batchKeys.name(namespaceId, id)) !== undefined) return false;
    const number = (readJsonRow<number>(tx, batchKeys.counter) ?? 0) + 1;
    tx.put(batchKeys.counter, jsonValue(number));
    tx.put(batchKeys.name(namespaceId, id), jsonValue(number));
    for (let from = 0; from < children.length; from += CHUNK_CHILDREN) {
      const chunk = children.slice(from, from + CHUNK_CHILDREN);
      const topics = this.#publish(tx, namespaceId, chunk);
      const names = chunk.map((child): ChildName => [child.topic, child.id]);
      tx.put(batchKeys.chunk(number, from / CHUNK_CHILDREN), jsonValue(names));
      for (const [at, child] of chunk.entries()) {
        const key = batchKeys.link(must(topics.get(child.topic)).id, child.id);
        // A topic without deduplication accepts an id twice.
        if (tx.get(key) !== undefined) throw idInUse(child);
        tx.put(key, jsonValue([number, from + at] satisfies ChildLink));
      }
    }
    const { topic, id: joinId, at, payload, meta = {}, priority = 0 } = timedEvent(join, tx.now);
    this.#publish(tx, namespaceId, [{ topic, id: joinId, at: HELD_AT, payload, meta, priority }]);
    const counts = { total: children.length, done: 0, dead: 0, cancelled: 0 };
    this.#store(tx, { ...facts, ...counts, number, join: { topic, id: joinId, at } });
    return true;
  }

  /** Counts the event if it is an unfinished child. */
  count(tx: Transaction, event: { topicId: number; id: string }, end: ChildEnd): void {
    const key = batchKeys.link(event.topicId, event.id);
    const link = readJsonRow<ChildLink>(tx, key);
    if (link === undefined) return;
    tx.delete(key);
    this.#count(tx, link, end);
  }

  /**
   * Children of the topic may never be delivered: it is about to be deleted, or a group is moved
   * or deleted. They count as cancelled.
   */
  recheck(tx: Transaction, topic: Topic): void {
    if (topic.jobs.hasBatches !== true) return;
    const prefix = batchKeys.links(topic.id);
    const numbers = new Set<number>();
    for (const row of tx.range(prefix, prefixEnd(prefix))) {
      numbers.add(readJson<ChildLink>(row[1])[0]);
    }
    for (const number of numbers) this.keeper.planSweep(tx, number);
  }

  #count(tx: Transaction, [number, index]: ChildLink, end: ChildEnd): void {
    const batch = must(readJsonRow<BatchRow>(tx, batchKeys.batch(number)));
    tx.put(batchKeys.end(number, index), jsonValue(end));
    // A full disk accepts acknowledgements and cancellations, which free space.
    if (end.state !== "dead" && end.result === undefined) tx.useReserve();
    this.#store(tx, { ...batch, [end.state]: batch[end.state] + 1 });
    const isFirstFailure = end.state === "dead" && batch.dead === 0;
    if (isFirstFailure && batch.cancelsRest) this.keeper.planSweep(tx, number);
  }

  #store(tx: Transaction, batch: BatchRow): void {
    tx.put(batchKeys.batch(batch.number), jsonValue(batch));
    if (!isJoined(batch)) return;
    const { catalog, changes, clock } = this.#parts;
    const topic = catalog.find(topicRef(batch.namespaceId, batch.join.topic));
    const places = topic === undefined ? [] : changes.placesOf(topic, batch.join.id, tx);
    // An operator may have cancelled the join, or run it early.
    const held = places.filter(({ partition, offset }) => {
      return findStored(tx, partition, offset)?.due === HELD_AT;
    });
    const at = Math.max(batch.join.at, Math.min(clock.now(), tx.now));
    changes.changeAt(tx, held, { kind: "reschedule", at });
    this.keeper.planExpiry(tx, batch);
  }

  /** Returns the topics of the events by name. */
  #publish(tx: Transaction, namespaceId: number, events: readonly NewEvent[]): Map<string, Topic> {
    const { catalog, publish, clock } = this.#parts;
    const list = this.#list;
    const topics = new Map<string, Topic>();
    list.encodeAll(events, Math.min(clock.now(), tx.now));
    for (const [at, event] of events.entries()) {
      if (list.error[at] !== eventError.none) throw list.refusal(at, event);
      if (topics.has(event.topic)) continue;
      const topic = catalog.ensureWhole(tx, topicRef(namespaceId, event.topic));
      catalog.changeJobs(tx, topic, { hasBatches: true });
      topics.set(event.topic, topic);
    }
    const { duplicates, duplicate } = publish(tx, list, { namespaceId });
    if (duplicates > 0) throw idInUse(must(events[duplicate.indexOf(1)]));
    return topics;
  }
}

function idInUse({ topic, id }: NewEvent): CronosError {
  const text = `Event ${topic}/${id} already exists: the events of a batch need new ids`;
  return new CronosError("ALREADY_EXISTS", text);
}
