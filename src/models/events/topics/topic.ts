/**
 * A topic as the model keeps it in memory. Its row (JSON) is { id, createdAt, settings… }.
 *
 * Events with a priority are in partitions of their own, so that no event has to be passed over to
 * find the most urgent one. A topic of n partitions gets n more with the first event of each
 * priority: those of its k-th priority are n·k to n·k + n - 1.
 */
import { CronosError } from "../../../base/errors.ts";
import { movedError } from "../../../base/outcome.ts";
import type { Retry } from "../messages/retry-policy.ts";
import { Partition } from "./partition.ts";
import { nameOf, namespaceOf, topicRef } from "../messages/topic-ref.ts";
import type { TopicRef } from "../messages/topic-ref.ts";

/** See engine/events/events-api.ts TopicSettings. */
export interface TopicSettings {
  readonly partitions: number;
  readonly retentionMs: number;
  readonly retentionBytes: number;
  readonly dedupTtlMs: number;
  readonly maxAttempts: number;
  readonly ackTimeoutMs: number;
  readonly retryBackoffMs: number;
}

/** Most partitions a topic can have. */
export const PARTITIONS_MAX = 1024;
/** Most topics of a database. */
export const TOPICS_MAX = 100_000;

/** Smallest and largest value of each setting. */
const bounds: Readonly<Record<keyof TopicSettings, readonly [number, number]>> = {
  partitions: [1, PARTITIONS_MAX],
  retentionMs: [0, Number.MAX_SAFE_INTEGER],
  retentionBytes: [0, Number.MAX_SAFE_INTEGER],
  dedupTtlMs: [0, Number.MAX_SAFE_INTEGER],
  maxAttempts: [1, 1_000_000],
  ackTimeoutMs: [1, 2 ** 40],
  retryBackoffMs: [0, 2 ** 40],
};

/** Throws INVALID_ARGUMENT naming the first setting that is out of its bounds. */
export function checkTopicSettings(settings: Partial<TopicSettings>): void {
  for (const [name, value] of Object.entries(settings)) {
    const bound = bounds[name as keyof TopicSettings] as readonly [number, number] | undefined;
    if (bound === undefined) {
      throw new CronosError(
        "INVALID_ARGUMENT",
        `Topic setting ${name} is unknown: expected one of ${Object.keys(bounds).join(", ")}`,
      );
    }
    const [low, high] = bound;
    if (Number.isInteger(value) && value >= low && value <= high) continue;
    throw new CronosError(
      "INVALID_ARGUMENT",
      `Topic setting ${name} must be an integer from ${low} to ${high}: got ${String(value)}`,
    );
  }
}

/** What happens when an event of a topic fails. */
export interface FailurePolicy {
  /** Overrides the topic's maxAttempts and retryBackoffMs. An event's own policy overrides both. */
  readonly retry?: Retry | undefined;
  /** Gets exactly one copy of each dead letter. */
  readonly deadLetterTopic?: string | undefined;
}

/** What jobs have added to a topic. */
export interface TopicJobs extends FailurePolicy {
  /** It has had children or joins of batches. Other topics skip the search for them. */
  readonly hasBatches?: true;
}

/** The value of a topic's row. */
export interface TopicRow extends TopicSettings {
  readonly id: number;
  readonly createdAt: number;
  /** Absent: false. */
  readonly paused?: boolean;
  /** Priorities besides 0, in the order of their partitions. */
  readonly priorities?: readonly number[];
  /** See AwaitedTopic. */
  readonly awaited?: AwaitedTopic;
  /** See Topic.away. */
  readonly away?: number | undefined;
  /** These three: see Topic. */
  readonly homes?: readonly number[] | undefined;
  readonly held?: readonly number[] | undefined;
  readonly keyless?: boolean | undefined;
  readonly jobs?: TopicJobs;
}

/**
 * A topic that only consumers have named: it has no events or settings, and its name may be
 * mistyped. It is removed with the last consumer, unless one began at its end and must find its
 * place.
 */
export type AwaitedTopic = "forget" | "keep";

/** The settings of a topic's row. */
export function settingsOf(row: TopicRow): TopicSettings {
  const { partitions, retentionMs, retentionBytes, dedupTtlMs } = row;
  const { maxAttempts, ackTimeoutMs, retryBackoffMs } = row;
  return {
    partitions,
    retentionMs,
    retentionBytes,
    dedupTtlMs,
    maxAttempts,
    ackTimeoutMs,
    retryBackoffMs,
  };
}

