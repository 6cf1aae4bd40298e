/**
 * The consumers of a shard: how subscriptions begin and end, and how consumers answer for the
 * events delivered to them.
 *
 * What happens to the events of a subscription depends on how it ends:
 *
 *                     in work                                        buffered
 *   closed            stay with their handlers, who still answer     back in the queue
 *   gone              failed: a later attempt, or dead               back in the queue
 *   gone, may return  wait for it for RETURN_MS, then failed         back in the queue
 *   database closes   back in the queue                              back in the queue
 */
import { CronosError } from "../../../base/errors.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Random } from "../../../ports/random.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { EventResults } from "../results/event-results.ts";
import type { Catalog } from "../topics/catalog.ts";
import { ATTEMPT_MAX, topicIdOf } from "../groups/delivery-id.ts";
import { acknowledgeDeadLetter } from "../groups/dead-letters.ts";
import type { Dispatcher } from "./dispatcher.ts";
import type { GroupPartition } from "../groups/group-partition.ts";
import { Member } from "../groups/group.ts";
import type { Delivery, Group, MovedMember, Subscriber } from "../groups/group.ts";
import { checkReached } from "../groups/groups.ts";
import type { Groups, SeekTarget } from "../groups/groups.ts";
import { newName } from "../groups/new-name.ts";
import { notFound, takenAway, withAnother } from "./delivery-errors.ts";
import { RETURN_MS } from "./leases.ts";
import { groupOf, holderOf, recall } from "./recall.ts";
import type { RecallParts } from "./recall.ts";
import { comeBack } from "./returning-member.ts";
import type { Outcome, Settler } from "./settler.ts";
import type { TopicRef } from "../messages/topic-ref.ts";
import type { Topic } from "../topics/topic.ts";

/** Credits of a private subscription, which does not share events. */
const PRIVATE_CREDITS = 1000;
const CLAIM_MS = 100;
const CLAIM_TRIES = 100;

/** A subscription to open; see engine/events/events-api.ts. */
export interface SubscribeRequest {
  readonly topic: TopicRef;
  /** Undefined: an ephemeral group of its own. */
  readonly group: string | undefined;
  /** Undefined: all. */
  readonly partition: number | undefined;
  readonly from: SeekTarget;
  readonly replay: boolean;
  /** Undefined: as many as it is quick enough for. */
  readonly credits: number | undefined;
  readonly subscriptionId: string | undefined;
  readonly batchSize: number | undefined;
  /** See MemberOptions. */
  readonly handlers: number | undefined;
  /** Deliveries that its handlers have from before; undefined: it does not come back. */
  readonly heldIds: readonly string[] | undefined;
  /** It goes on as this member, whose topic has moved. */
  readonly moved?: MovedMember | undefined;
  /** Of a divided topic: its ephemeral group, which is the same on all shards. */
  readonly privateGroup?: Pick<Group, "name" | "id"> | undefined;
  /** These two: see MemberOptions. */
  readonly takesByPriority?: boolean;
  readonly isBrief?: boolean;
}

/** How a subscription ended. */
export type Ending =
  | { readonly kind: "closed" }
  /**
   * Its consumer is gone; `error` is the reason that its event's failure gets. `brokeOn`: the
   * delivery that ended it, if that is known; the others come again as the same attempt.
   */
  | { readonly kind: "gone"; readonly error: string; readonly brokeOn?: Delivery };

export interface ConsumersOptions {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly catalog: Catalog;
  readonly groups: Groups;
  readonly dispatcher: Dispatcher;
  readonly settler: Settler;
  readonly results: EventResults;
  /** Most credits of a subscription. */
  readonly creditsMax: number;
  readonly random: Random;
  /** No consumer waits for the events of a group now. */
  readonly onGroupRemoved: () => void;
}

