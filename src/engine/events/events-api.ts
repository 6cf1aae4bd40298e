/**
 * The type of `db.events`, for both an embedded database (open) and a remote one (connect).
 * Protocols translate to this interface and add no behaviour of their own.
 *
 * Times are Unix milliseconds. Offsets start at 0 and have no gaps within a topic partition. A
 * promise that reports a change resolves only when the change is durable, as defined by fsync-mode.
 * Errors are CronosError; INVALID_ARGUMENT names the field, the value and what was expected.
 */
import type { AckOptions, ResultsApi } from "./results-api.ts";
import type { RetentionOptions, RetentionResult } from "./retention-api.ts";
import type { ErrorCode } from "../../base/errors.ts";
import type { Page } from "./page.ts";
import type {
  AnyEventInput,
  DelayedEventInput,
  EventInput,
  PublishOptions,
} from "./publish-api.ts";
import type { BlockedKey, BlockedKeysQuery } from "./key-order-api.ts";
import type { MissedPolicy, OverlapPolicy, Schedule, ScheduleInput } from "./schedules-api.ts";
import type {
  GroupInfo,
  GroupLimits,
  PartitionInfo,
  RateLimit,
  SchedulerStatus,
  SeekPosition,
  TopicInfo,
  TopicSettings,
} from "./topics-api.ts";
import type { RunsApi } from "./runs-api.ts";

export type { AnyEventInput, DelayedEventInput, EventInput, Page, PublishOptions };
export type { MissedPolicy, OverlapPolicy, Schedule, ScheduleInput };
export type {
  GroupInfo,
  GroupLimits,
  PartitionInfo,
  RateLimit,
  SchedulerStatus,
  SeekPosition,
  TopicInfo,
  TopicSettings,
};

/** An event as it is stored and delivered. */
export interface StoredEvent {
  readonly topic: string;
  readonly id: string;
  /** The current due time, in Unix ms. */
  readonly at: number;
  readonly payload: Uint8Array;
  readonly meta: Readonly<Record<string, string>>;
  /** The event's priority, omitted if it is 0. */
  readonly priority?: number;
  readonly createdAt: number;
  readonly partition: number;
  readonly offset: number;
}

/**
 * The state of an event. If groups differ, this is the state closest to running.
 *
 *   pending       not due yet
 *   ready         due; not delivered yet, or the topic has no group
 *   retrying      it failed, and waits for its next attempt
 *   running       a handler is processing it
 *   acknowledged  every group is done with it
 *   dead          a dead letter in at least one group; the other groups are done
 */
export type EventState = "pending" | "ready" | "retrying" | "running" | "acknowledged" | "dead";

/** The number of changed events, broken down by their previous state. */
export interface ChangedEvents {
  /** The sum of `pending`, `ready`, `retrying` and `running`. */
  readonly changed: number;
  readonly pending: number;
  readonly ready: number;
  readonly retrying: number;
  /** Events that were being processed. Their signals were aborted: see EventDelivery.signal. */
  readonly running: number;
  /** Events left unchanged because they were acknowledged or dead. Counted only with `ids`. */
  readonly finished: number;
  /** The number of ids that matched no event. */
  readonly unknown: number;
}

/** The result of publish(): where the event is stored, and whether it was a duplicate. */
export interface PublishReceipt {
  readonly partition: number;
  /** Offset of the event, or of the original event if this one is a duplicate. */
  readonly offset: number;
  /** Due time of the event, or of the original event if this one is a duplicate. */
  readonly at: number;
  /**
   * True if the id was already published, so nothing was stored. With `replace`, true if the id
   * belongs to a workflow run that has begun or ended, and so ignores the payload.
   */
  readonly duplicate: boolean;
  /** The previous state of the replaced event. Omitted if no unfinished event was replaced. */
  readonly replaced?: EventState;
}

/** The event that runSchedule() published. */
export interface RunReceipt extends PublishReceipt {
  /** The id of the published event. */
  readonly id: string;
}

/** A rejected event of a batch. The other events are stored. */
export interface BatchError {
  /** Position in the batch. */
  readonly index: number;
  /** INVALID_ARGUMENT, or TOO_LARGE for a payload that must be split. */
  readonly code: ErrorCode;
  readonly message: string;
}

/** The outcome of a batch: how many events are stored, and which were rejected. */
export interface BatchReceipt {
  readonly published: number;
  readonly duplicates: number;
  /**
   * The number of stored events that were replaced. An event that a later one of the batch replaces
   * counts only if the batch is stored in parts, and they are in different parts. Omitted unless
   * `replace` was set.
   */
  readonly replaced?: number;
  readonly errors: readonly BatchError[];
  /** Smallest and largest offset assigned, over all partitions; -1 when nothing was stored. */
  readonly firstOffset: number;
  readonly lastOffset: number;
}

