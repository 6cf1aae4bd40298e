/**
 * The routes that list and control workflow runs. They change a run as the library does, but only
 * workers execute it.
 */
import { CronosError } from "../../../base/errors.ts";
import { requireAccess } from "../../../engine/auth/request-auth.ts";
import { globalNamespace } from "../../../engine/common/session-namespace.ts";
import { DELAY_MS_MAX } from "../../../engine/events/check-delay.ts";
import type { WorkflowRun } from "../../../engine/library/workflows-api.ts";
import { eventOperations } from "../../../engine/operations/event-operations.ts";
import {
  redactedTextPlaceholder,
  maySeePayloads,
} from "../../../engine/operations/payload-permissions.ts";
import {
  checkWorkflowName,
  workflowStorageName,
  formatRunLabel,
  WORKFLOW_STORAGE_NAME_PREFIX,
} from "../../../jobs/workflows/run-record.ts";
import { createWorkflowsApi, workflowWriteOperations } from "../../../jobs/workflows/workflows.ts";
import { admitEvents } from "../admit-request.ts";
import { eventIdCharsMax } from "../event-json.ts";
import { checkNoRoundedNumbers } from "../json-payload.ts";
import { findMonitor } from "../monitor/monitor-of.ts";
import type { HttpBackend } from "../route.ts";
import { jsonResponseSpec, okResponse, defineRoute, defineRouteGroup } from "../route.ts";
import {
  anyJsonSchema,
  arraySchema,
  booleanSchema,
  integerSchema,
  objectSchema,
  enumSchema,
  optionalSchema,
  stringSchema,
} from "../schema.ts";
import { createPermissionCheckedStore } from "../workflows/guarded-store.ts";
import { workflowAccessRequests } from "../workflows/workflow-access-requests.ts";
import type { WorkflowAction } from "../workflows/workflow-access-requests.ts";
import { afterPageTokenSchema, pageLimitSchema, nextPageTokenSchema } from "./event-routes.ts";
import { publishBytesMax } from "./publish-routes.ts";

const runsPath = "/api/v1/workflows/{workflow}/runs";
const runPath = `${runsPath}/{id}`;

const workflowName = stringSchema({ description: "Name of the workflow", minLength: 1 });
const runId = stringSchema({
  description: "Id of the run",
  minLength: 1,
  maxLength: eventIdCharsMax,
});
const workflowParams = objectSchema({ workflow: workflowName });
const runParams = objectSchema({ workflow: workflowName, id: runId });
const runState = enumSchema(["running", "waiting", "completed", "failed", "cancelled"]);
const RunRef = objectSchema({ workflow: stringSchema(), id: stringSchema() });

export const WorkflowSchema = objectSchema(
  {
    workflow: stringSchema(),
    running: integerSchema({ description: "Runs that a worker has, or that wait for a worker" }),
    waiting: integerSchema({ description: "Runs that wait for a time, a signal or a child" }),
    failed: integerSchema({ description: "Dead letters of failed runs" }),
    paused: booleanSchema({ description: "Whether its topic is paused" }),
  },
  { title: "Workflow", description: "The counts are those of the events in the workflow's topic" },
);

const summaryFields = {
  workflow: stringSchema(),
  id: stringSchema(),
  state: runState,
  createdAt: integerSchema(),
  finishedAt: optionalSchema(integerSchema()),
  error: optionalSchema(stringSchema()),
};
const RunSummary = objectSchema(summaryFields, { title: "WorkflowRunSummary" });

const Step = objectSchema(
  {
    name: stringSchema(),
    kind: enumSchema(["step", "transact", "sleep", "signal", "child"]),
    state: enumSchema(["running", "waiting", "done", "failed"]),
    startedAt: integerSchema(),
    finishedAt: optionalSchema(integerSchema()),
    failures: integerSchema({ description: "The number of failed attempts" }),
    until: optionalSchema(
      integerSchema({ description: "The end of a sleep or a wait, or the next attempt" }),
    ),
    signal: optionalSchema(stringSchema({ description: "The signal that it waits for" })),
    child: optionalSchema(RunRef),
    result: optionalSchema(anyJsonSchema()),
    error: optionalSchema(stringSchema()),
    stack: optionalSchema(stringSchema()),
  },
  { title: "WorkflowStep" },
);

