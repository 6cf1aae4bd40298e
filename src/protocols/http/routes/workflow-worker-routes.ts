/** The routes with which a subscriber of a workflow's topic executes its runs. */
import { resolvePageLimit } from "../../../engine/common/page.ts";
import { globalNamespace } from "../../../engine/common/session-namespace.ts";
import { findDocument } from "../../../jobs/workflows/documents/run-document.ts";
import { runAddress } from "../../../jobs/workflows/run-names.ts";
import { defineRoute, defineRouteGroup, jsonResponseSpec, okResponse } from "../route.ts";
import { arraySchema, objectSchema } from "../schema.ts";
import { authorizeWorkflow, callerOf, uncheckedStore } from "../workflows/authorize-workflow.ts";
import { runParams, runPath, stepPageQuery } from "../workflows/run-schemas.ts";
import {
  ClaimBodySchema,
  ClaimReplySchema,
  SaveBodySchema,
  SaveReplySchema,
  StoredStepSchema,
} from "../workflows/worker-schemas.ts";
import { publishBytesMax } from "./publish-routes.ts";

const claimWorkflowRun = defineRoute({
  method: "POST",
  path: `${runPath}/claim`,
  summary: "For workers: take a delivered run, and get its input and steps",
  params: runParams,
  body: ClaimBodySchema,
  isUnlimited: true,
  responses: { 200: jsonResponseSpec("The run, if the worker is to execute it", ClaimReplySchema) },
  async handle({ params: { workflow, id }, body }, backend) {
    const { namespace } = callerOf(backend);
    const namespaceName = namespace === globalNamespace.name ? undefined : namespace;
    const request = { ...body, ...runAddress(workflow, id), skipsImported: true, namespaceName };
    authorizeWorkflow(backend, "claim", request.topic);
    const reply = await backend.events.claimRun(request);
    if (reply.status !== "unknown") return okResponse(reply);
    // A plain event starts a run, unless 0.2.0 keeps the run's history in a document.
    if ((await findDocument(uncheckedStore(backend), request)) !== undefined)
      return okResponse(reply);
    return okResponse(await backend.events.claimRun({ ...request, hasNoDocument: true }));
  },
});

const listStoredWorkflowSteps = defineRoute({
  method: "GET",
  path: `${runPath}/stored-steps`,
  summary: "For workers: the steps that did not fit in the reply to a claim",
  params: runParams,
  query: stepPageQuery,
  responses: {
    200: jsonResponseSpec("A page", objectSchema({ steps: arraySchema(StoredStepSchema) })),
  },
  async handle({ params: { workflow, id }, query: { after: from, limit } }, backend) {
    const run = runAddress(workflow, id);
    authorizeWorkflow(backend, "claim", run.topic);
    const { events } = uncheckedStore(backend).data();
    return okResponse({
      steps: await events.listRunSteps({ ...run, from, limit: resolvePageLimit(limit) }),
    });
  },
});

const saveWorkflowRun = defineRoute({
  method: "POST",
  path: `${runPath}/save`,
  summary: "For workers: store steps, and suspend, end or restart the run",
  params: runParams,
  body: SaveBodySchema,
  bodyBytesMax: publishBytesMax,
  isUnlimited: true,
  responses: { 200: jsonResponseSpec("Stored", SaveReplySchema) },
  async handle({ params: { workflow, id }, body }, backend) {
    const run = runAddress(workflow, id);
    authorizeWorkflow(backend, "save", run.topic);
    return okResponse(await backend.events.saveRun({ ...body, ...run }));
  },
});

export const workflowWorkerRoutes = defineRouteGroup("Workflows", {
  claimWorkflowRun,
  listStoredWorkflowSteps,
  saveWorkflowRun,
});
