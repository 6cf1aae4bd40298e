/**
 * Keeps the topics of a database by namespace and name. The first publish to a topic creates it
 * with the database's default settings.
 */
import { CronosError } from "../../../base/errors.ts";
import { encodeKeyU32 } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import type { Steps } from "../../../base/steps.ts";
import { checkWellFormedUnicode } from "../../../base/well-formed.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView, Row } from "../../../store/base-tree.ts";
import { TOPIC_CHARACTERS_MAX } from "../messages/event-error.ts";
import {
  catalogCountersKey,
  encodeJsonRowValue,
  jobBatchChildRowPrefix,
  perTopicPrefixes,
  prefixUpperBound,
  decodeJsonRowValue,
  decodeTopicRowKey,
  namespacedTopicPrefix,
  topicRowKey,
  globalTopicRowPrefix,
} from "./rows.ts";
import {
  GLOBAL_TOPIC_NAMESPACE_ID,
  topicRefName,
  topicRefNamespaceId,
} from "../messages/topic-ref.ts";
import type { TopicRef } from "../messages/topic-ref.ts";
import type { Partition } from "./partition.ts";
import type { SteppedRowReader } from "./stepped-row-reader.ts";
import type { ProvisionalTopicState, TopicJobSettings, TopicRow, TopicSettings } from "./topic.ts";
import {
  checkTopicSettings,
  topicMovedError,
  topicSettingsOfRow,
  Topic,
  TOPICS_MAX,
} from "./topic.ts";

interface Counters {
  nextTopicId: number;
  nextGroupId: number;
}

export interface TopicCatalogHooks {
  onCreated(topic: Topic): void;
  onRemoved(topic: Topic): void;
  /**
   * Called in the operation that deletes the topic, before its rows are deleted. Returns true if it
   * still needs the links of the topic's children, and deletes them later.
   */
  onRemoving?(tx: Transaction, topic: Topic): boolean;
  /** Called in the operation that adds partitions for a new priority to the topic. */
  onPartitions(tx: Transaction, topic: Topic, partitions: readonly Partition[]): void;
}

/** The result of TopicCatalog.load(). A topic that has changed shards is removed and added. */
export interface ReloadedTopics {
  readonly updated: readonly Topic[];
  readonly added: readonly Topic[];
  readonly removed: readonly Topic[];
}

const topicRowPrefixes = [globalTopicRowPrefix, namespacedTopicPrefix];
/** Creating this many takes about two milliseconds. */
const PARTITIONS_PER_STEP = 2048;

export class TopicCatalog {
  /** The settings of newly created topics. A change does not affect existing topics. */
  defaults: TopicSettings;
  /**
   * The lowest group id that this shard assigns. It is undefined on the meta shard, the only shard
   * that can create topics.
   */
  firstGroupId: number | undefined;
  /** Called before an operation is refused because the topic is on another shard or is moving. */
  onRemote: (topic: Topic) => void = () => {};
  /** Called for each lookup while a slice of a commit is running. */
  onFind: ((ref: TopicRef, topic: Topic | undefined) => void) | undefined;
  /** The topics of the namespace "global", by name. */
  readonly #topics = new Map<string, Topic>();
  /** The topics of the other namespaces, by namespace id and name. Empty maps are removed. */
  readonly #scoped = new Map<number, Map<string, Topic>>();
  readonly #byId = new Map<number, Topic>();
  /** The namespace id of each topic outside "global", by topic id. */
  readonly #namespaces = new Map<number, number>();
  readonly #onCreated: (topic: Topic) => void;
  readonly #onRemoved: (topic: Topic) => void;
  readonly #onRemoving: TopicCatalogHooks["onRemoving"];
  readonly #onPartitions: TopicCatalogHooks["onPartitions"];