export class Topic {
  readonly name: string;
  readonly namespaceId: number;
  readonly id: number;
  readonly createdAt: number;
  readonly priorities: number[] = [];
  readonly #partitions: Partition[] = [];
  /** The same by their numbers. */
  readonly #numbered: (Partition | undefined)[] = [];
  settings: TopicSettings;
  jobs: TopicJobs;
  /** Its events are not delivered. */
  isPaused: boolean;
  awaited: AwaitedTopic | undefined;
  /**
   * With several shards: the topic is closed here, and has no partitions or groups. On the meta
   * shard this is the shard that has its events. See docs/design/shards.md.
   */
  readonly away: number | undefined;
  /** On the meta shard, if the topic is divided among shards: the shard of each partition. */
  homes: readonly number[] | undefined;
  /** If it is divided: the numbers of the partitions that this shard has, ascending. */
  readonly held: readonly number[] | undefined;
  /** It has several partitions, and each event is in that of its id: none had a partition_key. */
  isKeyless: boolean;
  /** One of its groups has `perKey.ordered`. Groups keeps this up to date. */
  hasOrderedGroup = false;
  /** It was opened after a move: its counters did not begin here. */
  hasArrived = false;
  /** Nothing is delivered, since it is about to move. */
  isLeaving = false;

  constructor(ref: TopicRef, row: TopicRow) {
    this.name = nameOf(ref);
    this.namespaceId = namespaceOf(ref);
    this.id = row.id;
    this.createdAt = row.createdAt;
    this.settings = settingsOf(row);
    this.jobs = row.jobs ?? {};
    this.isPaused = row.paused ?? false;
    this.awaited = row.awaited;
    this.away = row.away;
    this.homes = row.homes;
    this.held = row.held;
    this.isKeyless = row.keyless ?? false;
    this.#addPartitions(0);
    this.setPriorities(row.priorities ?? []);
  }

  /** Those of all priorities that this shard has, ascending. */
  get partitions(): readonly Partition[] {
    return this.#partitions;
  }

  /** On all shards. */
  get partitionCount(): number {
    return (this.priorities.length + 1) * this.settings.partitions;
  }

  /** Other shards have some of its partitions. Such a topic has no priorities or limits. */
  get isDivided(): boolean {
    return this.held !== undefined;
  }

  /** All of it is open on this shard. */
  get isWhole(): boolean {
    return this.away === undefined && this.held === undefined;
  }

  /** Undefined: there is none, or not on this shard. */
  partitionAt(number: number): Partition | undefined {
    return this.#numbered[number];
  }

  /** The first partition for events with this priority; -1 when there are none yet. */
  firstPartition(priority: number): number {
    if (priority === 0) return 0;
    const place = this.priorities.indexOf(priority);
    return place < 0 ? -1 : (place + 1) * this.settings.partitions;
  }

  /** Partitions with the same keys as this one: itself and those of other priorities. */
  withSameKeys(number: number): readonly Partition[] {
    const { partitions } = this.settings;
    const first = this.partition(number).number % partitions;
    return this.#partitions.filter((partition) => partition.number % partitions === first);
  }

  /** Has partitions for exactly these priorities; what exists already stays. */
  setPriorities(priorities: readonly number[]): void {
    const known = Math.min(this.priorities.length, priorities.length);
    this.priorities.length = known;
    if (this.isWhole) this.#partitions.length = this.#numbered.length = this.partitionCount;
    for (const priority of priorities.slice(known)) {
      this.priorities.push(priority);
      this.#addPartitions(priority);
    }
  }

  /** The number of attempts for an event whose own policy is this one. */
  attemptsFor(own: Retry | undefined): number {
    return own?.attempts ?? this.jobs.retry?.attempts ?? this.settings.maxAttempts;
  }

  get row(): TopicRow {
    const { id, createdAt, settings, isPaused, priorities, awaited, away } = this;
    return {
      id,
      createdAt,
      ...settings,
      ...(isPaused ? { paused: true } : {}),
      ...(priorities.length > 0 ? { priorities } : {}),
      ...(awaited === undefined ? {} : { awaited }),
      ...(away === undefined ? {} : { away }),
      ...(this.homes === undefined ? {} : { homes: this.homes }),
      ...(this.held === undefined ? {} : { held: this.held }),
      ...(this.isKeyless ? { keyless: true } : {}),
      ...(Object.keys(this.jobs).length > 0 ? { jobs: this.jobs } : {}),
    };
  }

  #addPartitions(priority: number): void {
    if (this.away !== undefined) return;
    const first = this.#numbered.length;
    const all = Array.from({ length: this.settings.partitions }, (_, k) => first + k);
    for (const number of this.held ?? all) {
      this.#partitions.push((this.#numbered[number] = new Partition(this, number, priority)));
    }
  }

  /** The name that refers to it. */
  get ref(): TopicRef {
    return topicRef(this.namespaceId, this.name);
  }

  /** The partition, or INVALID_ARGUMENT when the topic has no such one. */
  partition(number: number): Partition {
    const partition = this.#numbered[number];
    if (partition !== undefined) return partition;
    const isKnown = Number.isInteger(number) && number >= 0 && number < this.partitionCount;
    if (isKnown) throw movedAway(this.name);
    throw new CronosError(
      "INVALID_ARGUMENT",
      `Partition of ${this.name} must be from 0 to ${this.partitionCount - 1}: got ${number}`,
    );
  }

  get pending(): number {
    let pending = 0;
    for (const partition of this.partitions) pending += partition.pending;
    return pending;
  }
}

export function movedAway(name: string): CronosError {
  const topic = name === "" ? "A topic" : `Topic ${name}`;
  const text = `${topic} is moving between shards: nothing was done, send it again`;
  return movedError(text);
}
