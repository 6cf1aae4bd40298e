/** Collects the details of one event: its content, and its state in each group. */
import type { Clock } from "../../../ports/clock.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { EventState } from "../changes/event-state.ts";
import { FiredEventStateReader, eventStateAt } from "../changes/fired-states.ts";
import type { FiredEvent } from "../changes/fired-states.ts";
import type { EventLocation } from "../dedup/find-event.ts";
import type { Delivery, Group } from "../groups/group.ts";
import { decodeFailedEvent } from "../groups/retry.ts";
import { monotonicToWallTime } from "../history/event-history.ts";
import { decodeEvent } from "../messages/stored-event.ts";
import type { DecodedEvent } from "../messages/stored-event.ts";
import { readRetryKey } from "../topics/rows.ts";
import { existingDeadLetterKey, retryOrParkedKey } from "./failed-rows.ts";

export interface EventDetailsInGroup {
  readonly group: string;
  readonly state: EventState;
  /** The number of failed attempts. It is absent once the event is acknowledged. */
  readonly failures?: number | undefined;
  readonly lastError?: string | undefined;
  /** The stack trace of the last error. Only dead letters have one. */
  readonly stack?: string | undefined;
  /** The time of the next attempt, if the event waits for a retry. */
  readonly nextAt?: number | undefined;
  readonly deadAt?: number | undefined;
  /** The id of the subscription that holds the event. */
  readonly member?: string | undefined;
  readonly startedAt?: number | undefined;
}

export interface EventInspection {
  readonly event: DecodedEvent;
  /** The encoded Event message. */
  readonly bytes: Buffer;
  readonly dueAt: number;
  readonly state: EventState;
  readonly groups: readonly EventDetailsInGroup[];
}

export interface EventInspectionDependencies {
  readonly groups: readonly Group[];
  readonly open: Iterable<Delivery>;
  readonly clock: Clock;
}

/** Returns the event and its state in each group, or undefined if it is no longer stored. */
export function inspectStoredEvent(
  tip: ReadView,
  location: EventLocation,
  deps: EventInspectionDependencies,
): EventInspection | undefined {
  const { partition, offset } = location;
  const states = new FiredEventStateReader(tip, deps.open);
  const fired = states.find(location);
  const stored = storedOf(tip, fired, deps.groups);
  if (stored === undefined) return undefined;
  const state = eventStateAt(tip, deps.open, location);
  const groups = deps.groups.flatMap((group): EventDetailsInGroup[] => {
    const at = group.partitions.get(partition.number);
    if (at === undefined) return [];
    if (state === "pending") return [{ group: group.name, state }];
    const retry = at.retries.find(offset);
    const key = retryOrParkedKey(at, offset) ?? existingDeadLetterKey(tip, at, offset);
    const value = key === undefined ? undefined : tip.get(key);
    const failed = value && decodeFailedEvent(value);
    const holder = states.holderOf(at, offset);
    const startedAt = holder?.startedAt;
    return [
      {
        group: group.name,
        state: states.stateInGroup(at, fired),
        failures: failed?.failures,
        lastError: failed?.error || undefined,
        stack: failed?.stack,
        nextAt:
          retry === undefined || holder !== undefined ? undefined : readRetryKey(retry).retryAt,
        deadAt: failed?.deadAt || undefined,
        member: holder?.member?.id,
        startedAt: startedAt === undefined ? undefined : monotonicToWallTime(startedAt, deps.clock),
      },
    ];
  });
  const { createdAt, due } = stored;
  const bytes = Buffer.from(stored.event.buffer, stored.event.byteOffset, stored.event.length);
  const event = decodeEvent({ bytes, partition: partition.number, offset, createdAt });
  return { event, bytes, dueAt: due, state, groups };
}

/**
 * Reads the event from its block or, if retention has removed it there, from the copy in a group's
 * retry, parked or dead letter row.
 */
function storedOf(
  tip: ReadView,
  { partition, offset, block }: FiredEvent,
  groups: readonly Group[],
) {
  if (block !== undefined) {
    const position = offset - block.firstOffset;
    return { event: block.event(position), createdAt: block.createdAt, due: block.due(position) };
  }
  for (const group of groups) {
    const at = group.partitions.get(partition.number);
    const key = at && (retryOrParkedKey(at, offset) ?? existingDeadLetterKey(tip, at, offset));
    const value = key === undefined ? undefined : tip.get(key);
    if (value !== undefined) return decodeFailedEvent(value);
  }
  return undefined;
}