  constructor(defaults: TopicSettings, hooks: TopicCatalogHooks) {
    checkTopicSettings(defaults);
    this.defaults = defaults;
    this.#onCreated = hooks.onCreated;
    this.#onRemoved = hooks.onRemoved;
    this.#onRemoving = hooks.onRemoving;
    this.#onPartitions = hooks.onPartitions;
  }

  get size(): number {
    return this.#topics.size + this.#namespaces.size;
  }

  /** Yields the topics of all namespaces. */
  *topics(): Iterable<Topic> {
    yield* this.#topics.values();
    for (const topics of this.#scoped.values()) yield* topics.values();
  }

  /** The ids of the namespaces other than "global" that have topics. */
  get namespaceIds(): Pick<ReadonlyMap<number, unknown>, "size" | "keys"> {
    return this.#scoped;
  }

  /** Returns the topics of one namespace. */
  topicsIn(namespaceId: number): Iterable<Topic> {
    return this.#named(namespaceId)?.values() ?? [];
  }

  byId(topicId: number): Topic | undefined {
    const topic = this.#byId.get(topicId);
    if (topic !== undefined) this.onFind?.(topic.ref, topic);
    return topic;
  }

  /** Returns the namespace id of the topic with this id. */
  namespaceOf(topicId: number): number {
    return this.#namespaces.get(topicId) ?? GLOBAL_TOPIC_NAMESPACE_ID;
  }

  find(ref: TopicRef): Topic | undefined {
    const topic =
      typeof ref === "object" ? this.#named(ref.namespaceId)?.get(ref.name) : this.#topics.get(ref);
    this.onFind?.(ref, topic);
    return topic;
  }

  /** Returns the topic, or throws NOT_FOUND. */
  get(ref: TopicRef): Topic {
    const topic = this.find(ref);
    if (topic !== undefined) return topic;
    throw new CronosError("NOT_FOUND", `Topic ${topicRefName(ref)} does not exist`);
  }

  /**
   * Returns whether this shard currently serves the topic or, if it does not exist, would create
   * it.
   */
  isLocal(ref: TopicRef): boolean {
    const topic = this.find(ref);
    return topic === undefined ? this.firstGroupId === undefined : topic.away === undefined;
  }

  /** Works like find(), but throws UNAVAILABLE if another shard has the topic or may have it. */
  findOpen(ref: TopicRef): Topic | undefined {
    const topic = this.find(ref);
    if (topic === undefined ? this.firstGroupId === undefined : topic.away === undefined) {
      return topic;
    }
    if (topic !== undefined) this.onRemote(topic);
    throw topicMovedError(topicRefName(ref));
  }

  /**
   * Works like findOpen(), but also throws if some of the topic's partitions are on other shards.
   */
  findWhole(ref: TopicRef): Topic | undefined {
    const topic = this.findOpen(ref);
    if (topic?.isDivided !== true) return topic;
    this.onRemote(topic);
    throw topicMovedError(topic.name);
  }

  /** Returns the topic, creating it if it does not exist. */
  ensure(tx: Transaction, ref: TopicRef): Topic {
    const topic = this.findOpen(ref);
    if (topic === undefined) return this.#create(tx, ref, this.defaults);
    if (topic.awaited !== undefined) this.#setAwaited(tx, topic, undefined);
    return topic;
  }

  /** Works like ensure(), but throws UNAVAILABLE if the topic is divided among shards. */
  ensureWhole(tx: Transaction, ref: TopicRef): Topic {
    this.findWhole(ref);
    return this.ensure(tx, ref);
  }

  /**
   * Returns the topic for a subscription. A missing topic is created as provisional, and `awaited`
   * says whether it is removed when its last consumer leaves. See `ProvisionalTopicState`.
   */
  ensureProvisional(tx: Transaction, ref: TopicRef, awaited: ProvisionalTopicState): Topic {
    const topic = this.findOpen(ref);
    if (topic === undefined) return this.#create(tx, ref, { ...this.defaults, awaited });
    if (topic.awaited === "forget" && awaited === "keep") this.#setAwaited(tx, topic, awaited);
    return topic;
  }

  /** Creates the topic or changes its settings. */
  configure(tx: Transaction, ref: TopicRef, settings: Partial<TopicSettings>): Topic {
    checkTopicSettings(settings);
    const topic = this.findOpen(ref);
    if (topic === undefined) return this.#create(tx, ref, { ...this.defaults, ...settings });
    const { partitions } = topic.settings;
    if (settings.partitions !== undefined && settings.partitions !== partitions) {
      throw new CronosError(
        "INVALID_ARGUMENT",
        `Topic ${topic.name} has ${partitions} partitions: the number cannot change`,
      );
    }
    const { settings: before, awaited } = topic;
    topic.settings = { ...before, ...settings };
    topic.awaited = undefined;
    tx.onUndone(() => {
      topic.settings = before;
      topic.awaited = awaited;
    });
    this.#put(tx, topic);
    return topic;
  }

  /**
   * Returns the number of the first partition for this priority, creating the partitions if needed.
   */
  ensurePriority(tx: Transaction, topic: Topic, priority: number): number {
    const first = topic.firstPartition(priority);
    if (first >= 0) return first;
    if (topic.isDivided) throw topicMovedError(topic.name);
    const before = [...topic.priorities];
    const { length } = topic.partitions;
    topic.setPriorities([...before, priority]);
    const added = topic.partitions.slice(length);
    tx.onUndone(
      () => topic.setPriorities(before),
      () => topic.restorePriority(priority, added),
    );
    this.#onPartitions(tx, topic, added);
    this.#put(tx, topic);
    return length;
  }

  /** Records the shard of each partition, after partitions moved between two other shards. */
  setHomes(tx: Transaction, topic: Topic, homes: Topic["homes"]): void {
    const before = topic.homes;
    topic.homes = homes;
    tx.onUndone(() => (topic.homes = before));
    this.#put(tx, topic);
  }

  /** Records that the topic has received an event with a partition_key. */
  setKeyed(tx: Transaction, topic: Topic): void {
    topic.isKeyless = false;
    tx.onUndone(
      () => (topic.isKeyless = true),
      () => (topic.isKeyless = false),
    );
    this.#put(tx, topic);
  }

  changeJobs(tx: Transaction, topic: Topic, change: TopicJobSettings): void {
    const before = topic.jobs;
    const after = JSON.stringify({ ...before, ...change });
    if (after === JSON.stringify(before)) return;
    const jobs = (topic.jobs = JSON.parse(after) as TopicJobSettings);
    tx.onUndone(
      () => (topic.jobs = before),
      () => (topic.jobs = jobs),
    );
    this.#put(tx, topic);
  }

  /** Pauses or resumes deliveries of the topic. */
  pause(tx: Transaction, topic: Topic, isPaused: boolean): void {
    const before = topic.isPaused;
    topic.isPaused = isPaused;
    tx.onUndone(() => {
      topic.isPaused = before;
    });
    this.#put(tx, topic);
  }

  /** Removes the topic with all its rows, and returns whether it existed. */
  remove(tx: Transaction, ref: TopicRef): boolean {
    const topic = this.find(ref);
    if (topic === undefined) return false;
    const keepsLinks = this.#onRemoving?.(tx, topic);
    tx.delete(topicRowKey(ref));
    deleteTopicRows(tx, topic.id, keepsLinks);
    this.#forget(topic);
    tx.onUndone(() => this.#remember(topic));
    tx.onApplied(() => this.#onRemoved(topic));
    return true;
  }

  /**
   * Stores `row` and replaces the in-memory Topic with one built from it, at the start or end of a
   * move between shards. The topic need not exist on this shard yet.
   */
  replace(tx: Transaction, ref: TopicRef, row: TopicRow): Topic {
    const before = this.find(ref);
    const topic = new Topic(ref, row);
    this.#remember(topic);
    tx.onUndone(() => (before === undefined ? this.#forget(topic) : this.#remember(before)));
    this.#put(tx, topic);
    return topic;
  }

  lastTopicId(view: ReadView): number {
    return readCounters(view).nextTopicId - 1;
  }

  /**
   * Returns the topic as it would be if it were created after `earlier` others, without creating it.
   * Returns undefined if there would be too many topics.
   */
  forecast(view: ReadView, ref: TopicRef, earlier: number): Topic | undefined {
    if (this.size + earlier >= TOPICS_MAX) return undefined;
    const id = readCounters(view).nextTopicId + earlier;
    return new Topic(ref, { ...this.defaults, id, createdAt: 0 });
  }

  /** Allocates a group id. Ids are never reused. */
  nextGroupId(tx: Transaction): number {
    const counters = readCounters(tx);
    const id = Math.max(counters.nextGroupId, this.firstGroupId ?? 0);
    tx.put(catalogCountersKey, encodeJsonRowValue({ ...counters, nextGroupId: id + 1 }));
    return id;
  }

  /** Ensures that future groups get ids of at least `nextGroupId`. */
  skipGroupIds(tx: Transaction, nextGroupId: number): void {
    const counters = readCounters(tx);
    if (counters.nextGroupId >= nextGroupId) return;
    tx.put(catalogCountersKey, encodeJsonRowValue({ ...counters, nextGroupId }));
  }

  /**
   * Reloads the topics with these row keys, or else all. An existing Topic object is updated in
   * place, unless the topic or its partitions changed shards.
   */
  load(view: ReadView, rowKeys?: readonly Key[]): ReloadedTopics {
    const named = (ref: TopicRef): Topic | undefined =>
      this.#named(topicRefNamespaceId(ref))?.get(topicRefName(ref));
    const removed = new Set(
      rowKeys?.flatMap((key) => named(decodeTopicRowKey(key)) ?? []) ?? this.topics(),
    );
    const updated: Topic[] = [];
    const added: Topic[] = [];
    for (const [key, value] of topicRows(view, rowKeys)) {
      const row = decodeJsonRowValue<TopicRow>(value);
      const ref = decodeTopicRowKey(key);
      const known = named(ref);
      if (known?.id === row.id && hasSamePlacement(known, row)) {
        updateFromRow(known, row);
        removed.delete(known);
        updated.push(known);
      } else added.push(new Topic(ref, row));
    }
    for (const topic of removed) this.#forget(topic);
    for (const topic of added) this.#remember(topic);
    return { updated, added, removed: Array.from(removed) };
  }

  /** Works like load() for an empty catalog, in steps. */
  *loadFirst(reader: SteppedRowReader, onAdded?: (topic: Topic) => void): Steps<void> {
    const rows: (readonly [TopicRef, TopicRow])[] = [];
    const decode = ([key, value]: Row): void =>
      void rows.push([decodeTopicRowKey(key), decodeJsonRowValue<TopicRow>(value)]);
    for (const prefix of topicRowPrefixes) yield* reader.forEach(prefix, decode);
    let partitions = 0;
    for (const [ref, row] of rows) {
      const topic = new Topic(ref, row);
      this.#remember(topic);
      onAdded?.(topic);
      partitions += 1 + topic.partitions.length;
      if (partitions < PARTITIONS_PER_STEP) continue;
      partitions = 0;
      yield;
    }
  }

  #named(namespaceId: number): Map<string, Topic> | undefined {
    return namespaceId === GLOBAL_TOPIC_NAMESPACE_ID ? this.#topics : this.#scoped.get(namespaceId);
  }

  #remember(topic: Topic): void {
    const { namespaceId, name, id } = topic;
    let named = this.#named(namespaceId);
    if (named === undefined) this.#scoped.set(namespaceId, (named = new Map()));
    named.set(name, topic);
    this.#byId.set(id, topic);
    if (namespaceId !== GLOBAL_TOPIC_NAMESPACE_ID) this.#namespaces.set(id, namespaceId);
  }

  #forget({ namespaceId, name, id }: Topic): void {
    const named = this.#named(namespaceId);
    named?.delete(name);
    this.#byId.delete(id);
    if (named?.size === 0) this.#scoped.delete(namespaceId);
    this.#namespaces.delete(id);
  }

  #setAwaited(tx: Transaction, topic: Topic, awaited: ProvisionalTopicState | undefined): void {
    const before = topic.awaited;
    topic.awaited = awaited;
    tx.onUndone(
      () => (topic.awaited = before),
      () => (topic.awaited = awaited),
    );
    this.#put(tx, topic);
  }

  #create(
    tx: Transaction,
    ref: TopicRef,
    { awaited, ...settings }: TopicSettings & { readonly awaited?: ProvisionalTopicState },
  ): Topic {
    checkTopicName(topicRefName(ref));
    if (this.size >= TOPICS_MAX) {
      throw new CronosError("TOO_LARGE", `Database must have at most ${TOPICS_MAX} topics`);
    }
    const counters = readCounters(tx);
    const topic = new Topic(ref, { id: counters.nextTopicId, createdAt: tx.now, ...settings });
    topic.awaited = awaited;
    topic.isKeyless = settings.partitions > 1;
    this.#put(tx, topic);
    // The next creation reads the last write without making the operation index all of its writes.
    counters.nextTopicId++;
    tx.put(catalogCountersKey, encodeJsonRowValue(counters));
    this.#remember(topic);
    tx.onUndone(
      () => this.#forget(topic),
      () => this.#remember(topic),
    );
    tx.onApplied(() => this.#onCreated(topic));
    return topic;
  }

  #put(tx: Transaction, topic: Topic): void {
    tx.put(topicRowKey(topic.ref), encodeJsonRowValue(topic.row));
  }
}