export class Consumers {
  /** For the consumers that the database runs itself. */
  onGroupEnded = (): void => {};
  /** For the same: keeps a topic on this shard, and resolves when it is here. */
  claim = (topic: Topic, _group?: string): Promise<void> | undefined => {
    // Bindings start a moment before the shards are joined, which replaces this.
    return topic.isWhole ? undefined : this.#claimLater(topic);
  };
  readonly #options: ConsumersOptions;
  readonly #dispatcher: Dispatcher;
  readonly #settler: Settler;
  /** Ephemeral groups whose subscription ended, and that are to be removed. */
  readonly #left = new Set<Group>();
  /** Why settleIn() failed last: see strictly(). */
  #refusal: CronosError | undefined;
  /** The function of a transaction is running. */
  isInTransaction = false;
  /** For the subscriptions that begin from now on. */
  creditsMax: number;

  constructor(options: ConsumersOptions) {
    this.#options = options;
    this.creditsMax = options.creditsMax;
    this.#dispatcher = options.dispatcher;
    this.#settler = options.settler;
  }

  /** Opens a subscription; resolves when its group and positions are durable. */
  async subscribe(request: SubscribeRequest, subscriber: Subscriber): Promise<Member> {
    const { shard, catalog, random } = this.#options;
    const topic = subscriber.moved === undefined ? catalog.find(request.topic) : undefined;
    const coming = topic && this.claim(topic, request.group);
    if (coming !== undefined) await coming;
    const id = request.subscriptionId ?? newName(random, "subscription");
    const given = request.group ?? request.moved?.group ?? request.privateGroup?.name;
    const name = given ?? newName(random, "ephemeral");
    // A client that polls must not wait each time until writes of others are durable.
    const known = request.isBrief === true ? this.#completeGroup(request.topic, name) : undefined;
    const group = known ?? (await shard.execute((tx) => this.#ensureGroup(tx, request, name)));
    return this.#join(group, { ...request, id }, subscriber);
  }

  /** Ends a subscription. */
  async leave(member: Member, ending: Ending): Promise<void> {
    const { group } = member;
    if (group.members.get(member.id) !== member) return;
    this.#settler.flush();
    this.#remove(member, ending);
    if (group.ephemeral) this.#left.add(group);
    else if (group.topic.awaited !== "forget") return;
    // If the shard accepts no writes now, the next consumer that leaves tries again.
    await this.#options.shard
      .execute((tx) => {
        this.removeLeft(tx);
        this.#removeAwaited(tx, [group.topic]);
      })
      .catch(() => undefined);
  }

  /**
   * Settles a delivery, by itself or by its id; see Settler.settle(). An id counts for as long as
   * its event is not settled, whatever became of the delivery.
   */
  settle(delivery: Delivery | string, outcome: Outcome): Promise<number> {
    // It is no part of a transaction: in the function of one, execute() fails.
    if (this.isInTransaction) return this.#options.shard.execute(() => 0);
    const known = typeof delivery === "string" ? this.#dispatcher.open.find(delivery) : delivery;
    if (known?.isOut === true) return this.#answered(known, outcome);
    this.#dispatcher.cancelledWork.end(delivery);
    const id = typeof delivery === "string" ? delivery : delivery.deliveryId;
    return this.#settleLate(id, outcome);
  }

  /**
   * Settles a delivery in a running operation, with all that this writes. Only the consumer that
   * still has the event may do that: another one would do its work again. Otherwise NOT_FOUND,
   * after which the whole operation must be undone.
   */
  settleIn(tx: Transaction, id: string, outcome: Outcome): void {
    const delivery = this.#outOrLeased(id);
    if (delivery !== undefined) {
      tx.onApplied(() => {
        this.#dispatcher.heardOf(delivery);
        if (outcome.ok) this.#keepPace(delivery);
      });
    }
    if (delivery?.isSettling === false) this.#settler.settleIn(tx, delivery, outcome);
    else if (!this.#isWatched(id)) throw (this.#refusal = takenAway(id));
  }

  /** Runs the function of an operation, which fails if settleIn() did, even if that was caught. */
  strictly<T>(run: () => T): T {
    this.#refusal = undefined;
    this.isInTransaction = true;
    let result: T;
    try {
      result = run();
    } finally {
      this.isInTransaction = false;
    }
    if (this.#refusal !== undefined) throw this.#refusal;
    return result;
  }

  /**
   * The handler needs the event for `ms` more from now on (absent: the topic's time). Returns for
   * how long it has it. NOT_FOUND when it is no longer in progress: another consumer may have it.
   */
  extend(delivery: Delivery | string, ms?: number): number {
    const known = typeof delivery === "string" ? this.#outOrLeased(delivery) : delivery;
    if (known === undefined || !known.isOut || known.isSettling) {
      this.#dispatcher.cancelledWork.extend(delivery, ms);
      throw notFound();
    }
    const leaseMs = ms ?? known.ackTimeoutMs;
    this.#dispatcher.heardOf(known);
    this.#dispatcher.start(known);
    this.#dispatcher.extend(known, leaseMs);
    known.isExtended = true;
    return leaseMs;
  }

  /** Stores a progress report. NOT_FOUND when the delivery is not in progress. */
  reportProgress(tx: Transaction, id: string, progress: string): void {
    const delivery = this.#outOrLeased(id);
    if (delivery === undefined || !delivery.isOut || delivery.isStored) throw notFound();
    for (const { partition, offset } of delivery.events) {
      const place = { partition: delivery.group.topic.partition(partition), offset };
      this.#options.results.progressed(tx, place, progress);
    }
  }

  /** After a move: so much time is left for a delivery, if that is still in work. */
  giveTime(id: string, ms: number): void {
    const delivery = this.#outOrLeased(id);
    if (delivery?.startedAt !== undefined) this.#dispatcher.extend(delivery, ms);
  }

  /** The topic that the delivery with this id is of; undefined when the id means nothing. */
  topicOf(id: string): Topic | undefined {
    const { open } = this.#dispatcher;
    const known = open.find(id);
    if (known !== undefined) return known.group.topic;
    const topicId = topicIdOf(open.key, id);
    return topicId === undefined ? undefined : this.#options.catalog.byId(topicId);
  }

  /** The member can hold so many events, whatever its pace was until now. */
  allow(member: Member, credits: number): void {
    member.pace.allow(credits);
    member.queueUp();
    this.#dispatcher.requestPump(member.group);
  }

  /** The subscriber's socket accepts data again. */
  resume(member: Member): void {
    member.isBlocked = false;
    this.#dispatcher.requestPump(member.group);
  }

  /** Moves a group, in one partition or all. */
  async seek(group: Group, partition: number | undefined, target: SeekTarget): Promise<void> {
    this.#settler.flush();
    await this.#options.shard.execute((tx) => {
      this.#checkThere(group);
      const { topic } = group;
      const partitions = partition === undefined ? topic.partitions : [topic.partition(partition)];
      if (partition !== undefined || !topic.isDivided) checkReached(target, partitions);
      for (const each of partitions) {
        const known = group.partitions.get(each.number);
        if (known !== undefined) this.#seek(tx, { group, at: known, target });
        else this.#options.groups.ensurePosition(tx, group, { partition: each, target });
      }
    });
    this.#dispatcher.requestPump(group);
  }

  /** Ends the group's subscriptions and removes it. */
  async removeGroup(group: Group): Promise<void> {
    await this.#options.shard.execute((tx) => {
      this.#checkThere(group);
      this.#options.groups.remove(tx, group);
      this.#options.results.skipping(tx, group.topic);
      tx.onApplied(() => {
        this.#options.onGroupRemoved();
        this.end(group, `Group ${group.name} was deleted`);
      });
    });
  }

