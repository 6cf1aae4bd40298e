/**
 * A consumer group of a topic, its members, and what was delivered to them.
 *
 * The group's row (JSON) is { id, createdAt, ephemeral, … }. An ephemeral group belongs to one
 * subscription and ends with it; its rows are removed when a database is opened.
 *
 * A delivery is one or more events delivered to a member together:
 *
 *   buffered ──a handler gets it──▶ in work ──ack──▶ settled
 *      │                              ├──nack, time-out, consumer gone──▶ failed: a retry, or dead
 *      └──consumer gone, or stuck──▶ back in the queue, as if it had never been out
 *
 * The time to acknowledge runs while it is in work. What was only buffered was no attempt.
 */
import { Fifo } from "../../../base/fifo.ts";
import type { Key } from "../../../base/key.ts";
import type { Timer } from "../../../ports/clock.ts";
import { retryOfEvent } from "../messages/retry-policy.ts";
import type { Sleeper } from "../timing/alarm.ts";
import { Doubt } from "./doubt.ts";
import type { GroupLimits } from "./group-limits.ts";
import type { GroupPartition } from "./group-partition.ts";
import type { Limiter } from "./limiter.ts";
import { Pace } from "./pace.ts";
import type { Retry } from "./retry-queue.ts";
import { SentEvent } from "./sent-event.ts";
import type { GroupSpan } from "./span-list.ts";
import type { EventSource } from "../messages/stored-event.ts";
import type { Topic } from "../topics/topic.ts";
import type { PlacedMark } from "./work-mark.ts";
import type { RowTally } from "../topics/row-tally.ts";
import type { DeadCounts, DeadEntry } from "./dead-counts.ts";
import type { KeyOrder } from "./key-order.ts";
import { PostponedKeys } from "./postponed-keys.ts";

/** The value of a group's row. */
export interface GroupRow {
  readonly id: number;
  readonly createdAt: number;
  readonly ephemeral: boolean;
  /** How often it was moved by a seek; absent: never. */
  readonly moves?: number;
  /** Absent: false. */
  readonly paused?: boolean;
  /** Absent: none. */
  readonly limits?: GroupLimits;
  /** All its dead letters are in the index by time. Absent in rows of earlier versions. */
  readonly indexed?: boolean;
}

/** Where a consumer in another process is. */
export interface Origin {
  readonly protocol: string;
  /** host:port */
  readonly address: string;
}

/** What a member was when its topic moved to another shard. */
export interface MovedMember {
  readonly group: string;
  /** All of its deliveries, in order. */
  readonly heldIds: readonly string[];
  readonly hasAnswered: boolean;
}

/** Receives deliveries; see engine/events/encoded-events.ts EncodedSubscriber. */
export interface Subscriber {
  readonly origin?: Origin | undefined;
  deliver(delivery: Delivery): boolean;
  ended(reason: string): void;
  /** The delivery is no longer this member's, and the member did not settle it. */
  revoked?(delivery: Delivery, reason: string): void;
  /**
   * Its topic is closed here, and it is no member any more: see SubscribeRequest.moved. A topic
   * with a subscriber that lacks this stays where it is.
   */
  moved?(member: MovedMember): void;
  /** The member does not hold the delivery any more, for whichever reason. */
  dropped?(delivery: Delivery): void;
  /** The delivery was settled without an answer: in a transaction, or because it only looks. */
  settled?(delivery: Delivery): void;
}

export interface MemberOptions {
  readonly id: string;
  readonly group: Group;
  /** It takes the keys of this partition only; undefined: all. */
  readonly partition: number | undefined;
  readonly subscriber: Subscriber;
  /** Most events of one delivery; undefined: as many as it is quick enough for. */
  readonly batchSize: number | undefined;
  /** Events it may hold; undefined: as many as it is quick enough for, at most `creditsMax`. */
  readonly credits: number | undefined;
  readonly creditsMax: number;
  /**
   * So many handlers take deliveries, in their order: when one begins is concluded from that.
   * Undefined: the subscriber asks for events (want()) and says when a handler has one
   * (Dispatcher.start()).
   */
  readonly handlers: number | undefined;
  /** It comes back when its connection breaks, and its handlers continue meanwhile. */
  readonly isReturning: boolean;
  /** Its handlers take the most urgent delivery first; see deliveries/overtaking.ts. */
  readonly takesByPriority?: boolean;
  /** It is there while it waits for events, and leaves with them. */
  readonly isBrief?: boolean;
}

