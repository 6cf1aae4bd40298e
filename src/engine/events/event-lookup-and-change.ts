/** Implements the EventsApi methods that look up, list, cancel and reschedule events. */
import { CronosError } from "../../base/errors.ts";
import { KEY_U48_MAX } from "../../base/key.ts";
import { checkWellFormedUnicode } from "../../base/well-formed.ts";
import { eventErrorNumber, eventErrorMessage } from "../../models/events/messages/event-error.ts";
import type { EventsModel } from "../../models/events/events-model.ts";
import type { EventCountsByState } from "../../models/events/changes/event-state.ts";
import { findBlock } from "../../models/events/topics/lookup.ts";
import type { EventChange } from "../../models/events/changes/pending-event-editor.ts";
import { listPending } from "../../models/events/changes/pending-list.ts";
import { positionBeforeDueTime } from "../../models/events/changes/pending-merge.ts";
import type { DueOrderPosition } from "../../models/events/changes/pending-merge.ts";
import { decodeEvent } from "../../models/events/messages/stored-event.ts";
import type { WithTopicRef, TopicRef } from "../../models/events/messages/topic-ref.ts";
import { rejectTimeInSeconds } from "../../models/events/messages/time-in-seconds.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Shard } from "../../shard/shard.ts";
import type {
  ChangedEvents,
  EventSelector,
  EventState,
  Page,
  PendingQuery,
  StoredEvent,
} from "./events-api.ts";
import { createCancelChange } from "./job-selector.ts";
import type { JobSelector } from "./job-selector.ts";
import { resolvePageLimit, throwInvalidPageToken } from "../common/page.ts";

/** A page token's bytes: due u48, partition u16, offset u48, big-endian. */
const TOKEN_BYTES = 14;

export interface EventLookupAndChangeOptions {
  readonly shard: Shard;
  readonly model: EventsModel;
  readonly clock: Clock;
}

export class EventLookupAndChangeService {
  readonly #shard: Shard;
  readonly #model: EventsModel;
  readonly #clock: Clock;

  constructor(options: EventLookupAndChangeOptions) {
    this.#shard = options.shard;
    this.#model = options.model;
    this.#clock = options.clock;
  }

  async cancel(selector: WithTopicRef<JobSelector>): Promise<ChangedEvents> {
    const counts = await this.#model.changes.changeAll(selector, createCancelChange(selector));
    return toChangedEventCounts(counts);
  }

  async reschedule(selector: WithTopicRef<EventSelector>, at: number): Promise<ChangedEvents> {
    const change = createRescheduleChange(at, this.#clock.now());
    return toChangedEventCounts(await this.#model.changes.changeAll(selector, change));
  }

  async stateOf(topic: TopicRef, id: string): Promise<EventState | undefined> {
    checkWellFormedUnicode("Event id", id);
    return this.#model.changes.stateOf(topic, id);
  }

  async get(topic: TopicRef, id: string): Promise<StoredEvent | undefined> {
    checkWellFormedUnicode("Event id", id);
    const location = await this.#model.changes.find(topic, id);
    if (location === undefined) return undefined;
    const { partition, offset } = location;
    const block = findBlock(this.#shard.durable, partition, offset);
    if (block === undefined) return undefined;
    const position = offset - block.firstOffset;
    let bytes: Uint8Array | undefined = block.isGone(position) ? undefined : block.event(position);
    // If retention has removed the event from its block, read it from a group's retry row or
    // parked-event row, which holds a copy.
    for (const group of partition.positions)
      bytes ??= group.waitingEvent(this.#shard.tip, offset)?.event;
    if (bytes === undefined) return undefined;
    const { createdAt } = block;
    return decodeEvent({ bytes, partition: partition.number, offset, createdAt });
  }

  async listPending(query: WithTopicRef<PendingQuery>): Promise<Page<StoredEvent>> {
    const publishing = this.#model.largeBatches.backlog.whenPublished(query.topic);
    if (publishing !== undefined) await publishing;
    const topic = this.#model.catalog.get(query.topic);
    const { from = 0, to = KEY_U48_MAX + 1, after } = query;
    const now = this.#clock.now();
    checkTime("from", from, now);
    checkTime("to", to, now);
    const page = await listPending(this.#model.reads, topic, {
      after: after === undefined ? positionBeforeDueTime(from) : decodePendingToken(after),
      to,
      limit: resolvePageLimit(query.limit),
    });
    if (page.next === undefined) return { items: page.items };
    return { items: page.items, next: encodePendingPageToken(page.next) };
  }
}

/** Copies the model's counts into a plain result object. */
export function toChangedEventCounts(counts: EventCountsByState): ChangedEvents {
  const { changed, pending, ready, retrying, running, finished, unknown } = counts;
  return { changed, pending, ready, retrying, running, finished, unknown };
}

/**
 * Builds the change that reschedules events to `at`. Throws INVALID_ARGUMENT if `at` is not a valid
 * due time. Both times are Unix ms.
 */
export function createRescheduleChange(at: number, now: number): EventChange {
  rejectTimeInSeconds("Reschedule time", at, now);
  if (!Number.isInteger(at) || at <= 0) {
    throw new CronosError(
      "INVALID_ARGUMENT",
      `Reschedule time must be Unix milliseconds, 1 or more: got ${at}`,
    );
  }
  if (at > KEY_U48_MAX) {
    throw new CronosError("INVALID_ARGUMENT", eventErrorMessage(eventErrorNumber.atTooFar));
  }
  return { kind: "reschedule", at };
}

function checkTime(name: string, time: number, now: number): void {
  rejectTimeInSeconds(`Listing ${name}`, time, now);
  if (Number.isInteger(time) && time >= 0 && time <= KEY_U48_MAX + 1) return;
  throw new CronosError(
    "INVALID_ARGUMENT",
    `Listing ${name} must be Unix milliseconds before the year 10889: got ${time}`,
  );
}

export function encodePendingPageToken({ due, partition, offset }: DueOrderPosition): string {
  const bytes = Buffer.alloc(TOKEN_BYTES);
  bytes.writeUIntBE(due, 0, 6);
  bytes.writeUInt16BE(partition, 6);
  bytes.writeUIntBE(offset, 8, 6);
  return bytes.toString("base64url");
}

function decodePendingToken(token: string): DueOrderPosition {
  const bytes = Buffer.from(String(token), "base64url");
  if (bytes.length !== TOKEN_BYTES || bytes.toString("base64url") !== token)
    throwInvalidPageToken(token);
  return {
    due: bytes.readUIntBE(0, 6),
    partition: bytes.readUInt16BE(6),
    offset: bytes.readUIntBE(8, 6),
  };
}
