/** The routes that start and control workflow runs. */
import { isCronosError } from "../../../base/errors.ts";
import { DELAY_MS_MAX } from "../../../engine/events/check-delay.ts";
import type { JobStore } from "../../../jobs/job-store.ts";
import { startDocument } from "../../../jobs/workflows/documents/document-changes.ts";
import { findDocument } from "../../../jobs/workflows/documents/run-document.ts";
import {
  cancelRun,
  forkRun,
  retryRun,
  signalRun,
  startRun,
} from "../../../jobs/workflows/run-changes.ts";
import { prepareSignal } from "../../../jobs/workflows/run-inputs.ts";
import { runAddress, workflowTopic } from "../../../jobs/workflows/run-names.ts";
import { encodeValue } from "../../../jobs/workflows/stored-values.ts";
import type { StartRunRequest } from "../../../models/events/run-data/run-requests.ts";
import { admitEvents } from "../admit-request.ts";
import { dueTimeFieldSchemas, eventBodyFieldSchemas, parseDueTime } from "../event-json.ts";
import { checkNoRoundedNumbers } from "../json-payload.ts";
import { defineRoute, defineRouteGroup, jsonResponseSpec, okResponse } from "../route.ts";
import {
  anyJsonSchema,
  booleanSchema,
  integerSchema,
  objectSchema,
  optionalSchema,
} from "../schema.ts";
import {
  authorizeWorkflow,
  requireAll,
  uncheckedStore,
  checkedStore,
} from "../workflows/authorize-workflow.ts";
import {
  nameSchema,
  runParams,
  runPath,
  runsPath,
  workflowParams,
} from "../workflows/run-schemas.ts";
import { documentRetryAccessRequests } from "../workflows/workflow-access-requests.ts";
import { publishBytesMax } from "./publish-routes.ts";

const jsonValue = optionalSchema(
  anyJsonSchema({ description: "Any JSON value of up to 1 MiB; default null" }),
);
const Started = objectSchema({ started: booleanSchema() });
const Forked = objectSchema({ forked: booleanSchema() });

