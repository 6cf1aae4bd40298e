/**
 * Runs retention, automatically and on request. It works in bounded operations and in time slices.
 *
 * An automatic run visits only the topics that are due: those that have changed (touch()), and those
 * in which an event, id, dead letter or history entry expires. Runs are at least RUN_INTERVAL_MS
 * apart. The topics of a run take turns, one operation each.
 */
import { DueQueue } from "../../../base/due-queue.ts";
import { CronosError } from "../../../base/errors.ts";
import type { Key } from "../../../base/key.ts";
import { partlyAppliedError } from "../../../base/outcome.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { Alarm, AlarmTarget } from "../timing/alarm.ts";
import type { TopicCatalog } from "../topics/catalog.ts";
import type { DeadLetterHooks } from "../groups/dead-letters.ts";
import type { Group } from "../groups/group.ts";
import type { GroupRegistry } from "../groups/groups.ts";
import { purgeExpiredDeadLetters } from "./dead-letter-expiry.ts";
import type { DeadLetterExpiryStep } from "./dead-letter-expiry.ts";
import type { ExpiredDedupIdRemover } from "./dedup-expiry.ts";
import {
  countUnremovableEvents,
  removeFiredEvents,
  firstSequenceNeededByGroups,
} from "./retention.ts";
import type { Partition } from "../topics/partition.ts";
import type { RetentionRule } from "./retention.ts";
import { removeExpiredIdOnlyBlocks } from "./id-blocks.ts";
import { expireFinishTimes } from "../dedup/finish-times.ts";
import type { FinishTimeExpiryResult } from "../dedup/finish-times.ts";
import type { TopicRef } from "../messages/topic-ref.ts";
import type { Topic } from "../topics/topic.ts";
import type { EventHistoryStore } from "../history/event-history-store.ts";
import { takeFrom, UpkeepBacklog } from "../../../ports/upkeep-backlog.ts";
import { UpkeepPacer } from "../../../ports/upkeep-pacer.ts";

const RUN_INTERVAL_MS = 60_000;

/** The options of one retention run: its scope, and values that override the topics' settings. */
export interface RetentionRunOptions {
  readonly topic?: TopicRef;
  /** Restricts the run to the topics of this namespace. */
  readonly namespaceId?: number;
  readonly partition?: number;
  readonly maxAgeMs?: number;
  readonly maxBytes?: number;
  readonly minOffset?: number;
}

const automatic: RetentionRunOptions = {};

export interface RetentionTotals {
  readonly eventsRemoved: number;
  readonly bytesFreed: number;
  /**
   * The number of fired events that were kept because a group has not reached them. See
   * countUnremovableEvents().
   */
  readonly eventsHeldBack: number;
}

/** Yields the number of events that each operation has removed. */
type Steps = AsyncGenerator<number, void>;

/** The state of one run. */
interface Run {
  readonly options: RetentionRunOptions;
  readonly pacer: UpkeepPacer;
  eventsRemoved: number;
  bytesFreed: number;
}

export class RetentionRunner implements AlarmTarget {
  /** Publishers wait for it while they are faster than a run. */
  readonly backlog: UpkeepBacklog;
  readonly #shard: Shard;
  readonly #clock: Clock;
  readonly #alarm: Alarm;
  readonly #catalog: TopicCatalog;
  readonly #groups: GroupRegistry;
  readonly #deadLetterHooks: DeadLetterHooks;
  readonly #oldIds: ExpiredDedupIdRemover;
  readonly #history: EventHistoryStore;
  readonly #onRemoved: (events: number) => void;
  /** How far each partition was scanned for expired ids, and with which `dedupTtlMs`. */
  readonly #seen = new WeakMap<
    Partition,
    { readonly offset: number; readonly dedupTtlMs: number }
  >();
  /**
   * When each partition's records of event finish times were last scanned without all of them
   * having expired. The next scan waits `dedupTtlMs` from then.
   */
  readonly #timesKeptAt = new WeakMap<Partition, number>();
  /** The ids of the topics, each with the time at which it must be visited. */
  readonly #due = new DueQueue<number>();
  #running: Promise<unknown> = Promise.resolve();
  /** Whether start() has run. A follower loads topics, but must not remove events. */
  #isStarted = false;
  /** Whether touch() was called since the last automatic run began. */
  #isTouched = false;
  /** Whether an automatic run is in progress. */
  #isWoken = false;
  #closed = false;

