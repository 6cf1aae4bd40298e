/**
 * Implements defineWorkflow(). The processes that start runs share the definition with the workers.
 */
import { checkShape, functionShape } from "../../engine/common/shape.ts";
import type {
  SignalSchemas,
  Workflow,
  WorkflowOptions,
} from "../../engine/library/workflows-api.ts";
import { defineJob } from "../define-job.ts";
import type { Flow } from "./flow-api.ts";
import { checkWorkflowName, workflowTopic } from "./run-names.ts";
import { encodeValue, hasTypes } from "./stored-values.ts";
import { checkWorkflowOptions, optionShapes } from "./workflow-arguments.ts";
import { CALL_TAG_PREFIX, RUN_EVENT_TAG } from "../../models/events/run-data/run-types.ts";

/** Defines a workflow. A definition belongs to no database. */
export function defineWorkflow<
  In = void,
  Out = void,
  Given = never,
  Signals extends SignalSchemas = SignalSchemas,
>(
  name: string,
  run: (flow: Flow<NoInfer<Signals>>, input: In) => Promise<Out>,
  options: WorkflowOptions<In, Given, Signals> = {},
): Workflow<In, Out, Given, Signals> {
  checkWorkflowName(name);
  checkShape(functionShape, run, "defineWorkflow() run");
  checkWorkflowOptions(options);
  // A batch publishes an event to the workflow's topic, which starts the run.
  const call: Workflow<In, Out, Given>["call"] = (input, callOptions = {}) => {
    checkShape(optionShapes.call, callOptions, "workflow.call() options");
    const json = encodeValue(`Input of workflow ${name}`, input, options.keepTypes) ?? "null";
    const schema = hasTypes(json) ? undefined : options.schema;
    const meta = { ...callOptions.meta, [RUN_EVENT_TAG]: CALL_TAG_PREFIX + (options.version ?? 0) };
    const job = defineJob<unknown, Out>(workflowTopic(name), { schema });
    return job.call(JSON.parse(json), { ...callOptions, meta });
  };
  return Object.freeze({ ...options, name, run, call });
}
