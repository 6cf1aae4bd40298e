/**
 * Defines a route: its path, parameters, responses and handler. The route table (routes.ts) is the
 * only source of both the served routes and /openapi.json.
 *
 * Paths use OpenAPI syntax: /api/v1/topics/{topic}.
 */
import { CronosError } from "../../base/errors.ts";
import type { IncomingHttpHeaders } from "node:http";
import type { Readable } from "node:stream";
import type { ApiKeyOperations } from "../../engine/operations/guarded-series-keys.ts";
import type { BrokerReport } from "../../cluster/broker-report.ts";
import type { ClusterView } from "../../cluster/cluster-view.ts";
import type { ReplicaVerification } from "../../cluster/verify-replicas.ts";
import type { OperationArguments, OperationDefinition } from "../../engine/operations/operation.ts";
import type { SeriesAccessControl } from "../../engine/operations/series-access.ts";
import type { SeriesPrincipal } from "../../engine/series/access/series-principal.ts";
import type { LoginSession } from "../../engine/auth/logins.ts";
import type { UserStore } from "../../engine/auth/user-store.ts";
import type { CompactionControl } from "../../engine/common/compaction.ts";
import type { BackupEndPosition } from "../../engine/backup/increment.ts";
import type { EncodedEventsApi } from "../../engine/events/encoded-events.ts";
import type { EventsApi } from "../../engine/events/events-api.ts";
import type { Database } from "../../engine/library/database-api.ts";
import type { NamespacesApi } from "../../engine/keys/namespaces-api.ts";
import type { LimitEnforcer } from "../../engine/limits/limits.ts";
import type { QueryCaller } from "../../engine/series/results/query-caller.ts";
import type { QueryRegistry } from "../../engine/series/results/query-registry.ts";
import type { StatsSource } from "../../engine/common/metrics.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Caller } from "./documents/caller.ts";
import type { HttpDocumentService } from "./documents/http-document-service.ts";
import type { Validator, JsonSchema, Schema } from "./schema.ts";
import { objectSchema } from "./schema.ts";
import type { ServerControl } from "./server-control.ts";
import type { MonitorService } from "../../engine/monitor/monitor-service.ts";
import type { ConnectionlessCommandRunner } from "../resp/connectionless-command-runner.ts";
import type { WebhookManager } from "../../engine/webhooks/webhook-manager.ts";
import type { ShardAdminService } from "../../sharding/shard-admin-service.ts";
import type { RoutePlace } from "./route-places.ts";

/** The operations that the subscribe and acknowledge routes use. */
export type ConsumersApi = Pick<
  EncodedEventsApi,
  | "subscribeEncoded"
  | "settleEncoded"
  | "extendEncoded"
  | "withTopics"
  | "topicOfDelivery"
  | "countsOfTopics"
>;

