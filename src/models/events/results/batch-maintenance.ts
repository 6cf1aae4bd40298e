/**
 * Runs the background tasks of batches. Each task is stored as a row, so it resumes after a crash.
 *
 *   sweep    checks the unfinished children, one chunk per operation. It cancels them after a
 *            failure with "cancel-rest", and counts children that were skipped or deleted.
 *   expiry   deletes a finished batch once its join event is no longer known. Until then, the
 *            join's handler may read the children.
 */
import type { Key } from "../../../base/key.ts";
import { readKeyU48 } from "../../../base/key.ts";
import { pushToMapList } from "../../../base/maps.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { CancelRescheduleService } from "../changes/event-changes.ts";
import { isUnfinished } from "../changes/event-state.ts";
import type { EventLocation } from "../dedup/find-event.ts";
import { topicRef } from "../messages/topic-ref.ts";
import type { Alarm, AlarmTarget } from "../timing/alarm.ts";
import {
  encodeJsonRowValue,
  prefixUpperBound,
  decodeJsonRowValue,
  eventOffsetFromKeySuffix,
} from "../topics/rows.ts";
import type { Topic } from "../topics/topic.ts";
import type { BatchRow, BatchNumberAndChildIndex, BatchChildTopicAndId } from "./batch-rows.ts";
import {
  batchRowKeys,
  batchTasksPrefix,
  BATCH_CHILDREN_PER_CHUNK,
  allChildrenEnded,
  readJsonRow,
} from "./batch-rows.ts";
import type { BatchChildrenCheckRequest } from "./outbox.ts";
import type { LargeBatches } from "./large-batches.ts";
import { LinkRechecker } from "./link-recheck.ts";
import type { LinkRecheckDependencies } from "./link-recheck.ts";

/**
 * The due time of a sweep: the task that checks a batch's unfinished child events. It is 0, so that
 * the task runs immediately.
 */
const SWEEP_AT = 0;
const EXPIRY_CHECK_MS = { min: 60_000, max: 86_400_000 };
const WRITE_AGAIN_MS = 1000;

export interface BatchMaintenanceDependencies extends LinkRecheckDependencies {
  readonly shard: Shard;
  readonly alarm: Alarm;
  readonly changes: CancelRescheduleService;
  readonly largeBatches: LargeBatches;
}

export class BatchMaintenanceRunner implements AlarmTarget {
  readonly #deps: BatchMaintenanceDependencies;
  readonly #links: LinkRechecker;
  #nextAt = Number.POSITIVE_INFINITY;
  #isRunning = false;

  constructor(deps: BatchMaintenanceDependencies) {
    this.#deps = deps;
    this.#links = new LinkRechecker(deps);
  }

  /** Sets the alarm to the time of the first stored task. */
  load(view: ReadView): void {
    this.#nextAt = Number.POSITIVE_INFINITY;
    this.#wakeAt(this.#links.hasWork(view) ? SWEEP_AT : (firstTask(view)?.at ?? this.#nextAt));
  }