export class Member {
  readonly id: string;
  readonly group: Group;
  readonly partition: number | undefined;
  readonly subscriber: Subscriber;
  readonly handlers: number | undefined;
  readonly isReturning: boolean;
  readonly takesByPriority: boolean;
  readonly isBrief: boolean;
  readonly pace: Pace;
  /** In the order in which they were delivered. */
  readonly deliveries = new Set<Delivery>();
  /** Of them, those that wait in its buffer, if it does not say itself when one begins. */
  readonly buffered = new Fifo<Delivery>();
  /** Deliveries that its handlers have. */
  inWork = 0;
  /** Handlers that still work on revoked events. */
  occupied = 0;
  /** Of them, those with cancelled events. Known before the member reports them. */
  cancelledWork = 0;
  /** Events that it is sent when their starts are stored; see deliveries/start-records.ts. */
  heldBackEvents = 0;
  /** It let a delivery time out and has said nothing since: others go first. */
  isStuck = false;
  readonly doubt = new Doubt();
  /** When it last said something about a delivery, monotonic ms. */
  heardAt = Number.NEGATIVE_INFINITY;
  /** When it last acknowledged something, shard time. */
  acknowledgedAt: number | undefined;
  /** Of the delivery that it acknowledged last: when a handler got it, and its priority. */
  doneStartedAt = Number.NEGATIVE_INFINITY;
  donePriority = 0;
  /** None of its deliveries has a lower priority. May be too low: overtaking.ts corrects it. */
  lowestPriority = Number.POSITIVE_INFINITY;
  /** Since when it may be allowed more although it is silent; see Balancer. */
  allowedAt: number | undefined;
  /** It acknowledged something, or rejected or extended it. */
  hasAnswered = false;
  /**
   * It is alone in its group and never answers: events count as acknowledged when they are sent.
   */
  isWatching = false;
  /** By priority: which of its partitions is looked at first next time. */
  readonly turns: Map<number, number>;
  /** One past the highest offset delivered to it. */
  offset = 0;
  #partitions: readonly GroupPartition[] = [];
  #seenChanges = -1;
  #heldEvents = 0;
  /** Events it requested and has not received yet; without requests it gets all there are. */
  #wanted: number;
  readonly #limit: number | undefined;
  #isBlocked = false;

  constructor(options: MemberOptions) {
    this.id = options.id;
    this.group = options.group;
    this.partition = options.partition;
    this.subscriber = options.subscriber;
    this.handlers = options.handlers;
    this.isReturning = options.isReturning;
    this.takesByPriority = options.takesByPriority === true;
    this.isBrief = options.isBrief === true;
    this.turns = this.isBrief ? options.group.briefTurns : new Map();
    this.#limit = options.credits;
    this.#wanted = options.handlers === undefined ? 0 : Number.POSITIVE_INFINITY;
    const { ackTimeoutMs } = options.group.topic.settings;
    const { creditsMax: windowMax, batchSize: batch } = options;
    // Such a consumer reports when it wants more and what it has, so its pace need not be
    // estimated.
    const first = options.isReturning ? { first: options.handlers ?? 1 } : {};
    this.pace = new Pace({ windowMax, batch, ackTimeoutMs, credits: options.credits, ...first });
  }

  /** Where it takes events, those with the highest priority first. */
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

  /** A subscription to a divided topic has a member on each shard, and counts on one. */
  get isCounted(): boolean {
    return this.partition !== undefined || this.group.topic.partitionAt(0) !== undefined;
  }

  /** Events delivered to it that are neither settled nor returned. */
  get heldEvents(): number {
    return this.#heldEvents;
  }