/**
 * Where a group starts: at the oldest event, at events that fall due from now on, or at an offset.
 * An offset applies to each partition, and a shorter partition starts at its end. The call fails
 * with OUT_OF_RANGE if no partition has reached the offset.
 */
export type StartPosition = "earliest" | "latest" | number;

/** Which events a subscription gets, and how many at once. */
export interface SubscribeOptions {
  readonly topic: string;
  /** Members of a group share deliveries. Default: a private group for this subscription only. */
  readonly group?: string;
  /** The partition to consume. Default: all partitions. */
  readonly partition?: number;
  /** Where a group that has no position yet starts (default "earliest"). */
  readonly from?: StartPosition;
  /** Move the group to `from` even though it has a position. */
  readonly replay?: boolean;
  /**
   * Maximum number of events delivered and not yet acknowledged; 1 to 100,000. Default: 1000, but
   * only as many are fetched ahead as the loop can handle quickly.
   */
  readonly credits?: number;
  /** Name of this member. Reconnecting with the same name replaces the previous subscription. */
  readonly subscriptionId?: string;
}

/** How a rejected event is retried. */
export interface NackOptions {
  /** The delay before the next attempt, overriding the topic's backoff. */
  readonly delayMs?: number;
  /** A stack trace, such as `error.stack`. A dead letter stores the first 8 KiB. */
  readonly stack?: string | undefined;
  /** Makes the event a dead letter at once, without further attempts. */
  readonly final?: boolean | undefined;
}

/**
 * An event being processed by a consumer. It is delivered again unless it is acknowledged within
 * `ackTimeoutMs` after the consumer received it.
 */
export interface EventDelivery extends StoredEvent {
  readonly deliveryId: string;
  /** The attempt number, starting at 1. */
  readonly attempt: number;
  /** True if a failure of this attempt turns the event into a dead letter. */
  readonly isLastAttempt: boolean;
  readonly ackTimeoutMs: number;
  /**
   * Aborted when the event is cancelled, the delivery times out, seekGroup() moves the group, or the
   * topic or group is deleted.
   */
  readonly signal: AbortSignal;
  /** Acknowledges the event, and resolves when the acknowledgement is durable. */
  ack(options?: AckOptions): Promise<void>;
  /** Rejects the event: it is tried again after the backoff, or becomes a dead letter. */
  nack(error?: string, options?: NackOptions): Promise<void>;
  /** Postpones the event: it is delivered again after `delayMs`, as the same attempt. */
  postpone(delayMs: number): Promise<void>;
  /**
   * Like postpone(), but also holds back the other events with the same key for `delayMs`. Rejects
   * with INVALID_ARGUMENT if the group has no `perKey` limit.
   */
  postponeKey(delayMs: number): Promise<void>;
  /** Extends the acknowledgement deadline to `ms` from now; default: ackTimeoutMs. */
  extend(ms?: number): Promise<void>;
}

/**
 * A running subscription. If the loop ends without acknowledging or rejecting its current event,
 * that event has failed. close() ends the loop after the current event, which can still be
 * acknowledged.
 */
export interface Subscription extends AsyncIterable<EventDelivery> {
  /** Ends the subscription after the current event. */
  close(): Promise<void>;
}

/** Options of a worker. */
export interface WorkOptions extends Pick<SubscribeOptions, "topic" | "partition" | "from"> {
  /** Workers of a group share the events. Default "workers". */
  readonly group?: string;
  /** Maximum number of handlers that run at the same time. Default 1. */
  readonly concurrency?: number;
  /** Handler timeout: the attempt then fails and its signal is aborted. Default: none. */
  readonly timeoutMs?: number;
  /** Called for each attempt that failed. Default: a warning on standard error. */
  readonly onFailure?: (failure: WorkFailure) => void;
  /** If the handler returns a string, it is stored as the event's result. Default false. */
  readonly storeResults?: boolean;
}

/** A failed attempt, as a worker reports it. */
export interface WorkFailure {
  readonly event: EventDelivery;
  readonly error: unknown;
}

/**
 * Processes one event. When it returns, or its promise resolves, the event is acknowledged; when it
 * throws, the attempt has failed.
 */
export type WorkHandler = (
  event: EventDelivery,
  context: { readonly signal: AbortSignal },
) => unknown;

/** A worker: runs handlers for the events of a topic. */
export interface EventWorker extends AsyncDisposable {
  /** The number of events being processed now. */
  readonly running: number;
  /** Resolves after close(). Rejects on a fatal error, such as bad options or no permission. */
  readonly done: Promise<void>;
  /**
   * Stops taking events and resolves when the running handlers finish. After `timeoutMs`, their
   * signals are aborted and their events are delivered again as the same attempt.
   */
  close(options?: { readonly timeoutMs?: number }): Promise<void>;
}