  /** See link-recheck.ts. Returns whether the check continues in the background. */
  recheck(tx: Transaction, topic: Topic, isRemoved: boolean): boolean {
    const isLeft = this.#links.begin(tx, topic, isRemoved);
    if (isLeft) tx.onApplied(() => this.#wakeAt(SWEEP_AT));
    return isLeft;
  }

  planSweep(tx: Transaction, number: number): void {
    this.#plan(tx, SWEEP_AT, number);
  }

  planExpiry(tx: Transaction, batch: BatchRow): void {
    const { min, max } = EXPIRY_CHECK_MS;
    const retentionMs = this.#topicOf(batch, batch.join.topic)?.settings.retentionMs || max;
    const at = this.#deps.clock.now() + Math.min(Math.max(retentionMs, min), max);
    this.#plan(tx, at, batch.number);
  }

  wake(): void {
    if (!this.#isRunning) void this.#runDue();
  }

  async #runDue(): Promise<void> {
    const { shard, clock } = this.#deps;
    this.#isRunning = true;
    try {
      while (await shard.execute((tx) => this.#runNext(tx)));
      this.load(shard.tip);
    } catch {
      // The shard is rejecting writes and reports that itself, so just retry later.
      this.#nextAt = Number.POSITIVE_INFINITY;
      this.#wakeAt(clock.now() + WRITE_AGAIN_MS);
    } finally {
      this.#isRunning = false;
    }
  }

  #runNext(tx: Transaction): boolean {
    if (this.#links.continue(tx)) return true;
    const task = firstTask(tx);
    if (task === undefined || task.at > this.#deps.clock.now()) return false;
    tx.useReserve();
    tx.delete(task.key);
    const batch = readJsonRow<BatchRow>(tx, batchRowKeys.batch(eventOffsetFromKeySuffix(task.key)));
    if (batch === undefined) return true;
    if (task.at !== SWEEP_AT) {
      const {
        namespaceId,
        number,
        join: { topic, id },
      } = batch;
      this.#deps.outbox.send(tx, { kind: "probe", namespaceId, topic, id, number });
    } else if (!allChildrenEnded(batch) && this.#sweep(tx, batch, task.chunk)) {
      tx.put(task.key, encodeJsonRowValue(task.chunk + 1));
    }
    return true;
  }

  /**
   * Sends check requests for those child events in one chunk of the batch that have no recorded
   * outcome. Each request goes to the shard of the children's topic. Returns whether more chunks
   * follow.
   */
  #sweep(tx: Transaction, batch: BatchRow, chunk: number): boolean {
    const { namespaceId, number, lastTopicId } = batch;
    const names = readJsonRow<BatchChildTopicAndId[]>(tx, batchRowKeys.chunk(number, chunk)) ?? [];
    const byTopic = new Map<string, BatchChildrenCheckRequest["children"][number][]>();
    for (const [at, [topic, id]] of names.entries()) {
      const index = chunk * BATCH_CHILDREN_PER_CHUNK + at;
      if (tx.get(batchRowKeys.end(number, index)) === undefined)
        pushToMapList(byTopic, topic, [index, id]);
    }
    const sweep = { number, lastTopicId, cancels: batch.cancelsRest && batch.dead > 0 };
    for (const [topic, children] of byTopic) {
      this.#deps.outbox.send(tx, { kind: "sweep", namespaceId, topic, children, ...sweep });
    }
    return (chunk + 1) * BATCH_CHILDREN_PER_CHUNK < batch.total;
  }

  /**
   * Checks a batch's child events on their topic's shard. Reports as cancelled those that are gone
   * or that finished without being counted. If `sweep.cancels` is set, also cancels the unfinished
   * ones.
   */
  sweepTopic(tx: Transaction, topic: Topic | undefined, sweep: BatchChildrenCheckRequest): void {
    const { changes, stateOf, outbox } = this.#deps;
    const { number, lastTopicId = 0 } = sweep;
    const cancelled: EventLocation[] = [];
    for (const [index, id] of sweep.children) {
      if (sweep.cancels) this.#deps.largeBatches.backlog.publishNow(tx, topic, id);
      const key = batchRowKeys.link(topic?.id ?? 0, id);
      const isLinked = readJsonRow<BatchNumberAndChildIndex>(tx, key)?.[0] === number;
      // Skip a child event if the row that links it to the batch is gone although its topic was not
      // deleted. The child is not published yet, or its outcome is not recorded in the batch yet.
      if (!isLinked && topic !== undefined && topic.id <= lastTopicId) continue;
      const state = topic && isLinked ? stateOf(tx, topic, id) : undefined;
      if (topic === undefined || state === undefined || !isUnfinished(state)) {
        if (isLinked) tx.delete(key);
        outbox.send(tx, { kind: "ended", number, index, end: { state: "cancelled" } });
      } else if (sweep.cancels) {
        cancelled.push(...changes.locationsOf(topic, id, tx));
      }
    }
    changes.cancel(tx, cancelled);
  }

  /**
   * Replies whether a batch's join event (which runs after all its children) still exists or its id
   * is still remembered. This runs on the shard of that event's topic.
   */
  probe(tx: Transaction, topic: Topic | undefined, join: { id: string; number: number }): void {
    const { changes, stateOf, outbox } = this.#deps;
    const { id, number } = join;
    const found = topic && (stateOf(tx, topic, id) ?? changes.isKnown(topic.ref, Buffer.from(id)));
    outbox.send(tx, { kind: "probed", number, isKnown: Boolean(found) });
  }

  probed(tx: Transaction, batch: BatchRow, isJoinKnown: boolean): void {
    if (isJoinKnown) return this.planExpiry(tx, batch);
    const start = batchRowKeys.batch(batch.number);
    tx.deleteRange(start, prefixUpperBound(start));
    tx.delete(batchRowKeys.name(batch.namespaceId, batch.id));
  }

  #plan(tx: Transaction, at: number, number: number): void {
    tx.put(batchRowKeys.task(at, number), encodeJsonRowValue(0));
    tx.onApplied(() => this.#wakeAt(at));
  }

  #wakeAt(at: number): void {
    if (at >= this.#nextAt) return;
    this.#nextAt = at;
    this.#deps.alarm.set(this, at);
  }

  #topicOf({ namespaceId }: BatchRow, name: string): Topic | undefined {
    return this.#deps.catalog.find(topicRef(namespaceId, name));
  }
}

function firstTask(view: ReadView): { key: Key; at: number; chunk: number } | undefined {
  const [row] = view.range(batchTasksPrefix, prefixUpperBound(batchTasksPrefix), { limit: 1 });
  if (row === undefined) return undefined;
  const [key, value] = row;
  return { key, at: readKeyU48(key, batchTasksPrefix.length), chunk: decodeJsonRowValue(value) };
}
