/** The ids that a workflow derives from its steps for their child runs and jobs. */
import { sha256 } from "../../../base/sha256.ts";
import { EVENT_ID_CHARACTERS_MAX } from "../messages/event-error.ts";
import { WORKFLOW_TOPIC_PREFIX } from "./run-types.ts";

/** An id that is too long is cut off, and ends in "#" and a hash of this length. */
const ID_HASH_CHARACTERS = 32;
const ID_KEPT_CHARACTERS = EVENT_ID_CHARACTERS_MAX - ID_HASH_CHARACTERS - 1;
/** A step's job is renamed at most once for each retry of its run. */
const RENAMES_MAX = 100;

/** Shortens a long text with its hash. */
export function fitIntoId(text: string): string {
  if (text.length <= EVENT_ID_CHARACTERS_MAX) return text;
  const digest = Buffer.from(sha256(Buffer.from(text).toString("latin1")), "latin1");
  const hash = digest.toString("hex").slice(0, ID_HASH_CHARACTERS);
  return `${text.slice(0, ID_KEPT_CHARACTERS).toWellFormed()}#${hash}`;
}

/**
 * Returns the id that a child gets if the usual one is in use. That happens when a run has the id of
 * an expired run, whose child or job is left, and when a retry finds somebody else's job.
 */
export function alternativeChildId(id: string, historyId: number): string {
  return fitIntoId(`${id}/${historyId}`);
}

/** Whether `candidate` results from applying alternativeChildId() to `id` once or several times. */
export function isAlternativeChildId(candidate: string, id: string, historyId: number): boolean {
  if (candidate === id) return false;
  for (let renames = 0, other = id; renames < RENAMES_MAX; renames++) {
    other = alternativeChildId(other, historyId);
    if (other === candidate) return true;
  }
  return false;
}

/** Whether the id begins with the URL-encoded name of the topic's workflow and a slash. */
export function isStepIdOfWorkflow(topic: string, id: string): boolean {
  const workflow = topic.slice(WORKFLOW_TOPIC_PREFIX.length).toWellFormed();
  return id.startsWith(`${encodeURIComponent(workflow)}/`.slice(0, ID_KEPT_CHARACTERS));
}
