/**
 * Stores and reports what a producer can learn about its event: the progress, the result or the
 * final error.
 *
 * If a topic has the group "workers", that group alone decides whether an event has ended. So a
 * group that only observes the topic neither completes a job nor delays its result.
 */
import { asBuffer } from "../../../base/as-buffer.ts";
import { isCronosError } from "../../../base/errors.ts";
import { LongCommitError } from "../../../shard/sliced-operations.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { ChangedEvent } from "../changes/change-step.ts";
import type { EventState } from "../changes/event-state.ts";
import { combineGroupStates, isUnfinished } from "../changes/event-state.ts";
import { FiredEventStateReader, isPending } from "../changes/fired-states.ts";
import type { EventChange } from "../changes/pending-event-editor.ts";
import type { EventLocation } from "../dedup/find-event.ts";
import type { Delivery, Group } from "../groups/group.ts";
import type { GroupRegistry } from "../groups/groups.ts";
import type { FailedEvent } from "../groups/retry.ts";
import { decodeFailedEvent, ERROR_MESSAGE_BYTES_MAX } from "../groups/retry.ts";
import { eventIdOf } from "../messages/stored-event.ts";
import type { TopicRef } from "../messages/topic-ref.ts";
import { topicRef } from "../messages/topic-ref.ts";
import type { FiredSpan } from "../topics/due-span.ts";
import { findStoredEvent, RecentBlocks, storedEventIn } from "../topics/lookup.ts";
import type { Partition } from "../topics/partition.ts";
import { deadLetterKey } from "../topics/rows.ts";
import { WORKFLOW_TOPIC_PREFIX } from "../messages/run-event-tag.ts";
import type { Topic } from "../topics/topic.ts";
import { BatchCoordinator } from "./batches.ts";
import type { BatchCoordinatorDependencies } from "./batches.ts";
import { encodeDeadLetterTopicEvent } from "./dead-letter-event.ts";
import { describeEvent, identityOf, locateLinkedEvent } from "./linked-event.ts";
import type { EndedEvent, LinkedEvent } from "./linked-event.ts";
import { moveLink } from "./move-links.ts";
import { CrossShardOutbox } from "./outbox.ts";
import type { OutboxMessage, OutboxDependencies } from "./outbox.ts";
import {
  clearPurgedMarks,
  deleteResultRowsAt,
  readResultRow,
  updateResultRow,
} from "./result-row.ts";
import { ResultWaiterRegistry } from "./result-waiters.ts";
import { SkippedEventReporter } from "./skipped-event-reporter.ts";
import { hasValidSuccessMark } from "../dedup/success-mark.ts";
import type { BatchChildOutcome } from "./batch-rows.ts";
import type { RunMessage } from "./run-message.ts";
import { eventErrorNumber } from "../messages/event-error.ts";
import { EventList } from "../messages/event-list.ts";
import { lastQueueNumber } from "./outbox-rows.ts";

export const WORKER_GROUP_NAME_DEFAULT = "workers";

/** An upper bound of the size of a result row that has no result and no progress. */
const EMPTY_ROW_BYTES = 64;

/** The state of an event, with what its handlers have reported. */
export interface EventResult {
  readonly state: EventState;
  /** The text that was stored with the acknowledgement. */
  readonly result?: string;
  /** The latest progress report. */
  readonly progress?: string;
  /** The number of progress reports so far. */
  readonly updates: number;
  /** The last error of a dead letter. */
  readonly error?: string;
  readonly stack?: string;
}

interface LocatedResult {
  readonly place: EventLocation;
  readonly value: EventResult;
}

/** See WorkflowRuns. */
interface RunHooks {
  /** Whether new events replace those that are cancelled now. See move-links.ts. */
  readonly isReplacing: boolean;
  receive(tx: Transaction, message: RunMessage): void;
  eventEnded(tx: Transaction, event: EndedEvent, end: BatchChildOutcome): boolean;
  eventRescheduled(tx: Transaction, event: EndedEvent): void;
  eventSkipped(tx: Transaction, event: EndedEvent): boolean;
  groupMoved(tx: Transaction, topic: Topic): void;
}

export interface EventResultStoreDependencies extends Omit<
  BatchCoordinatorDependencies,
  "stateOf" | "isDeadLetter" | "outbox"
