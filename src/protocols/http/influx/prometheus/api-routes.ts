/** Implements the queries of Prometheus' HTTP API under /prometheus/{database}/api/v1/. */
import { isCronosError } from "../../../../base/errors.ts";
import {
  listLabelNames,
  listLabelSets,
  listLabelValues,
} from "../../../../engine/series/promql/list-labels.ts";
import type { LabelListing } from "../../../../engine/series/promql/list-labels.ts";
import { promqlNames } from "../../../../engine/series/promql/name-scheme.ts";
import type {
  MetricRequest,
  PromqlRange,
  PromqlService,
} from "../../../../engine/series/promql/promql-service.ts";
import type { MetricReadingContext } from "../../../../engine/series/promql/stored-sample-source.ts";
import type { Labels } from "../../../../promql/labels.ts";
import { parsePromql } from "../../../../promql/parse.ts";
import type { InfluxResponse, InfluxRoute } from "../influx-route.ts";
import { compressedResponse, shortOrStream } from "../response-body.ts";
import { encodeEvaluation, encodeList } from "./api-json.ts";
import { ApiParameters, BadParameterError, parseParameter } from "./api-parameters.ts";
import { prometheusRoutes } from "./prometheus-routes.ts";

const basePath = "/prometheus/{database}/api/v1";
/** Prometheus' limit on the steps of a range query. */
const STEPS_MAX = 11_000;
/** Clients choose their features by this version. */
const buildInfo = {
  version: "3.0.0",
  revision: "",
  branch: "",
  buildUser: "",
  buildDate: "",
  goVersion: "",
};

const failures = [
  ["INVALID_ARGUMENT", 422, "execution"],
  ["TOO_LARGE", 422, "execution"],
  ["NOT_FOUND", 404, "not_found"],
  ["PERMISSION_DENIED", 403, "forbidden"],
  ["TIMEOUT", 503, "timeout"],
  ["CLOSED", 499, "canceled"],
  ["OVERLOADED", 503, "unavailable"],
  ["UNAVAILABLE", 503, "unavailable"],
] as const;

interface ApiCall {
  readonly parameters: ApiParameters;
  /** The label in the path, or "". */
  readonly label: string;
  /** Its text is the name of the endpoint. */
  readonly scope: MetricRequest;
  readonly service: PromqlService;
}

type JsonPieces = AsyncGenerator<string>;

function apiRoute(endpoint: string, answer: (call: ApiCall) => JsonPieces): InfluxRoute {
  return {
    methods: ["GET", "POST"],
    path: `${basePath}/${endpoint}`,
    reads: true,
    counts: "queries",
    async handle(request, { access, queries }) {
      const { caller, client, signal } = request;
      const { database = "", name = "" } = request.params;
      try {
        const reader = access.authorizeMetrics(caller, { database, client });
        const parameters = new ApiParameters(request);
        const text = endpoint.replace("{name}", () => name);
        const scope = { ...reader, text, database, policy: parameters.text("rp"), signal };
        const pieces = answer({
          parameters,
          label: decodeLabelName(name),
          scope,
          service: queries.promql,
        });
        return compressedResponse(
          { type: "application/json", body: await shortOrStream(pieces) },
          request,
        );
      } catch (error) {
        return prometheusErrorResponse(error);
      }
    },
  };
}

/** Throws an error again if it has no counterpart in Prometheus. */
export function prometheusErrorResponse(error: unknown): InfluxResponse {
  const failure = failures.find(([code]) => isCronosError(error, code));
  if (failure === undefined || !isCronosError(error)) throw error;
  const [status, errorType] =
    error instanceof BadParameterError ? [400, "bad_data"] : [failure[1], failure[2]];
  return { status, body: { status: "error", errorType, error: error.message } };
}

function instantQuery(call: ApiCall): JsonPieces {
  const time = call.parameters.time("time");
  return query(call, time === undefined ? undefined : { start: time, end: time, stepMs: 0 });
}

