/**
 * Rate limits count the starts of workflow runs, but not their wake-ups. So that no wake-up waits
 * behind a start, a workflow's group parks events under two kinds of reserved keys.
 */
import { readEventTag } from "../messages/read-event-tag.ts";
import { RUN_EVENT_TAG, runEventKinds, WORKFLOW_TOPIC_PREFIX } from "../messages/run-event-tag.ts";
import type { Topic } from "../topics/topic.ts";

/** GroupDeliveryLimiter.keyOf() never returns a key with this prefix. */
export const RESERVED_KEY_PREFIX = "\uFFFF";
/** The key of the parked starts that wait for the rate of the whole group. */
export const GROUP_RATE_KEY = `${RESERVED_KEY_PREFIX}r`;
/** Precedes the key of the parked wake-ups that wait for the concurrency limit of that key. */
export const WAKE_UP_KEY_PREFIX = `${RESERVED_KEY_PREFIX}w`;

const runEventTag = Buffer.from(RUN_EVENT_TAG);

export function topicHasWakeUps({ jobs, name }: Topic): boolean {
  return jobs.hasRunRows === true && name.startsWith(WORKFLOW_TOPIC_PREFIX);
}

export function isWakeUpEvent(event: Uint8Array): boolean {
  return readEventTag(event, runEventTag) === runEventKinds.wake;
}
