/**
 * Consecutive publishes of a transaction, which its commit stores together. That writes one block
 * for each partition instead of one for each event.
 */
import type { EventsModel } from "../../models/events/events-model.ts";
import { eventErrorNumber } from "../../models/events/messages/event-error.ts";
import { topicRef } from "../../models/events/messages/topic-ref.ts";
import { RUN_EVENT_TAG } from "../../models/events/run-data/run-types.ts";
import { encodeChildChunk, scanChildChunk } from "../../models/events/topics/child-set.ts";
import { nextSlice } from "../../ports/scheduler.ts";
import type { SchedulerClock } from "../../ports/scheduler.ts";
import type { CommitPreparation } from "../../shard/commit-preparation.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { checkDuplicatePrediction } from "../events/duplicate-prediction.ts";
import type { DuplicatePrediction } from "../events/duplicate-prediction.ts";
import { publishPlainList } from "../events/event-publishing.ts";
import type { AnyEventInput, PublishOptions } from "../events/events-api.ts";
import { hasReplaceOption } from "../events/publish-options.ts";

/** A change of one event rewrites its block, so blocks must stay small. */
export const GROUP_EVENTS_MAX = 1000;
export const GROUP_BYTES_MAX = 1024 * 1024;
/** Fewer events are stored one by one, so that their blocks do not depend on how a topic is divided. */
export const GROUP_EVENTS_MIN = 16;
const PREPARED_EVENTS_MIN = 500;

/** Returns whether the publish does nothing but store the event unless its id is known. */
export function isPlainPublish(event: AnyEventInput, options: PublishOptions): boolean {
  if (event.meta?.[RUN_EVENT_TAG] !== undefined) return false;
  const { allowDuplicate, replace, maxWaitMs, keepTime } = options;
  if (allowDuplicate === true || hasReplaceOption(replace) || "trace" in options) return false;
  return maxWaitMs === undefined && keepTime !== true;
}

export interface PublishGroupDependencies {
  readonly model: EventsModel;
  readonly clock: SchedulerClock;
  readonly now: () => number;
}

export class PublishGroup implements CommitPreparation {
  readonly #deps: PublishGroupDependencies;
  readonly #namespaceId: number;
  readonly #events: AnyEventInput[] = [];
  readonly #expected: (DuplicatePrediction | undefined)[] = [];
  #bytes = 0;
  #encoded: Buffer | undefined;

  constructor(deps: PublishGroupDependencies, namespaceId: number) {
    this.#deps = deps;
    this.#namespaceId = namespaceId;
  }

  get isNeeded(): boolean {
    return this.#events.length >= PREPARED_EVENTS_MIN || this.#bytes >= GROUP_BYTES_MAX;
  }

  accepts(namespaceId: number): boolean {
    if (this.#events.length >= GROUP_EVENTS_MAX || this.#bytes >= GROUP_BYTES_MAX) return false;
    return namespaceId === this.#namespaceId;
  }

  /** The commit fails if `expected`, which the client has received, turns out to be wrong. */
  add(event: AnyEventInput, bytes: number, expected?: DuplicatePrediction): void {
    this.#events.push(event);
    this.#expected.push(expected);
    this.#bytes += bytes;
  }

  /** Undoes the last add(). The event still counts toward the size of the group. */
  removeLast(): void {
    this.#events.pop();
    this.#expected.pop();
  }

  /** Encodes the events, which takes longer than storing them. */
  async prepare(): Promise<void> {
    const { model, clock, now } = this.#deps;
    await nextSlice(clock);
    this.#encode(this.#events, now());
    this.#encoded = encodeChildChunk(model.list, [...this.#events.keys()]);
  }

  apply(tx: Transaction): void {
    const { model } = this.#deps;
    const namespaceId = this.#namespaceId;
    let checked: string | undefined;
    for (const { topic } of this.#events) {
      if (topic !== checked) model.catalog.findWhole(topicRef(namespaceId, topic));
      checked = topic;
    }
    if (this.#encoded !== undefined) {
      scanChildChunk(this.#encoded, model.list);
      this.#checkList(this.#events);
      return this.#publishList(tx, this.#events, 0);
    }
    const isSmall = this.#events.length < GROUP_EVENTS_MIN;
    const lists = isSmall ? this.#events.map((event) => [event]) : [this.#events];
    for (const [first, events] of lists.entries()) {
      this.#encode(events, tx.now);
      this.#publishList(tx, events, first);
    }
  }

  release(): void {
    this.#encoded = undefined;
  }

  /** Publishes the model's list. It contains `events`, which start at the index `first`. */
  #publishList(tx: Transaction, events: readonly AnyEventInput[], first: number): void {
    const { duplicate } = publishPlainList(tx, this.#deps.model, this.#namespaceId);
    for (const [at, event] of events.entries()) {
      const expected = this.#expected[first + at];
      if (expected !== undefined) checkDuplicatePrediction(expected, duplicate[at] === 1, event);
    }
  }

  #encode(events: readonly AnyEventInput[], now: number): void {
    this.#deps.model.list.encodeAll(events, now);
    this.#checkList(events);
  }

  #checkList(events: readonly AnyEventInput[]): void {
    const { list } = this.#deps.model;
    for (const [at, event] of events.entries())
      if (list.error[at] !== eventErrorNumber.none) throw list.refusal(at, event);
  }
}
