/**
 * Defines the types of the routes that are compatible with InfluxDB 1.x. These routes read any body
 * as bytes, respond in InfluxDB's formats, and send errors both as {"error": "…"} and in a header.
 * They are not in the native route table or in /openapi.json; docs/reference/http.md lists them.
 */
import type { Readable } from "node:stream";
import type { CancelSignal } from "../../../base/cancellation.ts";
import type {
  SeriesAccessControl,
  SeriesCaller,
} from "../../../engine/operations/series-access.ts";
import type { LimitEnforcer } from "../../../engine/limits/limits.ts";
import type { QueryService } from "../../../engine/series/statements/query-service.ts";
import type { QueryStreamManager } from "../../../engine/series/standing/query-stream-manager.ts";
import type { LineWriteRequest } from "../../../engine/series/results/write-service.ts";
import type { PointWriteCaller } from "../../../sharding/points/point-write-forwarder.ts";
import type { WriteOutcome } from "../../../models/series/lines/write-report.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { RequestCounts, ClientRequestCounter } from "./client-request-counter.ts";
import type { DroppedSampleListener } from "./dropped-samples.ts";
import type { RoutePlace } from "../route-places.ts";

/** The version of InfluxDB that these routes are compatible with. */
export const influxVersion = "1.8.10";

/** The maximum size of a request body before decompression. */
export const INFLUX_BODY_BYTES_MAX = 25_000_000;

/** The services that the InfluxDB routes use. */
export interface InfluxBackend extends DroppedSampleListener {
  readonly access: Pick<
    SeriesAccessControl,
    | "verify"
    | "authenticate"
    | "authorizeQuery"
    | "authorizeMetrics"
    | "authorizeWrite"
    | "queryCallerOf"
    | "onChange"
  >;
  readonly writes: {
    write(request: LineWriteRequest, sender: PointWriteCaller): Promise<WriteOutcome>;
  };
  readonly queries: Pick<QueryService, "run" | "registry" | "promql">;
  readonly requests: Pick<ClientRequestCounter, "count" | "watch">;
  /** The limits of users and API keys. If omitted, requests are not limited. */
  readonly limits?: LimitEnforcer | undefined;
  /** The service for streaming queries, and the clock for their timers. */
  readonly streams?: { readonly open: QueryStreamManager["open"]; readonly clock: Clock };
}

export interface InfluxRequest {
  readonly method: string;
  /** The path and the query, as they were sent. */
  readonly url: string;
  readonly params: Readonly<Record<string, string>>;
  /** The query parameters. A repeated parameter has its first value. */
  readonly query: ReadonlyMap<string, string>;
  /** The request headers, with lowercase names. */
  readonly headers: Readonly<Record<string, string | readonly string[] | undefined>>;
  /** The raw body, still compressed if it has a Content-Encoding. */
  readonly body: Buffer;
  /** The credentials of the request. */
  readonly caller: SeriesCaller;
  /** The client's address. */
  readonly client: string;
  /** Aborted when the client disconnects before it has its response. */
  readonly signal: CancelSignal;
  /**
   * Waits while writes are paused. A route marked with `reads` must await this before it writes.
   */
  beforeWriting(): Promise<void> | undefined;
  /** Says what the request does, for the report if it holds the thread. */
  describeAs(detail: string): void;
}

export interface InfluxResponse {
  readonly status: number;
  readonly headers?: Readonly<Record<string, string>>;
  /** An object is sent as JSON. */
  readonly body?: object | string | Buffer | Readable;
  /**
   * An error message. It replaces the body, in the format that the client accepts, and is also sent
   * in a header.
   */
  readonly error?: string;
  /** An explanation that InfluxDB's error message lacks. It is sent only in JSON responses. */
  readonly detail?: string;
  /** Ends a streaming body when the server closes. */
  readonly finish?: () => void;
}

export interface InfluxRoute {
  readonly methods: readonly ("GET" | "HEAD" | "POST" | "DELETE")[];
  /** The path in OpenAPI syntax, such as /db/{db}/series. */
  readonly path: string;
  readonly runsOn?: RoutePlace;
  /** Whether the route can be called without credentials. */
  readonly isOpen?: boolean;
  /**
   * Whether to treat a POST to this route as a read. If the route does write, it calls
   * beforeWriting() first.
   */
  readonly reads?: boolean;
  /** The counter of /debug/requests that this route increments. */
  readonly counts?: keyof RequestCounts;
  handle(request: InfluxRequest, backend: InfluxBackend): Promise<InfluxResponse>;
}

/** Returns an error response in the format of InfluxDB 1.x. */
export function influxErrorResponse(status: number, error: string): InfluxResponse {
  return { status, error };
}
