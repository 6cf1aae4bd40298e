/**
 * A route: its path, its parameters, its responses and its handler. The table of routes (routes.ts)
 * defines both what is served and /openapi.json; no other list exists.
 *
 * Paths are written as in OpenAPI: /api/v1/topics/{topic}.
 */
import { CronosError } from "../../base/errors.ts";
import type { IncomingHttpHeaders } from "node:http";
import type { Readable } from "node:stream";
import type { KeyOperations } from "../../engine/operations/guarded-series-keys.ts";
import type { BrokerReport } from "../../cluster/broker-report.ts";
import type { ClusterView } from "../../cluster/cluster-view.ts";
import type { Verification } from "../../cluster/verify-replicas.ts";
import type { Arguments, Operation } from "../../engine/operations/operation.ts";
import type { SeriesAccess } from "../../engine/operations/series-access.ts";
import type { SeriesPrincipal } from "../../engine/series/access/series-principal.ts";
import type { Login } from "../../engine/auth/logins.ts";
import type { Users } from "../../engine/auth/users.ts";
import type { BackupEnd } from "../../engine/backup/increment.ts";
import type { EncodedEventsApi } from "../../engine/events/encoded-events.ts";
import type { EventsApi } from "../../engine/events/events-api.ts";
import type { Database } from "../../engine/library/database-api.ts";
import type { Limits } from "../../engine/limits/limits.ts";
import type { QueryAsker } from "../../engine/series/results/query-asker.ts";
import type { QueryRegistry } from "../../engine/series/results/query-registry.ts";
import type { StatsSource } from "../../engine/common/metrics.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Caller } from "./documents/caller.ts";
import type { HttpDocuments } from "./documents/http-documents.ts";
import type { Check, JsonSchema, Schema } from "./schema.ts";
import { object } from "./schema.ts";
import type { ServerControl } from "./server-control.ts";
import type { Monitors } from "../../engine/monitor/monitors.ts";
import type { LoneCommands } from "../resp/lone-commands.ts";
import type { Webhooks } from "../../engine/webhooks/webhooks.ts";
import type { ShardControl } from "../../sharding/shard-control.ts";

/** What consumers of events need. */
export type ConsumersApi = Pick<
  EncodedEventsApi,
  | "subscribeEncoded"
  | "settleEncoded"
  | "extendEncoded"
  | "withTopics"
  | "topicOfDelivery"
  | "countsOfTopics"
>;

