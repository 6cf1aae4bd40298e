/** POST /api/v3/write_lp: line protocol with the parameters and errors of InfluxDB 3. */
import { isCronosError } from "../../../base/errors.ts";
import { normalizeEncodingAndNewlines } from "../../../models/series/lines/normalize-lines.ts";
import type { RefusedLine, WriteOutcome } from "../../../models/series/lines/write-report.ts";
import { forEachTimeSliced } from "./convert-lines.ts";
import type { InfluxResponse, InfluxRoute } from "./influx-route.ts";
import { influxErrorResponse } from "./influx-route.ts";
import { storeLinesCreatingDatabase } from "./store-lines.ts";
import { decompressBody } from "./write-routes.ts";

/**
 * The maximum length of a rejected line (in bytes) and of its error (in characters) in the
 * response.
 */
const SHOWN_MAX = 1000;
/** The number of bytes to scan for line feeds before yielding to the event loop. */
const STEP_BYTES = 256 * 1024;

const precisions: ReadonlyMap<string, string> = new Map([
  ...["auto", "ns", "us", "ms", "s"].map((name) => [name, name] as const),
  ["nanosecond", "ns"],
  ["microsecond", "us"],
  ["millisecond", "ms"],
  ["second", "s"],
]);

export const writeV3Route: InfluxRoute = {
  methods: ["POST"],
  path: "/api/v3/write_lp",
  counts: "writes",
  async handle(request, backend) {
    const { query } = request;
    const [database = "", ...policy] = (query.get("db") ?? "").split("/");
    if (database === "") return influxErrorResponse(400, "missing query parameter 'db'");
    const precision = precisions.get(query.get("precision") ?? "auto");
    if (precision === undefined) {
      return invalid(query, "precision", "auto, nanosecond, microsecond, millisecond or second");
    }
    // no_sync is validated but has no effect, because every write is on disk before its response.
    for (const name of ["accept_partial", "no_sync"]) {
      const isFlag = ["true", "false", undefined].includes(query.get(name));
      if (!isFlag) return invalid(query, name, "true or false");
    }
    const body = await decompressBody(request);
    if (!Buffer.isBuffer(body)) return body;
    const lines = normalizeEncodingAndNewlines(body);
    const isAllOrNothing = query.get("accept_partial") === "false";
    const wanted = { database, policy: policy.join("/"), precision, lines, isAllOrNothing };
    try {
      const outcome = await storeLinesCreatingDatabase(wanted, request, backend);
      if (outcome.message === undefined) return { status: 204 };
      return await refusal(lines, outcome, isAllOrNothing);
    } catch (error) {
      if (isCronosError(error, "NOT_FOUND")) return influxErrorResponse(404, error.message);
      throw error;
    }
  },
};

function invalid(
  query: ReadonlyMap<string, string>,
  name: string,
  expected: string,
): InfluxResponse {
  const shown = JSON.stringify(query.get(name)?.slice(0, 100));
  return influxErrorResponse(400, `invalid ${name} ${shown}: expected ${expected}`);
}

/**
 * Builds the error response for rejected lines. Clients match on the exact text of both messages.
 */
async function refusal(
  lines: Buffer,
  { refusedLines = [], stored = 0, dropped = 0, unreadable = 0 }: WriteOutcome,
  isAllOrNothing: boolean,
): Promise<InfluxResponse> {
  const data: object[] = [];
  await forEachTimeSliced(lineErrors(lines, refusedLines), (error) => data.push(error));
  if (isAllOrNothing && stored === 0) {
    return { status: 400, body: { error: "parsing failed for write_lp endpoint", data: data[0] } };
  }
  const refused = dropped + unreadable;
  const more = refused > data.length ? `: the first ${data.length} of ${refused} lines follow` : "";
  return { status: 400, body: { error: `partial write of line protocol occurred${more}`, data } };
}

function* lineErrors(lines: Buffer, refused: readonly RefusedLine[]) {
  let at = 0;
  let number = 1;
  for (const { start, end, reason } of refused) {
    while (at < start) {
      const stop = Math.min(start, at + STEP_BYTES);
      for (; at < stop; at++) if (lines[at] === 0x0a) number++;
      yield undefined;
    }
    yield {
      original_line: lines.toString("utf8", start, Math.min(end, start + SHOWN_MAX)),
      line_number: number,
      error_message: reason.slice(0, SHOWN_MAX),
    };
  }
}
