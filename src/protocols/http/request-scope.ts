/**
 * Determines the user and the namespace of a request, and restricts the backend to that user's
 * permissions before a route's handler receives it.
 */
import type { FastifyRequest } from "fastify";
import { invalidFieldError } from "../../base/invalid-argument.ts";
import { adminAccessRequest } from "../../engine/auth/admin-request.ts";
import { statisticsAccessRequest } from "../../engine/auth/statistics-request.ts";
import {
  accountForHeader,
  authenticateHeader,
  requireAccess,
} from "../../engine/auth/request-auth.ts";
import { authorizeOperation } from "../../engine/operations/authorize.ts";
import { withApiKeyAdminCheck } from "../../engine/operations/guarded-series-keys.ts";
import { withEventPermissionChecks } from "../../engine/operations/guarded-events.ts";
import { homeNamespace } from "../../engine/auth/namespace-access.ts";
import { readOnlyAccount } from "../../engine/auth/read-only.ts";
import type { OperationArguments } from "../../engine/operations/operation.ts";
import { parseSeriesCredentials } from "../../engine/series/access/series-credentials.ts";
import { principalForAccount } from "../../engine/series/access/series-principal.ts";
import type { Account } from "../../engine/auth/user-store.ts";
import { globalNamespace } from "../../engine/common/session-namespace.ts";
import type { RequestSenderAndTarget } from "../../engine/limits/limits.ts";
import { browserContextOf } from "./console/browser-checks.ts";
import {
  standaloneClusterView,
  isNamespacedRoute,
  isSeriesRoute,
  limitsPath,
  namespaceParameter,
  emptyBrokerReport,
  throwNotClustered,
} from "./route.ts";
import type { AnyRequest, HttpBackend, Route } from "./route.ts";

/** Returns the backend for one request. Throws UNAUTHENTICATED for invalid credentials. */
export function backendForRequest(
  each: Route,
  request: FastifyRequest,
  backend: HttpBackend,
): HttpBackend {
  const { path } = each;
  if (isNamespacedRoute(each)) return namespaceBackend(request, backend);
  if (path.startsWith(limitsPath)) return withSender(each, request, backend);
  const { seriesKeys, seriesAccess } = backend;
  if (!isSeriesRoute(each) || seriesKeys === undefined) return backend;
  if (seriesAccess === undefined) return backend;
  const sender = {
    header: request.headers.authorization,
    client: clientAddressOf(request),
  };
  const getQueryCaller = () => {
    const credentials = parseSeriesCredentials(new Map(), sender.header);
    return seriesAccess.queryCallerOf(seriesAccess.authenticate(credentials, sender.client));
  };
  return {
    ...backend,
    asker: getQueryCaller,
    seriesKeys: withApiKeyAdminCheck(seriesKeys, seriesAccess, sender),
  };
}

/**
 * Authenticates the request and returns the backend for its namespace. Removes the namespace
 * parameter from the query.
 */
function namespaceBackend(request: FastifyRequest, backend: HttpBackend): HttpBackend {
  const { users } = backend;
  const { authorization } = request.headers;
  const own = users && authenticateHeader(users, authorization, clientAddressOf(request));
  const account =
    own && browserContextOf(request)?.readOnly !== undefined ? readOnlyAccount(own) : own;
  const home = homeNamespace(account?.access);
  const { [namespaceParameter]: named, ...query } = request.query as Record<string, unknown>;
  const namespace = named ?? home;
  if (named === undefined && home === globalNamespace.name)
    return withPermissions(backend, account, home);
  request.query = query;
  if (typeof namespace !== "string" || backend.eventsOf === undefined) {
    throw invalidFieldError(`query.${namespaceParameter}`, namespace, "the name of a namespace");
  }
  const events = backend.eventsOf(namespace);
  return withPermissions({ ...backend, events, encoded: events }, account, namespace);
}

/**
 * Adds the authenticated sender to the backend of the limit routes. Limits belong to no namespace,
 * and the holder of an API key may read that key's limits.
 */
