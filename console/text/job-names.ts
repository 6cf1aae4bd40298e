/** The names by which the server marks workflows and batches. */

export const WORKFLOW_PREFIX = "workflow.";

/** The join of a batch has this tag, with the id of the batch. */
export const BATCH_TAG = "cronos.batch";

/** Undefined: the topic does not belong to a workflow. */
export function workflowOfTopic(topic: string): string | undefined {
  return (topic.startsWith(WORKFLOW_PREFIX) && topic.slice(WORKFLOW_PREFIX.length)) || undefined;
}
