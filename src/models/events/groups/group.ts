/**
 * Defines the in-memory state of a consumer group, its members and their deliveries.
 *
 * The group's row (JSON) is { id, createdAt, ephemeral, … }. An ephemeral group belongs to one
 * private subscription and ends with it; leftover rows are removed when the database opens.
 *
 * A delivery is one or more events sent to a member together:
 *
 *   buffered ──a handler starts──▶ in progress ──ack──▶ settled
 *      │                              └──nack, timeout, disconnect──▶ a retry or a dead letter
 *      └──the consumer disconnects or is stuck──▶ requeued, as if it had never been sent
 *
 * The acknowledgement timeout runs only while the delivery is in progress. A delivery that was only
 * buffered does not count as an attempt.
 */
import { Fifo } from "../../../base/fifo.ts";
import type { Key } from "../../../base/key.ts";
import type { Timer } from "../../../ports/clock.ts";
import { retryPolicyOfEvent } from "../messages/retry-policy.ts";
import type { AlarmTarget } from "../timing/alarm.ts";
import { SuspectedHangTracker } from "./suspected-hang-tracker.ts";
import type { GroupLimits } from "./group-limits.ts";
import type { GroupPartition } from "./group-partition.ts";
import type { GroupDeliveryLimiter } from "./limiter.ts";
import { AdaptivePrefetchWindow } from "./adaptive-prefetch-window.ts";
import type { RetryRowRef } from "./retry-queue.ts";
import { LazyDeliveredEvent } from "./lazy-delivered-event.ts";
import type { GroupEventRange } from "./event-range-list.ts";
import { decodeEvent } from "../messages/stored-event.ts";
import type { EventTags, LocatedEventBytes } from "../messages/stored-event.ts";
import type { Topic } from "../topics/topic.ts";
import type { TrackedCrashMarker } from "./crash-marker.ts";
import type { IncrementalRowAggregator } from "../topics/incremental-row-aggregator.ts";
import type { DeadLetterCounts, DeadLetterIndexEntry } from "./dead-counts.ts";
import type { PerKeyEventOrderIndex } from "./key-order.ts";
import { PostponedKeyTracker } from "./postponed-key-tracker.ts";

/** The value of a group's row. */
export interface GroupRow {
  readonly id: number;
  readonly createdAt: number;
  readonly ephemeral: boolean;
  /** The number of seeks of the group. The default is 0. */
  readonly moves?: number;
  /** Whether deliveries are paused. The default is false. */
  readonly paused?: boolean;
  /** The concurrency and rate limits, if the group has any. */
  readonly limits?: GroupLimits;
  /**
   * Whether all dead letters are indexed by time of death. Rows written by earlier CronosDB
   * releases lack this field.
   */
  readonly indexed?: boolean;
}

/** The protocol and network address of a remote consumer. */
export interface ConsumerAddress {
  readonly protocol: string;
  /** The address in the form host:port. */
  readonly address: string;
}

/** The state that a member takes along when its topic moves to another shard. */
export interface MemberStateForTopicMove {
  readonly group: string;
  /** The ids of the member's deliveries, in the order in which they were sent. */
  readonly heldIds: readonly string[];
  readonly hasAnswered: boolean;
}

/** Receives deliveries; see engine/events/encoded-events.ts EncodedEventSubscriber. */
export interface Subscriber {
  readonly origin?: ConsumerAddress | undefined;
  deliver(delivery: Delivery): boolean;
  ended(reason: string): void;
  /**
   * Called when the delivery is taken from the member before the member has acknowledged or
   * rejected it.
   */
  revoked?(delivery: Delivery, reason: string): void;
  /**
   * Called when the topic leaves this shard, which ends the membership; see SubscribeRequest.moved.
   * A topic cannot move while it has a subscriber without this method.
   */
  moved?(member: MemberStateForTopicMove): void;
  /** Called when the member no longer holds the delivery, for any reason. */
  dropped?(delivery: Delivery): void;
  /**
   * Called when a transaction or a later try has stored the delivery's outcome, or it was
   * acknowledged automatically because the member only watches events and never responds.
   */
  settled?(delivery: Delivery): void;
}

