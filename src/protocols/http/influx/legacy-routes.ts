/**
 * Implements part of the InfluxDB 0.8 API: database management, and queries, which are translated
 * to InfluxQL 1.x. Errors are plain text. The 0.8 write route is in write-routes.ts.
 */
import { Readable } from "node:stream";
import { tryOrUndefined } from "../../../base/or-undefined.ts";
import { parseJsonBytes } from "../../../base/plain-json.ts";
import { isError } from "../../../base/any-realm.ts";
import type { QueryResultItem } from "../../../engine/series/results/query-result.ts";
import type { Statement } from "../../../influxql/ast.ts";
import { parseQuery } from "../../../influxql/parse.ts";
import { quoteName } from "../../../influxql/quote.ts";
import { someSubexpression } from "../../../influxql/walk.ts";
import type { InfluxResponse, InfluxBackend, InfluxRequest, InfluxRoute } from "./influx-route.ts";
import { coalesceChunks } from "./coalesce-chunks.ts";
import { legacyPrecisionToNanos } from "./json-points.ts";
import { encodeLegacyJson } from "./legacy-json.ts";

const PIECE_ROWS = 1000;
/**
 * The maximum body size of a request to create a database. It is small because parsing blocks the
 * event loop.
 */
const NAME_BODY_BYTES_MAX = 64 * 1024;

const series: InfluxRoute = {
  methods: ["GET"],
  path: "/db/{db}/series",
  counts: "queries",
  async handle(request, backend) {
    const unit = legacyPrecisionToNanos(request.query.get("time_precision") ?? "");
    let statements: Statement[];
    try {
      statements = parseQuery(translateLegacyQuery(request.query.get("q") ?? "")).map(newestFirst);
    } catch (error) {
      return plain(400, isError(error) ? error.message : String(error));
    }
    const ran = await run(request, backend, statements);
    if (typeof ran === "string") return plain(400, ran);
    const form = { unit, isOfPoints: statements.every(givesPoints) };
    return { status: 200, body: Readable.from(coalesceChunks(encodeLegacyJson(ran, form))) };
  },
};

const dropSeries: InfluxRoute = {
  methods: ["DELETE"],
  path: "/db/{db}/series/{series}",
  handle: (request, backend) => {
    const name = quoteName(request.params["series"] ?? "");
    return define(request, backend, { text: `DROP MEASUREMENT ${name}`, status: 204 });
  },
};

const databases: InfluxRoute = {
  methods: ["GET"],
  path: "/db",
  async handle(request, backend) {
    const ran = await run(request, backend, parseQuery("SHOW DATABASES"));
    if (typeof ran === "string") return plain(400, ran);
    const names: { readonly name: string }[] = [];
    for await (const event of ran) {
      if (event.kind !== "series") continue;
      for (const [name] of event.series.rows) names.push({ name: String(name) });
    }
    return { status: 200, body: JSON.stringify(names) };
  },
};

const createDatabase: InfluxRoute = {
  methods: ["POST"],
  path: "/db",
  handle: async (request, backend) => {
    const name = nameIn(request.body);
    if (name === undefined) return plain(400, 'Body must be {"name": "…"}');
    const text = `CREATE DATABASE ${quoteName(name)}`;
    return define(request, backend, { text, status: 201 });
  },
};

const dropDatabase: InfluxRoute = {
  methods: ["DELETE"],
  path: "/db/{db}",
  handle: (request, backend) => {
    const name = quoteName(request.params["db"] ?? "");
    return define(request, backend, { text: `DROP DATABASE ${name}`, status: 204 });
  },
};

/** Always succeeds, because invalid credentials are rejected before the route runs. */
const authenticate: InfluxRoute = {
  methods: ["GET"],
  path: "/db/{db}/authenticate",
  handle: async () => ({ status: 200 }),
};

export const influxLegacyRoutes: readonly InfluxRoute[] = [
  series,
  dropSeries,
  databases,
  createDatabase,
  dropDatabase,
  authenticate,
];

function plain(status: number, text: string): InfluxResponse {
  return { status, headers: { "content-type": "text/plain" }, body: text };
}

function nameIn(body: Buffer): string | undefined {
  if (body.length > NAME_BODY_BYTES_MAX) return undefined;
  const content = tryOrUndefined(() => parseJsonBytes(body, "Body"));
  const isNamed = typeof content === "object" && content !== null && "name" in content;
  return isNamed && typeof content.name === "string" ? content.name : undefined;
}

async function define(
  request: InfluxRequest,
  backend: InfluxBackend,
  { text, status }: { readonly text: string; readonly status: number },
): Promise<InfluxResponse> {
  const ran = await run(request, backend, parseQuery(text));
  return typeof ran === "string" ? plain(400, ran) : { status };
}

/**
 * Starts a query and returns its events, or the error message if its first statement fails
 * immediately.
 */
async function run(
  { caller, client, params, signal }: InfluxRequest,
  { access, queries }: InfluxBackend,
  statements: readonly Statement[],
): Promise<AsyncIterable<QueryResultItem> | string> {
  const database = params["db"] ?? "";
  access.authorizeQuery(caller, statements, { database, client });
  const queryOptions = { database, policy: "", isReadOnly: false, chunkRows: PIECE_ROWS, signal };
  const queryCaller = access.queryCallerOf(caller, client);
  const events = queries.run({ ...queryOptions, statements, text: "", asker: queryCaller });
  const first = await events.next();
  if (first.done !== true && first.value.kind === "end" && first.value.error !== undefined) {
    return first.value.error;
  }
  return (async function* all() {
    if (first.done !== true) yield first.value;
    yield* events;
  })();
}

/** Matches quoted identifiers and strings, which the translation must leave unchanged. */
const quoted = /"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'/;
const oldWords = /\border\s+(?=asc\b|desc\b)|^\s*list\s+series\b|\bdrop\s+series\b/;
const oldParts = new RegExp(`${quoted.source}|${oldWords.source}`, "gi");

/** Translates an InfluxDB 0.8 query to InfluxQL 1.x. */
export function translateLegacyQuery(text: string): string {
  const modern = text.replaceAll(oldParts, (found) => {
    if (/^["']/.test(found)) return found;
    if (/^order/i.test(found)) return "ORDER BY time ";
    return /^drop/i.test(found) ? "DROP MEASUREMENT" : "SHOW MEASUREMENTS";
  });
  return modern.replace(/^(SHOW MEASUREMENTS)\s+(\/.*\/)/, "$1 WITH MEASUREMENT =~ $2");
}

/** The newest rows come first unless the query says otherwise. */
function newestFirst(statement: Statement): Statement {
  if (statement.kind !== "select" || statement.orderBy.length > 0) return statement;
  return { ...statement, orderBy: [{ name: "time", isAscending: false }] };
}

function givesPoints(statement: Statement): boolean {
  if (statement.kind !== "select") return false;
  return !statement.fields.some(({ expression }) => {
    return someSubexpression(expression, ({ kind }) => kind === "call" || kind === "distinct");
  });
}
