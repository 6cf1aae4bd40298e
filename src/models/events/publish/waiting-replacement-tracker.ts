/**
 * Releases *successors*: events published with `replace: "unless-running"` while a consumer held an
 * earlier event with the same id. When that delivery ends, the successor gets its real due time. If
 * the predecessor is still unfinished then, because its attempt failed, the successor replaces it.
 *
 * That happens in a later tick, and a retry may be due at once. So a topic checks such successors
 * itself before its next delivery. It never waits for the alarm, which a refused write, other topics
 * or a step of the wall clock can delay.
 *
 * All of this state can be derived from rows, so load() resumes after a restart, a rollback or a
 * move.
 */
import { must } from "../../../base/assert.ts";
import { getOrCreate } from "../../../base/maps.ts";
import type { Clock } from "../../../ports/clock.ts";
import { nextUpkeepSlice } from "../../../ports/scheduler.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { CancelRescheduleService } from "../changes/event-changes.ts";
import { SameIdStateReader } from "../changes/same-id-states.ts";
import type { EventLocation } from "../dedup/find-event.ts";
import type { Delivery } from "../groups/group.ts";
import { eventIdOf } from "../messages/stored-event.ts";
import type { Alarm, AlarmTarget } from "../timing/alarm.ts";
import type { TopicCatalog } from "../topics/catalog.ts";
import { dueSpanKey, decodeDueSpan } from "../topics/due-index.ts";
import { findStoredEvent } from "../topics/lookup.ts";
import { WAITING_REPLACEMENT_DUE_TIME } from "../topics/successors.ts";
import type { Topic } from "../topics/topic.ts";
import type { UnfinishedSameIdEvent } from "./debounce.ts";
import { SameIdEventReader } from "./debounce.ts";

const WRITE_AGAIN_MS = 1000;
/** Releasing a successor may rewrite its block, so a slice checks few ids. */
const SLICE_IDS_MAX = 100;

export interface ReplacementTrackerDependencies {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly alarm: Alarm;
  readonly catalog: TopicCatalog;
  readonly changes: CancelRescheduleService;
  readonly open: Iterable<Delivery>;
  /** See EventResultStore.handOver(). */
  handOver(tx: Transaction, successors: readonly EventLocation[], cancel: () => void): void;
}

export class WaitingReplacementTracker implements AlarmTarget {
  readonly #deps: ReplacementTrackerDependencies;
  readonly #waitingFor = new Map<Delivery, Set<string>>();
  readonly #unchecked = new Map<Topic, Set<string>>();
  /** The unchecked ids whose predecessors may be waiting for another delivery. */
  readonly #urgent = new Map<Topic, Set<string>>();
  /** The failed deliveries that stay open until their transaction is durable, with their retry times. */
  readonly #failing = new Map<Topic, Map<Delivery, number>>();

  constructor(deps: ReplacementTrackerDependencies) {
    this.#deps = deps;
  }

  load(view: ReadView, topic: Topic): void {
    for (const partition of topic.partitions) {
      if (partition.nextDue === Number.POSITIVE_INFINITY) continue;
      const start = dueSpanKey(partition, WAITING_REPLACEMENT_DUE_TIME, 0);
      for (const row of view.range(
        start,
        dueSpanKey(partition, WAITING_REPLACEMENT_DUE_TIME + 1, 0),
      )) {
        const { offset, count } = decodeDueSpan(row);
        for (let at = offset; at < offset + count; at++) {
          const { bytes, idStart, idEnd } = must(findStoredEvent(view, partition, at));
          this.#checkUrgently(topic, bytes.toString("utf8", idStart, idEnd));
        }
      }
    }
  }