function rangeQuery(call: ApiCall): JsonPieces {
  const { parameters } = call;
  const start = parameters.time("start") ?? refuse("start", "it is required");
  const end = parameters.time("end") ?? refuse("end", "it is required");
  const stepMs = parameters.duration("step") ?? refuse("step", "it is required");
  if (end < start) refuse("end", "end timestamp must not be before start time");
  if (stepMs <= 0) refuse("step", `got ${parameters.text("step")}, expected 1ms or more`);
  if (Math.floor((end - start) / stepMs) > STEPS_MAX) {
    refuse(
      "step",
      "exceeded maximum resolution of 11,000 points per timeseries, use a longer step",
    );
  }
  return query(call, { start, end, stepMs });
}

function query(
  { parameters, scope, service }: ApiCall,
  range: PromqlRange | undefined,
): JsonPieces {
  const text = parameters.text("query");
  const { type } = parseParameter("query", () => parsePromql(text));
  if ((range?.stepMs ?? 0) > 0 && (type === "matrix" || type === "string")) {
    const shown = type === "matrix" ? "range vector" : type;
    refuse(
      "query",
      `invalid expression type "${shown}" for range query, must be Scalar or instant Vector`,
    );
  }
  const limit = parameters.limit();
  const [timeoutMs, lookbackMs] = ["timeout", "lookback_delta"].map((name) => {
    const ms = parameters.duration(name) ?? 0;
    return ms < 0
      ? refuse(name, `got ${parameters.text(name)}, expected 0 or more`)
      : ms || undefined;
  });
  const request = { ...scope, text, range, timeoutMs, lookbackMs };
  return service.query(request, (result, { start }) => encodeEvaluation(result, start, limit));
}

type Lister = (
  listing: LabelListing,
  context: MetricReadingContext,
) => Promise<readonly (string | Labels)[]>;

async function* list({ parameters, label, scope, service }: ApiCall, lister: Lister): JsonPieces {
  const texts = parameters.all("match[]");
  const given = await parameters.selectors(scope.signal);
  const range = {
    from: parameters.time("start") ?? -Infinity,
    to: parameters.time("end") ?? Infinity,
  };
  const listing = {
    selectors: given.length === 0 ? [[]] : given,
    range,
    limit: parameters.limit(),
  };
  yield* service.run(
    { ...scope, text: [scope.text, ...texts].join(" ") },
    {
      names: promqlNames(new Set([label, ...given.flat().map(({ name }) => name)])),
      read: async (context) => encodeList(await lister(listing, context), listing.limit),
    },
  );
}

function series(call: ApiCall): JsonPieces {
  if (call.parameters.all("match[]").length === 0) refuse("match[]", "it is required");
  return list(call, listLabelSets);
}

function labelValues(call: ApiCall): JsonPieces {
  return list(call, (listing, context) => listLabelValues(call.label, listing, context));
}

/** Returns an endpoint that only checks that the database exists. */
function constant(data: object): (call: ApiCall) => JsonPieces {
  const json = JSON.stringify({ status: "success", data });
  const task = { names: promqlNames(new Set()), read: async () => [json] };
  return ({ scope, service }) => service.run(scope, task);
}

/** Decodes Prometheus' escaping of a name in a path, in which `U__a_2e_b` is `a.b`. */
function decodeLabelName(name: string): string {
  if (!name.startsWith("U__")) return name;
  return name.slice(3).replaceAll(/_((?:10|[\da-f])?[\da-f]{1,4})?_/gi, (_, hex?: string) => {
    return hex === undefined ? "_" : String.fromCodePoint(Number.parseInt(hex, 16));
  });
}

function refuse(name: string, reason: string): never {
  throw new BadParameterError(name, reason);
}

/** Serves remote write or read at Prometheus' own path as well. */
function underBasePath(route: InfluxRoute): InfluxRoute {
  return {
    ...route,
    path: route.path.replace("/api/v1/prom", basePath),
    handle(request, backend) {
      const named = new Map(request.query).set("db", request.params["database"] ?? "");
      return route.handle({ ...request, query: named }, backend);
    },
  };
}

export const prometheusApiRoutes: readonly InfluxRoute[] = [
  apiRoute("query", instantQuery),
  apiRoute("query_range", rangeQuery),
  apiRoute("labels", (call) => list(call, listLabelNames)),
  apiRoute("label/{name}/values", labelValues),
  apiRoute("series", series),
  apiRoute("status/buildinfo", constant(buildInfo)),
  apiRoute("metadata", constant({})),
  apiRoute("query_exemplars", constant([])),
  ...prometheusRoutes.map(underBasePath),
];