  /** Events that may still be delivered to it. */
  get credits(): number {
    return Math.min(this.#limitNow - this.#heldEvents, this.#wanted);
  }

  get #limitNow(): number {
    const { handlers, group } = this;
    if (this.#limit !== undefined) return this.#limit;
    if (!group.isLimited || handlers === undefined) return this.pace.window;
    // Events in its buffer would count as in work, and start later than the rate has counted them.
    return handlers - Math.max(this.occupied, this.cancelledWork);
  }

  /** It requested no number: how many it may hold follows from its pace. */
  get isPaced(): boolean {
    return this.#limit === undefined;
  }

  /** A handler requested more time. */
  get isBusy(): boolean {
    for (const { isExtended } of this.deliveries) if (isExtended) return true;
    return false;
  }

  /** Deliveries in its buffer. */
  get waiting(): readonly Delivery[] {
    return Array.from(this.deliveries).filter((delivery) => {
      return delivery.startedAt === undefined && !delivery.isSettling;
    });
  }

  refill(deliveries: readonly Delivery[]): void {
    this.buffered.clear();
    for (const delivery of deliveries) if (delivery.isOut) this.buffered.push(delivery);
  }

  /** Someone waits for an event there. */
  get isIdle(): boolean {
    const { handlers, inWork, occupied, buffered } = this;
    if (this.credits <= 0 || this.isStuck || this.#isBlocked) return false;
    return handlers === undefined || (inWork + occupied < handlers && buffered.size === 0);
  }

  /** It takes so many events from now on. */
  want(events: number): void {
    this.#wanted = events - this.heldBackEvents;
    this.queueUp();
  }

  /** The delivery is no longer held back. If it is not sent, others are wanted in its place. */
  releaseHeldBack(delivery: Delivery, { isSent }: { readonly isSent: boolean }): void {
    const events = delivery.heldBackEvents;
    delivery.heldBackEvents = 0;
    this.heldBackEvents -= events;
    if (isSent) return;
    this.#wanted += events;
    this.queueUp();
  }

  get isBlocked(): boolean {
    return this.#isBlocked;
  }

  /** Its socket is full, or accepts data again. */
  set isBlocked(isBlocked: boolean) {
    this.#isBlocked = isBlocked;
    this.queueUp();
  }

  /** It holds so many events more, or fewer. */
  hold(events: number): void {
    this.#heldEvents += events;
    if (events > 0) this.#wanted -= events;
    this.queueUp();
  }

  /** Moves to the end of the line of members that can receive events, or leaves it. */
  queueUp(): void {
    const { available } = this.group;
    available.delete(this);
    // A member that left still returns the events that it held.
    if (this.group.members.get(this.id) !== this) return;
    if (this.credits > 0 && !this.#isBlocked) available.add(this);
  }

  join(): void {
    this.group.members.set(this.id, this);
    this.queueUp();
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
  /** By partition number; a partition without subscribers is absent. */
  readonly partitions = new Map<number, GroupPartition>();
  /** How often a partition was added or removed. */
  positionChanges = 0;
  readonly members = new Map<string, Member>();
  /** Members that can receive events; each delivery moves its member to the end. */
  readonly available = new Set<Member>();
  /** The `turns` of members that are brief: each would begin with the same partition. */
  readonly briefTurns = new Map<number, number>();
  lastRebalanceAt: number;
  /** Events that were given up and are kept as rows. */
  deadLetters = 0;
  /** See GroupRow. */
  isIndexed: boolean;
  /** Counts the dead letters, once somebody has asked for their errors or times. */
  deadTally: RowTally<DeadEntry, DeadCounts> | undefined;
  /** Events by the ends of their attempts, since the database was opened. */
  readonly totals = { acknowledged: 0, failed: 0, died: 0 };
  /** When a member last acknowledged something, shard time. */
  acknowledgedAt: number | undefined;
  /** How often it was moved: what was delivered before is void. */
  moves: number;
  /** Nothing is delivered to it. */
  isPaused: boolean;
  limits: GroupLimits;
  /** Keeps it to the limits; undefined when it has none and nothing is parked. */
  limiter: Limiter | undefined;
  /** Undefined unless its limits have `perKey.ordered`. */
  order: KeyOrder | undefined;
  readonly postponedKeys: PostponedKeys;
  /** A pump of this group is scheduled. */
  pumpScheduled = false;
  /** Deliveries that wait until their starts are stored. */
  readonly heldBack: Delivery[] = [];
  /** Starts could not be stored: nothing is delivered until the next try. */
  isWriteFailing = false;
  /** When it is looked at next; see Balancer. */
  look: Timer | undefined;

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
    this.postponedKeys = new PostponedKeys(topic.id, row.id);
    this.isIndexed = row.indexed ?? false;
  }

  get isLimited(): boolean {
    return Object.keys(this.limits).length > 0;
  }

  /** A member that answers takes events of the partition. */
  isServed(at: GroupPartition): boolean {
    for (const member of this.members.values()) {
      if (!member.isStuck && member.partitions.includes(at)) return true;
    }
    return false;
  }
}

export interface TakenSpan {
  readonly at: GroupPartition;
  readonly span: GroupSpan;
}

export interface TakenRetry {
  readonly at: GroupPartition;
  readonly retry: Retry;
}

/** The contents of a delivery. */
export interface DeliveryContent {
  readonly attempt: number;
  readonly events: readonly EventSource[];
  readonly spans: readonly TakenSpan[];
  readonly retries: readonly TakenRetry[];
  /** What each event counts under; undefined when the group has no limits. */
  readonly keys?: readonly (string | undefined)[] | undefined;
}

/** What a delivery needs from the dispatcher. */
export interface DeliveryHooks {
  /** Sets the id by which it is found. */
  nameOf(delivery: Delivery): string;
  /** The bytes of an event of it that was sent. */
  read(delivery: Delivery, event: EventSource): Uint8Array;
  timedOut(delivery: Delivery): void;
}

export class Delivery implements Sleeper {
  readonly group: Group;
  /** Undefined when no member has it: see recall.ts and leases.ts. */
  member: Member | undefined;
  readonly attempt: number;
  /** Of its first event. */
  readonly priority: number;
  /** What of a partition is void is taken out of these three when the group is moved there. */
  events: readonly EventSource[];
  spans: readonly TakenSpan[];
  retries: readonly TakenRetry[];
  /** Under these its events are counted by the group's limiter. */
  keys: readonly (string | undefined)[] | undefined;
  /** Neither settled nor returned to the queue. */
  isOut = true;
  /** Its events while it is held back, then 0; see deliveries/start-records.ts. */
  heldBackEvents = 0;
  /** After a restart: it has a lease, but may never have reached its consumer. */
  isUnconfirmed = false;
  /** Its handler requested more time. */
  isExtended = false;
  /** Its outcome is being stored. */
  isSettling = false;
  /** It was acknowledged, if that can be stored. */
  isAcknowledged = false;
  /** A transaction settles it, or has: it is out until the record of that is durable. */
  isStored = false;
  /** Monotonic ms. */
  sentAt = 0;
  /** When a handler got it; undefined while it is buffered. */
  startedAt: number | undefined;
  /** Row that says that a handler has it; see leases.ts. */
  leaseKey: Key | undefined;
  /** Monotonic ms: when its time to acknowledge is over. */
  endsAt = 0;
  /** Records in a file that a handler in this process has it; see in-work.ts. */
  mark: PlacedMark | undefined;
  readonly #hooks: DeliveryHooks;
  #id: string | undefined;

  constructor(
    to: { readonly group: Group; readonly member: Member | undefined },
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

  /** Created on demand: consumers in this process need none. */
  get deliveryId(): string {
    return (this.#id ??= this.#hooks.nameOf(this));
  }

  /** The id, if it was ever requested. */
  get knownId(): string | undefined {
    return this.#id;
  }

  /** A consumer knows it under this id from before. */
  set knownId(id: string) {
    this.#id = id;
  }

  get ackTimeoutMs(): number {
    return this.group.topic.settings.ackTimeoutMs;
  }

  /** If it fails, its events become dead letters. */
  get isLastAttempt(): boolean {
    const [only, other] = this.events;
    const own = only !== undefined && other === undefined ? retryOfEvent(only.bytes) : undefined;
    return this.attempt >= this.group.topic.attemptsFor(own);
  }

  /** Whether its member is still there. */
  get isWithMember(): boolean {
    const { member, group } = this;
    return member !== undefined && group.members.get(member.id) === member;
  }

  /** Its events were sent: their bytes are read again when needed. */
  sent(): void {
    const read = (event: EventSource): Uint8Array => this.#hooks.read(this, event);
    this.events = this.events.map((event) => new SentEvent(event, read));
  }

  /** What should have settled it could not be stored. */
  stays(): void {
    this.isSettling = this.isAcknowledged = this.isStored = false;
  }

  /** Its time to be acknowledged is over. */
  wake(): void {
    this.#hooks.timedOut(this);
  }
}
