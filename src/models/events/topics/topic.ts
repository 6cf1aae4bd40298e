/**
 * Holds the in-memory state of a topic. Its row (JSON) is { id, createdAt, settings… }.
 *
 * Each priority has its own partitions, so that the most urgent event is found without scanning
 * other events. A topic with n partitions gets n more with the first event of each priority. The
 * partitions of its k-th priority are n·k to n·k + n - 1.
 */
import { CronosError } from "../../../base/errors.ts";
import { movedError } from "../../../base/outcome.ts";
import type { Retry } from "../messages/retry-policy.ts";
import { Partition } from "./partition.ts";
import { topicRefName, topicRefNamespaceId, topicRef } from "../messages/topic-ref.ts";
import type { TopicRef } from "../messages/topic-ref.ts";
import type { ChildSet } from "./child-set.ts";
import type { DelayedChanges } from "./delayed-changes.ts";

/** The settings of a topic. TopicSettings in engine/events/events-api.ts describes the fields. */
export interface TopicSettings {
  readonly partitions: number;
  readonly retentionMs: number;
  readonly retentionBytes: number;
  readonly dedupTtlMs: number;
  readonly maxAttempts: number;
  readonly ackTimeoutMs: number;
  readonly retryBackoffMs: number;
  /** Absent in topics that never had it, so that nodes of earlier releases accept the settings. */
  readonly deadLetterRetentionMs?: number;
}

/** The maximum value of a topic's `partitions` setting. */
export const PARTITIONS_MAX = 1024;
/** The maximum number of topics in a database. */
export const TOPICS_MAX = 100_000;

/** The minimum and maximum value of each setting. */
const bounds: Readonly<Record<keyof TopicSettings, readonly [number, number]>> = {
  partitions: [1, PARTITIONS_MAX],
  retentionMs: [0, Number.MAX_SAFE_INTEGER],
  retentionBytes: [0, Number.MAX_SAFE_INTEGER],
  dedupTtlMs: [0, Number.MAX_SAFE_INTEGER],
  maxAttempts: [1, 1_000_000],
  ackTimeoutMs: [1, 2 ** 40],
  retryBackoffMs: [0, 2 ** 40],
  deadLetterRetentionMs: [0, Number.MAX_SAFE_INTEGER],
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
  /** The topic that gets exactly one copy of each dead letter. */
  readonly deadLetterTopic?: string | undefined;
}

/** The topic settings that the job features (retry policies, dead-letter topics, batches) use. */
export interface TopicJobSettings extends FailurePolicy {
  /**
   * Set once a batch or a workflow's step has waited for an event of the topic. Until then,
   * finishing an event skips the check for that.
   */
  readonly hasBatches?: true;
  /** Set once the topic has had workflow runs or output streams. */
  readonly hasRunRows?: true;
}

/** The value of a topic's row. */
export interface TopicRow extends TopicSettings {
  readonly id: number;
  readonly createdAt: number;
  /** Whether deliveries are paused. The default is false. */
  readonly paused?: boolean;
  /** The priorities other than 0, in the order of their partitions. */
  readonly priorities?: readonly number[];
  /** Set while the topic exists only because a consumer subscribed to it. */
  readonly awaited?: ProvisionalTopicState;
  /** Set while the topic is on another shard or is moving. See Topic.away. */
  readonly away?: number | undefined;
  /**
   * The shard of each partition (`homes`), this shard's partition numbers (`held`), and whether ids
   * alone determine partitions (`keyless`). See the fields of `Topic`.
   */
  readonly homes?: readonly number[] | undefined;
  readonly held?: readonly number[] | undefined;
  readonly keyless?: boolean | undefined;
  readonly jobs?: TopicJobSettings;
}

/**
 * The state of a provisional topic, which only a subscription has created. It has no events or
 * settings, and its name may be a typo. With "forget" it is removed when its last consumer leaves.
 * With "keep" it stays, because a consumer did not start at "earliest" and needs its stored
 * position.
 */
export type ProvisionalTopicState = "forget" | "keep";

/** Extracts the settings from a topic's row. */
export function topicSettingsOfRow(row: TopicRow): TopicSettings {
  const { partitions, retentionMs, retentionBytes, dedupTtlMs } = row;
  const { maxAttempts, ackTimeoutMs, retryBackoffMs, deadLetterRetentionMs } = row;
  return {
    partitions,
    retentionMs,
    retentionBytes,
    dedupTtlMs,
    maxAttempts,
    ackTimeoutMs,
    retryBackoffMs,
    ...(deadLetterRetentionMs === undefined ? {} : { deadLetterRetentionMs }),
  };
}