> {
  readonly isMeta: OutboxDependencies["isMeta"];
  readonly isOnlyShard: OutboxDependencies["isOnlyShard"];
  readonly groups: GroupRegistry;
  readonly open: Iterable<Delivery>;
  /** Publishes encoded events without checking for duplicate ids or quotas. */
  republish(tx: Transaction, topic: TopicRef, events: readonly Uint8Array[]): void;
  runs(): RunHooks;
  warn(message: string): void;
}

interface Acknowledged extends EventLocation {
  readonly count: number;
  readonly result: string | undefined;
}

export class EventResultStore {
  readonly waiters = new ResultWaiterRegistry();
  readonly batches: BatchCoordinator;
  readonly outbox: CrossShardOutbox;
  readonly #deps: EventResultStoreDependencies;
  readonly #skipped: SkippedEventReporter;
  #isReporting = true;
  #list: EventList | undefined;

  constructor(deps: EventResultStoreDependencies) {
    this.#deps = deps;
    const outbox = (this.outbox = new CrossShardOutbox({
      ...deps,
      receive: this.receive.bind(this),
    }));
    const stateOf: BatchCoordinatorDependencies["stateOf"] = (...args) =>
      this.findLinked(...args)?.value.state;
    const isDeadLetter: BatchCoordinatorDependencies["isDeadLetter"] = (tip, topic, id) => {
      const found = this.find(tip, topic, id);
      return found !== undefined && this.#stateAt(tip, topic, found.place) === "dead";
    };
    this.batches = new BatchCoordinator({ ...deps, outbox, stateOf, isDeadLetter });
    this.#skipped = new SkippedEventReporter({
      ...deps,
      reportEvent: (tx, group, event) => this.#reportSkipped(tx, group, event),
      reportTopic: (tx, group) => this.groupMoved(tx, group),
    });
  }

  /**
   * Publishes an event exactly once if the operation commits, wherever its topic is. Such events keep
   * their order, also while the topic moves. Duplicate ids and quotas are not checked.
   */
  publishOnAnyShard(
    tx: Transaction,
    namespaceId: number,
    input: Parameters<EventList["encodeAll"]>[0][number],
  ): void {
    const list = (this.#list ??= new EventList());
    list.encodeAll([input]);
    if (list.error[0] !== eventErrorNumber.none) throw list.refusal(0, input);
    const bytes = Buffer.from(list.bytes.subarray(list.start[0], list.end[0]));
    const { topic, id } = input;
    const event = bytes.toString("base64");
    const message = { kind: "copy", namespaceId, topic, source: "", id, event } as const;
    if (this.outbox.isHandledAtOnce(tx, message) && lastQueueNumber(tx) === 0)
      this.#deps.republish(tx, topicRef(namespaceId, topic), [bytes]);
    else this.outbox.queue(tx, message);
  }

  receive(tx: Transaction, message: OutboxMessage): void {
    if (message.kind === "run") return this.#deps.runs().receive(tx, message);
    if (message.kind !== "copy") return this.batches.receive(tx, message);
    const ref = topicRef(message.namespaceId, message.topic);
    const events = [Buffer.from(message.event, "base64")];
    try {
      return void tx.savepoint(() => this.#deps.republish(tx, ref, events));
    } catch (error) {
      // Rethrow if publishing to the dead-letter topic could succeed later, or in a smaller
      // operation.
      if (isCronosError(error) && (error.kind === "retry" || "bytes" in error.details)) throw error;
      return this.#notCopied(message, error);
    }
  }

  /**
   * Stores the result of acknowledged events, wakes their waiters and updates their batches. It
   * runs for every acknowledgement, and usually returns immediately.
   */
  acknowledged(tx: Transaction, group: Group, events: Acknowledged): void {
    const { partition, result } = events;
    // After a seek, an event can succeed although its dead letter was purged.
    if (group.moves > 0 && this.#determinesResult(group)) clearPurgedMarks(tx, events);
    const isRelevant =
      this.reportsEnds(group.topic) || result !== undefined || this.waiters.has(partition);
    if (!isRelevant || !this.#determinesResult(group)) return;
    for (let { offset } = events; offset < events.offset + events.count; offset++) {
      const location = { partition, offset };
      if (result !== undefined) updateResultRow(tx, location, { result });
      this.waiters.changed(tx, location);
      const child = this.#childAt(tx, location);
      const end = result === undefined ? {} : { result };
      if (child !== undefined) this.#reportEnd(tx, child, { state: "done", ...end });
    }
  }

  /**
   * Works like acknowledged() for an event that was a retry, a dead letter or waiting for its key's
   * limit. Retention may already have removed the original event. An empty result row is then
   * written, so that find() still reports its success.
   */
  acknowledgedLate(tx: Transaction, group: Group, event: Omit<Acknowledged, "count">): void {
    this.acknowledged(tx, group, { ...event, count: 1 });
    if (findStoredEvent(tx, event.partition, event.offset)?.isRemoved !== true) return;
    if (readResultRow(tx, event) !== undefined) return;
    updateResultRow(tx, event, {});
    tx.useReserve(EMPTY_ROW_BYTES);
  }

  died(
    tx: Transaction,
    group: Group,
    letter: EventLocation & { readonly failed: FailedEvent },
  ): void {
    if (!this.#determinesResult(group)) return;
    this.waiters.changed(tx, letter);
    this.#forward(tx, group.topic, letter.failed);
    const child = this.#childAt(tx, letter);
    const error = letter.failed.error.slice(0, ERROR_MESSAGE_BYTES_MAX).toWellFormed();
    if (child !== undefined) this.#reportEnd(tx, child, { state: "dead", error });
  }

  purged(tx: Transaction, group: Group, location: EventLocation): void {
    if (!this.#determinesResult(group) || !findStoredEvent(tx, location.partition, location.offset))
      return;
    updateResultRow(tx, location, { purged: true });
    tx.useReserve();
  }

  /**
   * Updates the results and batches of cancelled or rescheduled events. See StepHooks.onChanging().
   */
  changing(tx: Transaction, events: readonly ChangedEvent[], change: EventChange): () => void {
    deleteResultRowsAt(
      tx,
      events.filter(({ hasFired }) => hasFired),
    );
    for (const event of events) this.waiters.changed(tx, event);
    const blocks = new RecentBlocks();
    const children: EndedEvent[] = [];
    for (const event of events) {
      const child = event.isEndDrafted === true ? undefined : this.#childAt(tx, event, blocks);
      if (child !== undefined) children.push(child);
    }
    return () => {
      const hasRuns = children.some(({ topic }) => topic.name.startsWith(WORKFLOW_TOPIC_PREFIX));
      if (change.kind !== "cancel" || hasRuns)
        for (const child of children) this.changed(tx, child, change);
      else if (!this.#deps.runs().isReplacing) this.batches.countCancelled(tx, children);
    };
  }

  /** Reports a cancelled or rescheduled event to its run, and to what waits for it. */
  changed(tx: Transaction, event: EndedEvent, change: EventChange): void {
    if (change.kind === "cancel") this.#reportEnd(tx, event, { state: "cancelled" });
    else this.#deps.runs().eventRescheduled(tx, event);
  }

  /**
   * Makes batches, and callers that wait for results, check their events again. Call it when events
   * of the topic may have ended without a delivery. Returns whether that continues in the
   * background.
   */
  recheckTopic(tx: Transaction, topic: Topic, isRemoved = false): boolean {
    tx.onApplied(() => this.waiters.wakeTopics([topic]));
    return this.batches.maintenance.recheck(tx, topic, isRemoved);
  }

  /** Works like recheckTopic() if the group may have skipped events, and includes the topic's runs. */
  groupMoved(tx: Transaction, group: Group): void {
    if (!this.#determinesResult(group)) return;
    // Without that group, a run only waits for its first worker, whatever other groups do.
    if (group.name === WORKER_GROUP_NAME_DEFAULT) this.#deps.runs().groupMoved(tx, group.topic);
    this.recheckTopic(tx, group.topic);
  }

  /** Call this when the firing of events is durable. */
  fired(partition: Partition, spans: readonly FiredSpan[]): void {
    const topic = this.#deps.catalog.byId(partition.topic.id);
    if (topic === undefined || !(this.reportsEnds(topic) || this.waiters.has(partition))) return;
    for (const group of this.#deciding(topic)) this.#skipped.fired(group, partition, spans);
  }

  /** Returns whether runs or batches may wait for events that the group has skipped. */
  mayMissSkippedEvents(group: Group): boolean {
    if (!this.reportsEnds(group.topic) || !this.#determinesResult(group)) return false;
    return Array.from(group.partitions.values()).some((at) => at.skipsPendingEvents);
  }

  /** Call this after a start of the shard, or after the group's topic has moved to it. */
  groupStarted(group: Group): void {
    if (this.mayMissSkippedEvents(group)) this.#skipped.repeatReports(group);
  }

  #reportSkipped(tx: Transaction, group: Group, location: EventLocation): void {
    this.waiters.changed(tx, location);
    const event = this.#childAt(tx, location);
    // A run only waits for its first worker, whatever other groups do.
    const isRunOfOther =
      group.name !== WORKER_GROUP_NAME_DEFAULT &&
      group.topic.name.startsWith(WORKFLOW_TOPIC_PREFIX);
    if (event === undefined || isRunOfOther) return;
    const state = this.findLinked(tx, { ...event, identity: identityOf(event) })?.value.state;
    if (state !== undefined && isUnfinished(state)) return;
    if (!this.#deps.runs().eventSkipped(tx, event))
      this.batches.countEvent(tx, event, { state: "cancelled" });
  }

  progressed(tx: Transaction, location: EventLocation, progress: string): void {
    const updates = (readResultRow(tx, location)?.updates ?? 0) + 1;
    updateResultRow(tx, location, { progress, updates });
    this.waiters.changed(tx, location);
  }

  /** Returns the result of the newest unfinished event with the id, or else of the newest event. */
  find(tip: ReadView, topic: Topic, id: string): LocatedResult | undefined {
    return this.findLinked(tip, { topic, id, identity: undefined });
  }

  /** Works like find(), but ignores other events with the id if the link has an identity. */
  findLinked(tip: ReadView, event: LinkedEvent): LocatedResult | undefined {
    const { topic } = event;
    const found = locateLinkedEvent(tip, this.#deps.changes, event).flatMap((location) => {
      const stored = findStoredEvent(tip, location.partition, location.offset);
      return stored
        ? [{ place: location, stored, state: this.#stateAt(tip, topic, location) }]
        : [];
    });
    found.sort((a, b) => {
      return b.stored.createdAt - a.stored.createdAt || b.place.offset - a.place.offset;
    });
    const newest = found.find(({ state }) => isUnfinished(state)) ?? found[0];
    if (newest === undefined) return undefined;
    const { place, state, stored } = newest;
    const row = readResultRow(tip, place);
    const mayHaveExpired = state === "acknowledged" && stored.isRemoved && row === undefined;
    if (mayHaveExpired && !hasValidSuccessMark(tip, { ...place, stored }, this.#deps.clock.now()))
      return undefined;
    const { result, purged, ...progress } = row ?? {};
    const value = { state, updates: 0, ...progress };
    if (isUnfinished(state)) return { place, value };
    if (state === "acknowledged" && result !== undefined) {
      return { place, value: { ...value, result } };
    }
    if (state === "acknowledged" && purged !== true) return { place, value };
    return { place, value: { ...value, state: "dead", ...this.#errorAt(tip, topic, place) } };
  }

  /** Returns whether the group "workers" has finished the event, whatever other groups have done. */
  hasEnded(tip: ReadView, location: EventLocation): boolean {
    const topic = this.#deps.catalog.byId(location.partition.topic.id);
    const group = topic && this.#deps.groups.of(topic).get(WORKER_GROUP_NAME_DEFAULT);
    const at = group?.partitions.get(location.partition.number);
    if (at === undefined) return false;
    if (isPending(tip, location)) return at.isLeftOut(location.offset);
    const states = new FiredEventStateReader(tip, this.#deps.open);
    return !states.isUnfinishedIn(at, states.find(location));
  }

  /** Ends events without reporting that to batches and runs. A run outlives its events. */
  withoutReports(end: () => void): void {
    const before = this.#isReporting;
    this.#isReporting = false;
    try {
      end();
    } finally {
      this.#isReporting = before;
    }
  }

  /** Cancels the events that these successors replace. Their batches and steps keep waiting. */
  handOver(tx: Transaction, successors: readonly EventLocation[], cancel: () => void): void {
    for (const location of successors) {
      const successor = this.#childAt(tx, location);
      if (successor !== undefined) moveLink(tx, successor);
    }
    this.withoutReports(cancel);
  }

  /** Whether a batch or a run may have to be updated when an event of the topic ends. */
  reportsEnds({ jobs }: Topic): boolean {
    return this.#isReporting && (jobs.hasBatches === true || jobs.hasRunRows === true);
  }

  #reportEnd(tx: Transaction, event: EndedEvent, end: BatchChildOutcome): void {
    const runs = this.#deps.runs();
    if (!runs.eventEnded(tx, event, end) && !runs.isReplacing)
      this.batches.countEvent(tx, event, end);
  }

  /** Identifies the event, unless no batch or run can depend on it. */
  #childAt(
    view: ReadView,
    { partition, offset }: EventLocation,
    blocks?: RecentBlocks,
  ): EndedEvent | undefined {
    const topic = this.#deps.catalog.byId(partition.topic.id);
    if (topic === undefined || !this.reportsEnds(topic)) return undefined;
    const stored = blocks
      ? storedEventIn(blocks.find(view, partition, offset), offset)
      : findStoredEvent(view, partition, offset);
    return stored && describeEvent(topic, { partition, offset }, stored);
  }

  #determinesResult(group: Group): boolean {
    if (group.name === WORKER_GROUP_NAME_DEFAULT) return true;
    return !group.ephemeral && !this.#deps.groups.of(group.topic).has(WORKER_GROUP_NAME_DEFAULT);
  }

  #deciding(topic: Topic): Group[] {
    const workers = this.#deps.groups.of(topic).get(WORKER_GROUP_NAME_DEFAULT);
    if (workers !== undefined) return [workers];
    return [...this.#deps.groups.of(topic).values()].filter((group) =>
      this.#determinesResult(group),
    );
  }

  #stateAt(tip: ReadView, topic: Topic, location: EventLocation): EventState {
    if (isPending(tip, location)) return "pending";
    const states = new FiredEventStateReader(tip, this.#deps.open);
    const event = states.find(location);
    const inGroups = this.#deciding(topic).map((group): EventState => {
      const at = group.partitions.get(location.partition.number);
      if (at === undefined) return "ready";
      const stored = at.whereIs(tip, event);
      if (stored !== "out") return stored;
      // Report "running" until the acknowledgement is stored, because the result is not readable
      // before.
      const state = states.stateInGroup(at, event);
      return state === "acknowledged" ? "running" : state;
    });
    return inGroups.length === 0 ? states.combinedState(event) : combineGroupStates(inGroups);
  }

  #errorAt(tip: ReadView, topic: Topic, { partition, offset }: EventLocation) {
    for (const { id } of this.#deciding(topic)) {
      const row = tip.get(deadLetterKey(topic.id, id, { partition: partition.number, offset }));
      if (row === undefined) continue;
      const { error, stack } = decodeFailedEvent(row);
      return stack === undefined ? { error } : { error, stack };
    }
    return { error: "The event failed, and its dead letter was purged" };
  }

  /**
   * Copies a dead letter to the dead-letter topic. A failure is only logged, because throwing would
   * undo the operation, which also stores the outcomes of other deliveries.
   */
  #forward(tx: Transaction, { jobs, name, namespaceId }: Topic, failed: FailedEvent): void {
    const topic = jobs.deadLetterTopic;
    if (topic === undefined) return;
    const id = eventIdOf(failed.event);
    const copy = { kind: "copy", namespaceId, topic, source: name, id } as const;
    try {
      const event = encodeDeadLetterTopicEvent(failed, { topic, at: failed.due });
      if (event) this.outbox.send(tx, { ...copy, event: asBuffer(event).toString("base64") });
    } catch (error) {
      this.#notCopied(copy, error);
    }
  }

  #notCopied({ source, id, topic }: Record<"source" | "id" | "topic", string>, error: unknown) {
    if (!isCronosError(error) || error instanceof LongCommitError) throw error;
    const title = source === "" ? `Event ${id}` : `Dead letter ${source}/${id}`;
    this.#deps.warn(`${title} was not published to ${topic}: ${error.message}`);
  }
}
