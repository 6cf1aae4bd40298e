/**
 * Publishes the children of large batches in time slices. The commit stores them as a few large
 * rows, the topic's *backlog*. See docs/design/jobs.md.
 *
 * Invariant: an unpublished child counts as an existing event. An operation that depends on one
 * first publishes it, and a read waits for it.
 */
import { must } from "../../../base/assert.ts";
import { readKeyU32, readKeyU48 } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import { finishSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { Clock } from "../../../ports/clock.ts";
import { nextUpkeepSlice, schedulerOf } from "../../../ports/scheduler.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { EventList } from "../messages/event-list.ts";
import type { TopicRef } from "../messages/topic-ref.ts";
import type { PublisherOptions, PublishOutcome } from "../publish/publish.ts";
import type { Alarm } from "../timing/alarm.ts";
import type { TopicCatalog } from "../topics/catalog.ts";
import { encodeJsonRowValue } from "../topics/rows.ts";
import { SteppedRowReader } from "../topics/stepped-row-reader.ts";
import type { Topic } from "../topics/topic.ts";
import { batchRowKeys } from "./batch-rows.ts";
import { linkOfPublished } from "./linked-event.ts";
import { ChildSet, listedEventId, scanChildChunk } from "../topics/child-set.ts";

const WRITE_AGAIN_MS = 1000;
const BATCH_NUMBER_BYTES = 6;

export interface ChildBacklogDependencies {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly alarm: Alarm;
  readonly catalog: TopicCatalog;
  /** Publishes events without checking quotas. */
  publish(tx: Transaction, list: EventList, how: PublisherOptions): PublishOutcome;
}

export class ChildBacklog {
  /** Called before publishNow() has work to do. A commit throws here to run the steps in slices. */
  beforePublishNow: ((steps: Steps<void>) => void) | undefined;
  readonly #deps: ChildBacklogDependencies;
  readonly #list = new EventList();
  /** The topics that may have a backlog. */
  readonly #topics = new Set<Topic>();
  #isRunning = false;
  #isWokenAgain = false;
  #isPublishing = false;

  constructor(deps: ChildBacklogDependencies) {
    this.#deps = deps;
  }

  get isEmpty(): boolean {
    return this.#topics.size === 0;
  }

  /** Stores the children of a batch, whose ids must be new. */
  add(tx: Transaction, topic: Topic, children: ChildSet): void {
    for (const { position, bytes } of children.chunks)
      tx.put(batchRowKeys.backlogChunk(topic.id, children.number, position), bytes);
    this.#setBacklog(tx, topic, [...topic.backlog, children]);
    this.#watch(topic);
    // The topic is dropped from the list if it has no backlog while the commit is paused.
    tx.onUndone(
      () => {},
      () => this.#topics.add(topic),
    );
  }

  /** `preloaded` is the result of read() for the same rows. */
  load(view: ReadView, topic: Topic, preloaded?: readonly ChildSet[]): void {
    topic.backlog = preloaded ?? finishSteps(this.read(topic, new SteppedRowReader(() => view)));
    if (topic.backlog.length > 0) this.#watch(topic);
  }

  /** Reads a topic's backlog from its rows, and changes nothing. */
  *read(topic: Topic, reader: SteppedRowReader): Steps<ChildSet[]> {
    const sets: ChildSet[] = [];
    if (topic.jobs.hasBatches !== true) return sets;
    const prefix = batchRowKeys.backlog(topic.id);
    const rows: (readonly [Key, Buffer])[] = [];
    yield* reader.forEach(prefix, ([key, value]) => rows.push([key, Buffer.from(value)]));
    for (const [key, bytes] of rows) {
      const number = readKeyU48(key, prefix.length);
      if (sets.at(-1)?.number !== number) sets.push(Object.assign(new ChildSet(), { number }));
      const position = readKeyU32(key, prefix.length + BATCH_NUMBER_BYTES);
      must(sets.at(-1)).add({ position, bytes }, this.#list, this.#deps.clock.now());
      yield;
    }
    return sets;
  }

  /** Publishes what a crash has left, so that no client sees a part of a batch after a restart. */
  finishAtStart(): void {
    try {
      for (const topic of this.#topics) {
        while (topic.backlog.length > 0) this.#deps.shard.run((tx) => this.#publishNext(tx, topic));
      }
    } catch {
      // The shard is rejecting writes and reports that itself. The alarm is set for another try.
    }
  }

  /** Publishes the children up to the last of `ids` among them. Without `ids`, it publishes all. */
  publishNow(tx: Transaction, topic: Topic | undefined, ids?: Iterable<string>): void {
    if (topic === undefined || topic.backlog.length === 0 || this.#isPublishing) return;
    const wanted = [...(ids ?? [undefined])].filter((id) => isUnpublished(topic, id));
    if (wanted.length === 0) return;
    const steps = this.#publishUpTo(tx, topic, wanted);
    this.beforePublishNow?.(steps);
    finishSteps(steps);
  }

  *#publishUpTo(tx: Transaction, topic: Topic, ids: readonly (string | undefined)[]): Steps<void> {
    for (const id of ids) {
      while (isUnpublished(topic, id)) {
        this.#publishNext(tx, topic);
        yield;
      }
    }
  }

  /** Returns a promise if the topic has unpublished children, which resolves when they are stored. */
  whenPublished(ref: TopicRef): Promise<void> | undefined {
    const topic = this.isEmpty ? undefined : this.#deps.catalog.find(ref);
    if (topic === undefined || topic.backlog.length === 0) return undefined;
    const numbers = new Set(topic.backlog.map(({ number }) => number));
    return this.#publishWhile(topic, () => topic.backlog.some(({ number }) => numbers.has(number)));
  }

  /**
   * Works like whenPublished() for a caller that holds locks. It waits only for time slices, and
   * stops at a chunk that is refused, for example because a transaction has locked the offsets.
   */
  async publishWithoutWaiting(ref: TopicRef): Promise<void> {
    const { shard, clock, catalog } = this.#deps;
    const topic = catalog.find(ref);
    const last = topic?.backlog.at(-1);
    if (topic === undefined || last === undefined) return;
    const nextSlice = schedulerOf(clock).join();
    for (
      await nextSlice();
      this.#isOpen(topic) && topic.backlog.includes(last);
      await nextSlice()
    ) {
      try {
        shard.run((tx) => this.#publishNext(tx, topic));
      } catch {
        // The caller's operation publishes the rest, or reports the error.
        return;
      }
    }
  }

  wake(): void {
    this.#isWokenAgain = this.#isRunning;
    if (!this.#isRunning) void this.#publishAll();
  }

  /** Continues with a topic that a sliced commit has held, or forgets it if its batch was undone. */
  resume(topic: Topic): void {
    if (this.#topics.has(topic)) this.#watch(topic);
  }

  #watch(topic: Topic): void {
    this.#topics.add(topic);
    this.#deps.alarm.set(this, this.#deps.clock.now());
  }

  async #publishAll(): Promise<void> {
    const { alarm, clock } = this.#deps;
    this.#isRunning = true;
    for (const topic of this.#topics) {
      const mayContinue = (): boolean => topic.backlog.length > 0 && !topic.isHeld;
      // A failure is reported by the shard, and to the calls that wait for the children.
      await this.#publishWhile(topic, mayContinue).catch(() => {});
      if (!this.#isOpen(topic) || topic.backlog.length === 0) this.#topics.delete(topic);
    }
    this.#isRunning = false;
    if (!this.isEmpty) alarm.set(this, clock.now() + (this.#isWokenAgain ? 0 : WRITE_AGAIN_MS));
  }

  async #publishWhile(topic: Topic, isLeft: () => boolean): Promise<void> {
    const { shard, clock } = this.#deps;
    const mustPublish = (): boolean => this.#isOpen(topic) && isLeft();
    while (mustPublish()) {
      await nextUpkeepSlice(clock, "publishing a large batch");
      // A write would discard the work of a sliced commit.
      if (topic.isHeld && mustPublish()) await shard.sliced.ended;
      await shard.execute((tx) => mustPublish() && this.#publishNext(tx, topic));
    }
    // Another caller may have published the last chunk.
    await shard.tipDurable();
  }

  /** Returns false if the topic was deleted or has moved, and its rows with it. */
  #isOpen(topic: Topic): boolean {
    return this.#deps.catalog.byId(topic.id) === topic;
  }

  #publishNext(tx: Transaction, topic: Topic): void {
    const children = must(topic.backlog[0]);
    const { position, bytes } = must(children.chunks[children.next++]);
    tx.onUndone(
      () => children.next--,
      () => children.next++,
    );
    if (children.next === children.chunks.length)
      this.#setBacklog(tx, topic, topic.backlog.slice(1));
    // The batch is committed, so a full disk must not refuse its children.
    tx.useReserve();
    tx.delete(batchRowKeys.backlogChunk(topic.id, children.number, position));
    const list = this.#list;
    const indexes = scanChildChunk(bytes, list);
    this.#isPublishing = true;
    try {
      const { namespaceId } = topic;
      const outcome = this.#deps.publish(tx, list, { namespaceId, knownIds: "replace" });
      for (const [item, index] of indexes.entries()) {
        const link = linkOfPublished([children.number, index], topic, {
          outcome,
          item,
          now: tx.now,
        });
        tx.put(batchRowKeys.link(topic.id, listedEventId(list, item)), encodeJsonRowValue(link));
      }
    } finally {
      this.#isPublishing = false;
    }
  }

  #setBacklog(tx: Transaction, topic: Topic, sets: readonly ChildSet[]): void {
    const before = topic.backlog;
    topic.backlog = sets;
    tx.onUndone(
      () => (topic.backlog = before),
      () => (topic.backlog = sets),
    );
  }
}

/** Without an id, it returns whether any child is unpublished. */
function isUnpublished(topic: Topic, id: string | undefined): boolean {
  return topic.backlog.some((set) => id === undefined || set.has(id));
}