function withSender({ method }: Route, request: FastifyRequest, backend: HttpBackend): HttpBackend {
  const { users, seriesAccess } = backend;
  if (users === undefined) return backend;
  const { authorization } = request.headers;
  const client = clientAddressOf(request);
  const credentials = parseSeriesCredentials(new Map(), authorization);
  const hasKey = method === "GET" && credentials.kind === "key";
  const sender = hasKey ? seriesAccess?.authenticate(credentials, client) : undefined;
  if (typeof sender === "object") return { ...backend, sender };
  return {
    ...backend,
    sender: principalForAccount(authenticateHeader(users, authorization, client)),
  };
}

/** Returns a backend that enforces the account's permissions. */
function withPermissions(
  given: HttpBackend,
  account: Account | undefined,
  namespace: string,
): HttpBackend {
  const backend: HttpBackend = { ...given, caller: { account, namespace } };
  if (account === undefined || account.access.isUnrestricted) return backend;
  const { stats, backup, compaction } = backend;
  const whose = { account, namespace };
  const events = backend.eventsOf?.(namespace) ?? backend.events;
  const encoded = withEventPermissionChecks(backend.encoded, whose);
  const mayRead = (): void => requireAccess(account, statisticsAccessRequest(namespace));
  return {
    ...backend,
    events: withEventPermissionChecks(events, whose),
    encoded,
    stats: {
      stats: async () => {
        mayRead();
        return { ...(await stats.stats()), ...(await encoded.countsOfTopics?.()) };
      },
    },
    cluster: () => {
      mayRead();
      return backend.cluster?.() ?? standaloneClusterView;
    },
    brokers: async () => {
      mayRead();
      return backend.brokers?.() ?? emptyBrokerReport;
    },
    transfer: async (to) => {
      requireAccess(account, adminAccessRequest("failover"));
      return backend.transfer?.(to) ?? "";
    },
    verify: async (after) => {
      requireAccess(account, adminAccessRequest("failover"));
      return (backend.verify ?? throwNotClustered)(after);
    },
    compaction:
      compaction &&
      (async (request) => {
        if (request.start === true) requireAccess(account, adminAccessRequest("config"));
        else mayRead();
        return compaction(request);
      }),
    ...(backup && {
      backup: async (since) => {
        requireAccess(account, adminAccessRequest("bgsave"));
        return backup(since);
      },
    }),
  };
}

/**
 * Checks the caller's permissions for a document operation. Event operations are checked when they
 * are called; see withPermissions().
 */
export function checkDocumentAccess(
  { operation }: Route,
  { asked, args }: { readonly asked: AnyRequest; readonly args: OperationArguments },
  { caller }: HttpBackend,
): void {
  if (caller?.account?.access.isUnrestricted !== false) return;
  if (operation?.rule.categories.includes("document") !== true) return;
  const { bucket } = asked.params as { readonly bucket?: string };
  authorizeOperation({ ...caller, bucket }, operation, args);
}

/**
 * Returns the account, API key and namespace whose limits apply to a request. Returns undefined if
 * no limits apply or the request will fail authentication.
 */
export function rateLimitScopeOf(
  { path }: Route,
  request: FastifyRequest,
  { users, seriesAccess }: HttpBackend,
): RequestSenderAndTarget | undefined {
  const { authorization } = request.headers;
  if (isSeriesRoute({ path })) {
    const credentials = parseSeriesCredentials(new Map(), authorization);
    const sender = seriesAccess?.authenticate(credentials, clientAddressOf(request));
    return typeof sender === "object" ? { account: sender.account, key: sender.key } : undefined;
  }
  const account = isNamespacedRoute({ path })
    ? users && accountForHeader(users, authorization)
    : undefined;
  if (account === undefined) return undefined;
  const { [namespaceParameter]: named } = request.query as Record<string, unknown>;
  const namespace = typeof named === "string" ? named : homeNamespace(account.access);
  return { account, namespaces: [namespace] };
}

export function clientAddressOf({ ip, socket }: FastifyRequest): string {
  return `${ip}:${socket.remotePort ?? 0}`;
}