export class Topic {
  readonly name: string;
  readonly namespaceId: number;
  readonly id: number;
  readonly createdAt: number;
  readonly priorities: number[] = [];
  readonly #partitions: Partition[] = [];
  /** This shard's partitions, indexed by partition number. */
  readonly #numbered: (Partition | undefined)[] = [];
  settings: TopicSettings;
  jobs: TopicJobSettings;
  /** Whether deliveries of the topic's events are paused. */
  isPaused: boolean;
  awaited: ProvisionalTopicState | undefined;
  /**
   * Set while the topic is on another shard or is moving, and so has no partitions or groups here.
   * On the meta shard, which lists all topics, the value is the shard that has the topic's events.
   * See docs/design/shards.md.
   */
  readonly away: number | undefined;
  /**
   * The shard of each partition, if the partitions are spread over several shards. Only the meta
   * shard has this list.
   */
  homes: readonly number[] | undefined;
  /** The ascending numbers of this shard's partitions, if other shards have the rest. */
  readonly held: readonly number[] | undefined;
  /**
   * Whether the topic has several partitions and no event ever had a partition_key, so that an
   * event's id determines its partition.
   */
  isKeyless: boolean;
  /**
   * Whether a consumer group of the topic requires ordered delivery (`perKey.ordered`).
   * GroupRegistry keeps this up to date.
   */
  hasOrderedGroup = false;
  /**
   * Whether the topic was loaded after a move between shards, so that its counters include activity
   * on another shard.
   */
  hasArrived = false;
  /** Whether the topic is about to move to another shard, which suspends its deliveries. */
  isLeaving = false;
  /** Whether a commit that runs in time slices uses the topic. See topic-holds.ts. */
  isHeld = false;
  delayedChanges: DelayedChanges | undefined;
  /** The committed children of large batches that are not published yet, oldest first. */
  backlog: readonly ChildSet[] = [];

  constructor(ref: TopicRef, row: TopicRow) {
    this.name = topicRefName(ref);
    this.namespaceId = topicRefNamespaceId(ref);
    this.id = row.id;
    this.createdAt = row.createdAt;
    this.settings = topicSettingsOfRow(row);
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

  /** This shard's partitions of all priorities, in ascending order. */
  get partitions(): readonly Partition[] {
    return this.#partitions;
  }

  /** The total number of partitions, across all priorities and shards. */
  get partitionCount(): number {
    return (this.priorities.length + 1) * this.settings.partitions;
  }

  /** Whether other shards have some of the partitions. Such a topic has no priorities or limits. */
  get isDivided(): boolean {
    return this.held !== undefined;
  }

  /** Whether this shard currently serves all partitions of the topic. */
  get isWhole(): boolean {
    return this.away === undefined && this.held === undefined;
  }

  /** Returns the partition, or undefined if it does not exist or is on another shard. */
  partitionAt(number: number): Partition | undefined {
    return this.#numbered[number];
  }

  /** Returns the number of the first partition for this priority, or -1 if it has none yet. */
  firstPartition(priority: number): number {
    if (priority === 0) return 0;
    const priorityIndex = this.priorities.indexOf(priority);
    return priorityIndex < 0 ? -1 : (priorityIndex + 1) * this.settings.partitions;
  }

  /**
   * Returns the partitions that receive the same partition keys as partition `number`: one for each
   * priority, including that partition itself.
   */
  withSameKeys(number: number): readonly Partition[] {
    const { partitions } = this.settings;
    const first = this.partition(number).number % partitions;
    return this.#partitions.filter((partition) => partition.number % partitions === first);
  }

  /**
   * Adds or removes partitions to match these priorities. The remaining partitions are unchanged.
   */
  setPriorities(priorities: readonly number[]): void {
    const known = Math.min(this.priorities.length, priorities.length);
    this.priorities.length = known;
    if (this.isWhole) this.#partitions.length = this.#numbered.length = this.partitionCount;
    for (const priority of priorities.slice(known)) {
      this.priorities.push(priority);
      this.#addPartitions(priority);
    }
  }

  /** Adds a priority again, with the partitions that setPriorities() has removed. */
  restorePriority(priority: number, partitions: readonly Partition[]): void {
    this.priorities.push(priority);
    for (const partition of partitions)
      this.#partitions.push((this.#numbered[partition.number] = partition));
  }

  /** Returns the allowed number of attempts for an event with the retry policy `own`. */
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
    for (let k = 0; k < (this.held?.length ?? this.settings.partitions); k++) {
      const number = this.held?.[k] ?? first + k;
      this.#partitions.push((this.#numbered[number] = new Partition(this, number, priority)));
    }
  }

  /** A reference to the topic by name and namespace. */
  get ref(): TopicRef {
    return topicRef(this.namespaceId, this.name);
  }

  /**
   * Returns the partition. Throws INVALID_ARGUMENT if it does not exist, or UNAVAILABLE if remote.
   */
  partition(number: number): Partition {
    const partition = this.#numbered[number];
    if (partition !== undefined) return partition;
    const isKnown = Number.isInteger(number) && number >= 0 && number < this.partitionCount;
    if (isKnown) throw topicMovedError(this.name);
    throw new CronosError(
      "INVALID_ARGUMENT",
      `Partition of ${this.name} must be from 0 to ${this.partitionCount - 1}: got ${number}`,
    );
  }

  get pending(): number {
    let pending = 0;
    for (const partition of this.partitions) pending += partition.pending;
    for (const children of this.backlog) pending += children.pending;
    return pending;
  }
}

export function topicMovedError(name: string): CronosError {
  const topic = name === "" ? "A topic" : `Topic ${name}`;
  const text = `${topic} is moving between shards: nothing was done, send it again`;
  return movedError(text);
}
