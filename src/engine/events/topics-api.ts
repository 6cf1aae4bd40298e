/** The types that describe and configure topics, partitions and consumer groups in EventsApi. */

/** Settings of a topic. Settings that are absent keep the database's defaults. */
export interface TopicSettings {
  /** The number of partitions, 1 to 1024. It is fixed when the topic is created. */
  readonly partitions: number;
  /** Fired and acknowledged events older than this are removed; 0 = keep. */
  readonly retentionMs: number;
  /** Oldest fired and acknowledged events are removed above this size; 0 = no bound. */
  readonly retentionBytes: number;
  /** Deduplication window: how long an id is remembered after its event finishes; 0 = off. */
  readonly dedupTtlMs: number;
  /** The number of attempts that a group makes before an event becomes a dead letter. */
  readonly maxAttempts: number;
  readonly ackTimeoutMs: number;
  /** The delay before the first retry. It doubles with each retry, up to 1 h. */
  readonly retryBackoffMs: number;
  /** Dead letters are purged this long after their last attempt; 0 = keep. */
  readonly deadLetterRetentionMs: number;
}

/** A topic and its settings. */
export interface TopicInfo extends TopicSettings {
  readonly topic: string;
  readonly createdAt: number;
  /** True if deliveries are paused by pauseTopic(). */
  readonly paused: boolean;
  /** The number of events that are not due yet. */
  readonly pending: number;
}

/** At most `events` are delivered within any `perMs`. */
export interface RateLimit {
  readonly events: number;
  readonly perMs: number;
}

/** Limits shared by all members of a group. An omitted field means no limit. */
export interface GroupLimits {
  /** Maximum number of events being processed at the same time. */
  readonly concurrency?: number;
  readonly rate?: RateLimit;
  /**
   * Limits for each value of a meta tag. A value that reaches its limit does not block events with
   * other values. Events without the tag count only towards the group's limits.
   */
  readonly perKey?: {
    readonly tag: string;
    /** Events of a key run one at a time in due-time order, and wait for each other's retries. */
    readonly ordered?: boolean;
    /** Whether a dead letter blocks later events of its key, if `ordered`. Default "block". */
    readonly onDead?: "block" | "continue";
    readonly concurrency?: number;
    readonly rate?: RateLimit;
  };
}

/** A consumer group of a topic, and its position. */
export interface GroupInfo {
  readonly group: string;
  readonly topic: string;
  readonly partitions: readonly number[];
  /** For each partition, the offset up to which all events are finished, in firing order. */
  readonly committedOffsets: ReadonlyMap<number, number>;
  /** Per member (subscription id): one past the highest offset delivered to it. */
  readonly memberOffsets: ReadonlyMap<string, number>;
  /** When a member last joined or left. */
  readonly lastRebalanceAt: number;
  /** The number of due but unfinished events in each partition. */
  readonly lag: ReadonlyMap<number, number>;
  /** True if deliveries are paused by pauseGroup(). */
  readonly paused: boolean;
  readonly limits: GroupLimits;
}

/** A partition of a topic, and its size. */
export interface PartitionInfo {
  readonly topic: string;
  /** Partition number. Events with a priority use extra partitions after the configured ones. */
  readonly partition: number;
  /** Events with a smaller offset are durable. */
  readonly highWatermark: number;
  /** Oldest stored offset. */
  readonly firstOffset: number;
  /** Newest stored offset, or -1 if the partition has never had an event. */
  readonly lastOffset: number;
  /** The total size of the stored events. */
  readonly bytes: number;
}

/** The number of waiting events, and how late events fire. */
export interface SchedulerStatus {
  /** The number of events that are not due yet. */
  readonly pending: number;
  /** The number of due events that are waiting for a consumer. */
  readonly ready: number;
  /** Average delay of first deliveries after their due time, since the database started. */
  readonly delayMsAverage: number;
  readonly delayMsMax: number;
}

/**
 * A group's new position: the start, the end, an offset (see StartPosition) or a due time. Stored
 * events before that position count as acknowledged, even if they are still pending. An event that
 * was published with a time in the past was due when it was published.
 *
 * A skipped job that is still pending ends for `result()` and its batch only at its due time,
 * because a reschedule or another seek can revive it until then.
 */
export type SeekPosition =
  | "earliest"
  | "latest"
  | { readonly offset: number }
  | { readonly time: number };
