/**
 * The stored form of a *successor*: a pending event that waits for a running event with its id
 * (publish/debounce.ts). It has a placeholder due time, and its real due time in a field.
 */
import { encodeVarintField } from "../../../base/protobuf.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { ProtobufFieldReader } from "../messages/field-reader.ts";
import { WORKFLOW_TOPIC_PREFIX } from "../messages/run-event-tag.ts";
import { INDEFINITE_DUE_TIME, SCHEDULE_TS } from "../messages/schedule-time.ts";
import { dueSpanKey } from "./due-index.ts";
import type { Partition } from "./partition.ts";
import type { Topic } from "./topic.ts";

/** The number of the field with the real due time. */
export const INTENDED_AT = 101;

const fieldReader = new ProtobufFieldReader();

/**
 * The placeholder due time of replacement events that wait for a running event with their id.
 * Looking it up in the index of pending events finds all of them.
 */
export const WAITING_REPLACEMENT_DUE_TIME = INDEFINITE_DUE_TIME + 1;

/**
 * Returns whether an event with this due time is a successor that must keep waiting when it is
 * rescheduled. Workflows are left out, because a run reads its new time from its event's due time.
 */
export function staysSuccessor({ topic }: Partition, due: number): boolean {
  return due === WAITING_REPLACEMENT_DUE_TIME && !topic.name.startsWith(WORKFLOW_TOPIC_PREFIX);
}

/** Returns whether an event was published with a debounce option. Each such event has INTENDED_AT. */
export function wasDebounced(event: Uint8Array): boolean {
  const reader = fieldReader.over(event, 0, event.length);
  while (reader.next()) if (reader.field === INTENDED_AT && reader.wireType === 0) return true;
  return false;
}

export function hasSuccessors(view: ReadView, topic: Topic): boolean {
  return topic.partitions.some((partition) => {
    if (partition.pending === 0) return false;
    const start = dueSpanKey(partition, WAITING_REPLACEMENT_DUE_TIME, 0);
    const end = dueSpanKey(partition, WAITING_REPLACEMENT_DUE_TIME + 1, 0);
    const [row] = view.range(start, end, { limit: 1 });
    return row !== undefined;
  });
}

/** Returns a successor with another real due time. Its earlier times are removed. */
export function withIntendedTime(event: Uint8Array, at: number): Buffer {
  const fields: Uint8Array[] = [];
  const reader = fieldReader.over(event, 0, event.length);
  for (let start = 0; reader.next(); start = reader.at) {
    if (reader.field !== INTENDED_AT && reader.field !== SCHEDULE_TS)
      fields.push(event.subarray(start, reader.at));
  }
  return Buffer.concat([
    ...fields,
    encodeVarintField(INTENDED_AT, Math.min(Math.max(at, 1), INDEFINITE_DUE_TIME)),
    encodeVarintField(SCHEDULE_TS, WAITING_REPLACEMENT_DUE_TIME),
  ]);
}
