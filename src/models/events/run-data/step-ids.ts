/** Recognizes the ids that a workflow derives from its steps for their child runs and jobs. */
import { EVENT_ID_CHARACTERS_MAX } from "../messages/event-error.ts";
import { WORKFLOW_TOPIC_PREFIX } from "./run-types.ts";

/** An id that is too long is cut off, and ends in "#" and a hash of this length. */
export const ID_HASH_CHARACTERS = 32;
export const ID_KEPT_CHARACTERS = EVENT_ID_CHARACTERS_MAX - ID_HASH_CHARACTERS - 1;

/** Whether the id begins with the URL-encoded name of the topic's workflow and a slash. */
export function isStepIdOfWorkflow(topic: string, id: string): boolean {
  const workflow = topic.slice(WORKFLOW_TOPIC_PREFIX.length).toWellFormed();
  return id.startsWith(`${encodeURIComponent(workflow)}/`.slice(0, ID_KEPT_CHARACTERS));
}