/** What the routes work on. */
export interface HttpBackend {
  readonly events: EventsApi;
  /** The events of a namespace. Without it there is "global" alone. */
  eventsOf?(namespace: string): EventsApi & ConsumersApi;
  /** Users and permissions; without it every client has all permissions. */
  readonly users?: Users;
  /** API keys of time series; without it there are none. */
  readonly seriesKeys?: KeyOperations;
  /** Checks the permission to manage them; without it every client has it. */
  readonly seriesAccess?: Pick<
    SeriesAccess,
    "authenticate" | "verify" | "sees" | "principalOf" | "isProtected" | "askerOf"
  >;
  /** The running queries of time series; absent: there are none. */
  readonly queries?: Pick<QueryRegistry, "list" | "visibleTo" | "age"> | undefined;
  /** Who asks for them; throws UNAUTHENTICATED. Absent: it may see all. */
  asker?(): QueryAsker;
  readonly encoded: ConsumersApi;
  /** Backlogs, searches and jobs; absent: there are none. */
  readonly monitors?: Pick<Monitors, "of"> | undefined;
  readonly webhooks?: Pick<Webhooks, "list" | "put" | "delete"> | undefined;
  /** Commands of the Redis protocol, which are loaded when the first one comes. */
  commands?(): Promise<LoneCommands>;
  /** Buckets of documents; absent: there are none. */
  readonly documents?: HttpDocuments;
  /** For workflows; absent: there are none. It checks no permissions. */
  readonly library?: Database | undefined;
  /** Whose request it is; absent: it may do everything, in the namespace "global". */
  readonly caller?: Caller;
  /** Absent: nothing is limited. */
  readonly limits?: Limits | undefined;
  /** Of a request about limits; absent: it may do everything. */
  readonly sender?: SeriesPrincipal;
  /** Of a request to /session. */
  readonly browser?: Browser;
  /** Full names of all namespaces. */
  namespaces?(): Iterable<string>;
  /** What this node is called. */
  readonly node?: string;
  readonly stats: StatsSource;
  readonly clock: Clock;
  /** Why the server should get no traffic now; undefined when it is ready. */
  notReady(): string | undefined;
  /** The nodes that keep the database; absent: it is in one process. */
  cluster?(): ClusterView;
  /** Lets another node lead, and resolves with its name; absent: there is none. */
  transfer?(to?: string): Promise<string>;
  /** Compares the rows of the nodes; absent: there is only one. */
  readonly verify?: ((after?: string) => Promise<Verification>) | undefined;
  /** With several shards. */
  readonly shards?: Pick<ShardControl, "status" | "change"> | undefined;
  /** The NATS servers that keep the log; absent: there are none. */
  brokers?(): Promise<BrokerReport>;
  /**
   * A backup of everything as it is now, in one file, or of the log behind another backup; absent:
   * there are no files. Each chunk is valid until the next is asked for.
   */
  backup?(since?: BackupEnd): Promise<AsyncIterable<Uint8Array>>;
  /** The process; absent: the routes run inside another program. */
  readonly server?: ServerControl;
  /** All metrics as Prometheus text. */
  metrics(): Promise<{ readonly contentType: string; readonly text: string }>;
}

/** The sender of a request to /session. */
export interface Browser {
  readonly headers: IncomingHttpHeaders;
  /** It speaks TLS, with this server or with a proxy. */
  readonly isSecure: boolean;
  readonly isOfOtherSite: boolean;
  /** What it sends with a session may change nothing. */
  readonly isReadOnly: boolean;
  readonly login: Login | undefined;
  /** Those that are served. */
  readonly routes: readonly Route[];
}

/** What is known where there is no cluster. */
export const alone: ClusterView = {
  node: "",
  leader: undefined,
  epoch: 0,
  leaseAgeMs: 0,
  nodes: [],
};

export const noBrokers: BrokerReport = { servers: [], streams: [], findings: [] };

/** A request to a route. */
export interface RouteRequest<P, Q, B> {
  readonly params: P;
  readonly query: Q;
  readonly body: B;
  /** Of the client, host:port. */
  readonly address: string;
  /** The Accept header, "" when absent. */
  readonly accept: string;
  /** The Last-Event-ID header, "" when absent: what a browser got last from a stream. */
  readonly lastEventId: string;
  /** For a long poll: aborted when the client disconnects or the server closes. */
  waitSignal(): AbortSignal;
  /** Checks values that the schema of the body leaves to the route. */
  checkOf<T>(schema: Schema<T>): Check<T>;
}

export type AnyRequest = RouteRequest<unknown, unknown, unknown>;

/** The response of a route. An object is sent as JSON, text and streams as they are. */
export interface RouteAnswer {
  readonly status: number;
  readonly body: object | string | Readable;
  /** Default: application/json. */
  readonly contentType?: string;
  readonly headers?: Readonly<Record<string, string | string[]>>;
  /** Ends a stream that may have no end of its own; called when the server closes. */
  readonly finish?: () => void;
}

/** One possible response, as described in the OpenAPI document. */
export interface RouteResponse {
  readonly description: string;
  /** What each content type looks like. */
  readonly content: Readonly<Record<string, JsonSchema>>;
}

export type RouteMethod = "GET" | "POST" | "PUT" | "PATCH" | "DELETE";

export type BodyForm = "value" | "text" | "text or lines";

