/** Records the changes that operators make over HTTP in the audit log. */
import type { FastifyRequest } from "fastify";
import type { AuditEntry, AuditActor } from "../../engine/auth/audit-log.ts";
import { withEventAuditing } from "../../engine/operations/audited-events.ts";
import { formatAuditFields } from "../../engine/operations/audit-texts.ts";
import { redactedTextPlaceholder } from "../../engine/operations/payload-permissions.ts";
import { parseSeriesCredentials } from "../../engine/series/access/series-credentials.ts";
import { defaultUserName } from "../../engine/auth/user-store.ts";
import type { BulkTask } from "../../engine/monitor/bulk-task.ts";
import { WORKFLOW_TOPIC_PREFIX } from "../../models/events/run-data/run-types.ts";
import { isFromConsole } from "./console/request-origin.ts";
import type { HttpBackend, Route, RouteResult, RouteRequest } from "./route.ts";

type Names = Readonly<Record<string, string | undefined>>;

/**
 * Builds the audit entry of a successful request from its parameters, body and response.
 * Returns false if there is nothing to record.
 */
type AuditEntryBuilder = (params: Names, body: unknown, answer: object) => AuditEntry | false;

const ifDeleted = (answer: object): boolean => "deleted" in answer && answer.deleted === true;

function taskEntry(
  verb: string,
  states: readonly BulkTask["state"][] | undefined,
): AuditEntryBuilder {
  return (_params, _body, answer) => {
    const {
      id,
      action,
      dryRun,
      state,
      filter: { topic, group, ...filter },
    } = answer as BulkTask;
    if (dryRun === true || states?.includes(state) === false) return false;
    const ids = filter.id === undefined ? undefined : [filter.id];
    // Hide the search text: everyone who can see the topic can read this entry, even without
    // permission to see payloads.
    const detail = formatAuditFields({
      task: id,
      action,
      ...filter,
      text: filter.text && redactedTextPlaceholder,
    });
    return { operation: `${verb} task`, topic, group, ids, detail };
  };
}

/**
 * Returns the audit entry builder for an action on a workflow run. It records an entry only if the
 * response's field named `verb` is true.
 */
function runEntry(
  verb: string,
  noteOf?: (fields: Readonly<Record<string, unknown>>) => string | false,
): AuditEntryBuilder {
  return (params, body, answer) => {
    if (Reflect.get(answer, verb) !== true) return false;
    const { workflow = "", id = String((body as Names)["id"]) } = params;
    const note = noteOf?.({ ...params, ...(body as Names) });
    const detail = note ? `${id}: ${note}` : id;
    return {
      operation: `${verb} the run`,
      topic: WORKFLOW_TOPIC_PREFIX + workflow,
      ids: [id],
      detail,
    };
  };
}

/**
 * The audit entry builders by route name. Event operations define theirs in the operations table
 * instead.
 */
const entries: Readonly<Record<string, AuditEntryBuilder>> = {
  startTask: taskEntry("started a", undefined),
  pauseTask: taskEntry("paused the", ["paused"]),
  resumeTask: taskEntry("resumed the", ["running"]),
  stopTask: taskEntry("stopped the", ["stopped"]),
  startWorkflowRun: runEntry("started"),
  signalWorkflowRun: runEntry("signalled", ({ name }) => `${name}`),
  cancelWorkflowRun: runEntry("cancelled", ({ undo }) => undo === false && "without undo"),
  retryWorkflowRun: runEntry("retried", ({ force }) => force === true && "with force"),
  forkWorkflowRun: runEntry("forked", ({ id }) => `as ${id}`),
  putWebhook: ({ topic, group }, _body, answer) => {
    // Record only the origin, because the path of a webhook URL often contains a secret.
    const { origin } = new URL((answer as { readonly url: string }).url);
    return { operation: "set the webhook", topic, group, detail: origin };
  },
  deleteWebhook: ({ topic, group }, _body, answer) => {
    return ifDeleted(answer) && { operation: "deleted the webhook", topic, group };
  },
  putBinding: ({ name }) => ({ operation: "set the binding", detail: name }),
  deleteBinding: ({ name }, _body, answer) => {
    return ifDeleted(answer) && { operation: "deleted the binding", detail: name };
  },
  putLimits: ({ kind, name }, body) => {
    const detail = formatAuditFields({ [`${kind}`]: name, ...(body as object) });
    return { operation: "set limits", detail };
  },
  putCache: (_params, body) => ({
    operation: "set the cache",
    detail: formatAuditFields({ ...(body as object) }),
  }),
  deleteLimits: ({ kind, name }, _body, answer) => {
    return ifDeleted(answer) && { operation: "removed limits", detail: `${kind} ${name}` };
  },
  createSeriesKey: ({ database }, body) => {
    return { operation: "created an API key", detail: `${(body as Names)["name"]} on ${database}` };
  },
  revokeSeriesKey: ({ database, name }) => {
    return { operation: "dropped the API key", detail: `${name} on ${database}` };
  },
};

type Handle = (
  routeRequest: RouteRequest<unknown, unknown, unknown>,
  backend: HttpBackend,
  request: FastifyRequest,
) => Promise<RouteResult>;

/** Wraps a route's handler so that it records an audit entry before it responds. */
export function withAuditLogging(route: Route): Handle {
  const { operation } = route;
  const name = route.aliasOf ?? route.name;
  if (operation?.audit === undefined && !Object.hasOwn(entries, name)) {
    return (routeRequest, backend) => route.handle(routeRequest, backend);
  }
  return async (routeRequest, backend, request) => {
    const { users, caller } = backend;
    if (users === undefined) return route.handle(routeRequest, backend);
    const { changes } = users;
    const actor = actorOf(request, backend);
    const namespace = caller?.namespace;
    const events = namespace && withEventAuditing(backend.events, { changes, actor, namespace });
    const answer = await route.handle(routeRequest, {
      ...backend,
      events: events || backend.events,
    });
    const entry = entries[name]?.(
      { ...(routeRequest.query as Names), ...(routeRequest.params as Names) },
      routeRequest.body,
      answer.body as object,
    );
    if (entry) await changes.record(actor, { ...entry, namespace });
    return answer;
  };
}

function actorOf({ headers }: FastifyRequest, backend: HttpBackend): AuditActor {
  const { caller, sender, seriesAccess } = backend;
  const credentials = parseSeriesCredentials(new Map(), headers.authorization);
  // If time series need no password, any user name is treated as the default user.
  const isNamed = "name" in credentials && seriesAccess?.isProtected === true;
  const name = (caller ?? sender)?.account?.name ?? (isNamed ? credentials.name : defaultUserName);
  return { name, isAtConsole: isFromConsole(headers) };
}