  constructor(options: {
    readonly shard: Shard;
    readonly clock: Clock;
    readonly alarm: Alarm;
    readonly catalog: TopicCatalog;
    readonly groups: GroupRegistry;
    readonly deadLetterHooks: DeadLetterHooks;
    readonly oldIds: ExpiredDedupIdRemover;
    readonly notes: EventHistoryStore;
    readonly onRemoved: (events: number) => void;
  }) {
    this.#shard = options.shard;
    this.#clock = options.clock;
    this.backlog = new UpkeepBacklog(options.clock, "retention of events");
    this.#alarm = options.alarm;
    this.#catalog = options.catalog;
    this.#groups = options.groups;
    this.#deadLetterHooks = options.deadLetterHooks;
    this.#oldIds = options.oldIds;
    this.#history = options.notes;
    this.#onRemoved = options.onRemoved;
  }

  start(): void {
    this.#isStarted = true;
    for (const { id } of this.#catalog.topics()) this.touch(id);
    this.#setAlarm(Number.NEGATIVE_INFINITY);
  }

  /** Includes the topic in the next run, because more of its data may have become removable. */
  touch(topicId: number): void {
    if (!this.#isStarted) return;
    this.#due.add(topicId, Number.NEGATIVE_INFINITY);
    if (this.#isTouched) return;
    this.#isTouched = true;
    if (!this.#isWoken) this.#setAlarm(Number.NEGATIVE_INFINITY);
  }

  /** Cancels the next visit of a topic that was deleted. */
  forget(topicId: number): void {
    this.#due.delete(topicId);
  }

  wake(): void {
    this.#isTouched = false;
    this.#isWoken = true;
    const ids = this.#due.takeDue(this.#clock.now());
    this.#enqueue(automatic, () => ids.flatMap((id) => this.#catalog.byId(id) ?? []))
      .then(
        () => this.#due.nextAt,
        () => {
          // If the shard is rejecting writes, retry after the minimum interval.
          for (const id of ids) this.touch(id);
          return Number.NEGATIVE_INFINITY;
        },
      )
      .then((nextAt) => {
        this.#isWoken = false;
        this.#setAlarm(this.#isTouched ? Number.NEGATIVE_INFINITY : nextAt);
      });
  }

  close(): void {
    this.#closed = true;
  }

  /** Runs retention after any runs in progress, and resolves with the totals. */
  async run(options: RetentionRunOptions): Promise<RetentionTotals> {
    const run = await this.#enqueue(options, () => this.#topicsOf(options));
    const { eventsRemoved, bytesFreed } = run;
    const eventsHeldBack = await this.#countHeldBack(run).catch((error: unknown) => {
      throw eventsRemoved > 0 ? partlyAppliedError(error) : error;
    });
    return { eventsRemoved, bytesFreed, eventsHeldBack };
  }

  async #countHeldBack({ options, pacer }: Run): Promise<number> {
    let count = 0;
    for (const topic of this.#topicsOf(options)) {
      if (pacer.isSliceOver()) await pacer.nextSlice();
      for (const partition of this.#exists(topic) ? partitionsOf(topic, options.partition) : []) {
        count += countUnremovableEvents(this.#shard.tip, partition);
      }
    }
    return count;
  }

  #setAlarm(at: number): void {
    if (this.#closed || at === Number.POSITIVE_INFINITY) return;
    this.#alarm.set(this, Math.max(at, this.#clock.now() + RUN_INTERVAL_MS));
  }

  #enqueue(options: RetentionRunOptions, topics: () => readonly Topic[]): Promise<Run> {
    const result = this.#running.then(async () => {
      const pacer = new UpkeepPacer(this.#clock, "retention of events");
      const run = { options, pacer, eventsRemoved: 0, bytesFreed: 0 };
      try {
        await this.backlog.drain(takeFrom(topics(), (topic) => this.#visit(topic, run)));
        await this.#oldIds.dropExpired(this.#clock.now(), pacer);
      } catch (error) {
        throw run.eventsRemoved > 0 ? partlyAppliedError(error) : error;
      }
      return run;
    });
    this.#running = result.catch(() => undefined);
    return result;
  }

  /** Removes the topic's expired data, and records when more of it expires. */
  async *#visit(topic: Topic, run: Run): Steps {
    if (topic.isHeld && run.options === automatic) return this.touch(topic.id);
    for (const partition of partitionsOf(topic, run.options.partition)) {
      if (partition.nextOffset === 0) continue;
      yield* this.#removeFired(topic, partition, run);
      yield* this.#removeIds(topic, partition, run);
      yield* this.#removeFinishTimes(topic, partition);
    }
    if (run.options.partition === undefined && topic.settings.deadLetterRetentionMs) {
      // A letter that dies from now on expires no earlier than this, so a death needs no touch().
      this.#visitAt(topic, this.#clock.now() + topic.settings.deadLetterRetentionMs);
      for (const group of this.#exists(topic) ? [...this.#groups.of(topic).values()] : []) {
        yield* this.#removeDeadLetters(group, run);
      }
    }
    await this.#removeHistory(topic, run);
  }

  /** A run on request always waits for the disk, because it reports what it has removed. */
  #execute<T>({ options }: Run, operation: (tx: Transaction) => T): Promise<T> {
    if (options !== automatic) return this.#shard.execute(operation);
    return this.#shard.executeUpkeep(this.backlog, operation);
  }