  /** Ends the subscriptions of a group that is gone. */
  end(group: Group, reason: string): void {
    this.#endMembers(group, reason);
    for (const delivery of Array.from(this.#dispatcher.open)) {
      if (delivery.group === group) this.#dispatcher.revoke(delivery, reason);
    }
    this.onGroupEnded();
  }

  /**
   * Ends all subscriptions: the database is closing. Handlers of consumers that return continue.
   */
  close(): void {
    for (const topic of this.#options.catalog.topics()) {
      for (const group of this.#options.groups.of(topic).values()) {
        this.#endMembers(group, "Database is closing");
      }
    }
    for (const delivery of Array.from(this.#dispatcher.open)) this.#dispatcher.drop(delivery);
  }

  /** Forgets which private groups are to be removed: the rows say which there are. */
  reload(groups: Iterable<Group>): void {
    this.#left.clear();
    for (const group of groups) {
      if (group.ephemeral && group.members.size === 0) this.#left.add(group);
    }
  }

  /** The last consumer has left: topics that only consumers have named are forgotten. */
  forgetUnused(tx: Transaction): void {
    this.removeLeft(tx);
    this.#removeAwaited(tx, Array.from(this.#options.catalog.topics()));
  }

  /** Removes private groups that ended. */
  removeLeft(tx: Transaction): void {
    const left = [...this.#left];
    for (const group of left) if (this.#isThere(group)) this.#options.groups.remove(tx, group);
    tx.onApplied(() => {
      for (const group of left) this.#left.delete(group);
    });
  }

  #removeAwaited(tx: Transaction, topics: readonly Topic[]): void {
    const { catalog, groups } = this.#options;
    for (const topic of topics) {
      if (topic.awaited !== "forget" || catalog.find(topic.ref) !== topic) continue;
      const all = Array.from(groups.of(topic).values());
      if (all.every(({ members }) => members.size === 0)) catalog.remove(tx, topic.ref);
    }
  }

  async #claimLater(topic: Topic): Promise<void> {
    const { claim } = this;
    for (let left = CLAIM_TRIES; left > 0 && this.claim === claim; left--) {
      await new Promise<void>((resolve) => this.#options.clock.after(CLAIM_MS, resolve));
    }
    if (this.claim !== claim) await this.claim(topic);
  }

  #endMembers(group: Group, reason: string): void {
    for (const member of Array.from(group.members.values())) {
      member.leave();
      member.subscriber.ended(reason);
    }
  }

  /**
   * The delivery with this id. After a restart its consumer may say that it has the event before it
   * has subscribed again.
   */
  #outOrLeased(id: string): Delivery | undefined {
    const { open } = this.#dispatcher;
    const known = open.find(id);
    if (known !== undefined) return known;
    const { place, delivery } = this.#recall(id) ?? {};
    if (place === undefined || delivery === undefined) return undefined;
    if (delivery.member !== undefined) return undefined;
    if (delivery.startedAt === undefined) {
      // No consumer has it: #recall() took it out of the queue.
      this.#dispatcher.giveBack(delivery);
      return undefined;
    }
    if (!isAttempt(delivery, place.attempt)) return undefined;
    open.rename(delivery, id);
    return delivery;
  }

  #answered(delivery: Delivery, outcome: Outcome): Promise<number> {
    this.#dispatcher.heardOf(delivery);
    if (outcome.ok) this.#keepPace(delivery);
    return this.#settler.settle(delivery, outcome);
  }

  /** A member that only watches gets each event once, and is not waited for: see Dispatcher. */
  #isWatched(id: string): boolean {
    const place = this.#dispatcher.open.placeOf(id);
    const members = place && groupOf(this.#options, place)?.members.values();
    return Array.from(members ?? []).some(({ isWatching }) => isWatching);
  }

  #keepPace({ member, events, sentAt, startedAt, priority }: Delivery): void {
    if (member === undefined) return;
    member.doneStartedAt = startedAt ?? sentAt;
    member.donePriority = priority;
    const now = this.#options.clock.monotonic();
    const workMs = now - (startedAt ?? sentAt);
    member.pace.acknowledged(events.length, { now, workMs, isFull: member.credits <= 0 });
  }