/** The services and the request context that route handlers use. */
export interface HttpBackend {
  readonly events: EventsApi;
  /** Returns the events API of a namespace. If omitted, only the namespace "global" exists. */
  eventsOf?(namespace: string): EventsApi & ConsumersApi;
  /** The user accounts. If omitted, every client has all permissions. */
  readonly users?: UserStore;
  /** The service that manages time-series API keys, if the server supports them. */
  readonly seriesKeys?: ApiKeyOperations;
  /** The access control for time series. If omitted, every client may manage API keys. */
  readonly seriesAccess?: Pick<
    SeriesAccessControl,
    "authenticate" | "verify" | "sees" | "principalOf" | "isProtected" | "queryCallerOf"
  >;
  /** The registry of running time-series queries, if the server has time series. */
  readonly queries?: Pick<QueryRegistry, "list" | "visibleTo" | "age"> | undefined;
  /**
   * Returns the identity that determines which running queries are visible, or throws
   * UNAUTHENTICATED. If omitted, all queries are visible.
   */
  asker?(): QueryCaller;
  readonly encoded: ConsumersApi;
  /** The service for backlogs, searches and bulk tasks, if the server has one. */
  readonly monitors?: Pick<MonitorService, "of"> | undefined;
  readonly webhooks?: Pick<WebhookManager, "list" | "put" | "delete"> | undefined;
  /** Returns the Redis commands, which are loaded on first use. */
  commands?(): Promise<ConnectionlessCommandRunner>;
  /** The document service, if the server has one. */
  readonly documents?: HttpDocumentService;
  /** The database handle that the workflow routes need. It does not check permissions. */
  readonly library?: Database | undefined;
  /**
   * The user and namespace of the request. If omitted, the request has all permissions and uses the
   * namespace "global".
   */
  readonly caller?: Caller;
  /** The rate limits and quotas. If omitted, requests are not limited. */
  readonly limits?: LimitEnforcer | undefined;
  /**
   * The authenticated user or API key, set for the limit routes. If omitted, the request has all
   * permissions.
   */
  readonly sender?: SeriesPrincipal;
  /** Information about the browser, set for requests to /session. */
  readonly browser?: SessionRequestInfo;
  readonly caches?: () => Pick<NamespacesApi, "getCache" | "setCache">;
  /** Returns the full names of all namespaces. */
  namespaces?(): Iterable<string>;
  /** The name of this node. */
  readonly node?: string;
  readonly stats: StatsSource;
  readonly clock: Clock;
  /** Returns the reason why the server should get no traffic, or undefined if it is ready. */
  notReady(): string | undefined;
  /** Returns why the listener is closing. Omitted on a standalone server, which can only stop. */
  readonly closeReason?: (() => string) | undefined;
  /** Returns the state of the cluster. Omitted on a standalone server. */
  cluster?(): ClusterView;
  /**
   * Transfers leadership to another node and returns that node's name. Omitted on a standalone
   * server.
   */
  transfer?(to?: string): Promise<string>;
  /** Compares the data of the cluster's nodes. Omitted on a standalone server. */
  readonly verify?: ((after?: string) => Promise<ReplicaVerification>) | undefined;
  /** Reports and changes the shard layout. Set only if there are several shards. */
  readonly shards?: Pick<ShardAdminService, "status" | "change"> | undefined;
  /** Reports on the NATS servers that store the log. Omitted if the log is not in NATS. */
  brokers?(): Promise<BrokerReport>;
  /**
   * Streams a full backup or, with `since`, the log after an earlier backup. Each chunk is valid
   * until the next is requested. Omitted if the database has no files.
   */
  backup?(since?: BackupEndPosition): Promise<AsyncIterable<Uint8Array>>;
  readonly compaction?: CompactionControl | undefined;
  /** Control of the server process. Omitted if the routes are embedded in another program. */
  readonly server?: ServerControl;
  /** Returns all metrics in the Prometheus text format. */
  metrics(): Promise<{ readonly contentType: string; readonly text: string }>;
}

/** The sender of a request to /session. */
export interface SessionRequestInfo {
  readonly headers: IncomingHttpHeaders;
  /** Whether the browser uses TLS, either to this server or to a proxy. */
  readonly isSecure: boolean;
  readonly isOfOtherSite: boolean;
  /** Whether requests that use the browser's session are read-only. */
  readonly isReadOnly: boolean;
  readonly login: LoginSession | undefined;
  /** All routes that the server serves. */
  readonly routes: readonly Route[];
}

/** The cluster view that a standalone server reports. */
export const standaloneClusterView: ClusterView = {
  node: "",
  leader: undefined,
  epoch: 0,
  leaseAgeMs: 0,
  nodes: [],
};

export const emptyBrokerReport: BrokerReport = { servers: [], streams: [], findings: [] };

/** A validated request, as a route's handler receives it. */
export interface RouteRequest<P, Q, B> {
  readonly params: P;
  readonly query: Q;
  readonly body: B;
  /** The client's address as host:port. */
  readonly address: string;
  /** The Accept header, "" when absent. */
  readonly accept: string;
  /** The Last-Event-ID header, with which a client resumes a stream, or "" if it is absent. */
  readonly lastEventId: string;
  /**
   * Returns a signal for long polls, which is aborted when the client disconnects or the server
   * closes.
   */
  waitSignal(): AbortSignal;
  /** Returns a validator for parts of the body that the handler validates itself. */
  checkOf<T>(schema: Schema<T>): Validator<T>;
}

export type AnyRequest = RouteRequest<unknown, unknown, unknown>;

/** The response of a route. An object is sent as JSON, text and streams as they are. */
export interface RouteResult {
  readonly status: number;
  readonly body: object | string | Readable;
  /** The Content-Type of the body; application/json by default. */
  readonly contentType?: string;
  readonly headers?: Readonly<Record<string, string | string[]>>;
  /** Ends a long-lived stream. It is called when the server closes. */
  readonly finish?: () => void;
  /** Called if the client has disconnected, but the stream will only be closed later. */
  readonly abandon?: () => void;
}

/** One possible response, as described in the OpenAPI document. */
export interface ResponseSpec {
  readonly description: string;
  /** The schema of the body for each content type. */
  readonly content: Readonly<Record<string, JsonSchema>>;
}

export type RouteMethod = "GET" | "POST" | "PUT" | "PATCH" | "DELETE";

export type BodyFormat = "value" | "text" | "text or lines";