export interface GroupMemberOptions {
  readonly id: string;
  readonly group: Group;
  /**
   * The partition to consume, together with those that hold the same keys at other priorities, or
   * undefined for all partitions.
   */
  readonly partition: number | undefined;
  readonly subscriber: Subscriber;
  /** The maximum number of events in a delivery. If undefined, it adapts to the member's speed. */
  readonly batchSize: number | undefined;
  /**
   * The maximum number of unacknowledged events that the member may have. If undefined, it adapts
   * to the member's speed, up to `creditsMax`.
   */
  readonly credits: number | undefined;
  readonly creditsMax: number;
  /**
   * The number of handlers that take deliveries in order, from which the dispatcher infers when
   * each delivery starts. If undefined, the subscriber requests events with want() and reports each
   * start with DeliveryDispatcher.start().
   */
  readonly handlers: number | undefined;
  /** Whether the consumer reconnects after a broken connection, while its handlers keep running. */
  readonly isReturning: boolean;
  /**
   * Whether the handlers take the most urgent delivery first. See
   * deliveries/priority-overtaking.ts.
   */
  readonly takesByPriority?: boolean;
  /** Whether the member is a single poll, which leaves the group as soon as it has its events. */
  readonly isBrief?: boolean;
}

export class GroupMember {
  readonly id: string;
  readonly group: Group;
  readonly partition: number | undefined;
  readonly subscriber: Subscriber;
  readonly handlers: number | undefined;
  readonly isReturning: boolean;
  readonly takesByPriority: boolean;
  readonly isBrief: boolean;
  readonly pace: AdaptivePrefetchWindow;
  /** The member's deliveries that await an outcome, in the order in which they were sent. */
  readonly deliveries = new Set<Delivery>();
  /**
   * The deliveries assumed to wait in the consumer's buffer for a free handler. Unused if the
   * consumer itself reports when it starts each delivery.
   */
  readonly buffered = new Fifo<Delivery>();
  /** The number of deliveries that the member's handlers are running. */
  inProgress = 0;
  /** The number of handlers that are still busy with revoked events, as reported by the member. */
  occupied = 0;
  /**
   * The number of handlers that are busy with cancelled events. Unlike `occupied`, the server
   * counts these itself, without waiting for the member's report.
   */
  cancelledWork = 0;
  /**
   * The number of events assigned to the member that are not sent until they are durably counted
   * toward the group's limits (start-records.ts).
   */
  heldBackEvents = 0;
  /**
   * Whether the member let a delivery time out and has been silent since. Others are served first.
   */
  isStuck = false;
  readonly hangSuspicion = new SuspectedHangTracker();
  /** The monotonic time of the member's last response to a delivery. */
  respondedAt = Number.NEGATIVE_INFINITY;
  /** The monotonic time at which a timeout last made the member give up its buffered events. */
  relievedAt = Number.NEGATIVE_INFINITY;
  /** The shard time of the member's last acknowledgement. */
  acknowledgedAt: number | undefined;
  /** The start time and the priority of the delivery that the member acknowledged last. */
  doneStartedAt = Number.NEGATIVE_INFINITY;
  donePriority = 0;
  /**
   * A lower bound of the priorities of the member's deliveries. priority-overtaking.ts recomputes
   * it.
   */
  lowestPriority = Number.POSITIVE_INFINITY;
  /**
   * The monotonic time from which `DeliveryBalancer` measures how long the member has not
   * responded, before it raises the member's prefetch limit.
   */
  allowedAt: number | undefined;
  /** Whether the member has ever acknowledged, rejected or extended a delivery. */
  hasAnswered = false;
  /**
   * Whether the member is watch-only: it is a private subscriber that never responds, so its events
   * count as acknowledged when they are sent.
   */
  isWatching = false;
  /**
   * For each priority, the round-robin index of the partition to read first for the next delivery.
   */
  readonly rotation: Map<number, number>;
  /** One past the highest offset delivered to the member. */
  offset = 0;
  /** The delivery ids of the latest recall. A handler may have started one before it arrived. */
  recalledIds: ReadonlySet<string> | undefined;
  #partitions: readonly GroupPartition[] = [];
  #seenChanges = -1;
  #heldEvents = 0;
  /**
   * The number of events requested with want() but not yet received, or Infinity if the member
   * receives events without requesting them.
   */
  #wanted: number;
  readonly #limit: number | undefined;
  #isBlocked = false;