  async #settleLate(id: string, outcome: Outcome): Promise<number> {
    const found = this.#recall(id);
    if (found === undefined) throw notFound();
    const { group, place, delivery } = found;
    const { partition, attempt } = place;
    if (outcome.ok) this.#dispatcher.heardLate(group);
    // A batch can only be settled as a whole.
    const batch = delivery === undefined && holderOf(this.#dispatcher.open, group, place);
    if (batch && !group.ephemeral) throw withAnother();
    if (!outcome.ok) return this.#refuseLate(delivery, attempt, outcome);
    if (delivery !== undefined) {
      const offset = await this.#settler.settle(delivery, outcome);
      delivery.member?.subscriber.revoked?.(delivery, "Another consumer acknowledged the event");
      return offset;
    }
    // It timed out so often that it became a dead letter, but the work is done.
    const { shard, results } = this.#options;
    const isDead = await shard.execute((tx) => {
      if (!acknowledgeDeadLetter(tx, group, place)) return false;
      const at = { partition: group.topic.partition(partition), offset: place.offset };
      results.acknowledgedLate(tx, group, { ...at, result: outcome.result });
      return true;
    });
    // A private subscription need not answer in time: see Dispatcher.
    if (!isDead && !group.ephemeral) throw notFound({ isSettled: true });
    return group.partitions.get(partition)?.committedOffset ?? 0;
  }

