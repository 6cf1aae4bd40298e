/**
 * Implements defineWorkflow(). The processes that start runs share the definition with the workers.
 */
import {
  checkShape,
  objectWithFields,
  functionShape,
  numberShape,
  optional,
} from "../../engine/common/shape.ts";
import { checkDelay } from "../../engine/events/check-delay.ts";
import type { Workflow, WorkflowOptions } from "../../engine/library/workflows-api.ts";
import { standardSchemaShape } from "../job-arguments.ts";
import type { Flow } from "./flow-api.ts";
import { checkWorkflowName } from "./run-record.ts";

const workflowOptions = objectWithFields<WorkflowOptions<unknown>>({
  schema: standardSchemaShape,
  retentionMs: optional(numberShape),
});

/** Defines a workflow. A definition belongs to no database. */
export function defineWorkflow<In = void, Out = void>(
  name: string,
  run: (flow: Flow, input: In) => Promise<Out>,
  options: WorkflowOptions<In> = {},
): Workflow<In, Out> {
  checkWorkflowName(name);
  checkShape(functionShape, run, "defineWorkflow() run");
  checkShape(workflowOptions, options, "defineWorkflow() options");
  if (options.retentionMs !== undefined) checkDelay("Workflow retentionMs", options.retentionMs);
  return Object.freeze({ ...options, name, run });
}
