/** The routes that list and read workflow runs. */
import { CronosError } from "../../../base/errors.ts";
import { resolvePageLimit } from "../../../engine/common/page.ts";
import { authorizeOperation, firstDenial } from "../../../engine/operations/authorize.ts";
import { eventOperations } from "../../../engine/operations/event-operations.ts";
import {
  maySeePayloads,
  redactedTextPlaceholder,
} from "../../../engine/operations/payload-permissions.ts";
import type { JobStore } from "../../../jobs/job-store.ts";
import {
  describeRun,
  findRun,
  getRun,
  listRuns,
  describeSignals,
  describeSteps,
} from "../../../jobs/workflows/read-runs.ts";
import { runAddress, workflowTopic } from "../../../jobs/workflows/run-names.ts";
import { unknownRunError, workflowOfTopic } from "../../../models/events/runs/run-errors.ts";
import type { RunAddress } from "../../../models/events/run-data/run-requests.ts";
import { runStates } from "../../../models/events/run-data/run-types.ts";
import { timeFieldsToUnixMs, timeSchema } from "../event-json.ts";
import { contentFilterFieldSchemas } from "../monitor/filter-fields.ts";
import { defineRoute, defineRouteGroup, jsonResponseSpec, okResponse } from "../route.ts";
import type { HttpBackend } from "../route.ts";
import {
  arraySchema,
  booleanSchema,
  enumSchema,
  integerSchema,
  objectSchema,
  optionalSchema,
  stringSchema,
} from "../schema.ts";
import type { InferSchemaValue } from "../schema.ts";
import {
  authorizeWorkflow,
  callerOf,
  uncheckedStore,
  checkedStore,
} from "../workflows/authorize-workflow.ts";
import { countRunsByState, isWorkflowTopic, listNewestRuns } from "../workflows/run-listings.ts";
import {
  runParams,
  runPath,
  runsPath,
  workflowParams,
  RunSchema,
  RunSummarySchema,
  SignalSchema,
  StepSchema,
  WorkflowSchema,
} from "../workflows/run-schemas.ts";
import { workflowAccessRequests } from "../workflows/workflow-access-requests.ts";
import { nextPageTokenSchema, pageLimitSchema } from "./event-routes.ts";

/** These page tokens contain names, so they can be long. */
const after = optionalSchema(
  stringSchema({ description: "The next of the previous page", maxLength: 1024 }),
);
const filterFields = {
  state: optionalSchema(enumSchema(runStates)),
  meta: contentFilterFieldSchemas.meta,
  version: optionalSchema(integerSchema({ minimum: 0 })),
  blocked: optionalSchema(booleanSchema({ description: "Whether the run needs a newer worker" })),
  since: optionalSchema(timeSchema("created at or after")),
  until: optionalSchema(timeSchema("created before")),
  limit: optionalSchema(pageLimitSchema),
  after,
};
const next = optionalSchema(nextPageTokenSchema);
const runPage = jsonResponseSpec(
  "A page",
  objectSchema({ items: arraySchema(RunSummarySchema), next }),
);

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
    const workflows = [];
    for (const { topic, paused } of (await backend.events.listTopics()).filter(isWorkflowTopic)) {
      // Counts are statistics, which everyone who may list the topic can see.
      const counts = await countRunsByState(uncheckedStore(backend), topic);
      workflows.push({ workflow: workflowOfTopic(topic), ...counts, paused });
    }
    return okResponse({ workflows });
  },
});

const searchWorkflowRuns = defineRoute({
  method: "GET",
  path: "/api/v1/workflow-runs",
  operation: eventOperations.listRuns,
  summary: "The runs of all workflows, newest first",
  query: objectSchema(filterFields),
  responses: { 200: runPage },
  async handle({ query: { since, until, ...rest } }, backend) {
    const { account, namespace } = callerOf(backend);
    authorizeOperation({ account, namespace }, eventOperations.listRuns);
    const mayList = (topic: string): boolean => {
      return !account || !firstDenial(account, workflowAccessRequests("list", topic, namespace));
    };
    const all = await uncheckedStore(backend).data().events.listTopics();
    const topics = all.filter(isWorkflowTopic).map(({ topic }) => topic);
    const query = { ...rest, ...timeFieldsToUnixMs("query", { since, until }) };
    return okResponse(await listNewestRuns(checkedStore(backend), topics.filter(mayList), query));
  },
});