export interface Route<P = unknown, Q = unknown, B = unknown> {
  readonly method: RouteMethod;
  readonly path: string;
  readonly runsOn?: RoutePlace;
  /** The OpenAPI operationId, which is unique, in camelCase, and starts with a verb. */
  readonly name: string;
  /** The current name, if the route has been renamed and is kept for existing clients. */
  readonly aliasOf?: string;
  /**
   * The engine operation that the route runs. Omitted if the route concerns the server or checks
   * permissions itself.
   */
  readonly operation?: OperationDefinition;
  /**
   * Extracts the operation's arguments that determine whether it writes and which data it accesses.
   */
  argumentsOf?(request: RouteRequest<P, Q, B>): OperationArguments;
  readonly tag: string;
  readonly summary: string;
  readonly params: Schema<P>;
  readonly query: Schema<Q>;
  /** The schema of the body. Omitted if the route takes no body. */
  readonly body?: Schema<B>;
  /** Whether a missing body is treated as an empty object. */
  readonly isBodyOptional?: boolean;
  readonly bodyBytesMax?: number;
  /**
   * How the handler receives the body: parsed ("value", the default), as unparsed JSON bytes
   * ("text"), or as either bytes or an NDJSON stream ("text or lines").
   */
  readonly bodyForm?: BodyFormat;
  /** Whether the route is exempt from the sender's limits. */
  readonly isUnlimited?: boolean;
  readonly responses: Readonly<Record<number, ResponseSpec>>;
  handle(request: RouteRequest<P, Q, B>, backend: HttpBackend): Promise<RouteResult>;
}

/** The query parameter that selects the namespace of a request. */
export const namespaceParameter = "namespace";

/** Returns whether the route responds with Server-Sent Events. */
export function isServerSentEventsRoute({ responses }: Pick<Route, "responses">): boolean {
  return responses[200]?.content["text/event-stream"] !== undefined;
}

export const sessionPath = "/session";

export const commandPath = "/api/v1/command";

/** Returns whether the route writes regardless of its arguments. */
export function isWriteRoute({ method, path, operation }: Route): boolean {
  if (operation !== undefined) return operation.writes([]);
  return method !== "GET" && path !== sessionPath && path !== commandPath;
}

export const queriesPath = "/api/v1/queries";

/** Returns whether the route uses time-series authentication and permissions. */
export function isSeriesRoute({ path }: Pick<Route, "path">): boolean {
  return path.startsWith("/api/v1/series/") || path === queriesPath;
}

export const limitsPath = "/api/v1/limits";

/** Whether the route works in a namespace. */
export function isNamespacedRoute({ path }: Pick<Route, "path">): boolean {
  return path.startsWith("/api/") && !isSeriesRoute({ path }) && !path.startsWith(limitsPath);
}

/**
 * A route definition without its name, which defineRouteGroup() adds. Its OpenAPI tag defaults to
 * the group's.
 */
export interface UnnamedRoute<P = unknown, Q = unknown, B = unknown> extends Omit<
  Route<P, Q, B>,
  "name" | "tag"
> {
  readonly tag?: string;
}

/**
 * Routes by name. The names are public, because they are the operationIds of the OpenAPI document.
 */
export type RoutesByName = Readonly<Record<string, UnnamedRoute>>;

export function defineRouteGroup(tag: string, routes: RoutesByName): readonly Route[] {
  return Object.entries(routes).map(([name, each]) => ({ name, tag, ...each }));
}

const noFields = objectSchema({});

/** Defines a route. `params` and `query` default to empty schemas. */
export function defineRoute<P = object, Q = object, B = undefined>(
  definition: Omit<UnnamedRoute<P, Q, B>, "params" | "query"> & {
    readonly params?: Schema<P>;
    readonly query?: Schema<Q>;
  },
): UnnamedRoute {
  // The cast below is safe, because the server validates a request against the schemas of P, Q and
  // B before it calls handle().
  const isUnlimited = definition.operation?.isUnlimited === true;
  return { params: noFields, query: noFields, isUnlimited, ...definition } as UnnamedRoute;
}

/** Describes a JSON response for the OpenAPI document. */
export function jsonResponseSpec<T>(description: string, schema: Schema<T>): ResponseSpec {
  return { description, content: { "application/json": schema.json } };
}

/** Returns a 200 response with the object as JSON. */
export function okResponse(body: object): RouteResult {
  return { status: 200, body };
}

/** Throws NOT_FOUND. Routes that need a cluster call this on a standalone server. */
export function throwNotClustered(): never {
  throw new CronosError("NOT_FOUND", "The server is not part of a cluster");
}
