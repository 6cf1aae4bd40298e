/**
 * Builds the copy of a dead letter for a dead-letter topic. The copy has the same id and payload,
 * and describes the failure in tags.
 */
import type { FailedEvent } from "../groups/retry.ts";
import { eventErrorNumber } from "../messages/event-error.ts";
import { EventList } from "../messages/event-list.ts";
import { RETRY_TAG } from "../messages/retry-policy.ts";
import { decodeEvent } from "../messages/stored-event.ts";

const SOURCE_TAG = "cronos.topic";
const ERROR_CHARACTERS_MAX = 1000;

/**
 * Encodes the event that forwards a dead letter to a dead-letter topic. Returns undefined if the
 * event was itself forwarded, because two topics that name each other would pass it around forever.
 * Throws INVALID_ARGUMENT if the tags do not fit.
 */
export function encodeDeadLetterTopicEvent(
  { event: bytes, error, failures }: FailedEvent,
  target: { readonly topic: string; readonly at: number },
): Uint8Array | undefined {
  const source = { bytes, partition: 0, offset: 0, createdAt: 0 };
  const { topic, id, payload, meta } = decodeEvent(source);
  if (Object.hasOwn(meta, SOURCE_TAG)) return undefined;
  const { [RETRY_TAG]: _, ...kept } = meta;
  const failure = {
    [SOURCE_TAG]: topic,
    "cronos.error": error.slice(0, ERROR_CHARACTERS_MAX).toWellFormed(),
    "cronos.attempts": String(failures),
  };
  const list = new EventList();
  list.encodeAll([{ ...target, id, payload, meta: { ...kept, ...failure } }]);
  if (list.error[0] !== eventErrorNumber.none) throw list.refusal(0);
  return list.bytes.subarray(list.start[0], list.end[0]);
}
