/**
 * Manages the consumers of a shard: opens and ends their subscriptions, and moves and removes their
 * groups. Their responses to deliveries are handled in delivery-responses.ts.
 *
 * What happens to the events of a subscription depends on how it ends:
 *
 *                                events in progress                   buffered events
 *   closed                       stay with their handlers             are requeued
 *   disconnected                 fail (a retry or a dead letter)      are requeued
 *   disconnected, may reconnect  fail after reconnectTimeoutMs()      are requeued
 *   the database closes          are requeued                         are requeued
 */
import { CronosError } from "../../../base/errors.ts";
import { reconnectTimeoutMs } from "../../../base/reconnect-times.ts";
import { CleanupQueue } from "../../../ports/cleanup-queue.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Random } from "../../../ports/random.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import { WORKER_GROUP_NAME_DEFAULT } from "../results/event-results.ts";
import type { EventResultStore } from "../results/event-results.ts";
import type { TopicCatalog } from "../topics/catalog.ts";
import type { DeliveryDispatcher } from "./dispatcher.ts";
import type { GroupPartition } from "../groups/group-partition.ts";
import { GroupMember } from "../groups/group.ts";
import type { Delivery, Group, MemberStateForTopicMove, Subscriber } from "../groups/group.ts";
import { checkSeekOffset } from "../groups/groups.ts";
import type { GroupRegistry } from "../groups/groups.ts";
import type { SeekTarget } from "../groups/start-position.ts";
import { randomName } from "../groups/random-name.ts";
import type { DeliveryResponseHandler } from "./delivery-responses.ts";
import { reclaimDeliveriesOnReconnect } from "./returning-member.ts";
import type { DeliveryOutcomeWriter } from "./delivery-outcome-writer.ts";
import type { TopicRef } from "../messages/topic-ref.ts";
import { topicMovedError } from "../topics/topic.ts";
import type { Topic } from "../topics/topic.ts";

/**
 * The default limit on unacknowledged events (credits) for a private subscription, which does not
 * share its events with others.
 */
const PRIVATE_CREDITS = 1000;
/** Removing a group deletes ten ranges of rows. */
export const REMOVALS_PER_SLICE = 32;
const CLAIM_MS = 100;
const CLAIM_TRIES = 100;

/** The parameters of a new subscription. See engine/events/events-api.ts. */
export interface SubscribeRequest {
  readonly topic: TopicRef;
  /** The group to join. If undefined, the subscription gets its own ephemeral group. */
  readonly group: string | undefined;
  /** The partition to consume, or undefined for all partitions. */
  readonly partition: number | undefined;
  readonly from: SeekTarget;
  readonly replay: boolean;
  /**
   * The maximum number of unacknowledged events that the consumer may have. If undefined, it adapts
   * to the consumer's speed.
   */
  readonly credits: number | undefined;
  readonly subscriptionId: string | undefined;
  readonly batchSize: number | undefined;
  /** The number of concurrent handlers. See `GroupMemberOptions`. */
  readonly handlers: number | undefined;
  /**
   * The ids of the deliveries that the consumer's handlers still have from an earlier connection,
   * or undefined if the consumer never reconnects.
   */
  readonly heldIds: readonly string[] | undefined;
  /** The member's previous state, if it resubscribes because its topic moved to this shard. */
  readonly moved?: MemberStateForTopicMove | undefined;
  /**
   * The name and id for the subscription's own ephemeral group. If the topic is divided among
   * shards, they must be the same on all of them.
   */
  readonly privateGroup?: Pick<Group, "name" | "id"> | undefined;
  /** `GroupMemberOptions` describes `takesByPriority` and `isBrief`. */
  readonly takesByPriority?: boolean;
  readonly isBrief?: boolean;
}

/** How a subscription ended. */
export type SubscriptionEndReason =
  | { readonly kind: "closed" }
  /**
   * The consumer has disconnected, and its events in progress fail with `error`. If `brokeOn` names
   * the delivery that caused this, only that delivery fails; the others do not lose an attempt.
   */
  | { readonly kind: "gone"; readonly error: string; readonly brokeOn?: Delivery };

export interface ConsumerManagerOptions {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly catalog: TopicCatalog;
  readonly groups: GroupRegistry;
  readonly dispatcher: DeliveryDispatcher;
  readonly settler: DeliveryOutcomeWriter;
  readonly unanswered: CleanupQueue;
  readonly responses: DeliveryResponseHandler;
  readonly results: EventResultStore;
  /** The maximum number of unacknowledged events that any subscription may have. */
  readonly creditsMax: number;
  readonly random: Random;
  readonly nodeSilentMs?: (() => number | undefined) | undefined;
}