const Run = objectSchema(
  {
    ...summaryFields,
    input: anyJsonSchema(),
    result: optionalSchema(anyJsonSchema()),
    stack: optionalSchema(stringSchema()),
    parent: optionalSchema(RunRef),
    steps: arraySchema(Step),
    signals: arraySchema(
      objectSchema({ name: stringSchema(), data: anyJsonSchema(), at: integerSchema() }),
    ),
  },
  { title: "WorkflowRun" },
);

const Started = objectSchema({ started: booleanSchema() });

const listWorkflows = defineRoute({
  method: "GET",
  path: "/api/v1/workflows",
  operation: eventOperations.listTopics,
  summary: "The workflows that have had a run or a worker",
  responses: {
    200: jsonResponseSpec(
      "The workflows",
      objectSchema({ workflows: arraySchema(WorkflowSchema) }),
    ),
  },
  async handle(_request, backend) {
    const topics = (await backend.events.listTopics()).filter(({ topic }) => {
      return (
        topic.startsWith(WORKFLOW_STORAGE_NAME_PREFIX) && topic !== WORKFLOW_STORAGE_NAME_PREFIX
      );
    });
    const standings = await findMonitor(backend)?.topics(topics.map(({ topic }) => topic));
    const workflows = topics.map(({ topic, pending, paused }, at) => {
      const { waiting = 0, out = 0, dead = 0 } = standings?.[at] ?? {};
      const workflow = topic.slice(WORKFLOW_STORAGE_NAME_PREFIX.length);
      return { workflow, running: waiting + out, waiting: pending, failed: dead, paused };
    });
    return okResponse({ workflows });
  },
});

const listWorkflowRuns = defineRoute({
  method: "GET",
  path: runsPath,
  summary: "The runs of a workflow, ordered by id",
  params: workflowParams,
  query: objectSchema({
    state: optionalSchema(runState),
    limit: optionalSchema(pageLimitSchema),
    after: optionalSchema(afterPageTokenSchema),
  }),
  responses: {
    200: jsonResponseSpec(
      "A page",
      objectSchema({ items: arraySchema(RunSummary), next: optionalSchema(nextPageTokenSchema) }),
    ),
  },
  async handle({ params: { workflow }, query }, backend) {
    return okResponse(await authorize(backend, "read", workflow).workflows.list(workflow, query));
  },
});

const getWorkflowRun = defineRoute({
  method: "GET",
  path: runPath,
  summary: "A run with its input, result, steps and signals",
  params: runParams,
  responses: { 200: jsonResponseSpec("The run", Run) },
  async handle({ params: { workflow, id } }, backend) {
    const run = await authorize(backend, "read", workflow).workflows.get(workflow, id);
    if (run === undefined) {
      const text = `${formatRunLabel({ workflow, id })} does not exist, or has expired`;
      throw new CronosError("NOT_FOUND", text, { details: { workflow, id } });
    }
    const access = backend.caller?.account?.access;
    const isShown =
      access === undefined || maySeePayloads(access, "result", workflowStorageName(run));
    return okResponse(isShown ? run : withoutPayloads(run));
  },
});

const startWorkflowRun = defineRoute({
  method: "POST",
  path: runsPath,
  summary: "Start a run, unless there is one with this id",
  params: workflowParams,
  body: objectSchema({
    id: runId,
    input: optionalSchema(
      anyJsonSchema({ description: "Any JSON value of up to 1 MiB; default null" }),
    ),
    retentionMs: optionalSchema(
      integerSchema({
        description: "How long the history is kept after the run's end; default 7 days",
        minimum: 0,
        maximum: DELAY_MS_MAX,
      }),
    ),
  }),
  bodyBytesMax: publishBytesMax,
  responses: {
    200: jsonResponseSpec("A run with this id exists: nothing was changed", Started),
    201: jsonResponseSpec("Started", Started),
  },
  async handle({ params: { workflow }, body: { id, input, retentionMs } }, backend) {
    const { store, namespace } = authorize(backend, "start", workflow);
    checkNoRoundedNumbers(input, "body.input");
    admitEvents(backend, 1);
    // Start the run with a stub definition, because only workers have the workflow's function and
    // schema.
    const definition = { name: workflow, retentionMs, run: async () => {} };
    const started = await store.transact(async (writer, tx) => {
      if ((await tx.bucket(workflowStorageName({ workflow }), namespace).count({ _id: id })) > 0)
        return false;
      await workflowWriteOperations.start(store, writer, definition, id, input);
      return true;
    });
    return { status: started ? 201 : 200, body: { started } };
  },
});

