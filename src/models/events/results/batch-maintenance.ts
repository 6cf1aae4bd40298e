/**
 * Runs the background tasks of batches. Each task is stored as a row, so it resumes after a crash.
 *
 *   sweep    checks the unfinished children, one chunk per operation. It cancels them after a
 *            failure with "cancel-rest", and counts children that were skipped or deleted.
 *   expiry   deletes a finished batch once its join event is no longer known. Until then, the
 *            join's handler may read the children. The checks are up to a day apart, so a new
 *            batch with the same id makes one of its own.
 */
import type { Key } from "../../../base/key.ts";
import { readKeyU48 } from "../../../base/key.ts";
import { pushToMapList } from "../../../base/maps.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { CancelRescheduleService } from "../changes/event-changes.ts";
import { isUnfinished } from "../changes/event-state.ts";
import { WORKFLOW_TOPIC_PREFIX } from "../messages/run-event-tag.ts";
import { topicRef } from "../messages/topic-ref.ts";
import { readJoinBatchNumber } from "../messages/waiting-join.ts";
import { findStoredEvent } from "../topics/lookup.ts";
import type { StoredEventBytes } from "../topics/lookup.ts";
import type { Alarm, AlarmTarget } from "../timing/alarm.ts";
import {
  encodeJsonRowValue,
  prefixUpperBound,
  decodeJsonRowValue,
  eventOffsetFromKeySuffix,
} from "../topics/rows.ts";
import type { Topic } from "../topics/topic.ts";
import type {
  BatchAddress,
  BatchJoin,
  BatchRow,
  BatchLink,
  BatchChildTopicAndId,
} from "./batch-rows.ts";
import {
  batchIdInUseError,
  batchRowKeys,
  isSharedBatch,
  storedBatchTables,
  tableOfBatch,
  BATCH_CHILDREN_PER_CHUNK,
  allChildrenEnded,
  readJsonRow,
} from "./batch-rows.ts";
import type { BatchChildrenCheckRequest, JoinProbeReply } from "./outbox.ts";
import type { LargeBatches } from "./large-batches.ts";
import { areTopicsBeingPurged } from "./topic-purge.ts";
import { locateLinkedEvent, locateSuccessors } from "./linked-event.ts";
import type { LinkedEvent } from "./linked-event.ts";
import { LinkRechecker } from "./link-recheck.ts";
import type { LinkRecheckDependencies } from "./link-recheck.ts";

/**
 * The due time of a sweep: the task that checks a batch's unfinished child events. It is 0, so that
 * the task runs immediately.
 */
const SWEEP_AT = 0;
const EXPIRY_CHECK_MS = { min: 60_000, max: 86_400_000 };
const WRITE_AGAIN_MS = 1000;

interface Task {
  readonly key: Key;
  readonly batchKey: Key;
  readonly at: number;
  readonly chunk: number;
}

export interface BatchMaintenanceDependencies extends LinkRecheckDependencies {
  readonly shard: Shard;
  readonly alarm: Alarm;
  readonly changes: CancelRescheduleService;
  readonly largeBatches: LargeBatches;
  readonly isMeta: () => boolean;
  /** Unlike the state `dead` of a result, this is false after a purge. */
  isDeadLetter(view: ReadView, topic: Topic, id: string): boolean;
  /** This includes a run that is still undoing its steps. */
  isRunCancelled(view: ReadView, topic: Topic, id: string): boolean;
}

export class BatchMaintenanceRunner implements AlarmTarget {
  readonly #deps: BatchMaintenanceDependencies;
  readonly #links: LinkRechecker;
  /** For each table with tasks, a time that is not later than its first task. */
  readonly #firstTaskAt = new Map<Key, number>();
  #nextAt = Number.POSITIVE_INFINITY;
  #isRunning = false;

  constructor(deps: BatchMaintenanceDependencies) {
    this.#deps = deps;
    this.#links = new LinkRechecker(deps);
  }

  /** Sets the alarm to the time of the first stored task. Call it also when batches have moved here. */
  load(view: ReadView): void {
    this.#firstTaskAt.clear();
    for (const table of storedBatchTables(view)) this.#noteFirstTask(table, firstTask(view, table));
    this.#setAlarm(view);
  }

