/**
 * Releases *successors*: events published with `replace: "unless-running"` while a consumer held an
 * earlier event with the same id. When that delivery ends, the successor gets its real due time. If
 * the predecessor is still unfinished then, because its attempt failed, the successor replaces it.
 *
 * All of this state can be derived from rows, so load() resumes after a restart, a rollback or a
 * move.
 */
import { must } from "../../../base/assert.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { CancelRescheduleService } from "../changes/event-changes.ts";
import type { Delivery } from "../groups/group.ts";
import type { Alarm, AlarmTarget } from "../timing/alarm.ts";
import type { TopicCatalog } from "../topics/catalog.ts";
import { dueSpanKey, decodeDueSpan } from "../topics/due-index.ts";
import { findStoredEvent } from "../topics/lookup.ts";
import type { Topic } from "../topics/topic.ts";
import { SameIdEventReader, WAITING_REPLACEMENT_DUE_TIME } from "./debounce.ts";

const WRITE_AGAIN_MS = 1000;

export interface ReplacementTrackerDependencies {
  readonly shard: Shard;
  readonly alarm: Alarm;
  readonly catalog: TopicCatalog;
  readonly changes: CancelRescheduleService;
  readonly open: Iterable<Delivery>;
}

export class WaitingReplacementTracker implements AlarmTarget {
  readonly #deps: ReplacementTrackerDependencies;
  readonly #waitingFor = new Map<Delivery, Set<string>>();
  #unchecked: { readonly topic: Topic; readonly id: string }[] = [];

  constructor(deps: ReplacementTrackerDependencies) {
    this.#deps = deps;
  }

  load(view: ReadView, topic: Topic): void {
    for (const partition of topic.partitions) {
      const start = dueSpanKey(partition, WAITING_REPLACEMENT_DUE_TIME, 0);
      for (const row of view.range(
        start,
        dueSpanKey(partition, WAITING_REPLACEMENT_DUE_TIME + 1, 0),
      )) {
        const { offset, count } = decodeDueSpan(row);
        for (let at = offset; at < offset + count; at++) {
          const { bytes, idStart, idEnd } = must(findStoredEvent(view, partition, at));
          this.check(topic, bytes.toString("utf8", idStart, idEnd));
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
    if (this.#unchecked.push({ topic, id }) === 1) this.#deps.alarm.setAfter(this, 0);
  }

  deliveryEnded(delivery: Delivery): void {
    if (this.#waitingFor.size === 0) return;
    for (const id of this.#waitingFor.get(delivery) ?? []) this.check(delivery.group.topic, id);
    this.#waitingFor.delete(delivery);
  }

  wake(): void {
    const { shard, catalog, alarm } = this.#deps;
    for (const { topic, id } of this.#unchecked.splice(0)) {
      try {
        if (catalog.byId(topic.id) === topic) shard.run((tx) => this.#release(tx, topic, id));
      } catch {
        // The shard is rejecting writes and reports that itself, so just retry later.
        this.#unchecked.push({ topic, id });
        alarm.setAfter(this, WRITE_AGAIN_MS);
      }
    }
  }

  #release(tx: Transaction, topic: Topic, id: string): void {
    const { changes, open } = this.#deps;
    const events = new SameIdEventReader(tx, open).readUnfinished(changes.locationsOf(topic, id));
    const successor = events.find(({ isSuccessor }) => isSuccessor);
    if (successor === undefined) return;
    const [holder] = events.flatMap((event) => event.holder ?? []);
    if (holder !== undefined) {
      this.#waitingFor.set(holder, (this.#waitingFor.get(holder) ?? new Set<string>()).add(id));
      return;
    }
    tx.useReserve();
    changes.cancel(
      tx,
      events.filter((event) => event !== successor),
    );
    changes.changeAt(tx, [successor], { kind: "reschedule", at: successor.at });
  }
}
