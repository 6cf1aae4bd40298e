/** How the events of workflow runs are recognized. */

export const WORKFLOW_TOPIC_PREFIX = "workflow.";

/**
 * The tag of an event that belongs to a stored run. Any other event in the topic starts a run. A
 * worker of 0.2.0 finds no document for a tagged event, and acknowledges it without executing it.
 */
export const RUN_EVENT_TAG = "cronos.resume";
/** The values of RUN_EVENT_TAG. Rate limits do not count `wake`. 0.2.0 writes `document`. */
export const runEventKinds = { start: "start", wake: "wake", document: "1" } as const;