  /**
   * Queues a check of whether the replacement event with this id must still wait for a running
   * event. The check runs in a later tick, when the deliveries in memory agree with the stored
   * data.
   */
  check(topic: Topic, id: string): void {
    if (this.#unchecked.size === 0) this.#deps.alarm.setAfter(this, 0);
    this.#unchecked.set(topic, (this.#unchecked.get(topic) ?? new Set<string>()).add(id));
  }

  #checkUrgently(topic: Topic, id: string): void {
    this.check(topic, id);
    getOrCreate(this.#urgent, topic, () => new Set()).add(id);
  }

  /**
   * Releases a slice of the successors that may replace one of the topic's retries, and returns their
   * number. It must be called outside of operations, and not while the topic is held.
   */
  checkBeforeDelivery(topic: Topic): number {
    const urgent = this.#urgent.get(topic);
    if (urgent === undefined) return 0;
    const ids = takeIds(urgent, SLICE_IDS_MAX);
    if (this.#tryRelease(topic, ids)) {
      const queued = this.#unchecked.get(topic);
      for (const id of ids) queued?.delete(id);
      if (queued?.size === 0) this.#unchecked.delete(topic);
    }
    return ids.length;
  }

  /**
   * Returns a promise if the topic might still deliver an event that its successor is about to
   * replace. The caller must call checkBeforeDelivery() and ask again when it resolves.
   */
  whenChecked(topic: Topic, now: number): Promise<void> | undefined {
    if (this.#urgent.has(topic)) return Promise.resolve();
    for (const [delivery, retryAt] of this.#failing.get(topic) ?? []) {
      if (retryAt > now || !delivery.isSettledInTransaction) continue;
      if (this.#successorIdsOf(delivery).length > 0)
        return this.#deps.shard.tipDurable().catch(() => {});
    }
    return undefined;
  }

  failedInTransaction(delivery: Delivery, retryAt: number): void {
    const failing = getOrCreate(
      this.#failing,
      delivery.group.topic,
      () => new Map<Delivery, number>(),
    );
    failing.set(delivery, Math.min(retryAt, failing.get(delivery) ?? retryAt));
  }

  deliveryEnded(delivery: Delivery): void {
    const { topic } = delivery.group;
    const failing = this.#failing.get(topic);
    if (failing?.delete(delivery) === true && failing.size === 0) this.#failing.delete(topic);
    if (this.#waitingFor.size === 0 && this.#unchecked.size === 0) return;
    if (!delivery.isAcknowledged)
      for (const id of this.#successorIdsOf(delivery)) this.#checkUrgently(topic, id);
    else for (const id of this.#waitingFor.get(delivery) ?? []) this.check(topic, id);
    this.#waitingFor.delete(delivery);
  }

  /** This includes successors that are too new to have found the delivery that they wait for. */
  #successorIdsOf(delivery: Delivery): string[] {
    const unchecked = this.#unchecked.get(delivery.group.topic);
    const ids = unchecked ? delivery.events.map(({ bytes }) => eventIdOf(bytes)) : [];
    return [...(this.#waitingFor.get(delivery) ?? []), ...ids.filter((id) => unchecked?.has(id))];
  }

  wake(): void {
    const { shard, alarm, clock } = this.#deps;
    let hasFailed = false;
    for (const [topic, ids] of this.#takeSlice()) {
      if (topic.isHeld) {
        void must(shard.sliced.ended).then(() => ids.forEach((id) => this.check(topic, id)));
        continue;
      }
      if (this.#tryRelease(topic, ids)) continue;
      for (const id of ids) this.check(topic, id);
      hasFailed = true;
    }
    if (hasFailed) alarm.setAfter(this, WRITE_AGAIN_MS);
    else if (this.#unchecked.size > 0)
      void nextUpkeepSlice(clock, "Release of replacements").then(() => alarm.setAfter(this, 0));
  }

  #tryRelease(topic: Topic, ids: readonly string[]): boolean {
    const { shard, catalog } = this.#deps;
    // This also holds after a failure: a repeated attempt is better than a topic that stands still.
    const urgent = this.#urgent.get(topic);
    for (const id of ids) urgent?.delete(id);
    if (urgent?.size === 0) this.#urgent.delete(topic);
    try {
      if (catalog.byId(topic.id) === topic) shard.run((tx) => this.#release(tx, topic, ids));
      return true;
    } catch {
      // The shard is rejecting writes and reports that itself, so just retry later.
      return false;
    }
  }

  /** Removes the next ids from the queue. Topics take turns, so that a large one delays no other. */
  #takeSlice(): Map<Topic, string[]> {
    const slice = new Map<Topic, string[]>();
    let left = SLICE_IDS_MAX;
    for (const [topic, queued] of this.#unchecked) {
      const ids = takeIds(queued, left);
      left -= ids.length;
      slice.set(topic, ids);
      this.#unchecked.delete(topic);
      if (queued.size > 0) this.#unchecked.set(topic, queued);
      if (left === 0) break;
    }
    return slice;
  }

  /** Reads all ids before it writes, so that they share the blocks and the search for holders. */
  #release(tx: Transaction, topic: Topic, ids: readonly string[]): void {
    const { changes, open, handOver } = this.#deps;
    const locate = changes.locator(tx);
    const states = new SameIdStateReader(tx, open);
    const reader = new SameIdEventReader(tx, open);
    const replaced: UnfinishedSameIdEvent[] = [];
    const replacing: UnfinishedSameIdEvent[] = [];
    const releasedByTime = new Map<number, UnfinishedSameIdEvent[]>();
    for (const id of ids) {
      const events = reader.readUnfinished(states.mayBeUnfinished(locate(topic, id)));
      const successor = events.find(({ isSuccessor }) => isSuccessor);
      if (successor === undefined) continue;
      const [holder] = events.flatMap((event) => event.holder ?? []);
      if (holder !== undefined) {
        this.#waitingFor.set(holder, (this.#waitingFor.get(holder) ?? new Set<string>()).add(id));
        continue;
      }
      replaced.push(...events.filter((event) => event !== successor));
      if (events.length > 1) replacing.push(successor);
      releasedByTime.set(successor.at, [...(releasedByTime.get(successor.at) ?? []), successor]);
    }
    if (releasedByTime.size === 0) return;
    tx.useReserve();
    handOver(tx, replacing, () => changes.cancel(tx, replaced));
    for (const [at, successors] of releasedByTime)
      changes.changeAt(tx, successors, { kind: "reschedule", at, isRelease: true });
  }
}

function takeIds(queued: Set<string>, count: number): string[] {
  const ids: string[] = [];
  for (const id of queued) {
    queued.delete(id);
    if (ids.push(id) === count) break;
  }
  return ids;
}