/**
 * Selects unfinished events, by exactly one of ids, prefix, meta. An id selects all events that
 * have it (PublishOptions.allowDuplicate).
 */
export interface EventSelector {
  readonly topic: string;
  /** The ids to select, at most 100,000. */
  readonly ids?: readonly string[];
  /** Selects the ids that start with this text. An empty prefix selects all events. */
  readonly prefix?: string;
  /** Selects the events that have all of these tag values. */
  readonly meta?: Readonly<Record<string, string | number | bigint>>;
}

/** The filter and page of listPending(). */
export interface PendingQuery {
  readonly topic: string;
  /** Range of due times: `from` is inclusive, `to` exclusive. Default: all pending events. */
  readonly from?: number;
  readonly to?: number;
  /** Maximum number of items, 1 to 10,000. Default 100. */
  readonly limit?: number;
  /** Continue after the page that returned this token. */
  readonly after?: string;
}

/** Which events to read again, and how fast. */
export interface ReplayOptions {
  readonly topic: string;
  /** The partition to read. Default: all partitions. */
  readonly partition?: number;
  /** Range of the times for which events were scheduled: `from` is inclusive, `to` exclusive. */
  readonly from?: number;
  readonly to?: number;
  /** Lowest offset to read. */
  readonly startOffset?: number;
  /** Maximum number of events. */
  readonly count?: number;
  /**
   * Playback speed: 1 follows the due times, 2 is twice as fast. Default 0: as fast as possible.
   */
  readonly speed?: number;
}

/** An event that a group gave up on after its last failed attempt. */
export interface DeadLetter extends StoredEvent {
  readonly group: string;
  readonly attempts: number;
  readonly lastError: string;
  /** Stack trace of the last error and its causes, if the consumer sent one. */
  readonly stack?: string;
  readonly deadAt: number;
}

/** Selects the dead letters of a topic, optionally by group or by event ids. */
export interface DeadLetterSelector {
  readonly topic: string;
  readonly group?: string;
  readonly ids?: readonly string[];
}

/** Which dead letters to list. */
export interface DeadLetterQuery {
  readonly topic: string;
  readonly group?: string;
  /** Maximum number of items, 1 to 10,000. Default 100. */
  readonly limit?: number;
  readonly after?: string;
}

/** Events that fire on time: publishing, delivery and administration. */
export interface EventsApi extends ResultsApi, RunsApi {
  /** Publishes an event, and resolves when it is durable. By default, a duplicate is not stored. */
  publish(event: AnyEventInput, options?: PublishOptions): Promise<PublishReceipt>;
  /**
   * Publishes up to 100,000 events, skips duplicates and reports invalid events individually. If a
   * batch of more than 5000 events or 2 MB fails, part of it may be stored: publish it again.
   */
  publishBatch(events: readonly AnyEventInput[], options?: PublishOptions): Promise<BatchReceipt>;
  /**
   * Runs `handler` for each due event, `concurrency` at a time. An event is acknowledged when its
   * handler finishes; until then its deadline is extended automatically.
   */
  work(options: WorkOptions, handler: WorkHandler): EventWorker;
  /** Returns due events one by one. The caller acknowledges them. */
  subscribe(options: SubscribeOptions): Subscription;
  /**
   * Reads the events stored at the time of the call, fired or not, once each, ordered by due time,
   * partition and offset. Events that are cancelled or removed before they are reached are skipped.
   * An event rescheduled to a later time appears at its new time; one rescheduled to an earlier
   * time may be skipped.
   */
  replay(options: ReplayOptions): AsyncIterable<StoredEvent>;
  /**
   * Cancels unfinished events, whatever their state, and returns how many. The signals of their
   * running handlers are aborted. The ids may be published again.
   */
  cancel(selector: EventSelector): Promise<number>;
  /** Like cancel(), but returns the counts by previous state. */
  cancelEvents(selector: EventSelector): Promise<ChangedEvents>;
  /**
   * Moves unfinished events to another time, and returns how many. A past time means now. An event
   * that was already due becomes a new event, starting from attempt 1. Only `ids` selects the join
   * of a batch whose children have not all ended.
   */
  reschedule(selector: EventSelector, at: number): Promise<number>;
  /** Like reschedule(), but returns the counts by previous state. */
  rescheduleEvents(selector: EventSelector, at: number): Promise<ChangedEvents>;
  /** Returns the state of the event with this id, or undefined if there is none. */
  eventState(topic: string, id: string): Promise<EventState | undefined>;
  /** Lists the events that are not yet due, ordered by due time. */
  listPending(query: PendingQuery): Promise<Page<StoredEvent>>;
  /**
   * Returns the event with this id, fired or not; the newest if there are several. An event is
   * found while it is unfinished, and for dedupTtlMs after that unless retention removes it.
   */
  get(topic: string, id: string): Promise<StoredEvent | undefined>;

