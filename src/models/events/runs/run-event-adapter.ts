/** Implements RunEvents with the parts of the events model. */
import { must } from "../../../base/assert.ts";
import { CronosError } from "../../../base/errors.ts";
import { StepMeter } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { CancelRescheduleService } from "../changes/event-changes.ts";
import { isUnfinished } from "../changes/event-state.ts";
import type { EventLocation } from "../dedup/find-event.ts";
import type { DeliveryResponseHandler } from "../deliveries/delivery-responses.ts";
import { redriveOrPurgeDeadLetter } from "../groups/dead-letters.ts";
import type { GroupRegistry } from "../groups/groups.ts";
import { decodeFailedEvent } from "../groups/retry.ts";
import type { EventFields } from "../messages/event-encoder.ts";
import { eventErrorNumber } from "../messages/event-error.ts";
import { EventList } from "../messages/event-list.ts";
import { INDEFINITE_DUE_TIME } from "../messages/schedule-time.ts";
import { decodeEvent } from "../messages/stored-event.ts";
import type { DecodedEvent } from "../messages/stored-event.ts";
import { isWaitingJoin, markListedJoin, readJoinBatchNumber } from "../messages/waiting-join.ts";
import type { BatchChildOutcome } from "../results/batch-rows.ts";
import { WORKER_GROUP_NAME_DEFAULT } from "../results/event-results.ts";
import type { EventResult, EventResultStore } from "../results/event-results.ts";
import {
  describeEvent,
  identityOf,
  locateLinkedEvent,
  locateSuccessors,
} from "../results/linked-event.ts";
import type { LinkedEvent } from "../results/linked-event.ts";
import type { HistoryRecorder } from "../topics/history-entry.ts";
import { findStoredEvent } from "../topics/lookup.ts";
import { deadLetterKey } from "../topics/rows.ts";
import { wasDebounced } from "../topics/successors.ts";
import type { Topic } from "../topics/topic.ts";
import type {
  EventPosition,
  FoundEvent,
  RunDeliveryOutcome,
  RunEvents,
} from "./run-dependencies.ts";
import { lastProgressAt, updateResultRow } from "../results/result-row.ts";

type NewEvent = Parameters<RunEvents["publish"]>[2];

export interface RunEventAdapterDependencies {
  readonly changes: CancelRescheduleService;
  readonly responses: DeliveryResponseHandler;
  readonly results: EventResultStore;
  readonly groups: GroupRegistry;
  readonly history: HistoryRecorder;
  /** Publishes without a duplicate check. */
  publish(tx: Transaction, list: EventList, how: { namespaceId: number; isNewWork: boolean }): void;
}

export class RunEventAdapter implements RunEvents {
  readonly #deps: RunEventAdapterDependencies;
  readonly #list = new EventList();

  constructor(deps: RunEventAdapterDependencies) {
    this.#deps = deps;
  }

  check(event: EventFields): void {
    this.#encode([event]);
  }

