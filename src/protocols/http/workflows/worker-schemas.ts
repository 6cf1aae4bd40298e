/**
 * The requests and replies of workflow workers, as in models/events/run-data/run-requests.ts. Users'
 * values are JSON text, so that a replay gets exactly what was stored.
 */
import { eventBodyFieldSchemas, eventIdSchema, topicNameSchema } from "../event-json.ts";
import {
  arraySchema,
  booleanSchema,
  enumSchema,
  integerSchema,
  numberSchema,
  objectSchema,
  optionalSchema,
  stringSchema,
  unionSchema,
} from "../schema.ts";
import { stepFieldSchemas } from "./run-schemas.ts";

const text = (description: string) => optionalSchema(stringSchema({ description }));
const flag = (description: string) => optionalSchema(booleanSchema({ description }));
const count = (description: string) => optionalSchema(integerSchema({ description, minimum: 0 }));
const names = (description: string) => optionalSchema(arraySchema(stringSchema(), { description }));

const deliveryId = stringSchema({ description: "The delivery of the run's event" });
const result = text("JSON text");
const error = { error: stringSchema(), stack: optionalSchema(stringSchema()) };
const needsForce = flag("Steps ran after the failure");
const hasUndo = flag("The step must be undone if the run stops");
const input = {
  input: stringSchema({ description: "JSON text" }),
  isParsed: flag("The input is the output of the workflow's schema"),
  key: text("The key for limits per key"),
};
const settings = {
  version: count("The version of the workflow's code; default 0"),
  retentionMs: count("How long the history is kept after the run's end"),
  timeoutMs: count("The time limit of the run"),
  runsPerKey: count("The maximum number of begun, unfinished runs with the same key"),
};

const OriginalError = objectSchema({
  name: stringSchema(),
  message: stringSchema(),
  code: optionalSchema(
    unionSchema(stringSchema(), numberSchema(), { description: "text or a number" }),
  ),
});
const failure = optionalSchema(objectSchema({ ...error, original: optionalSchema(OriginalError) }));

const Stop = objectSchema(
  {
    state: enumSchema(["failed", "cancelled"]),
    error: optionalSchema(stringSchema()),
    stack: error.stack,
    needsForce,
    skipsUndo: flag("No step is to be undone"),
    isResumable: flag("Only the run's event was cancelled"),
  },
  { title: "WorkflowStop", description: "The worker must undo the steps and end the run" },
);

export const StoredStepSchema = objectSchema(
  {
    ...stepFieldSchemas,
    index: integerSchema(),
    sequence: count("The position in the order in which the steps ended"),
    failure,
    child: optionalSchema(
      objectSchema({
        topic: stringSchema(),
        id: stringSchema(),
        isDocument: flag("Release 0.2.0 started the child"),
      }),
    ),
    result,
    hasUndo,
    isUndone: flag("The step has been undone"),
    round: count("How often the step was undone and then repeated"),
    isCopy: flag("A fork has copied the step"),
  },
  { title: "StoredWorkflowStep" },
);

export const ClaimBodySchema = objectSchema({
  deliveryId,
  ...settings,
  after: count("The number of steps that the worker already has"),
  epoch: count("The epoch in which the worker read those steps"),
});

export const ClaimReplySchema = objectSchema({
  status: enumSchema(["claimed", "settled", "unknown"], {
    description: "Only a claimed run is to be executed",
  }),
  id: text("Id of the run"),
  now: count("The server's time, Unix ms"),
  revision: count("The revision for the first save"),
  epoch: count("Changes whenever finished steps are removed or reopened"),
  generation: count("The number of restarts"),
  firstNamespace: text("Identifies the namespace in idempotency keys; absent in global"),
  version: count("The version with which this history began"),
  ...input,
  input: text("JSON text; absent if the request's epoch is current"),
  steps: optionalSchema(arraySchema(StoredStepSchema, { description: "The first page" })),
  stepCount: count("The number of all steps"),
  stop: optionalSchema(Stop),
});

const Child = objectSchema(
  {
    topic: topicNameSchema,
    id: eventIdSchema,
    hasOwnId: flag("The application chose the id"),
    isNewOnly: flag("The step fails if a job with this id exists"),
    ...input,
    ...settings,
    at: count("When it is due, Unix ms; default now"),
    priority: eventBodyFieldSchemas.priority,
    meta: eventBodyFieldSchemas.meta,
  },
  { description: "The child run or job that the step starts" },
);

const { name, kind, state, startedAt, until, signals, undoes } = stepFieldSchemas;
const StepChange = objectSchema({
  name,
  kind,
  state,
  startedAt: optionalSchema(startedAt),
  until,
  signals,
  result,
  hasUndo,
  undoes,
  failure,
  isPostponed: flag("The failure does not count as an attempt"),
  start: optionalSchema(Child),
});

export const SaveBodySchema = objectSchema({
  deliveryId,
  revision: integerSchema({ description: "The revision of the last reply", minimum: 0 }),
  prepared: optionalSchema(objectSchema(input, { description: "Replaces the input and the key" })),
  steps: optionalSchema(arraySchema(StepChange)),
  waits: names("The sleeps and signal steps that the run is waiting for"),
  failure: optionalSchema(
    objectSchema({ ...error, retrySteps: names("The steps that a retry repeats"), needsForce }),
  ),
  isUndoing: flag("Confirms that the worker knows of stop"),
  wait: optionalSchema(objectSchema({ at: count("The time of a step's next attempt") })),
  end: optionalSchema(objectSchema({ result, undoError: text("Which steps were not undone") })),
  restart: optionalSchema(objectSchema(input)),
});

export const SaveReplySchema = objectSchema({
  now: integerSchema(),
  revision: integerSchema(),
  isSettled: booleanSchema({ description: "The delivery has ended; if not, the worker continues" }),
  ended: arraySchema(StoredStepSchema, { description: "The waits that have ended" }),
  stop: optionalSchema(Stop),
});
