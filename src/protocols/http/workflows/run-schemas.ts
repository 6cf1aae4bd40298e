/** The paths and schemas that the workflow routes share. */
import { runStates, stepKinds, stepStates } from "../../../models/events/run-data/run-types.ts";
import { eventIdCharsMax } from "../event-json.ts";
import {
  anyJsonSchema,
  arraySchema,
  booleanSchema,
  enumSchema,
  integerSchema,
  objectSchema,
  optionalSchema,
  recordSchema,
  stringSchema,
} from "../schema.ts";
import { pageLimitSchema } from "../routes/event-routes.ts";

export const runsPath = "/api/v1/workflows/{workflow}/runs";
export const runPath = `${runsPath}/{id}`;

/** Returns the schema of an id, or of the name of a step, signal or stream. */
export function nameSchema(description: string) {
  return stringSchema({ description, minLength: 1, maxLength: eventIdCharsMax });
}

const workflow = stringSchema({ description: "Name of the workflow", minLength: 1 });
export const workflowParams = objectSchema({ workflow });
export const runParams = objectSchema({ workflow, id: nameSchema("Id of the run") });

export const stepPageQuery = objectSchema({
  after: optionalSchema(integerSchema({ description: "The number of steps to skip", minimum: 0 })),
  limit: optionalSchema(pageLimitSchema),
});

const RunRef = objectSchema({ workflow: stringSchema(), id: stringSchema() });
const flag = (description: string) => optionalSchema(booleanSchema({ description }));

export const WorkflowSchema = objectSchema(
  {
    workflow: stringSchema(),
    running: integerSchema({ description: "Runs that a worker has, or that wait for a worker" }),
    waiting: integerSchema({ description: "Runs that wait for a time, a signal or a child" }),
    failed: integerSchema(),
    completed: integerSchema(),
    cancelled: integerSchema(),
    blocked: integerSchema({ description: "Running runs that need a newer worker" }),
    paused: booleanSchema({ description: "Whether its topic is paused" }),
  },
  { title: "Workflow", description: "The counts cover the runs that have not expired" },
);

const summaryFields = {
  workflow: stringSchema(),
  id: stringSchema(),
  state: enumSchema(runStates),
  createdAt: integerSchema(),
  finishedAt: optionalSchema(integerSchema()),
  error: optionalSchema(stringSchema()),
  version: optionalSchema(integerSchema()),
  meta: optionalSchema(recordSchema(stringSchema())),
  priority: optionalSchema(integerSchema()),
  key: optionalSchema(stringSchema()),
  blocked: flag("Only workers that are too old receive the run"),
  undoing: optionalSchema(
    enumSchema(["failed", "cancelled"], { description: "The state after its steps are undone" }),
  ),
  needsForce: flag("Steps ran after the failure, so a retry needs force"),
};
export const RunSummarySchema = objectSchema(summaryFields, { title: "WorkflowRunSummary" });

export const stepFieldSchemas = {
  name: stringSchema(),
  kind: enumSchema(stepKinds),
  state: enumSchema(stepStates),
  startedAt: integerSchema(),
  finishedAt: optionalSchema(integerSchema()),
  failures: integerSchema({ description: "The number of failed attempts" }),
  attempts: optionalSchema(
    arraySchema(
      objectSchema({ attempt: integerSchema(), at: integerSchema(), error: stringSchema() }),
      { description: "The last five failed attempts" },
    ),
  ),
  until: optionalSchema(
    integerSchema({ description: "The end of a sleep or a wait, or the next attempt" }),
  ),
  signal: optionalSchema(stringSchema({ description: "The awaited or received signal" })),
  signals: optionalSchema(arraySchema(stringSchema(), { description: "The awaited signals" })),
  undoes: optionalSchema(stringSchema({ description: "The step that this step undoes" })),
};

export const StepSchema = objectSchema(
  {
    ...stepFieldSchemas,
    child: optionalSchema(RunRef),
    job: optionalSchema(objectSchema({ topic: stringSchema(), id: stringSchema() })),
    undone: flag("Its undo function has succeeded"),
    result: optionalSchema(anyJsonSchema()),
    error: optionalSchema(stringSchema()),
    stack: optionalSchema(stringSchema()),
  },
  { title: "WorkflowStep" },
);

export const SignalSchema = objectSchema({
  name: stringSchema(),
  data: anyJsonSchema(),
  at: integerSchema(),
});

export const RunSchema = objectSchema(
  {
    ...summaryFields,
    input: anyJsonSchema(),
    result: optionalSchema(anyJsonSchema()),
    stack: optionalSchema(stringSchema()),
    parent: optionalSchema(RunRef),
    startAt: optionalSchema(integerSchema({ description: "The due time of a delayed run" })),
    restarts: optionalSchema(integerSchema()),
    forkOf: optionalSchema(stringSchema()),
    streams: optionalSchema(arraySchema(stringSchema(), { description: "Its output streams" })),
    steps: arraySchema(StepSchema),
    signals: arraySchema(SignalSchema),
    stepCount: optionalSchema(integerSchema({ description: "Set with history=false" })),
    signalCount: optionalSchema(integerSchema({ description: "Set with history=false" })),
  },
  { title: "WorkflowRun" },
);