  /**
   * Where the event of an id is, and what has it: it is taken out of the queue if it waits there.
   * Undefined when the id is no longer valid.
   */
  #recall(id: string) {
    const { catalog, groups, shard } = this.#options;
    const { open } = this.#dispatcher;
    const place = open.placeOf(id);
    const group = place && groupOf({ catalog, groups }, place);
    if (place === undefined || group === undefined) return undefined;
    const parts: RecallParts = {
      catalog,
      groups,
      open,
      views: { tip: shard.tip, durable: shard.durable },
      unclaimed: this.#dispatcher.unclaimed.bind(this.#dispatcher),
    };
    return { group, place, delivery: recall(parts, group, place) };
  }

  /** A late rejection counts unless that attempt was given up already, when its time was over. */
  async #refuseLate(
    delivery: Delivery | undefined,
    attempt: number,
    outcome: Outcome,
  ): Promise<number> {
    if (delivery !== undefined && isAttempt(delivery, attempt)) {
      if (delivery.member !== undefined) throw withAnother();
      return this.#settler.settle(delivery, outcome);
    }
    // #recall() took it out of the queue, unless it is leased.
    if (delivery !== undefined && delivery.member === undefined) {
      if (delivery.startedAt === undefined) this.#dispatcher.giveBack(delivery);
    }
    await this.#options.shard.tipDurable();
    throw notFound({ isSettled: true });
  }

  #ensureGroup(tx: Transaction, request: SubscribeRequest, name: string): Group {
    const { catalog, groups } = this.#options;
    const topic = catalog.await(tx, request.topic, request.from === "earliest" ? "forget" : "keep");
    const ephemeral = request.group === undefined;
    const id = request.privateGroup?.id;
    const group = groups.ensure(tx, topic, { name, ephemeral, id });
    const partitions =
      request.partition === undefined ? topic.partitions : topic.withSameKeys(request.partition);
    const isNew = partitions.some(({ number }) => !group.partitions.has(number));
    const isAll = request.partition !== undefined || !topic.isDivided;
    if (isAll && (isNew || request.replay)) checkReached(request.from, partitions);
    for (const partition of partitions) {
      const known = group.partitions.get(partition.number);
      const place = { partition, target: request.from };
      if (known === undefined) groups.ensurePosition(tx, group, place);
      else if (request.replay) this.#seek(tx, { group, at: known, target: request.from });
    }
    return group;
  }

  /** The group, if it has its place in every partition: a subscriber has nothing to write. */
  #completeGroup(ref: TopicRef, name: string): Group | undefined {
    const { catalog, groups } = this.#options;
    const topic = catalog.find(ref);
    const group = topic && groups.of(topic).get(name);
    const isComplete = group?.partitions.size === topic?.partitions.length;
    return isComplete ? group : undefined;
  }

  #seek(
    tx: Transaction,
    move: { readonly group: Group; readonly at: GroupPartition; readonly target: SeekTarget },
  ): void {
    const { group, at, target } = move;
    this.#options.groups.seek(tx, group, { at, target });
    this.#dispatcher.voidPartition(group, at, `Group ${group.name} was moved`);
    this.#options.results.skipping(tx, group.topic);
  }

  #join(
    group: Group,
    request: SubscribeRequest & { readonly id: string },
    subscriber: Subscriber,
  ): Member {
    this.#checkThere(group);
    const namesake = group.members.get(request.id);
    const dispatcher = this.#dispatcher;
    let { heldIds } = request.moved ?? request;
    if (namesake !== undefined) {
      // A rejection can overtake this list. Its id must not claim the retry, which no handler has.
      heldIds = heldIds?.filter((id) => dispatcher.open.find(id)?.isOut === true);
      const reason = `Subscription ${request.id} was opened again`;
      this.#remove(namesake, { kind: "gone", error: reason });
      namesake.subscriber.ended(reason);
    }
    const { partition, batchSize, handlers } = request;
    const { creditsMax } = this;
    const { clock } = this.#options;
    const credits = request.credits ?? (group.ephemeral ? PRIVATE_CREDITS : undefined);
    const member = new Member({
      id: request.id,
      group,
      partition,
      subscriber,
      batchSize,
      credits: credits === undefined ? undefined : Math.min(credits, creditsMax),
      creditsMax,
      handlers,
      isReturning: request.heldIds !== undefined,
      takesByPriority: request.takesByPriority === true && !group.ephemeral,
      isBrief: request.isBrief === true,
    });
    member.join();
    member.hasAnswered = request.moved?.hasAnswered ?? false;
    if (heldIds !== undefined) {
      comeBack(member, heldIds, { dispatcher, recall: (id) => this.#recall(id)?.delivery });
    }
    if (request.moved !== undefined) this.#dispatcher.buffer(member);
    group.lastRebalanceAt = clock.now();
    for (const other of group.members.values()) {
      if (other.isStuck) this.#dispatcher.relieve(other);
    }
    this.#dispatcher.requestPump(group);
    return member;
  }

  #remove(member: Member, ending: Ending): void {
    const { group } = member;
    member.leave();
    group.lastRebalanceAt = this.#options.clock.now();
    const { brokeOn, error = "" } = ending.kind === "gone" ? ending : {};
    if (brokeOn !== undefined) this.#dispatcher.start(brokeOn);
    this.#dispatcher.left(member);
    if (ending.kind === "closed") return;
    const delayMs = group.topic.settings.retryBackoffMs;
    const notAtFault = { ok: false, error: "", delayMs, isPostponed: true } as const;
    for (const delivery of member.deliveries) {
      if (delivery.isSettling) continue;
      if (member.isReturning) {
        this.#dispatcher.extend(delivery, RETURN_MS);
        continue;
      }
      const isAtFault = brokeOn === undefined || delivery === brokeOn;
      const outcome = isAtFault ? ({ ok: false, error } as const) : notAtFault;
      // When it cannot be stored the delivery times out once more.
      this.#settler.settle(delivery, outcome).catch(() => undefined);
    }
  }

  /** Whether the group and its topic still exist. */
  #isThere(group: Group): boolean {
    const { catalog, groups } = this.#options;
    const { topic, name } = group;
    return catalog.find(topic.ref) === topic && groups.of(topic).get(name) === group;
  }

  #checkThere(group: Group): void {
    if (this.#isThere(group)) return;
    throw new CronosError("NOT_FOUND", `Group ${group.name} was deleted`);
  }
}

/** Whether `attempt`, of a delivery id, is that of the delivery. */
function isAttempt(delivery: Delivery, attempt: number): boolean {
  return Math.min(delivery.attempt, ATTEMPT_MAX) === attempt;
}
