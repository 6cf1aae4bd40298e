/**
 * Routes that are compatible with InfluxDB 1.x: bodies of any content type are read as bytes,
 * responses have its formats, and errors are {"error": "…"} with the text also in a header. They
 * are not in the table of our own routes nor in /openapi.json; docs/reference/http.md lists them.
 */
import type { Readable } from "node:stream";
import type { CancelSignal } from "../../../base/cancellation.ts";
import type { SeriesAccess, SeriesCaller } from "../../../engine/operations/series-access.ts";
import type { Limits } from "../../../engine/limits/limits.ts";
import type { QueryService } from "../../../engine/series/statements/query-service.ts";
import type { SeriesStreams } from "../../../engine/series/standing/series-streams.ts";
import type { WriteLines } from "../../../engine/series/results/write-service.ts";
import type { WriteSender } from "../../../sharding/points/passed-writes.ts";
import type { WriteOutcome } from "../../../models/series/lines/write-report.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { RequestCounts, RequestTracker } from "./request-tracker.ts";
import type { DropListener } from "./drop-tally.ts";

/** The version of InfluxDB that these routes are compatible with. */
export const influxVersion = "1.8.10";

/** Longest body, as it is sent. */
export const INFLUX_BODY_BYTES_MAX = 25_000_000;

/** What the routes work on. */
export interface InfluxBackend extends DropListener {
  readonly access: Pick<
    SeriesAccess,
    "verify" | "authenticate" | "authorizeQuery" | "authorizeWrite" | "askerOf" | "onChange"
  >;
  readonly writes: {
    write(request: WriteLines, sender: WriteSender): Promise<WriteOutcome>;
  };
  readonly queries: Pick<QueryService, "run" | "registry">;
  readonly requests: Pick<RequestTracker, "count" | "watch">;
  /** Absent: nothing is limited. */
  readonly limits?: Limits | undefined;
  /** Streaming queries, and their clock. */
  readonly streams?: { readonly open: SeriesStreams["open"]; readonly clock: Clock };
}

export interface InfluxRequest {
  readonly method: string;
  readonly params: Readonly<Record<string, string>>;
  /** Of a name that is given several times, the first. */
  readonly query: ReadonlyMap<string, string>;
  /** Names in small letters. */
  readonly headers: Readonly<Record<string, string | readonly string[] | undefined>>;
  /** As it was sent: compressed, if it says so. */
  readonly body: Buffer;
  /** The credentials of the request. */
  readonly caller: SeriesCaller;
  /** The client's address. */
  readonly client: string;
  /** Aborted when the client disconnects before it has its response. */
  readonly signal: CancelSignal;
  /** To be awaited by routes that read, if this request writes. */
  beforeWriting(): Promise<void> | undefined;
}

export interface InfluxAnswer {
  readonly status: number;
  readonly headers?: Readonly<Record<string, string>>;
  /** An object is sent as JSON. */
  readonly body?: object | string | Buffer | Readable;
  /** Sent instead of a body, in the form that the client accepts, and in a header. */
  readonly error?: string;
  /** Stands beside the error in JSON: what the text of 1.x does not tell. */
  readonly detail?: string;
  /** Ends a streaming body when the server closes. */
  readonly finish?: () => void;
}

export interface InfluxRoute {
  readonly methods: readonly ("GET" | "HEAD" | "POST" | "DELETE")[];
  /** As in OpenAPI: /db/{db}/series. */
  readonly path: string;
  /** Needs no credentials. */
  readonly isOpen?: boolean;
  /** It does not write although its method is POST, or it calls beforeWriting() itself. */
  readonly reads?: boolean;
  /** What its requests are for /debug/requests. */
  readonly counts?: keyof RequestCounts;
  handle(request: InfluxRequest, backend: InfluxBackend): Promise<InfluxAnswer>;
}

/** An error as 1.x answers it. */
export function influxError(status: number, error: string): InfluxAnswer {
  return { status, error };
}
