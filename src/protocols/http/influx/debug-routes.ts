/**
 * The debug routes of InfluxDB 1.x, which require permission for SHOW STATS. /debug/vars returns
 * statistics as one JSON object, and /debug/requests counts requests per client.
 */
import { Readable } from "node:stream";
import type { QueryResultItem, ResultSeries } from "../../../engine/series/results/query-result.ts";
import type { Statement } from "../../../influxql/ast.ts";
import { formatDuration } from "../../../influxql/duration.ts";
import { encodeCellJson, quoteJsonStringLikeGo } from "./encode-json.ts";
import type { InfluxResponse, InfluxBackend, InfluxRequest, InfluxRoute } from "./influx-route.ts";
import { influxErrorResponse } from "./influx-route.ts";

const showStats: Statement = { kind: "show stats", module: "" };
/** The default number of seconds for which /debug/requests counts requests. */
const WATCHED_S = 10;
const WATCHED_S_MAX = 6 * 3600;

const vars: InfluxRoute = {
  methods: ["GET"],
  path: "/debug/vars",
  async handle(request, backend) {
    authorize(request, backend);
    const { signal } = request;
    const requested = { text: "SHOW STATS", database: "", policy: "", isReadOnly: true, signal };
    return variables(
      backend.queries.run({ ...requested, statements: [showStats], chunkRows: 1000 }),
    );
  },
};

const requests: InfluxRoute = {
  methods: ["GET"],
  path: "/debug/requests",
  async handle(request, backend) {
    authorize(request, backend);
    const text = request.query.get("seconds") ?? "";
    if (!/^[+-]?\d*$/.test(text)) {
      return influxErrorResponse(
        400,
        `strconv.ParseInt: parsing ${JSON.stringify(text)}: invalid syntax`,
      );
    }
    const seconds = text === "" ? WATCHED_S : Number(text);
    if (seconds > WATCHED_S_MAX) {
      const requested = formatDuration(BigInt(seconds) * 1_000_000_000n);
      return influxErrorResponse(400, `exceeded maximum interval time: ${requested} > 6h`);
    }
    const closing = new AbortController();
    request.signal.addEventListener("abort", () => closing.abort());
    if (request.signal.aborted) closing.abort();
    const body = Readable.from(requestCountsJson(backend, seconds, closing.signal));
    return { status: 200, body, finish: () => closing.abort() };
  },
};

export const debugRoutes: readonly InfluxRoute[] = [vars, requests];

function authorize({ caller, client }: InfluxRequest, { access }: InfluxBackend): void {
  access.authorizeQuery(caller, [showStats], { database: "", client });
}

/**
 * Counts requests for `seconds`, then yields a JSON object with one line per client:
 * "user:address": {"writes":…,"queries":…}.
 */
async function* requestCountsJson(
  { requests: tracker }: InfluxBackend,
  seconds: number,
  signal: AbortSignal,
): AsyncGenerator<string> {
  const senders = await tracker.watch(seconds * 1000, signal);
  const lines = Array.from(senders, ([sender, counts]) => {
    return `${quoteJsonStringLikeGo(sender)}: ${JSON.stringify(counts)}`;
  });
  yield `{\n${lines.join(",\n")}\n}\n`;
}

/** Builds the response of /debug/vars from the result of SHOW STATS. */
async function variables(events: AsyncIterable<QueryResultItem>): Promise<InfluxResponse> {
  const members: string[] = [];
  for await (const event of events) {
    if (event.kind === "series") members.push(variable(event.series));
  }
  return { status: 200, body: `{\n${members.join(",\n")}\n}\n` };
}

/** Formats one series as a JSON member: "database:db": {"name": …, "tags": …, "values": …}. */
function variable({ name, tags, columns, rows }: ResultSeries): string {
  const key = [name, ...tags.map(([, value]) => value)].join(":");
  const tagTexts = tags.map(
    ([tag, value]) => `${quoteJsonStringLikeGo(tag)}:${quoteJsonStringLikeGo(value)}`,
  );
  const [row = []] = rows;
  const values = columns.map(
    (column, at) => `${quoteJsonStringLikeGo(column)}:${encodeCellJson(row[at] ?? null)}`,
  );
  const content = `"tags":{${tagTexts.join(",")}},"values":{${values.join(",")}}`;
  return `${quoteJsonStringLikeGo(key)}: {"name":${quoteJsonStringLikeGo(name)},${content}}`;
}
