/** The names of workflows' topics, and the names and keys that are derived from steps. */
import { invalidArgumentError } from "../../base/invalid-argument.ts";
import { checkIdFormat } from "../../engine/events/batch-queries.ts";
import type { WorkflowRef } from "../../engine/library/workflows-api.ts";
import { readUnvalidatedField } from "../../engine/operations/operation.ts";
import { workflowOfTopic } from "../../models/events/runs/run-errors.ts";
import type { RunAddress } from "../../models/events/run-data/run-requests.ts";
import { WORKFLOW_TOPIC_PREFIX } from "../../models/events/run-data/run-types.ts";
import { fitIntoId } from "../../models/events/run-data/step-ids.ts";

const NAME_BYTES_MAX = 200;

export interface WorkflowRunRef {
  readonly workflow: string;
  readonly id: string;
}

export function checkWorkflowName(name: unknown): asserts name is string {
  const isValid = typeof name === "string" && /^[^\0]+$/.test(name) && name.isWellFormed();
  if (isValid && Buffer.byteLength(name) <= NAME_BYTES_MAX) return;
  throw invalidArgumentError("Workflow name", name, `text of 1 to ${NAME_BYTES_MAX} bytes`);
}

export function workflowTopic(workflow: WorkflowRef): string {
  const name = typeof workflow === "string" ? workflow : readUnvalidatedField(workflow, "name");
  checkWorkflowName(name);
  return WORKFLOW_TOPIC_PREFIX + name;
}

export function runAddress(workflow: WorkflowRef, id: string): RunAddress {
  checkIdFormat("Run id", id);
  return { topic: workflowTopic(workflow), id };
}

export function refOfRun({ topic, id }: RunAddress): WorkflowRunRef {
  return { workflow: workflowOfTopic(topic), id };
}

/**
 * Returns a key that identifies a step within its namespace. It is ASCII, for use in HTTP headers.
 */
export function stepIdempotencyKey(
  { workflow, id }: WorkflowRunRef,
  step: string,
  { generation = 0, round = 0 }: { generation?: number; round?: number | undefined } = {},
): string {
  const repetition = generation + round === 0 ? [] : [`${generation}.${round}`];
  return fitIntoId([workflow, id, step, ...repetition].map(encodeURIComponent).join("/"));
}

export function undoStepName(step: string, round = 0): string {
  return fitIntoId(round === 0 ? `${step} (undo)` : `${step} (undo ${round + 1})`);
}
