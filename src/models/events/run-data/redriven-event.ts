/**
 * Marks a redriven event of a workflow as belonging to a stored run. 0.2.0 left the plain event of
 * a scheduled run as its dead letter, which would start the run again once its history has expired.
 */
import { encodeBytesField } from "../../../base/protobuf.ts";
import { readEventTag } from "../messages/read-event-tag.ts";
import { RUN_EVENT_TAG, runEventKinds, WORKFLOW_TOPIC_PREFIX } from "./run-types.ts";

const META_FIELD = 5;
const tagName = Buffer.from(RUN_EVENT_TAG);
const encodedTag = encodeBytesField(
  META_FIELD,
  Buffer.concat([encodeBytesField(1, tagName), encodeBytesField(2, runEventKinds.document)]),
);

export function markRedrivenRunEvent(topic: string, event: Uint8Array): Uint8Array {
  if (!topic.startsWith(WORKFLOW_TOPIC_PREFIX)) return event;
  return readEventTag(event, tagName) === undefined ? Buffer.concat([event, encodedTag]) : event;
}