  async *#removeFired(topic: Topic, partition: Partition, run: Run): Steps {
    // Fix the upper bound now, so that only events that are already finished are removed. Otherwise
    // the loop could chase an active consumer, and rewrite the same block for each event that it
    // finishes.
    const rule = {
      ...this.#rule(topic, run.options),
      sequenceMax: firstSequenceNeededByGroups(partition),
    };
    for (let hasMore = true; hasMore && this.#exists(topic);) {
      const removed = await this.#execute(run, (tx) => removeFiredEvents(tx, partition, rule));
      hasMore = removed.events > 0;
      run.bytesFreed += removed.bytes;
      if (hasMore) {
        run.eventsRemoved += removed.events;
        this.#onRemoved(removed.events);
      } else if (removed.youngAt !== undefined && rule.firedBefore >= 0) {
        this.#visitAt(topic, removed.youngAt + topic.settings.retentionMs);
      }
      yield removed.events;
    }
  }

  /**
   * Deletes the blocks that contain nothing but expired event ids. The scan resumes where the last
   * run stopped, and starts over after a restart.
   */
  async *#removeIds(topic: Topic, partition: Partition, run: Run): Steps {
    const { dedupTtlMs } = topic.settings;
    const now = this.#clock.now();
    const seen = this.#seen.get(partition);
    let from = seen?.dedupTtlMs === dedupTtlMs ? seen.offset : 0;
    for (let hasMore = true; hasMore && this.#exists(topic);) {
      const start = from;
      const part = await this.#execute(run, (tx) =>
        removeExpiredIdOnlyBlocks(tx, partition, { from: start, now }),
      );
      run.bytesFreed += part.bytes;
      from = part.next;
      hasMore = part.hasMore;
      this.#seen.set(partition, { offset: from, dedupTtlMs });
      if (hasMore) yield 0;
      else this.#visitAt(topic, part.nextAt);
    }
  }

  /**
   * Deletes the records of when events finished, once deduplication no longer needs them. They last
   * `dedupTtlMs` and are scanned once per `dedupTtlMs`, so each is read about twice.
   */
  *#removeFinishTimes(topic: Topic, partition: Partition): Generator<number, void> {
    const { dedupTtlMs } = topic.settings;
    const now = this.#clock.now();
    const keptAt = this.#timesKeptAt.get(partition);
    if (keptAt !== undefined && keptAt + dedupTtlMs > now) {
      return this.#visitAt(topic, keptAt + dedupTtlMs);
    }
    let hasKept = false;
    for (let from: number | undefined = 0; from !== undefined && this.#exists(topic);) {
      const range = { from, until: now - dedupTtlMs };
      const part: FinishTimeExpiryResult = this.#shard.run((tx) =>
        expireFinishTimes(tx, partition, range),
      );
      hasKept ||= part.hasKept;
      from = part.next;
      if (from !== undefined) yield 0;
    }
    if (!hasKept) return;
    this.#timesKeptAt.set(partition, now);
    this.#visitAt(topic, now + dedupTtlMs);
  }

  async *#removeDeadLetters(group: Group, run: Run): Steps {
    const { topic } = group;
    if (group.deadLetters === 0) return;
    // The dead letters of earlier releases are found only once they are in the index.
    if (!group.isIndexed) this.#visitAt(topic, this.#clock.now());
    let after: Key | undefined;
    do {
      const start = after;
      const step = await this.#execute(run, (tx): DeadLetterExpiryStep | undefined => {
        // The setting and the group can change while the operation waits.
        const ageMs = topic.settings.deadLetterRetentionMs;
        if (!ageMs || !this.#exists(topic)) return undefined;
        if (this.#groups.of(topic).get(group.name) !== group) return undefined;
        const range = { after: start, until: this.#clock.now() - ageMs };
        const done = purgeExpiredDeadLetters(tx, { group, ...this.#deadLetterHooks }, range);
        if (done.keptDeadAt !== undefined) this.#visitAt(topic, done.keptDeadAt + ageMs);
        return done;
      });
      after = step?.next;
      yield 0;
    } while (after !== undefined);
  }

  async #removeHistory(topic: Topic, run: Run): Promise<void> {
    const now = this.#clock.now();
    if (this.#exists(topic) && this.#history.expiresAt(this.#shard.tip, topic) <= now) {
      await this.#execute(run, (tx) => this.#history.expire(tx, topic, now));
    }
    if (this.#exists(topic)) this.#visitAt(topic, this.#history.expiresAt(this.#shard.tip, topic));
  }

  #visitAt({ id }: Topic, at: number): void {
    if (this.#catalog.byId(id) !== undefined) this.#due.add(id, at);
  }

  #topicsOf({ topic, namespaceId }: RetentionRunOptions): readonly Topic[] {
    if (topic !== undefined) return [this.#catalog.get(topic)];
    if (namespaceId !== undefined) return [...this.#catalog.topicsIn(namespaceId)];
    return [...this.#catalog.topics()];
  }

  /** Returns whether the topic still exists. Throws CLOSED if the database is closed. */
  #exists(topic: Topic): boolean {
    if (this.#closed) throw new CronosError("CLOSED", "Database is closed");
    return this.#catalog.find(topic.ref) === topic;
  }

  #rule(topic: Topic, options: RetentionRunOptions): RetentionRule {
    const ageMs = options.maxAgeMs ?? topic.settings.retentionMs;
    const bytes = options.maxBytes ?? topic.settings.retentionBytes;
    const now = this.#clock.now();
    return {
      now,
      firedBefore: ageMs === 0 && options.maxAgeMs === undefined ? -1 : now - ageMs,
      bytesMax:
        bytes === 0 && options.maxBytes === undefined
          ? Number.POSITIVE_INFINITY
          : bytes / topic.partitionCount,
      offsetMax: options.minOffset ?? Number.POSITIVE_INFINITY,
    };
  }
}

function partitionsOf(topic: Topic, number: number | undefined): readonly Partition[] {
  return number === undefined ? topic.partitions : [topic.partition(number)];
}
