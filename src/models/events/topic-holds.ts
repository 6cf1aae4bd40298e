/**
 * The part of the events model in a sliced commit (shard/sliced-operations.ts). Each topic that the
 * commit uses is *held* until it ends: the topic's firing, deliveries and acknowledgements wait.
 */
import { readKeyU32 } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import type { RowUnits } from "../../shard/operation-footprint.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { rowsWithPrefix } from "../../shard/write-overlay.ts";
import type { EventsModel, PublishQuotaUsage } from "./events-model.ts";
import {
  dedupPagePrefix,
  eventsPrefix,
  leasePrefix,
  perTopicPrefixes,
  prefixUpperBound,
  topicRowKey,
} from "./topics/rows.ts";
import type { Topic } from "./topics/topic.ts";

const KIND_LENGTH = 2;
const TOPIC_PREFIX_LENGTH = KIND_LENGTH + 4;
const perTopicKinds = new Set(perTopicPrefixes.map(kindOf));
/** Calls never read leases, and the dedup index gives the same answers while it is reorganized. */
const ignoredKinds = new Set([leasePrefix, dedupPagePrefix].map(kindOf));

type Usage = Required<Pick<PublishQuotaUsage, "pending" | "bytes" | "runBytes" | "isMoved">>;

/** The name has not been validated yet. */
export type TopicName = readonly [namespaceId: number, name: unknown];

export class TopicHolds implements RowUnits {
  readonly rows = rowsWithPrefix(eventsPrefix);
  readonly #model: EventsModel;
  readonly #ids = new Set<number>();
  readonly #topics = new Set<Topic>();
  /** What the current attempt has added to each namespace. */
  readonly #usage = new Map<number, Usage>();
  #named: Iterable<TopicName>;
  #attempt: Transaction | undefined;

  /** The `named` topics are held from the start, and others from their first use. */
  constructor(model: EventsModel, named: Iterable<TopicName>) {
    this.#named = named;
    this.#model = model;
  }

  unitOfRow(key: Key): number | "ignored" | undefined {
    if (key.length < TOPIC_PREFIX_LENGTH || key[0] !== eventsPrefix) return undefined;
    if (ignoredKinds.has(kindOf(key))) return "ignored";
    return perTopicKinds.has(kindOf(key)) ? readKeyU32(key, KIND_LENGTH) : undefined;
  }

  unitOfRange(start: Key, end: Key | undefined): number | "ignored" | undefined {
    const unit = this.unitOfRow(start);
    if (unit === undefined || end === undefined) return undefined;
    const prefix = start.slice(0, TOPIC_PREFIX_LENGTH);
    return end.startsWith(prefix) || end <= prefixUpperBound(prefix) ? unit : undefined;
  }

  hold(topicId: number): void {
    if (this.#ids.has(topicId)) return;
    this.#ids.add(topicId);
    const topic = this.#model.catalog.byId(topicId);
    if (topic !== undefined) this.#holdTopic(topic);
  }

  isHeld(topicId: number): boolean {
    return this.#ids.has(topicId);
  }

  /** Runs a slice, and notes what it uses without reading a row. */
  during<T>(tx: Transaction, run: () => T): T {
    const model = this.#model;
    const { catalog, onStored } = model;
    if (tx !== this.#attempt) this.#forgetAttempt();
    this.#attempt = tx;
    for (const [namespaceId, name] of this.#named) {
      const topic = typeof name === "string" && catalog.find({ namespaceId, name });
      if (topic) this.#holdTopic(topic);
    }
    this.#named = [];
    catalog.onFind = (ref, topic) => {
      if (topic === undefined) tx.dependOnRows?.([topicRowKey(ref)]);
      else this.#holdTopic(topic);
    };
    model.onStored = (usage) => {
      onStored?.(usage);
      this.#count(usage);
    };
    try {
      return run();
    } finally {
      catalog.onFind = undefined;
      model.onStored = onStored;
    }
  }

  /** Completes the adoption of the calls. Throws if a quota or lock refuses them by now. */
  adopted(tx: Transaction): void {
    const model = this.#model;
    for (const topic of this.#topics) model.onPublishing?.(topic);
    for (const [namespaceId, usage] of this.#usage)
      model.onStored?.({ view: tx, namespaceId, ...usage, isCounted: true });
    // Earlier slices did not know of the counts and waits that began during a pause.
    tx.onApplied(() => {
      for (const { partitions } of this.#topics)
        for (const partition of partitions) partition.dueTally = undefined;
      model.results.waiters.wakeTopics(this.#topics);
    });
  }

  release(): void {
    for (const topic of this.#topics) topic.isHeld = false;
    for (const topic of this.#topics) this.#model.resume(topic);
  }

  /** The id of a topic that the last attempt has created may belong to another topic by now. */
  #forgetAttempt(): void {
    this.#usage.clear();
    this.#ids.clear();
    for (const topic of this.#topics)
      if (this.#model.catalog.byId(topic.id) === topic) this.#ids.add(topic.id);
  }

  #holdTopic(topic: Topic): void {
    if (topic.isHeld) return;
    topic.isHeld = true;
    this.#ids.add(topic.id);
    this.#topics.add(topic);
    this.#attempt?.dependOnRows?.([topicRowKey(topic.ref)]);
  }

  #count({ namespaceId, pending, bytes, runBytes = 0, isMoved = false }: PublishQuotaUsage): void {
    const sum = this.#usage.get(namespaceId) ?? { pending: 0, bytes: 0, runBytes, isMoved };
    this.#usage.set(namespaceId, {
      pending: sum.pending + pending,
      bytes: sum.bytes + bytes,
      // The model reports this as a running total.
      runBytes: Math.max(sum.runBytes, runBytes),
      isMoved: sum.isMoved && isMoved,
    });
  }
}

function kindOf(key: Key): number {
  return key.charCodeAt(KIND_LENGTH - 1);
}