  #encode(events: readonly EventFields[]): void {
    const list = this.#list;
    list.encodeAll(events);
    for (const [at, event] of events.entries())
      if (list.error[at] !== eventErrorNumber.none) throw list.refusal(at, event);
  }

  *publishAll(tx: Transaction, { namespaceId }: Topic, events: Iterable<NewEvent>): Steps<void> {
    let chunk: NewEvent[] = [];
    const publishChunk = (): void => {
      this.#encode(chunk);
      const isNewWork = chunk.some((event) => event.isNewWork === true);
      this.#deps.publish(tx, this.#list, { namespaceId, isNewWork });
      chunk = [];
    };
    // Chunks are small, because changing one of the events later rewrites its whole block.
    const meter = new StepMeter();
    for (const event of events) {
      chunk.push(event);
      if (!meter.add(typeof event.payload === "string" ? event.payload.length : 0)) continue;
      publishChunk();
      yield;
    }
    if (chunk.length > 0) publishChunk();
  }

  publish(tx: Transaction, { namespaceId }: Topic, event: NewEvent) {
    const { isNewWork = false, ...fields } = event;
    this.check(fields);
    this.#deps.publish(tx, this.#list, { namespaceId, isNewWork });
  }

  cancel(tx: Transaction, topic: Topic, id: string): void {
    this.cancelLinked(tx, { topic, id, identity: undefined });
  }

  cancelLinked(tx: Transaction, linked: LinkedEvent): void {
    const places = locateLinkedEvent(tx, this.#deps.changes, linked);
    this.#remove(tx, linked.topic, { id: linked.id, places });
  }

  cancelSuccessor(tx: Transaction, linked: LinkedEvent): void {
    const places = locateSuccessors(tx, this.#deps.changes, [linked]);
    if (places.length > 0) this.#remove(tx, linked.topic, { id: linked.id, places });
  }

  replace(tx: Transaction, topic: Topic, event: EventFields): void {
    const { changes, results } = this.#deps;
    const { id } = event;
    const places = changes.locationsOf(topic, id, tx);
    const report = lastProgressAt(tx, places);
    const join = event.at === INDEFINITE_DUE_TIME ? findWaitingJoin(tx, places) : undefined;
    this.#remove(tx, topic, { id, places });
    this.check(event);
    if (join !== undefined) markListedJoin(this.#list, join.batchNumber);
    this.#deps.publish(tx, this.#list, { namespaceId: topic.namespaceId, isNewWork: false });
    if (report !== undefined) updateResultRow(tx, must(results.find(tx, topic, id)).place, report);
  }

  #remove(
    tx: Transaction,
    topic: Topic,
    events: Parameters<CancelRescheduleService["dropReplaced"]>[2],
  ): void {
    const { changes, results } = this.#deps;
    const places = changes.dropReplaced(tx, topic, events);
    results.withoutReports(() => changes.cancel(tx, places));
  }

  settle(tx: Transaction, deliveryId: string, outcome: RunDeliveryOutcome): boolean {
    const { responses, results } = this.#deps;
    if (responses.inProgress(deliveryId) === undefined) return false;
    results.withoutReports(() => {
      if (!("error" in outcome)) responses.settleIn(tx, deliveryId, { ok: true, ...outcome });
      else responses.settleIn(tx, deliveryId, { ok: false, isFinal: true, ...outcome });
    });
    return true;
  }

  delivered(topic: Topic, deliveryId: string): DecodedEvent | undefined {
    const delivery = this.#deps.responses.inProgress(deliveryId);
    if (delivery?.group.topic.id !== topic.id) return undefined;
    const { events } = delivery;
    if (events.length === 1) return decodeEvent(must(events[0]));
    throw new CronosError("INVALID_ARGUMENT", `Delivery must have one event: got ${events.length}`);
  }

  msSinceLost(topic: Topic, id: string): number | undefined {
    const group = this.#deps.groups.of(topic).get(WORKER_GROUP_NAME_DEFAULT);
    return group && this.#deps.responses.msSinceLost(group, id);
  }

  isIdKnown(view: ReadView, topic: Topic, id: string): boolean {
    return this.#deps.changes.isKnown(topic.ref, Buffer.from(id), view);
  }

  find(view: ReadView, topic: Topic, id: string): FoundEvent | undefined {
    return this.findLinked(view, { topic, id, identity: undefined });
  }

  findLinked(view: ReadView, linked: LinkedEvent): FoundEvent | undefined {
    const found = this.#deps.results.findLinked(view, linked);
    if (found === undefined) return undefined;
    const { partition, offset } = found.place;
    const position = { partition: partition.number, offset };
    const read = (): DecodedEvent => {
      const { bytes, start, end, createdAt, due } = must(findStoredEvent(view, partition, offset));
      const event = decodeEvent({ ...position, createdAt, bytes: bytes.subarray(start, end) });
      return { ...event, at: due };
    };
    const identity = () => {
      const stored = must(findStoredEvent(view, partition, offset));
      return identityOf(describeEvent(linked.topic, found.place, stored));
    };
    const isDebounced = () => {
      const { bytes, start, end, isRemoved } = must(findStoredEvent(view, partition, offset));
      return !isRemoved && wasDebounced(bytes.subarray(start, end));
    };
    return { position, end: outcomeOf(found.value), read, identity, wasDebounced: isDebounced };
  }

  purgeDeadLetter(tx: Transaction, topic: Topic, position: EventPosition): void {
    const { groups, history, results } = this.#deps;
    for (const group of groups.of(topic).values()) {
      const row = tx.get(deadLetterKey(topic.id, group.id, position));
      if (row === undefined) continue;
      const letter = { ...position, failed: decodeFailedEvent(row) };
      redriveOrPurgeDeadLetter(tx, { group, letter, history, results }, { kind: "purged" });
    }
  }

  wakeReaders(tx: Transaction, topic: Topic, { partition, offset }: EventPosition): void {
    this.#deps.results.waiters.changed(tx, { partition: topic.partition(partition), offset });
  }
}

function outcomeOf({ state, result, error = "" }: EventResult): BatchChildOutcome | undefined {
  if (isUnfinished(state)) return undefined;
  if (state === "dead") return { state, error };
  return result === undefined ? { state: "done" } : { state: "done", result };
}

function findWaitingJoin(view: ReadView, places: readonly EventLocation[]) {
  for (const { partition, offset } of places) {
    const stored = findStoredEvent(view, partition, offset);
    if (stored !== undefined && isWaitingJoin(stored.bytes, stored.start, stored.end))
      return { batchNumber: readJoinBatchNumber(stored.bytes, stored.start, stored.end) };
  }
  return undefined;
}