export interface Route<P = unknown, Q = unknown, B = unknown> {
  readonly method: RouteMethod;
  readonly path: string;
  /** operationId: unique, camelCase, a verb first. */
  readonly name: string;
  /** What it runs. Absent: it is about the server, or it checks its permissions itself. */
  readonly operation?: Operation;
  /** Those arguments of the operation that decide whether it writes, and what it reaches. */
  argumentsOf?(request: RouteRequest<P, Q, B>): Arguments;
  readonly tag: string;
  readonly summary: string;
  readonly params: Schema<P>;
  readonly query: Schema<Q>;
  /** Absent: the request has no body. */
  readonly body?: Schema<B>;
  /** No body is the same as an empty object. */
  readonly isBodyOptional?: boolean;
  readonly bodyBytesMax?: number;
  /**
   * What the route gets as body: the value (default), the bytes of JSON text, or lines of JSON as
   * a stream of any length besides.
   */
  readonly bodyForm?: BodyForm;
  /** Its requests neither count for the limits of their sender nor are refused by them. */
  readonly isUnlimited?: boolean;
  readonly responses: Readonly<Record<number, RouteResponse>>;
  handle(request: RouteRequest<P, Q, B>, backend: HttpBackend): Promise<RouteAnswer>;
}

/** Query parameter of the routes that work on events: the namespace they are in. */
export const namespaceParameter = "namespace";

/** Whether the answer is a stream of Server-Sent Events. */
export function isEventStream({ responses }: Pick<Route, "responses">): boolean {
  return responses[200]?.content["text/event-stream"] !== undefined;
}

export const sessionPath = "/session";

export const commandPath = "/api/v1/command";

/** Whether the route changes something, whatever its arguments are. */
export function isChanging({ method, path, operation }: Route): boolean {
  if (operation !== undefined) return operation.writes([]);
  return method !== "GET" && path !== sessionPath && path !== commandPath;
}

export const queriesPath = "/api/v1/queries";

/** Whether the route has the users and rights of time series. */
export function isOfSeries({ path }: Pick<Route, "path">): boolean {
  return path.startsWith("/api/v1/series/") || path === queriesPath;
}

export const limitsPath = "/api/v1/limits";

/** Whether the route works in a namespace. */
export function isInNamespace({ path }: Pick<Route, "path">): boolean {
  return path.startsWith("/api/") && !isOfSeries({ path }) && !path.startsWith(limitsPath);
}

/** A route before routeGroup() names it. It has a tag only to override that of its group. */
export interface UnnamedRoute<P = unknown, Q = unknown, B = unknown> extends Omit<
  Route<P, Q, B>,
  "name" | "tag"
> {
  readonly tag?: string;
}

/** The keys are public: they are the operationIds of the OpenAPI document. */
export type Routes = Readonly<Record<string, UnnamedRoute>>;

export function routeGroup(tag: string, routes: Routes): readonly Route[] {
  return Object.entries(routes).map(([name, each]) => ({ name, tag, ...each }));
}

const noFields = object({});

/** Completes a route; params, query and body that are not given are empty. */
export function route<P = object, Q = object, B = undefined>(
  definition: Omit<UnnamedRoute<P, Q, B>, "params" | "query"> & {
    readonly params?: Schema<P>;
    readonly query?: Schema<Q>;
  },
): UnnamedRoute {
  // The server calls handle() only with what passed the schemas that P, Q and B come from.
  const isUnlimited = definition.operation?.isUnlimited === true;
  return { params: noFields, query: noFields, isUnlimited, ...definition } as UnnamedRoute;
}

/** A JSON answer of this shape. */
export function json<T>(description: string, schema: Schema<T>): RouteResponse {
  return { description, content: { "application/json": schema.json } };
}

/** Answers 200 with the object as JSON. */
export function ok(body: object): RouteAnswer {
  return { status: 200, body };
}

/** For routes that need a cluster. */
export function refuseAlone(): never {
  throw new CronosError("NOT_FOUND", "The server is not part of a cluster");
}
