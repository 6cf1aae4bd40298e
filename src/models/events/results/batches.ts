/**
 * Implements batches. A batch consists of child events and a *join*: an event that becomes due when
 * all children have ended.
 *
 * The join is published together with the children, but held (INDEFINITE_DUE_TIME). So permissions,
 * quotas and its id are checked at the start, and nothing can reject it when the last child ends.
 *
 * With several shards, a batch's rows are on its namespace's home, and the links of its children
 * are stored with their topics. The two sides exchange the messages of outbox.ts.
 */
import { must } from "../../../base/assert.ts";
import { CronosError } from "../../../base/errors.ts";
import { KEY_U48_MAX } from "../../../base/key.ts";
import { pushToMapList } from "../../../base/maps.ts";
import { finishSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { WriteDraft } from "../../../shard/write-draft.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { DelayedEventFields, EventFields } from "../messages/event-encoder.ts";
import { withAbsoluteDueTime } from "../messages/event-encoder.ts";
import { eventErrorNumber } from "../messages/event-error.ts";
import { EventList } from "../messages/event-list.ts";
import { INDEFINITE_DUE_TIME } from "../messages/schedule-time.ts";
import { topicRef } from "../messages/topic-ref.ts";
import { isWaitingJoin, markListedJoin, readJoinBatchNumber } from "../messages/waiting-join.ts";
import type { PublisherOptions, PublishOutcome } from "../publish/publish.ts";
import { findStoredEvent } from "../topics/lookup.ts";
import type { StoredEventBytes } from "../topics/lookup.ts";
import { decodeJsonRowValue, encodeJsonRowValue } from "../topics/rows.ts";
import type { Topic } from "../topics/topic.ts";
import { BatchMaintenanceRunner } from "./batch-maintenance.ts";
import type { BatchMaintenanceDependencies } from "./batch-maintenance.ts";
import type {
  BatchAddress,
  BatchJoin,
  BatchRow,
  BatchState,
  BatchChildOutcome,
  BatchLink,
  BatchChildTopicAndId,
} from "./batch-rows.ts";
import {
  batchRowKeys,
  BATCH_CHILDREN_PER_CHUNK,
  allChildrenEnded,
  childIdInUseError,
  readJsonRow,
  isBatchStarted,
  findBatch,
  FIRST_HOME_BATCH_NUMBER,
  homeBatchTable,
  isSharedBatch,
  joinNotCancelledError,
  readBatchesBefore,
  tableOfBatch,
} from "./batch-rows.ts";
import {
  identityInLink,
  identityOf,
  isAt,
  isLinkedEvent,
  linkOfPublished,
} from "./linked-event.ts";
import type { EndedEvent } from "./linked-event.ts";
import type { JoinRelease, OutboxMessage } from "./outbox.ts";
import type { StepLink } from "../run-data/run-types.ts";
import type { ReservedChildren } from "./large-batches.ts";

type NewEvent = EventFields | DelayedEventFields;
type Link = BatchLink | StepLink;

const cancelled: BatchChildOutcome = { state: "cancelled" };

/**
 * A cancelled child in a draft. It is the number of the batch for which the draft has recorded its
 * end, or else the link that the draft has deleted.
 */
export type DraftedChild = number | BatchLink;

export interface NewBatch {
  readonly namespaceId: number;
  readonly id: string;
  readonly children: readonly NewEvent[];
  readonly join: NewEvent;
  readonly cancelsRest: boolean;
}

/** A large batch, whose children are in reservations. See large-batches.ts. */
export interface ReservedBatch extends Omit<NewBatch, "children"> {
  readonly children: readonly Pick<NewEvent, "topic" | "id">[];
  readonly reserved: readonly ReservedChildren[];
}

/** The rows that list the children of a batch, and the number of children. */
export interface EncodedChildNames {
  readonly total: number;
  readonly rows: readonly Uint8Array[];
}

/** A large batch on a single shard, whose rows were encoded before the commit. */
export interface EncodedBatch extends Omit<ReservedBatch, "children"> {
  readonly names: EncodedChildNames;
}

export function* encodeChildNames(children: ReservedBatch["children"]): Steps<EncodedChildNames> {
  const rows: Uint8Array[] = [];
  for (let from = 0; from < children.length; from += BATCH_CHILDREN_PER_CHUNK) {
    const chunk = children.slice(from, from + BATCH_CHILDREN_PER_CHUNK);
    rows.push(encodeJsonRowValue(chunk.map(({ topic, id }): BatchChildTopicAndId => [topic, id])));
    yield;
  }
  return { total: children.length, rows };
}

interface Publishing {
  readonly namespaceId: number;
  /**
   * Whether another shard has already committed the batch, so that duplicates must not be rejected.
   */
  readonly isDecided?: boolean;
}

export interface NewBatchChildren extends Publishing {
  /** The number that identifies the batch. */
  readonly number: number;
  readonly events: readonly NewEvent[];
  /** The index of each event within the batch. */
  readonly indexes: readonly number[];
}

export interface NewJoin extends Publishing {
  readonly event: NewEvent;
  /** The number of the batch. A coordinator of an earlier release omits it. */
  readonly number?: number | undefined;
}

export interface ReplacedJoin extends Publishing {
  readonly batch: BatchJoin;
}

export interface BatchDefinition extends Omit<BatchRow, keyof BatchState> {
  readonly children: readonly BatchChildTopicAndId[];
}

export function createBatchDefinition(
  batch: Omit<ReservedBatch, "reserved">,
  number: number,
  now: number,
): BatchDefinition {
  const { topic, id, at } = withAbsoluteDueTime(batch.join, now);
  const children = batch.children.map((child): BatchChildTopicAndId => [child.topic, child.id]);
  const { namespaceId, cancelsRest } = batch;
  return { namespaceId, id: batch.id, children, join: { topic, id, at }, cancelsRest, number };
}

export interface BatchCoordinatorDependencies extends BatchMaintenanceDependencies {
  publish(tx: Transaction, list: EventList, how: PublisherOptions): PublishOutcome;
  isRunStored(view: ReadView, topic: Topic, id: string): boolean;
  /** See WorkflowRuns. */
  deleteCancelledJoin(tx: Transaction, topic: Topic, id: string): void;
}

export class BatchCoordinator {
  readonly maintenance: BatchMaintenanceRunner;
  readonly #deps: BatchCoordinatorDependencies;
  readonly #list = new EventList();
  #lastNumber = 0;
  #lastSharedNumber = 0;
  /** The namespace whose table the running operation has read. `#lastNumber` covers that table. */
  #readNamespaceId: number | undefined;

  constructor(deps: BatchCoordinatorDependencies) {
    this.#deps = deps;
    this.maintenance = new BatchMaintenanceRunner(deps);
  }

  /**
   * Stores a batch and publishes its events. Returns false if the batch already exists. Throws
   * ALREADY_EXISTS if the id of one of its events is in use.
   */
  start(tx: Transaction, batch: NewBatch | EncodedBatch): boolean {
    const { namespaceId, join } = batch;
    const stored = findBatch(tx, batch);
    const { maintenance } = this;
    const isInUse = stored !== undefined && stored.isJoinGone !== true;
    const isFreed =
      isInUse &&
      maintenance.isJoinKnownHere(tx, stored) === false &&
      maintenance.freeId(tx, stored);
    if (!isFreed && isBatchStarted(batch, stored)) return false;
    const isShared = this.#deps.capabilities?.supports("homeBatches") === false;
    const number = isShared ? this.newSharedNumber(tx) : this.#newNumberIn(tx, namespaceId);
    if ("reserved" in batch) {
      for (const children of batch.reserved)
        this.#deps.largeBatches.commit(tx, { ...children, namespaceId, number });
    } else {
      const events = batch.children;
      this.addChildren(tx, { namespaceId, number, events, indexes: [...events.keys()] });
    }
    this.addJoin(tx, { namespaceId, number, event: join });
    const names = "names" in batch ? batch.names : finishSteps(encodeChildNames(batch.children));
    this.#record(tx, createBatchDefinition({ ...batch, children: [] }, number, tx.now), names);
    return true;
  }

  /**
   * Allocates a batch number. Like addChildren(), addJoin() and record(), this is a step of start()
   * that is public because the steps may run on different shards. Numbers follow the time, so
   * that none is used again although an empty table keeps no counter.
   */
  newNumber(view: ReadView, namespaceId: number, now: number): number {
    const [newest] = readBatchesBefore(view, homeBatchTable(namespaceId), KEY_U48_MAX);
    return this.#numberAfter(Math.max(this.#lastNumber, newest?.number ?? 0), now);
  }

  /** Reads the table only for the first batch of an operation, or of one of its slices. */
  #newNumberIn(tx: Transaction, namespaceId: number): number {
    if (this.#readNamespaceId === namespaceId) return this.#numberAfter(this.#lastNumber, tx.now);
    // Reading the table through `tx` would make a sliced commit depend on all other batches.
    const number = this.newNumber(this.#deps.shard.tip, namespaceId, tx.now);
    const forget = (): void => (this.#readNamespaceId = undefined);
    tx.onApplied(forget);
    tx.onUndone(forget, forget);
    this.#readNamespaceId = namespaceId;
    return number;
  }

  #numberAfter(last: number, now: number): number {
    return (this.#lastNumber = Math.max(last + 1, FIRST_HOME_BATCH_NUMBER + Math.floor(now)));
  }

  newSharedNumber(view: ReadView): number {
    return (this.#lastSharedNumber = Math.max(this.#lastSharedNumber, storedNumber(view)) + 1);
  }

  addChildren(tx: Transaction, { number, events, indexes, ...how }: NewBatchChildren): void {
    for (let from = 0; from < events.length; from += BATCH_CHILDREN_PER_CHUNK) {
      const chunk = events.slice(from, from + BATCH_CHILDREN_PER_CHUNK);
      const { topics, outcome } = this.#publish(tx, chunk, how);
      for (const [at, child] of chunk.entries()) {
        const topic = must(topics.get(child.topic));
        const key = batchRowKeys.link(topic.id, child.id);
        // Reject an id that already belongs to a batch. The publish above does not catch this if
        // the topic has deduplication turned off.
        if (tx.get(key) !== undefined) throw childIdInUseError(child);
        const published = { outcome, item: at, now: tx.now };
        const link = linkOfPublished([number, must(indexes[from + at])], topic, published);
        tx.put(key, encodeJsonRowValue(link));
      }
    }
  }

  /** Throws unless the transaction has cancelled the join of a batch that it replaces. */
  checkJoinIsGone(tx: Transaction, { batch, isDecided }: ReplacedJoin): void {
    if (isDecided !== true && this.maintenance.isJoinKnownHere(tx, batch) !== false)
      throw joinNotCancelledError(batch.id);
  }

  addJoin(tx: Transaction, { event, ...how }: NewJoin): void {
    const { topic, id, payload, meta = {}, priority = 0 } = event;
    const join = { topic, id, at: INDEFINITE_DUE_TIME, payload, meta, priority };
    const known = this.#deps.catalog.find(topicRef(how.namespaceId, topic));
    if (known !== undefined) this.#deps.deleteCancelledJoin(tx, known, id);
    this.#publish(tx, [join], { ...how, isJoin: true });
  }

  /** The batch takes the id of the one with the number `replaces`, whose join is gone. */
  record(tx: Transaction, batch: BatchDefinition, replaces?: number): void {
    const stored = replaces === undefined ? undefined : findBatch(tx, batch, [tableOfBatch(batch)]);
    if (stored !== undefined && stored.number === replaces) this.maintenance.freeId(tx, stored);
    const children = batch.children.map(([topic, id]) => ({ topic, id }));
    this.#record(tx, batch, finishSteps(encodeChildNames(children)));
  }

  #record(
    tx: Transaction,
    { children: _, ...batch }: BatchDefinition,
    names: EncodedChildNames,
  ): void {
    const { id, number, lastTopicId = this.#deps.catalog.lastTopicId(tx) } = batch;
    const table = tableOfBatch(batch);
    const stored = findBatch(tx, batch, [table]);
    if (stored !== undefined && stored.isJoinGone !== true)
      throw new CronosError("ALREADY_EXISTS", `Batch ${id} exists`);
    if (isSharedBatch(batch))
      tx.put(batchRowKeys.counter, encodeJsonRowValue(Math.max(number, storedNumber(tx))));
    tx.put(batchRowKeys.name(table, batch), encodeJsonRowValue(number));
    for (const [chunk, row] of names.rows.entries()) tx.put(batchRowKeys.chunk(batch, chunk), row);
    const counts = { total: names.total, done: 0, dead: 0, cancelled: 0 };
    this.#store(tx, { ...batch, ...counts, lastTopicId });
  }

  /**
   * Reports a finished event's outcome to the batch or the workflow step that waits for it. Does
   * nothing if there is none, or if the event was already counted.
   */
  countEvent(tx: Transaction, event: EndedEvent, end: BatchChildOutcome): void {
    const link = linkOfEnded(tx, event);
    if (link === undefined) return;
    // The parent needs a failed job's identity to keep that job from being redriven.
    const hasFailed = "step" in link && end.state === "dead";
    const sent = hasFailed ? { ...link, event: identityOf(event) } : link;
    this.#report(tx, { topicId: event.topic.id, id: event.id, link: sent }, end);
  }

  /** Works like countEvent() for whatever is linked under the id, such as a run. */
  count(tx: Transaction, event: { topicId: number; id: string }, end: BatchChildOutcome): void {
    const link = readJsonRow<Link>(tx, batchRowKeys.link(event.topicId, event.id));
    if (link !== undefined) this.#report(tx, { ...event, link }, end);
  }

  #report(
    tx: Transaction,
    { topicId, id, link }: { topicId: number; id: string; link: Link },
    end: BatchChildOutcome,
  ): void {
    tx.delete(batchRowKeys.link(topicId, id));
    // Use the disk reserve for acknowledgements and cancellations, which free space and so must
    // succeed on a full disk.
    if (end.state !== "dead" && end.result === undefined) tx.useReserve();
    const { outbox, catalog, clock } = this.#deps;
    const namespaceId = catalog.namespaceOf(topicId);
    if (!("step" in link))
      return outbox.send(tx, { kind: "ended", namespaceId, number: link[0], index: link[1], end });
    const action = { kind: "childEnded", link, end, at: Math.min(clock.now(), tx.now) } as const;
    return outbox.send(tx, { kind: "run", namespaceId, topic: link.topic, id: link.id, action });
  }

  /** Works like countEvent(), but writes a batch's row only once for its consecutive children. */
  countCancelled(tx: Transaction, events: readonly EndedEvent[]): void {
    const { outbox, capabilities } = this.#deps;
    const mayCombine = events.length > 1 && capabilities?.supports("largeBatches") !== false;
    let open: (BatchAddress & { readonly indexes: number[] }) | undefined;
    const send = (): void => {
      if (open !== undefined) outbox.send(tx, { kind: "cancelled", ...open });
      open = undefined;
    };
    for (const event of events) {
      const { topic, id } = event;
      const link = linkOfEnded(tx, event);
      if (link === undefined) continue;
      if ("step" in link || !mayCombine) {
        send();
        this.countEvent(tx, event, cancelled);
        continue;
      }
      tx.delete(batchRowKeys.link(topic.id, id));
      tx.useReserve();
      const [number, index] = link;
      if (open?.number !== number || open.indexes.length === BATCH_CHILDREN_PER_CHUNK) send();
      (open ??= { namespaceId: topic.namespaceId, number, indexes: [] }).indexes.push(index);
    }
    send();
  }

  /**
   * Writes the rows that count() writes for a cancelled event, except for the batch's own row, which
   * other children keep changing. Returns undefined if nothing waits for the event, and a message if
   * the caller must store one. It must be called at most once for an id.
   */
  draftCancelled(
    draft: WriteDraft,
    { topicId, id, position }: { topicId: number } & Pick<EndedEvent, "id" | "position">,
    end: BatchChildOutcome,
  ): DraftedChild | OutboxMessage | "undrafted" | undefined {
    const key = batchRowKeys.link(topicId, id);
    const stored = draft.getChecked(key);
    if (stored === undefined) return undefined;
    const link = decodeJsonRowValue<Link>(stored);
    const identity = identityInLink(link);
    // Only the operation can tell the linked event's copy from another event with its id.
    if (identity !== undefined && !isAt(identity, position)) return "undrafted";
    draft.delete(key);
    const { catalog, outbox, clock } = this.#deps;
    const namespaceId = catalog.namespaceOf(topicId);
    if ("step" in link) {
      const action = { kind: "childEnded", link, end, at: clock.now() } as const;
      return { kind: "run", namespaceId, topic: link.topic, id: link.id, action };
    }
    const [number, index] = link;
    const batch = { namespaceId, number };
    // A home can move before the draft is applied.
    if (outbox.linked !== undefined || !outbox.ownsTable(tableOfBatch(batch)))
      return end.error === undefined ? link : { kind: "ended", ...batch, index, end };
    const endKey = batchRowKeys.end(batch, index);
    if (draft.get(batchRowKeys.batch(batch)) === undefined || draft.get(endKey) !== undefined)
      return "undrafted";
    draft.put(endKey, encodeJsonRowValue(end));
    return number;
  }

  /** Completes draftCancelled() in the operation that has applied the draft. */
  countDrafted(tx: Transaction, topicId: number, children: Iterable<DraftedChild>): void {
    const namespaceId = this.#deps.catalog.namespaceOf(topicId);
    const counts = new Map<number, number>();
    const remote = new Map<number, number[]>();
    for (const child of children) {
      tx.useReserve();
      if (typeof child === "number") counts.set(child, (counts.get(child) ?? 0) + 1);
      else pushToMapList(remote, child[0], child[1]);
    }
    for (const [number, indexes] of remote)
      this.#sendCancelled(tx, { namespaceId, number }, indexes);
    for (const [number, count] of counts) {
      // Deleting the batch would have made the draft invalid.
      const batch = must(readJsonRow<BatchRow>(tx, batchRowKeys.batch({ namespaceId, number })));
      this.#store(tx, { ...batch, cancelled: batch.cancelled + count });
    }
  }

  /** Queues the messages even for this shard, because counting all children would hold the thread. */
  #sendCancelled(tx: Transaction, batch: BatchAddress, indexes: readonly number[]): void {
    const { outbox, capabilities } = this.#deps;
    // An earlier release knows only the message for a single child.
    if (capabilities?.supports("largeBatches") === false) {
      for (const index of indexes)
        outbox.queue(tx, { kind: "ended", ...batch, index, end: cancelled });
      return;
    }
    for (let from = 0; from < indexes.length; from += BATCH_CHILDREN_PER_CHUNK) {
      const chunk = indexes.slice(from, from + BATCH_CHILDREN_PER_CHUNK);
      outbox.queue(tx, { kind: "cancelled", ...batch, indexes: chunk });
    }
  }

  receive(tx: Transaction, message: Exclude<OutboxMessage, { kind: "copy" | "run" }>): void {
    const { maintenance } = this;
    if ("topic" in message) {
      const topic = this.#deps.catalog.find(topicRef(message.namespaceId, message.topic));
      if (message.kind === "sweep") maintenance.sweepTopic(tx, topic, message);
      else if (message.kind === "probe") maintenance.probe(tx, topic, message);
      else if (topic === undefined) return;
      else if (message.kind === "recheckLinks") maintenance.recheck(tx, topic, false);
      else this.#release(tx, topic, message);
      return;
    }
    const batch = readJsonRow<BatchRow>(tx, batchRowKeys.batch(message));
    if (batch === undefined) return;
    if (message.kind === "ended") {
      const { index, end, isPurged } = message;
      this.#count(tx, isPurged === true ? { ...batch, isPurged } : batch, {
        indexes: [index],
        end,
      });
    } else if (message.kind === "cancelled") this.#count(tx, batch, { ...message, end: cancelled });
    else if (message.kind === "probed") maintenance.probed(tx, batch, message);
    else if (!allChildrenEnded(batch)) this.#recheck(tx, batch, message.lastTopicId);
  }

  #recheck(tx: Transaction, batch: BatchRow, lastTopicId: number | undefined): void {
    if (lastTopicId !== undefined) this.#store(tx, { ...batch, lastTopicId });
    this.maintenance.planSweep(tx, batch);
  }

  #count(
    tx: Transaction,
    batch: BatchRow,
    { indexes, end }: { indexes: readonly number[]; end: BatchChildOutcome },
  ): void {
    const row = encodeJsonRowValue(end);
    let count = 0;
    for (const index of indexes) {
      const key = batchRowKeys.end(batch, index);
      // Do not count a child twice. Batch maintenance has already counted it if its topic was deleted
      // while this message was in flight.
      if (tx.get(key) !== undefined) continue;
      tx.put(key, row);
      count++;
    }
    if (count === 0) return;
    this.#store(tx, { ...batch, [end.state]: batch[end.state] + count });
    const isFirstFailure = end.state === "dead" && batch.dead === 0;
    if (isFirstFailure && batch.cancelsRest) this.maintenance.planSweep(tx, batch);
  }

  #store(tx: Transaction, batch: BatchRow): void {
    tx.put(batchRowKeys.batch(batch), encodeJsonRowValue(batch));
    if (!allChildrenEnded(batch)) return;
    if (batch.isPurged !== true && batch.isJoinGone !== true)
      this.#deps.outbox.send(tx, {
        kind: "release",
        namespaceId: batch.namespaceId,
        number: batch.number,
        ...batch.join,
      });
    this.maintenance.planExpiry(tx, batch);
  }

  #release(tx: Transaction, topic: Topic, join: JoinRelease): void {
    const { changes, clock } = this.#deps;
    const locations = changes.locationsOf(topic, join.id, tx);
    // Make the batch's final (join) event due only if it still has its placeholder due time. An
    // operator may have cancelled it, or run it early.
    const held = locations.filter(({ partition, offset }) => {
      const stored = findStoredEvent(tx, partition, offset);
      return stored?.due === INDEFINITE_DUE_TIME && isJoinOf(join, stored);
    });
    const at = Math.max(join.at, Math.min(clock.now(), tx.now));
    changes.changeAt(tx, held, { kind: "reschedule", at });
  }

  /** Publishes the events, and returns the outcome and their topics by name. */
  #publish(
    tx: Transaction,
    events: readonly NewEvent[],
    how: Omit<NewJoin, "event"> & { readonly isJoin?: boolean },
  ): { topics: Map<string, Topic>; outcome: PublishOutcome } {
    const { namespaceId, isDecided = false, isJoin = false } = how;
    const { catalog, publish, clock } = this.#deps;
    const list = this.#list;
    const topics = new Map<string, Topic>();
    list.encodeAll(events, Math.min(clock.now(), tx.now));
    for (const [at, event] of events.entries()) {
      if (list.error[at] !== eventErrorNumber.none) throw list.refusal(at, event);
      if (topics.has(event.topic)) continue;
      const topic = catalog.ensureWhole(tx, topicRef(namespaceId, event.topic));
      catalog.changeJobs(tx, topic, { hasBatches: true });
      topics.set(event.topic, topic);
    }
    const taken = events.find(({ topic, id }) =>
      this.#deps.isRunStored(tx, must(topics.get(topic)), id),
    );
    if (taken !== undefined && !isDecided) throw childIdInUseError(taken);
    if (isJoin) markListedJoin(list, how.number);
    const knownIds = isDecided ? "replace" : "refuse";
    const outcome = publish(tx, list, { namespaceId, knownIds });
    const { duplicates, duplicate } = outcome;
    if (duplicates > 0) throw childIdInUseError(must(events[duplicate.indexOf(1)]));
    return { topics, outcome };
  }
}

/** Earlier releases have neither numbered nor marked their joins, and have only shared batches. */
function isJoinOf({ number }: JoinRelease, { bytes, start, end }: StoredEventBytes): boolean {
  if (number === undefined) return true;
  const marked = readJoinBatchNumber(bytes, start, end);
  if (marked !== undefined) return marked === number;
  return isSharedBatch({ number }) || isWaitingJoin(bytes, start, end);
}

/** Returns the link under the event's id, unless it is for another event. */
function linkOfEnded(view: ReadView, event: EndedEvent): Link | undefined {
  const link = readJsonRow<Link>(view, batchRowKeys.link(event.topic.id, event.id));
  return link && isLinkedEvent(view, identityInLink(link), event) ? link : undefined;
}

function storedNumber(view: ReadView): number {
  return readJsonRow<number>(view, batchRowKeys.counter) ?? 0;
}