const startWorkflowRun = defineRoute({
  method: "POST",
  path: runsPath,
  summary: "Start a run, unless there is one with this id",
  params: workflowParams,
  body: objectSchema({
    id: nameSchema("Id of the run"),
    input: jsonValue,
    ...dueTimeFieldSchemas("when the run begins; default now"),
    priority: eventBodyFieldSchemas.priority,
    meta: eventBodyFieldSchemas.meta,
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
  async handle({ params: { workflow }, body }, backend) {
    const { id, priority, meta, retentionMs } = body;
    const run = runAddress(workflow, id);
    authorizeWorkflow(backend, "start", run.topic);
    checkNoRoundedNumbers(body.input, "body.input");
    const input = encodeValue(`Input of workflow ${workflow}`, body.input) ?? "null";
    const at = parseDueTime(body, { now: backend.clock.now(), field: "body" });
    admitEvents(backend, 1);
    const request = { ...run, input, at, priority, meta, retentionMs };
    const started = await startForAnyWorker(
      uncheckedStore(backend),
      request,
      JSON.stringify(body.input ?? null),
    );
    return { status: started ? 201 : 200, body: { started } };
  },
});

const signalWorkflowRun = defineRoute({
  method: "POST",
  path: `${runPath}/signal`,
  summary: "Send a signal to a run; it is kept until the run waits for it",
  params: runParams,
  body: objectSchema({
    name: nameSchema("Name of the signal"),
    data: jsonValue,
    id: optionalSchema(nameSchema("A signal whose id the run already has adds nothing")),
  }),
  bodyBytesMax: publishBytesMax,
  responses: {
    200: jsonResponseSpec(
      "False if the run is completed or cancelled",
      objectSchema({ signalled: booleanSchema() }),
    ),
  },
  async handle({ params: { workflow, id }, body: { name, data, ...options } }, backend) {
    authorizeWorkflow(backend, "signal", workflowTopic(workflow));
    checkNoRoundedNumbers(data, "body.data");
    admitEvents(backend, 1);
    const signal = await prepareSignal([workflow, id, name, data, options]);
    return okResponse({ signalled: await signalRun(checkedStore(backend), signal) });
  },
});

const cancelWorkflowRun = defineRoute({
  method: "POST",
  path: `${runPath}/cancel`,
  summary: "Cancel a run and its children",
  params: runParams,
  query: objectSchema({
    undo: optionalSchema(
      booleanSchema({ description: "Whether undo functions run; default true" }),
    ),
  }),
  isUnlimited: true,
  responses: {
    200: jsonResponseSpec(
      "False if the run is unknown, completed or cancelled",
      objectSchema({ cancelled: booleanSchema() }),
    ),
  },
  async handle({ params: { workflow, id }, query }, backend) {
    const run = runAddress(workflow, id);
    authorizeWorkflow(backend, "cancel", run.topic);
    return okResponse({ cancelled: await cancelRun(checkedStore(backend), { ...run, ...query }) });
  },
});

const retryWorkflowRun = defineRoute({
  method: "POST",
  path: `${runPath}/retry`,
  summary: "Continue a failed run at the step that failed",
  params: runParams,
  query: objectSchema({
    force: optionalSchema(booleanSchema({ description: "Even if steps ran after the failure" })),
  }),
  responses: {
    200: jsonResponseSpec(
      "False if the run has not failed",
      objectSchema({ retried: booleanSchema() }),
    ),
  },
  async handle({ params: { workflow, id }, query }, backend) {
    const run = runAddress(workflow, id);
    authorizeWorkflow(backend, "retry", run.topic);
    const store = checkedStore(backend);
    // Retrying a run of 0.2.0 takes several commits, and must not be denied halfway.
    if ((await findDocument(uncheckedStore(backend), run)) !== undefined) {
      requireAll(backend, documentRetryAccessRequests(run.topic, store.namespace));
    }
    return okResponse({ retried: await retryRun(store, { ...run, ...query }) });
  },
});

const forkWorkflowRun = defineRoute({
  method: "POST",
  path: `${runPath}/fork`,
  summary: "Start a new run with the input and the first steps of a run",
  params: runParams,
  body: objectSchema({
    id: nameSchema("Id of the new run"),
    from: optionalSchema(nameSchema("The first step that runs again; by default all do")),
  }),
  responses: {
    200: jsonResponseSpec("A run with the new id exists: nothing was changed", Forked),
    201: jsonResponseSpec("Started", Forked),
  },
  async handle({ params: { workflow, id }, body: { id: forkId, from } }, backend) {
    const run = runAddress(workflow, id);
    authorizeWorkflow(backend, "fork", run.topic);
    admitEvents(backend, 1);
    const forked = await forkRun(checkedStore(backend), { ...run, newId: forkId, from });
    return { status: forked ? 201 : 200, body: { forked } };
  },
});

export const workflowRoutes = defineRouteGroup("Workflows", {
  startWorkflowRun,
  signalWorkflowRun,
  cancelWorkflowRun,
  retryWorkflowRun,
  forkWorkflowRun,
});

/** Starts a run. A document of 0.2.0 gets `plainInput`, because that release has no typed values. */
async function startForAnyWorker(
  store: JobStore,
  request: StartRunRequest,
  plainInput: string,
): Promise<boolean> {
  if (!(await needsDocument(store, request))) return startRun(store, request);
  try {
    return await store.write((tx) => startDocument(tx, { ...request, input: plainInput }));
  } catch (error) {
    // A current library has started this run since the check.
    if (isCronosError(error, "ALREADY_EXISTS")) return false;
    throw error;
  }
}

/**
 * Workers of 0.2.0 create the workflow's bucket, and execute only its documents. They may be the
 * only workers until the workflow has a run in rows.
 */
async function needsDocument(store: JobStore, request: StartRunRequest): Promise<boolean> {
  const { topic, at, priority, meta = {} } = request;
  if (at !== undefined || priority || Object.keys(meta).length > 0) return false;
  const { events, bucket } = store.data();
  if (Object.keys(await events.countRuns({ topic })).length > 0) return false;
  return (await bucket(topic).listIndexes()).length > 0;
}
