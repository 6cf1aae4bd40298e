/** The names by which the server marks workflows and batches. */

export const WORKFLOW_PREFIX = "workflow.";

/** The tag that holds the batch id on a batch's join event. */
export const BATCH_TAG = "cronos.batch";

/** Returns whether the group's dead letters in this topic are failed workflow runs. */
export function isWorkflowGroup(topic: string, group: string): boolean {
  return group === "workers" && workflowOfTopic(topic) !== undefined;
}

/** Returns the name of the workflow that uses the topic, or undefined for an ordinary topic. */
export function workflowOfTopic(topic: string): string | undefined {
  return (topic.startsWith(WORKFLOW_PREFIX) && topic.slice(WORKFLOW_PREFIX.length)) || undefined;
}