function* topicRows(view: ReadView, rowKeys: readonly Key[] | undefined): Iterable<Row> {
  if (rowKeys === undefined) {
    for (const prefix of topicRowPrefixes) yield* view.range(prefix, prefixUpperBound(prefix));
    return;
  }
  for (const key of rowKeys) {
    const value = view.get(key);
    if (value !== undefined) yield [key, value];
  }
}

function updateFromRow(topic: Topic, row: TopicRow): void {
  topic.settings = topicSettingsOfRow(row);
  topic.isPaused = row.paused ?? false;
  topic.awaited = row.awaited;
  topic.homes = row.homes;
  topic.jobs = row.jobs ?? {};
  topic.isKeyless = row.keyless ?? false;
  topic.setPriorities(row.priorities ?? []);
}

function hasSamePlacement({ away, held }: Topic, row: TopicRow): boolean {
  return away === row.away && String(held) === String(row.held);
}

/** Deletes all rows of a topic except for its catalog row. */
export function deleteTopicRows(tx: Transaction, topicId: number, keepsLinks = false): void {
  for (const prefix of perTopicPrefixes) {
    if (keepsLinks && prefix === jobBatchChildRowPrefix) continue;
    const start = prefix + encodeKeyU32(topicId);
    tx.deleteRange(start, prefixUpperBound(start));
  }
}

/** Throws INVALID_ARGUMENT unless `name` is a valid topic name. */
export function checkTopicName(name: string): void {
  checkWellFormedUnicode("Topic", name);
  if (typeof name === "string" && name.length >= 1 && name.length <= TOPIC_CHARACTERS_MAX) return;
  throw new CronosError(
    "INVALID_ARGUMENT",
    `Topic must be a string of 1 to ${TOPIC_CHARACTERS_MAX} characters: ` +
      `got ${JSON.stringify(name)}`,
  );
}

function readCounters(view: ReadView): Counters {
  const value = view.get(catalogCountersKey);
  return value === undefined
    ? { nextTopicId: 1, nextGroupId: 1 }
    : decodeJsonRowValue<Counters>(value);
}