const signalWorkflowRun = defineRoute({
  method: "POST",
  path: `${runPath}/signal`,
  summary: "Send a signal to a run; it is kept until the run waits for it",
  params: runParams,
  body: objectSchema({
    name: stringSchema({
      description: "Name of the signal",
      minLength: 1,
      maxLength: eventIdCharsMax,
    }),
    data: optionalSchema(
      anyJsonSchema({ description: "Any JSON value of up to 1 MiB; default null" }),
    ),
  }),
  bodyBytesMax: publishBytesMax,
  responses: {
    200: jsonResponseSpec(
      "False if the run is completed or cancelled",
      objectSchema({ signalled: booleanSchema() }),
    ),
  },
  async handle({ params: { workflow, id }, body: { name, data } }, backend) {
    const { workflows } = authorize(backend, "signal", workflow);
    checkNoRoundedNumbers(data, "body.data");
    admitEvents(backend, 1);
    return okResponse({ signalled: await workflows.signal(workflow, id, name, data) });
  },
});

const cancelWorkflowRun = defineRoute({
  method: "POST",
  path: `${runPath}/cancel`,
  summary: "Cancel a run and its children",
  params: runParams,
  responses: {
    200: jsonResponseSpec(
      "False if the run is unknown or has ended",
      objectSchema({ cancelled: booleanSchema() }),
    ),
  },
  async handle({ params: { workflow, id } }, backend) {
    const { workflows } = authorize(backend, "cancel", workflow);
    return okResponse({ cancelled: await workflows.cancel(workflow, id) });
  },
});

const retryWorkflowRun = defineRoute({
  method: "POST",
  path: `${runPath}/retry`,
  summary: "Continue a failed run at the step that failed",
  params: runParams,
  responses: {
    200: jsonResponseSpec(
      "False if the run has not failed",
      objectSchema({ retried: booleanSchema() }),
    ),
  },
  async handle({ params: { workflow, id } }, backend) {
    const { workflows } = authorize(backend, "retry", workflow);
    return okResponse({ retried: await workflows.retry(workflow, id) });
  },
});

export const workflowRoutes = defineRouteGroup("Workflows", {
  listWorkflows,
  listWorkflowRuns,
  getWorkflowRun,
  startWorkflowRun,
  signalWorkflowRun,
  cancelWorkflowRun,
  retryWorkflowRun,
});

/**
 * Checks all permissions of an action up front. Retrying a run takes several commits, and must not
 * be denied halfway.
 */
function authorize({ library, caller }: HttpBackend, action: WorkflowAction, workflow: string) {
  const { account, namespace = globalNamespace.name } = caller ?? {};
  checkWorkflowName(workflow);
  if (account !== undefined) {
    const needs = workflowAccessRequests(action, workflowStorageName({ workflow }), namespace);
    for (const request of needs) requireAccess(account, request);
  }
  if (library === undefined) throw new CronosError("NOT_FOUND", "This server has no workflows");
  const store = createPermissionCheckedStore(library, { account, namespace });
  return { store, namespace, workflows: createWorkflowsApi(store) };
}

function withoutPayloads(run: WorkflowRun): WorkflowRun {
  const withoutResult = <Item extends { readonly result?: unknown }>(item: Item): Item => {
    return item.result === undefined ? item : { ...item, result: redactedTextPlaceholder };
  };
  return {
    ...withoutResult(run),
    input: redactedTextPlaceholder,
    steps: run.steps.map(withoutResult),
    signals: run.signals.map((signal) => ({ ...signal, data: redactedTextPlaceholder })),
  };
}