  /** Creates or replaces a recurring schedule. Its events have the ids `<name>@<instant>`. */
  schedule(input: ScheduleInput): Promise<Schedule>;
  /** Lists the schedules of a topic, or of all topics. */
  listSchedules(topic?: string): Promise<readonly Schedule[]>;
  /** Pauses a schedule, or resumes it with paused = false. NOT_FOUND if there is none. */
  pauseSchedule(topic: string, name: string, paused: boolean): Promise<Schedule>;
  /**
   * Publishes an event of the schedule now, even if it is paused, with the id
   * `<name>@<time>-<number>`. The next occurrence is unchanged. NOT_FOUND for an unknown schedule.
   */
  runSchedule(topic: string, name: string): Promise<RunReceipt>;
  /** Deletes a schedule and returns whether it existed. */
  deleteSchedule(topic: string, name: string): Promise<boolean>;
  /** Returns the next `count` (1 to 1000, default 10) run times after `from` (default: now). */
  previewSchedule(
    input: Pick<ScheduleInput, "cron" | "timeZone" | "startAt" | "endAt">,
    options?: { readonly count?: number; readonly from?: number },
  ): Promise<readonly number[]>;

  /** Lists the dead letters of a topic, one page at a time. */
  listDeadLetters(query: DeadLetterQuery): Promise<Page<DeadLetter>>;
  /** Delivers dead letters again, from attempt 1, to the group they failed in; returns how many. */
  redriveDeadLetters(selector: DeadLetterSelector): Promise<number>;
  /** Deletes dead letters; returns how many. */
  purgeDeadLetters(selector: DeadLetterSelector): Promise<number>;

  /** Creates the topic, or changes its settings (not its partitions). */
  configureTopic(topic: string, settings: Partial<TopicSettings>): Promise<TopicInfo>;
  /**
   * Pauses or resumes deliveries of the topic. Running handlers continue, and events still fall
   * due. Creates a missing topic; NOT_FOUND if the name looks like a typo of an existing one.
   */
  pauseTopic(topic: string, paused: boolean): Promise<TopicInfo>;
  /** Lists the topics with their settings. */
  listTopics(): Promise<readonly TopicInfo[]>;
  /**
   * Deletes a topic, its events, groups, schedules and dead letters; returns whether it existed.
   */
  deleteTopic(topic: string): Promise<boolean>;

  /** Creates the group at the oldest event. A no-op if it exists. */
  createGroup(group: string, topic: string): Promise<GroupInfo>;
  /** Returns the state of a group, with one entry for each topic in which it has a position. */
  getGroup(group: string): Promise<readonly GroupInfo[]>;
  /** Lists the consumer groups of a topic, or of all topics. */
  listGroups(topic?: string): Promise<readonly GroupInfo[]>;
  /**
   * Deletes a consumer group from a topic and returns whether it existed. Close its workers first: a
   * running worker creates the group again at its `from`, by default the oldest event, so finished
   * events that the topic still stores run again. To skip a backlog, use seekGroup().
   */
  deleteGroup(group: string, topic: string): Promise<boolean>;
  /**
   * Pauses or resumes deliveries to the group. Creates the group if there is none; NOT_FOUND if the
   * name of the group or topic looks like a typo of an existing one.
   */
  pauseGroup(group: string, topic: string, paused: boolean): Promise<GroupInfo>;
  /** Sets all limits of the group; {} removes them. Creates the group as pauseGroup() does. */
  limitGroup(group: string, topic: string, limits: GroupLimits): Promise<GroupInfo>;
  /** Lists the keys of an ordered group that wait until a dead letter is redriven or purged. */
  listBlockedKeys(query: BlockedKeysQuery): Promise<Page<BlockedKey>>;
  /** Moves the group's position in one partition or all. Deliveries in progress are revoked. */
  seekGroup(
    group: string,
    topic: string,
    to: { readonly partition?: number; readonly position: SeekPosition },
  ): Promise<GroupInfo>;

  /** Lists the partitions of a topic, or of all topics, with their offsets and sizes. */
  listPartitions(topic?: string): Promise<readonly PartitionInfo[]>;
  /** Returns the numbers of pending and ready events, and the delivery delay. */
  schedulerStatus(partition?: number): Promise<SchedulerStatus>;
  /** Applies the retention limits now, and returns what was removed. */
  runRetention(options?: RetentionOptions): Promise<RetentionResult>;
}