export class ConsumerManager {
  /**
   * Called when a group's subscriptions have ended, so that built-in consumers (webhooks) can
   * react.
   */
  onGroupEnded = (): void => {};
  /**
   * Pins a topic to this shard for a consumer that cannot follow a move, such as one that the
   * database runs itself. If the topic is elsewhere, returns a promise that resolves when it
   * arrives.
   */
  claim = (topic: Topic, _group?: string): Promise<void> | undefined => {
    // If some of the topic's partitions are on another shard, wait for the sharding layer to
    // replace this default `claim` function with one that can fetch them. Built-in consumers
    // (bindings) start shortly before that happens.
    return topic.isWhole ? undefined : this.#claimLater(topic);
  };
  readonly #options: ConsumerManagerOptions;
  readonly #dispatcher: DeliveryDispatcher;
  readonly #outcomeWriter: DeliveryOutcomeWriter;
  /** Ephemeral groups whose subscription ended, and that are to be removed. */
  readonly #endedGroups = new Set<Group>();
  readonly #removals: CleanupQueue;
  /**
   * The maximum number of unacknowledged events that any subscription may have. A change affects
   * only new subscriptions.
   */
  creditsMax: number;

  constructor(options: ConsumerManagerOptions) {
    this.#options = options;
    this.creditsMax = options.creditsMax;
    this.#dispatcher = options.dispatcher;
    this.#outcomeWriter = options.settler;
    this.#removals = new CleanupQueue(options.clock, {
      operation: "removing the groups of ended subscriptions",
      costMax: REMOVALS_PER_SLICE,
    });
  }

  /** Opens a subscription; resolves when its group and positions are durable. */
  async subscribe(request: SubscribeRequest, subscriber: Subscriber): Promise<GroupMember> {
    const { shard, catalog, random } = this.#options;
    const topic = subscriber.moved === undefined ? catalog.find(request.topic) : undefined;
    const coming = topic && this.claim(topic, request.group);
    if (coming !== undefined) await coming;
    const id = request.subscriptionId ?? randomName(random, "subscription");
    const given = request.group ?? request.moved?.group ?? request.privateGroup?.name;
    const name = given ?? randomName(random, "ephemeral");
    // Let a single poll join an existing group without a write, so that a polling client does not
    // wait each time for other clients' writes to become durable.
    const known = request.isBrief === true ? this.#completeGroup(request.topic, name) : undefined;
    if (known !== undefined) return this.#join(known, { ...request, id }, subscriber);
    let reserved: Group | undefined;
    try {
      const group = await shard.execute((tx) => {
        const ensured = this.#ensureGroup(tx, request, name);
        // Count this subscription as joining until the write is durable. Otherwise a member that
        // leaves in the meantime could remove the group as unused.
        tx.onApplied(() => {
          reserved = ensured;
          reserved.joining++;
        });
        return ensured;
      });
      return this.#join(group, { ...request, id }, subscriber);
    } finally {
      if (reserved !== undefined) {
        reserved.joining--;
        // If joining failed, remove the group if it is unused, which the `joining` count may have
        // prevented until now.
        if (!reserved.isInUse) void this.#removeIfUnused(reserved);
      }
    }
  }

  /** Ends a subscription. */
  async leave(member: GroupMember, ending: SubscriptionEndReason): Promise<void> {
    const { group } = member;
    // The member gets no events meanwhile, because its topic is held.
    const frozen =
      ending.kind === "gone"
        ? this.#dispatcher.whenRemovable(member)
        : this.#dispatcher.whenQueueThaws(group.topic);
    if (frozen !== undefined) await frozen;
    if (group.members.get(member.id) !== member) return;
    this.#outcomeWriter.flush(member.group);
    this.#remove(member, ending);
    await this.#removeIfUnused(group);
  }

  /**
   * Removes the group if it is ephemeral, and its topic if that was created only by subscribing,
   * unless a subscription still uses them. Thousands of subscriptions can end together, so this may
   * wait for a slice.
   */
  async #removeIfUnused(group: Group): Promise<void> {
    if (!group.ephemeral && group.topic.awaited !== "forget") return;
    await new Promise<void>((resolve) => this.#removals.add(() => resolve(this.#removeNow(group))));
  }

  async #removeNow(group: Group): Promise<void> {
    if (group.ephemeral) this.#endedGroups.add(group);
    // If the shard accepts no writes now, the next consumer that leaves tries again.
    await this.#options.shard
      .execute((tx) => {
        this.removeEndedGroups(tx);
        this.#removeAwaited(tx, [group.topic]);
      })
      .catch(() => undefined);
  }

  /**
   * Raises the member's prefetch limit to at least `credits` events, regardless of its measured
   * speed.
   */
  allow(member: GroupMember, credits: number): void {
    member.pace.allow(credits);
    member.updateAvailability();
    this.#dispatcher.requestPump(member.group);
  }

  /** Resumes deliveries to a member whose socket accepts data again. */
  resume(member: GroupMember): void {
    member.isBlocked = false;
    this.#dispatcher.requestPump(member.group);
  }

  /**
   * Moves a group's position in one partition, or in all partitions if `partition` is undefined.
   */
  async seek(group: Group, partition: number | undefined, target: SeekTarget): Promise<void> {
    this.#outcomeWriter.flush();
    await this.#options.shard.execute((tx) => {
      this.#checkExists(group);
      const { topic } = group;
      const partitions = partition === undefined ? topic.partitions : [topic.partition(partition)];
      if (partition !== undefined || !topic.isDivided) checkSeekOffset(target, partitions);
      for (const each of partitions) {
        const known = group.partitions.get(each.number);
        if (known !== undefined) this.#seek(tx, { group, at: known, target });
        else this.#options.groups.ensurePosition(tx, group, { partition: each, target });
      }
      this.#options.results.groupMoved(tx, group);
    });
    this.#dispatcher.requestPump(group);
  }

  /** Ends the group's subscriptions and removes it. */
  async removeGroup(group: Group): Promise<void> {
    await this.#options.shard.execute((tx) => {
      this.#checkExists(group);
      this.#options.groups.remove(tx, group);
      this.#options.results.recheckTopic(tx, group.topic);
      tx.onApplied(() => this.end(group, `Group ${group.name} was deleted`));
    });
  }

  /** Ends the subscriptions and revokes the deliveries of a group that was deleted. */
  end(group: Group, reason: string): void {
    // A remote consumer receives no revocations after its subscription has ended. The members leave
    // first, so that a revocation does not start their buffered deliveries.
    const members = Array.from(group.members.values());
    for (const member of members) member.leave();
    for (const delivery of Array.from(this.#dispatcher.open)) {
      if (delivery.group === group) this.#dispatcher.revoke(delivery, reason);
    }
    for (const member of members) member.subscriber.ended(reason);
    this.onGroupEnded();
  }

  /**
   * Ends all subscriptions because the database is closing. The handlers of consumers that can
   * reconnect keep running.
   */
  close(): void {
    this.#removals.close();
    for (const topic of this.#options.catalog.topics()) {
      for (const group of this.#options.groups.of(topic).values()) {
        this.#endMembers(group, "Database is closing");
      }
    }
    for (const delivery of Array.from(this.#dispatcher.open)) this.#dispatcher.drop(delivery);
  }

  /** Notes which of these groups are ephemeral and have ended, after they were loaded from their rows. */
  reload(groups: Iterable<Group>): void {
    for (const group of groups) {
      if (group.ephemeral && group.members.size === 0) this.#endedGroups.add(group);
      else this.#endedGroups.delete(group);
    }
  }

  /** Removes ended ephemeral groups, and those of `topics` that only a subscription has created and nobody uses. */
  forgetUnused(tx: Transaction, topics: readonly Topic[]): void {
    this.removeEndedGroups(tx);
    this.#removeAwaited(tx, topics);
  }

  /** Removes the ephemeral groups whose subscription has ended. */
  removeEndedGroups(tx: Transaction): void {
    const left = [...this.#endedGroups].filter(({ isInUse }) => !isInUse);
    for (const group of left) if (this.#exists(group)) this.#options.groups.remove(tx, group);
    tx.onApplied(() => {
      for (const group of left) this.#endedGroups.delete(group);
    });
  }

  #removeAwaited(tx: Transaction, topics: readonly Topic[]): void {
    const { catalog, groups } = this.#options;
    for (const topic of topics) {
      if (topic.awaited !== "forget" || catalog.find(topic.ref) !== topic) continue;
      if (!isAnyInUse(groups.of(topic).values())) catalog.remove(tx, topic.ref);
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

  #ensureGroup(tx: Transaction, request: SubscribeRequest, name: string): Group {
    const { catalog, groups } = this.#options;
    const topic = catalog.ensureProvisional(
      tx,
      request.topic,
      request.from === "earliest" ? "forget" : "keep",
    );
    const ephemeral = request.group === undefined;
    const id = request.privateGroup?.id;
    const group = groups.ensure(tx, topic, { name, ephemeral, id });
    const partitions =
      request.partition === undefined ? topic.partitions : topic.withSameKeys(request.partition);
    const isNew = partitions.some(({ number }) => !group.partitions.has(number));
    const isAll = request.partition !== undefined || !topic.isDivided;
    if (isAll && (isNew || request.replay)) checkSeekOffset(request.from, partitions);
    for (const partition of partitions) {
      const known = group.partitions.get(partition.number);
      const seekRequest = { partition, target: request.from };
      if (known === undefined) groups.ensurePosition(tx, group, seekRequest);
      else if (request.replay) this.#seek(tx, { group, at: known, target: request.from });
    }
    // Any other new group may be an observer, and the first worker still gets the events that it skips.
    const isFirstWorker = isNew && name === WORKER_GROUP_NAME_DEFAULT;
    if (request.replay || (isFirstWorker && request.from !== "earliest"))
      this.#options.results.groupMoved(tx, group);
    return group;
  }

  /** Returns the group if it has a position in every partition, so that joining needs no write. */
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
    // The position in memory moves at once, but a full disk refuses the operation only at its end.
    const before = at.position();
    tx.onUndone(() => {
      at.moveTo(before, this.#options.shard.tip);
      this.#dispatcher.requestPump(group);
    });
    this.#options.groups.seek(tx, group, { at, target });
    this.#dispatcher.revokePartition(tx, group, at);
  }

  #join(
    group: Group,
    request: SubscribeRequest & { readonly id: string },
    subscriber: Subscriber,
  ): GroupMember {
    this.#checkExists(group);
    const namesake = group.members.get(request.id);
    const dispatcher = this.#dispatcher;
    let { heldIds } = request.moved ?? request;
    if (namesake !== undefined) {
      // Keep only the ids of deliveries that still await an outcome. The id of one that was
      // rejected in the meantime would otherwise assign the event's retry to this member, although
      // no handler is running it.
      heldIds = heldIds?.filter((id) => dispatcher.open.find(id)?.isOpen === true);
      const reason = `Subscription ${request.id} was opened again`;
      this.#remove(namesake, { kind: "gone", error: reason });
      namesake.subscriber.ended(reason);
    }
    const { partition, batchSize, handlers } = request;
    const { creditsMax } = this;
    const { clock } = this.#options;
    const credits = request.credits ?? (group.ephemeral ? PRIVATE_CREDITS : undefined);
    const member = new GroupMember({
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
      reclaimDeliveriesOnReconnect(member, heldIds, {
        dispatcher,
        recall: (id) => this.#options.responses.recover(id),
      });
    }
    if (request.moved !== undefined) this.#dispatcher.buffer(member);
    group.lastRebalanceAt = clock.now();
    for (const other of group.members.values()) {
      if (other.isStuck) this.#dispatcher.relieveStuckMember(other);
    }
    this.#dispatcher.requestPump(group);
    return member;
  }

  #remove(member: GroupMember, ending: SubscriptionEndReason): void {
    const { group } = member;
    member.leave();
    group.lastRebalanceAt = this.#options.clock.now();
    const { brokeOn, error = "" } = ending.kind === "gone" ? ending : {};
    if (brokeOn !== undefined) this.#dispatcher.start(brokeOn);
    this.#dispatcher.memberLeft(member);
    if (ending.kind === "closed") return;
    const delayMs = group.topic.settings.retryBackoffMs;
    const notAtFault = { ok: false, error: "", delayMs, isPostponed: true } as const;
    for (const delivery of member.deliveries) {
      if (delivery.hasOutcome) continue;
      if (member.isReturning) {
        this.#dispatcher.extend(delivery, reconnectTimeoutMs(this.#options.nodeSilentMs?.()));
        continue;
      }
      const isAtFault = brokeOn === undefined || delivery === brokeOn;
      const outcome = isAtFault ? ({ ok: false, error } as const) : notAtFault;
      // The delivery may end before its turn.
      const fail = () => void this.#outcomeWriter.settle(delivery, outcome).catch(() => undefined);
      this.#options.unanswered.add(fail, delivery.events.length);
    }
  }

  /** Returns whether the group and its topic still exist. */
  #exists(group: Group): boolean {
    const { catalog, groups } = this.#options;
    const { topic, name } = group;
    return catalog.find(topic.ref) === topic && groups.of(topic).get(name) === group;
  }

  #checkExists(group: Group): void {
    if (this.#exists(group)) return;
    // Report a move, not a deletion, if the catalog has a new Topic object with the same id,
    // because a move between shards replaces the object.
    const topic = this.#options.catalog.byId(group.topic.id);
    if (topic !== undefined && topic !== group.topic) throw topicMovedError(topic.name);
    throw new CronosError("NOT_FOUND", `Group ${group.name} was deleted`);
  }
}

function isAnyInUse(groups: Iterable<Group>): boolean {
  for (const group of groups) if (group.isInUse) return true;
  return false;
}