  constructor(options: GroupMemberOptions) {
    this.id = options.id;
    this.group = options.group;
    this.partition = options.partition;
    this.subscriber = options.subscriber;
    this.handlers = options.handlers;
    this.isReturning = options.isReturning;
    this.takesByPriority = options.takesByPriority === true;
    this.isBrief = options.isBrief === true;
    this.rotation = this.isBrief ? options.group.pollRotation : new Map();
    this.#limit = options.credits;
    this.#wanted = options.handlers === undefined ? 0 : Number.POSITIVE_INFINITY;
    const { ackTimeoutMs } = options.group.topic.settings;
    const { creditsMax: windowMax, batchSize: batch } = options;
    // A consumer that can reconnect asks for a higher prefetch limit itself, so it starts with one
    // event per handler.
    const first = options.isReturning ? { first: options.handlers ?? 1 } : {};
    this.pace = new AdaptivePrefetchWindow({
      windowMax,
      batch,
      ackTimeoutMs,
      credits: options.credits,
      ...first,
    });
  }

  /** The partitions that the member consumes, highest priority first. */
  get partitions(): readonly GroupPartition[] {
    const { group, partition } = this;
    if (this.#seenChanges === group.positionChanges) return this.#partitions;
    this.#seenChanges = group.positionChanges;
    const numbers = new Set(
      partition === undefined
        ? group.partitions.keys()
        : group.topic.withSameKeys(partition).map(({ number }) => number),
    );
    this.#partitions = Array.from(group.partitions.values())
      .filter((at) => numbers.has(at.partition.number))
      .sort((a, b) => b.partition.priority - a.partition.priority);
    return this.#partitions;
  }

  /**
   * Whether statistics count this member. If a topic is divided among shards, a subscription has a
   * member on each of them, and only one is counted.
   */
  get isCounted(): boolean {
    return this.partition !== undefined || this.group.topic.partitionAt(0) !== undefined;
  }

  /**
   * The number of events delivered to the member that have no outcome yet and were not requeued.
   */
  get heldEvents(): number {
    return this.#heldEvents;
  }

  /** The number of additional events that may be delivered to the member. */
  get credits(): number {
    return Math.min(this.#limitNow - this.#heldEvents, this.#wanted);
  }

  get #limitNow(): number {
    const { handlers, group } = this;
    if (this.#limit !== undefined) return this.#limit;
    if (!group.isLimited || handlers === undefined) return this.pace.window;
    // In a group with limits, allow only one event per available handler. Prefetched events would
    // count as running, and would start later than the rate limit assumed.
    return handlers - Math.max(this.occupied, this.cancelledWork);
  }

  /**
   * Whether the member's prefetch limit adapts to its speed, because it requested no fixed limit.
   */
  get isPaced(): boolean {
    return this.#limit === undefined;
  }

  /** Whether a handler has extended the lease of one of the member's deliveries. */
  get isBusy(): boolean {
    for (const { isExtended } of this.deliveries) if (isExtended) return true;
    return false;
  }

  /** The member's deliveries that no handler has started yet. */
  get waiting(): readonly Delivery[] {
    return Array.from(this.deliveries).filter((delivery) => {
      return delivery.startedAt === undefined && !delivery.isSettling;
    });
  }

  refill(deliveries: readonly Delivery[]): void {
    this.buffered.clear();
    for (const delivery of deliveries) if (delivery.isOpen) this.buffered.push(delivery);
  }

  /** Whether the member could start another event immediately. */
  get isIdle(): boolean {
    const { handlers, inProgress: inWork, occupied, buffered } = this;
    if (this.credits <= 0 || this.isStuck || this.#isBlocked) return false;
    return handlers === undefined || (inWork + occupied < handlers && buffered.size === 0);
  }

  /** Sets the number of events that the member requests, replacing any earlier request. */
  want(events: number): void {
    this.#wanted = events - this.heldBackEvents;
    this.updateAvailability();
  }

  /**
   * Records that a delivery no longer waits for the write that counts it toward the group's limits.
   * If it is not sent, its event count is added back to the number that the member requests.
   */
  releaseHeldBack(delivery: Delivery, { isSent }: { readonly isSent: boolean }): void {
    const events = delivery.heldBackEvents;
    delivery.heldBackEvents = 0;
    this.heldBackEvents -= events;
    if (isSent) return;
    this.#wanted += events;
    this.updateAvailability();
  }

  get isBlocked(): boolean {
    return this.#isBlocked;
  }

  /** Sets whether the member's socket is full, which suspends its deliveries. */
  set isBlocked(isBlocked: boolean) {
    this.#isBlocked = isBlocked;
    this.updateAvailability();
  }

  /** Adds to the member's count of unacknowledged events. `events` may be negative. */
  hold(events: number): void {
    this.#heldEvents += events;
    if (events > 0) this.#wanted -= events;
    this.updateAvailability();
  }

  /**
   * Moves the member to the end of the group's `available` set, or removes it from the set if it
   * cannot receive events.
   */
  updateAvailability(): void {
    const { available } = this.group;
    available.delete(this);
    // Do not add a member that has left the group. This method is still called for it when its
    // remaining deliveries end.
    if (this.group.members.get(this.id) !== this) return;
    if (this.credits > 0 && !this.#isBlocked) available.add(this);
  }

  join(): void {
    this.group.members.set(this.id, this);
    this.updateAvailability();
  }

  leave(): void {
    this.group.members.delete(this.id);
    this.group.available.delete(this);
  }
}

export class Group {
  readonly name: string;
  readonly topic: Topic;
  readonly id: number;
  readonly createdAt: number;
  readonly ephemeral: boolean;
  /** The group's state by partition number. A partition that was never subscribed to is absent. */
  readonly partitions = new Map<number, GroupPartition>();
  /**
   * Counts the changes of `partitions`, so that members know when to refresh their cached lists.
   */
  positionChanges = 0;
  readonly members = new Map<string, GroupMember>();
  /** The number of subscriptions that wait for the group to be durable before they join it. */
  joining = 0;
  /** Members that can receive events; each delivery moves its member to the end. */
  readonly available = new Set<GroupMember>();
  /**
   * The round-robin state that all polling members share. Otherwise every poll would begin with the
   * same partition.
   */
  readonly pollRotation = new Map<number, number>();
  lastRebalanceAt: number;
  /** The number of stored dead letters. */
  deadLetters = 0;
  /** Whether all dead letters are indexed by time of death. */
  isIndexed: boolean;
  /** The dead letter counts by error and due time. They are built when they are first requested. */
  deadTally: IncrementalRowAggregator<DeadLetterIndexEntry, DeadLetterCounts> | undefined;
  /** The number of attempts with each outcome since the database was opened. */
  readonly totals = { acknowledged: 0, failed: 0, died: 0 };
  /** The shard time of the last acknowledgement by any member. */
  acknowledgedAt: number | undefined;
  /** The number of seeks. Each seek invalidates the ids of earlier deliveries. */
  moves: number;
  /** Whether deliveries to the group are paused. */
  isPaused: boolean;
  limits: GroupLimits;
  /**
   * Enforces the concurrency and rate limits. It is undefined if the group has no limits, and no
   * events that an earlier per-key limit set aside (parked).
   */
  limiter: GroupDeliveryLimiter | undefined;
  /** Keeps the events of each key in order. It exists only if `perKey.ordered` is set. */
  order: PerKeyEventOrderIndex | undefined;
  postponedKeys: PostponedKeyTracker;
  /** Whether `DeliveryPump` is already scheduled to deliver this group's queued events. */
  pumpScheduled = false;
  /** Whether the last run of the pump stopped before it had looked at all waiting events and keys. */
  isPumpUnfinished = false;
  /** Set while the scheduled run waits for a time slice or a later turn. It resolves after that run. */
  pumpPause: Promise<void> | undefined;
  /**
   * The deliveries that are sent only once the write that counts them toward the group's limits is
   * durable.
   */
  readonly heldBack: Delivery[] = [];
  /**
   * Whether the write that counts deliveries toward the group's limits has failed, which suspends
   * deliveries until the next try.
   */
  isWriteFailing = false;
  /**
   * The timer for the next check by `DeliveryBalancer` of whether to redistribute events among the
   * members.
   */
  balanceTimer: Timer | undefined;

  constructor(name: string, topic: Topic, row: GroupRow) {
    this.name = name;
    this.topic = topic;
    this.id = row.id;
    this.createdAt = row.createdAt;
    this.ephemeral = row.ephemeral;
    this.lastRebalanceAt = row.createdAt;
    this.moves = row.moves ?? 0;
    this.isPaused = row.paused ?? false;
    this.limits = row.limits ?? {};
    this.postponedKeys = new PostponedKeyTracker(topic.id, row.id);
    this.isIndexed = row.indexed ?? false;
  }

  /** Whether the group has or is about to get a member, and so must not be cleaned up. */
  get isInUse(): boolean {
    return this.members.size > 0 || this.joining > 0;
  }

  get isLimited(): boolean {
    return Object.keys(this.limits).length > 0;
  }

  /** Returns whether a responsive member (see `isStuck`) consumes the partition. */
  isServed(at: GroupPartition): boolean {
    for (const member of this.members.values()) {
      if (!member.isStuck && member.partitions.includes(at)) return true;
    }
    return false;
  }
}

export interface DequeuedEventRange {
  readonly at: GroupPartition;
  readonly span: GroupEventRange;
  /** Whether all events of the range were cancelled, so that the group only moves past them. */
  readonly isCancelled?: boolean;
  /** The result of GroupPartition.passOver() for the events that the range skips. */
  readonly passedOver?: number;
}

export interface DequeuedRetry {
  readonly at: GroupPartition;
  readonly retry: RetryRowRef;
}

/** The contents of a delivery. */
export interface DeliveryContent {
  readonly attempt: number;
  readonly events: readonly LocatedEventBytes[];
  readonly spans: readonly DequeuedEventRange[];
  readonly retries: readonly DequeuedRetry[];
  /** Each event's key for the per-key limits, or undefined if the group has no limits. */
  readonly keys?: readonly (string | undefined)[] | undefined;
}

/** The callbacks from a delivery to the dispatcher. */
export interface DeliveryHooks {
  /** Creates and registers the delivery's id. */
  nameOf(delivery: Delivery): string;
  /** Reads the bytes of a sent event from the store again. */
  read(delivery: Delivery, event: LocatedEventBytes): Uint8Array;
  timedOut(delivery: Delivery): void;
}

export class Delivery implements AlarmTarget {
  readonly group: Group;
  /**
   * The member that received the delivery. It is undefined if the delivery was recreated, for
   * example for a late response (delivery-lookup.ts) or after a restart (leases.ts).
   */
  member: GroupMember | undefined;
  readonly attempt: number;
  /** The priority of the delivery's first event. */
  readonly priority: number;
  /**
   * The delivered events. A seek in a partition removes that partition's entries from `events`,
   * `spans` and `retries`.
   */
  events: readonly LocatedEventBytes[];
  spans: readonly DequeuedEventRange[];
  retries: readonly DequeuedRetry[];
  /** The keys under which the group's limiter counts the events. */
  keys: readonly (string | undefined)[] | undefined;
  /** Whether the delivery is open: it has no stored outcome and was not returned to the queue. */
  isOpen = true;
  /**
   * The delivery's event count while sending waits for the write that counts it toward the group's
   * limits (start-records.ts), and 0 otherwise.
   */
  heldBackEvents = 0;
  /**
   * Whether no stored lease shows that a handler has the event, so that it returns to the queue
   * without a failure if no consumer claims it.
   */
  isUnconfirmed = false;
  /** The id of the member that a stored lease names, if the delivery was loaded from one. */
  leasedTo: string | undefined;
  /** Whether the handler has extended the lease. */
  isExtended = false;
  /** Set if the shard has refused the outcome. It is called in place of the timeout. */
  storeAgain: (() => void) | undefined;
  /** Whether the delivery's outcome is being stored. */
  isSettling = false;
  /** Whether the outcome that is being stored is an acknowledgement. */
  isAcknowledged = false;
  /**
   * Whether a transaction has written the delivery's outcome. The delivery stays open until that is
   * durable.
   */
  isSettledInTransaction = false;
  /** The number of sliced commits that are going to store its outcome, or that delay it. */
  slicedCommits = 0;
  /** The monotonic time at which the delivery was assigned to its member. */
  sentAt = 0;
  /**
   * The monotonic time at which a handler started the delivery, or undefined while it is buffered.
   */
  startedAt: number | undefined;
  /** The key of the delivery's lease row, if it has one. See leases.ts. */
  leaseKey: Key | undefined;
  /** The monotonic time at which the acknowledgement timeout expires. */
  endsAt = 0;
  /**
   * The delivery's record in the crash-recovery file, if a handler in this process is running it.
   * See crash-marker-file.ts.
   */
  mark: TrackedCrashMarker | undefined;
  readonly #hooks: DeliveryHooks;
  #id: string | undefined;
  /** The tags of the events that were cancelled, by partition and offset. */
  #cancelledTags: Map<string, EventTags> | undefined;

  constructor(
    to: { readonly group: Group; readonly member: GroupMember | undefined },
    content: DeliveryContent,
    hooks: DeliveryHooks,
  ) {
    this.group = to.group;
    this.member = to.member;
    this.attempt = content.attempt;
    this.priority = (content.spans[0] ?? content.retries[0])?.at.partition.priority ?? 0;
    this.events = content.events;
    this.spans = content.spans;
    this.retries = content.retries;
    this.keys = content.keys;
    this.#hooks = hooks;
  }

  /** The delivery's id. It is created on demand, because in-process consumers need none. */
  get deliveryId(): string {
    return (this.#id ??= this.#hooks.nameOf(this));
  }

  /** The id, if it was ever requested. */
  get knownId(): string | undefined {
    return this.#id;
  }

  /** Adopts the id under which a consumer already knows the event. */
  set knownId(id: string) {
    this.#id = id;
  }

  get ackTimeoutMs(): number {
    return this.group.topic.settings.ackTimeoutMs;
  }

  /** Whether the events become dead letters if this delivery fails. */
  get isLastAttempt(): boolean {
    const [only, other] = this.events;
    const own =
      only !== undefined && other === undefined ? retryPolicyOfEvent(only.bytes) : undefined;
    return this.attempt >= this.group.topic.attemptsFor(own);
  }

  /** Whether an outcome is being stored, or will be once the shard accepts it. */
  get hasOutcome(): boolean {
    return this.isSettling || this.storeAgain !== undefined;
  }

  /** Whether the delivery has a member that is still in the group. */
  get isWithMember(): boolean {
    const { member, group } = this;
    return member !== undefined && group.members.get(member.id) === member;
  }

  /** Releases the bytes of the events after they were sent. They are read again if needed. */
  releaseBytes(): void {
    const read = (event: LocatedEventBytes): Uint8Array => this.#hooks.read(this, event);
    this.events = this.events.map((event) => new LazyDeliveredEvent(event, read));
  }

  /**
   * Keeps the tags of an event that is about to leave the store, because a limit that is set later
   * needs them to count its handler.
   */
  keepTags(event: LocatedEventBytes): void {
    this.#cancelledTags ??= new Map();
    this.#cancelledTags.set(`${event.partition}/${event.offset}`, decodeEvent(event).meta);
  }

  /** Returns the tags that keepTags() has kept of the event. */
  keptTagsOf({ partition, offset }: LocatedEventBytes): EventTags | undefined {
    return this.#cancelledTags?.get(`${partition}/${offset}`);
  }

  /** Marks the delivery as awaiting an outcome again, because its outcome could not be stored. */
  resetSettlement(): void {
    this.isSettling = this.isAcknowledged = this.isSettledInTransaction = false;
  }

  /** Called by the alarm when the acknowledgement timeout expires. */
  wake(): void {
    this.#hooks.timedOut(this);
  }
}