  #noteFirstTask(table: Key, task: Task | undefined): void {
    if (task === undefined) this.#firstTaskAt.delete(table);
    else this.#firstTaskAt.set(table, task.at);
  }

  #setAlarm(view: ReadView): void {
    this.#nextAt = Number.POSITIVE_INFINITY;
    if (this.#links.hasWork(view)) this.#wakeAt(SWEEP_AT);
    for (const at of this.#firstTaskAt.values()) this.#wakeAt(at);
  }

  /** See link-recheck.ts. Returns whether the check continues in the background. */
  recheck(tx: Transaction, topic: Topic, isRemoved: boolean): boolean {
    const isLeft = this.#links.begin(tx, topic, isRemoved);
    if (isLeft) tx.onApplied(() => this.#wakeAt(SWEEP_AT));
    return isLeft;
  }

  planSweep(tx: Transaction, batch: BatchAddress): void {
    this.#plan(tx, SWEEP_AT, batch);
  }

  /** If the join is on another shard, an early first check asks for the retention of its topic. */
  planExpiry(tx: Transaction, batch: BatchRow, joinRetentionMs?: number): void {
    const { min, max } = EXPIRY_CHECK_MS;
    const known = joinRetentionMs ?? this.#topicOf(batch, batch.join.topic)?.settings.retentionMs;
    const retentionMs = known === undefined && !this.#deps.isMeta() ? min : known || max;
    const at = this.#deps.clock.now() + Math.min(Math.max(retentionMs, min), max);
    this.#plan(tx, at, batch);
  }

  wake(): void {
    if (!this.#isRunning) void this.#runDue();
  }

  async #runDue(): Promise<void> {
    const { shard, clock } = this.#deps;
    this.#isRunning = true;
    try {
      while (await shard.execute((tx) => this.#runNext(tx)));
      this.#setAlarm(shard.tip);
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
    const task = this.#dueTask(tx);
    if (task === undefined) return false;
    tx.useReserve();
    tx.delete(task.key);
    const batch = readJsonRow<BatchRow>(tx, task.batchKey);
    if (batch === undefined) return true;
    if (task.at !== SWEEP_AT && batch.isJoinGone === true) {
      // A probe would find the join of the batch that has its id now.
      this.#expire(tx, batch);
    } else if (task.at !== SWEEP_AT) {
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

  #dueTask(view: ReadView): Task | undefined {
    const { clock, outbox } = this.#deps;
    const now = clock.now();
    for (const [table, at] of this.#firstTaskAt) {
      if (at > now) continue;
      const task = outbox.ownsTable(table) ? firstTask(view, table) : undefined;
      if (task !== undefined && task.at <= now) return task;
      this.#noteFirstTask(table, task);
    }
    return undefined;
  }

  /**
   * Sends check requests for those child events in one chunk of the batch that have no recorded
   * outcome. Each request goes to the shard of the children's topic. Returns whether more chunks
   * follow.
   */
  #sweep(tx: Transaction, batch: BatchRow, chunk: number): boolean {
    const { namespaceId, number, lastTopicId } = batch;
    const names = readJsonRow<BatchChildTopicAndId[]>(tx, batchRowKeys.chunk(batch, chunk)) ?? [];
    const byTopic = new Map<string, BatchChildrenCheckRequest["children"][number][]>();
    for (const [at, [topic, id]] of names.entries()) {
      const index = chunk * BATCH_CHILDREN_PER_CHUNK + at;
      if (tx.get(batchRowKeys.end(batch, index)) === undefined)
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
    const { namespaceId, number, lastTopicId = 0 } = sweep;
    // Only the meta shard knows of a purge, and it checks the children of all deleted topics.
    const about = { namespaceId, number, isPurged: areTopicsBeingPurged(tx, namespaceId) };
    const cancelled: LinkedEvent[] = [];
    for (const [index, id] of sweep.children) {
      if (sweep.cancels) this.#deps.largeBatches.backlog.publishNow(tx, topic, [id]);
      const key = batchRowKeys.link(topic?.id ?? 0, id);
      const link = readJsonRow<BatchLink>(tx, key);
      const isLinked = link?.[0] === number;
      // Skip a child event if the row that links it to the batch is gone although its topic was not
      // deleted. The child is not published yet, or its outcome is not recorded in the batch yet.
      if (!isLinked && topic !== undefined && topic.id <= lastTopicId) continue;
      const child = topic && isLinked ? { topic, id, identity: link[2] } : undefined;
      const state = child && stateOf(tx, child);
      if (child === undefined || state === undefined || !isUnfinished(state)) {
        if (isLinked) tx.delete(key);
        outbox.send(tx, { kind: "ended", ...about, index, end: { state: "cancelled" } });
      } else if (sweep.cancels) cancelled.push(child);
    }
    const places = cancelled.flatMap((child) => locateLinkedEvent(tx, changes, child));
    const successors = locateSuccessors(tx, changes, cancelled);
    changes.cancel(tx, places);
    changes.cancel(tx, successors);
  }

  /**
   * Replies whether a batch's join event (which runs after all its children) still exists or its id
   * is still remembered. This runs on the shard of that event's topic.
   */
  probe(tx: Transaction, topic: Topic | undefined, join: BatchAddress & { id: string }): void {
    const { namespaceId, id, number } = join;
    const isKnown = topic !== undefined && this.#isJoinKnown(tx, topic, id);
    const reply = { isKnown, retentionMs: topic?.settings.retentionMs };
    this.#deps.outbox.send(tx, { kind: "probed", namespaceId, number, ...reply });
  }

  #isJoinKnown(view: ReadView, topic: Topic, id: string): boolean {
    const { changes, stateOf } = this.#deps;
    if (stateOf(view, { topic, id, identity: undefined }) !== undefined) return true;
    return changes.isKnown(topic.ref, Buffer.from(id), view);
  }

  probed(tx: Transaction, batch: BatchRow, join: JoinProbeReply): void {
    if (!join.isKnown) return this.#expire(tx, batch);
    this.planExpiry(tx, batch, join.retentionMs);
  }

  /**
   * Lets a new batch take the id of one whose join has expired or was cancelled. Returns whether it
   * may: a leader of an earlier release would delete the new batch's name with an unfinished old one.
   */
  freeId(tx: Transaction, batch: BatchRow): boolean {
    if (allChildrenEnded(batch)) this.#expire(tx, batch);
    else if (this.#deps.capabilities?.supports("homeBatches") === false) return false;
    else tx.put(batchRowKeys.batch(batch), encodeJsonRowValue({ ...batch, isJoinGone: true }));
    return true;
  }

  /**
   * Returns whether a new batch with this one's id is a duplicate, or undefined if the join's topic
   * may be on another shard. Throws ALREADY_EXISTS if only a dead letter is left of the join: its id
   * has expired, but a redrive would read the children of the batch with this id. Also throws if the
   * join is a cancelled run that keeps its id, because no join of the batch would ever end.
   */
  isJoinKnownHere(view: ReadView, batch: BatchJoin): boolean | undefined {
    const { namespaceId, id, join } = batch;
    const { catalog, changes, stateOf, isDeadLetter, isMeta, isRunCancelled } = this.#deps;
    const topic = catalog.find(topicRef(namespaceId, join.topic));
    if (topic === undefined) return isMeta() ? false : undefined;
    // A topic that has had a join cannot be divided, so this one was created after its deletion.
    if (topic.isDivided) return false;
    if (!topic.isWhole) return undefined;
    if (this.#hasOtherEventTakenJoinId(view, topic, batch)) {
      const state = `its join was cancelled, and another event has the id ${join.topic}/${join.id}`;
      throw batchIdInUseError(id, state);
    }
    if (isRunCancelled(view, topic, join.id) && this.#isJoinKnown(view, topic, join.id)) {
      const state = `its join ${join.topic}/${join.id} was cancelled after it had begun`;
      throw batchIdInUseError(id, `${state}. Use a new id`);
    }
    if (changes.isKnown(topic.ref, Buffer.from(join.id), view)) return true;
    const state = stateOf(view, { topic, id: join.id, identity: undefined });
    if (state !== "dead") return state !== undefined;
    if (!isDeadLetter(view, topic, join.id)) return false;
    const reason = `its join ${join.topic}/${join.id} is a dead letter. Purge that, or use a new id`;
    throw batchIdInUseError(id, reason);
  }

  #hasOtherEventTakenJoinId(
    view: ReadView,
    topic: Topic,
    batch: Pick<BatchRow, "number" | "join">,
  ): boolean {
    const events = this.#deps.changes
      .locationsOf(topic, batch.join.id, view)
      .flatMap(({ partition, offset }) => findStoredEvent(view, partition, offset) ?? []);
    return events.length > 0 && events.every((stored) => isOtherThanJoin(stored, topic, batch));
  }

  /** Its remaining task finds no batch, and ends. */
  #expire(tx: Transaction, batch: BatchRow): void {
    const start = batchRowKeys.batch(batch);
    tx.deleteRange(start, prefixUpperBound(start));
    const name = batchRowKeys.name(tableOfBatch(batch), batch);
    if (readJsonRow<number>(tx, name) === batch.number) tx.delete(name);
  }

  #plan(tx: Transaction, at: number, batch: BatchAddress): void {
    const table = tableOfBatch(batch);
    tx.put(batchRowKeys.task(at, batch), encodeJsonRowValue(0));
    tx.onApplied(() => {
      this.#firstTaskAt.set(table, Math.min(at, this.#firstTaskAt.get(table) ?? at));
      this.#wakeAt(at);
    });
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

/** Runs, joins of earlier releases and events that retention has removed have no batch's number. */
function isOtherThanJoin(
  { bytes, start, end, isRemoved }: StoredEventBytes,
  topic: Topic,
  batch: Pick<BatchRow, "number">,
): boolean {
  if (isRemoved || isSharedBatch(batch) || topic.name.startsWith(WORKFLOW_TOPIC_PREFIX))
    return false;
  return readJoinBatchNumber(bytes, start, end) !== batch.number;
}

function firstTask(view: ReadView, table: Key): Task | undefined {
  const prefix = batchRowKeys.tasks(table);
  const [row] = view.range(prefix, prefixUpperBound(prefix), { limit: 1 });
  if (row === undefined) return undefined;
  const [key, value] = row;
  const batchKey = batchRowKeys.numbered(table, eventOffsetFromKeySuffix(key));
  return { key, batchKey, at: readKeyU48(key, prefix.length), chunk: decodeJsonRowValue(value) };
}