const listWorkflowRuns = defineRoute({
  method: "GET",
  path: runsPath,
  summary: "The runs of a workflow, by id or newest first",
  params: workflowParams,
  query: objectSchema({
    ...filterFields,
    order: optionalSchema(enumSchema(["id", "newest"], { description: "Default id" })),
  }),
  responses: { 200: runPage },
  async handle({ params, query: { since, until, ...rest } }, backend) {
    const topic = workflowTopic(params.workflow);
    authorizeWorkflow(backend, "list", topic);
    const query = { ...rest, ...timeFieldsToUnixMs("query", { since, until }) };
    return okResponse(await listRuns(checkedStore(backend), topic, query));
  },
});

const getWorkflowRun = defineRoute({
  method: "GET",
  path: runPath,
  summary: "A run with its input, result, steps and signals",
  params: runParams,
  query: objectSchema({
    history: optionalSchema(
      booleanSchema({ description: "If false, steps and signals are only counted" }),
    ),
  }),
  responses: { 200: jsonResponseSpec("The run", RunSchema) },
  async handle({ params, query: { history = true } }, backend) {
    const { store, address, redact } = openRun(backend, params);
    const run =
      (await (history ? getRun : getWithoutHistory)(store, address)) ?? throwUnknownRun(address);
    return okResponse({
      ...redact(run),
      steps: run.steps.map(redact),
      signals: run.signals.map(redact),
    });
  },
});

const listWorkflowSteps = defineRoute({
  method: "GET",
  path: `${runPath}/steps`,
  summary: "The steps of a run, in pages",
  params: runParams,
  query: objectSchema({
    after: optionalSchema(
      integerSchema({ description: "The number of steps to skip; -N starts at the last N" }),
    ),
    limit: filterFields.limit,
  }),
  responses: {
    200: jsonResponseSpec("A page", objectSchema({ items: arraySchema(StepSchema), next })),
  },
  async handle({ params, query }, backend) {
    const { store, address, redact } = openRun(backend, params);
    const run = (await findRun(store, address)) ?? throwUnknownRun(address);
    const skip = query.after ?? 0;
    const from = skip < 0 ? Math.max(0, run.stepCount + skip) : skip;
    const limit = resolvePageLimit(query.limit);
    const steps =
      run.steps?.slice(from, from + limit) ??
      (await store.data().events.listRunSteps({ ...address, from, limit }));
    const items = (await describeSteps(store, steps)).map(redact);
    const end = from + items.length;
    return okResponse(end < run.stepCount ? { items, next: String(end) } : { items });
  },
});

const listWorkflowSignals = defineRoute({
  method: "GET",
  path: `${runPath}/signals`,
  summary: "The signals of a run, in pages; those that it has read come first",
  params: runParams,
  query: objectSchema({ after }),
  responses: {
    200: jsonResponseSpec("A page", objectSchema({ items: arraySchema(SignalSchema), next })),
  },
  async handle({ params, query }, backend) {
    const { store, address, redact } = openRun(backend, params);
    const { signals } = (await findRun(store, address)) ?? throwUnknownRun(address);
    const page = signals
      ? { items: signals }
      : await store.data().events.listRunSignals({ ...address, ...query });
    const items = await describeSignals(store, page.items);
    return okResponse({ ...page, items: items.map(redact) });
  },
});

export const workflowQueryRoutes = defineRouteGroup("Workflows", {
  listWorkflows,
  searchWorkflowRuns,
  listWorkflowRuns,
  getWorkflowRun,
  listWorkflowSteps,
  listWorkflowSignals,
});

/** Checks the permission to read a run. `redact` hides the values that the caller may not see. */
function openRun(backend: HttpBackend, { workflow, id }: InferSchemaValue<typeof runParams>) {
  const address = runAddress(workflow, id);
  authorizeWorkflow(backend, "read", address.topic);
  const access = backend.caller?.account?.access;
  const isShown = access === undefined || maySeePayloads(access, "result", address.topic);
  const redact = (item: object): object => (isShown ? item : withoutPayloads(item));
  return { store: checkedStore(backend), address, redact };
}

function withoutPayloads(item: object): object {
  const fields = ["input", "result", "data"].filter((field) => field in item);
  return { ...item, ...Object.fromEntries(fields.map((name) => [name, redactedTextPlaceholder])) };
}

async function getWithoutHistory(store: JobStore, address: RunAddress) {
  const found = await findRun(store, address);
  if (found === undefined) return undefined;
  const run = describeRun(address.topic, found);
  return { ...run, stepCount: found.stepCount, signalCount: found.signalCount };
}

function throwUnknownRun(run: RunAddress): never {
  const details = { workflow: workflowOfTopic(run.topic), id: run.id };
  throw new CronosError("NOT_FOUND", unknownRunError(run).message, { details });
}
