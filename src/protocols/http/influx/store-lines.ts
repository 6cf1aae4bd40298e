/**
 * The common last step of all routes that write points: check permissions and limits, then store
 * the lines.
 */
import { CronosError, isCronosError } from "../../../base/errors.ts";
import type { LineWriteRequest } from "../../../engine/series/results/write-service.ts";
import { parseQuery } from "../../../influxql/parse.ts";
import { measurementOfEachLine } from "../../../models/series/lines/line-measurements.ts";
import { forEachTimeSliced } from "./convert-lines.ts";
import type { InfluxBackend, InfluxRequest } from "./influx-route.ts";
import type { WriteOutcome } from "../../../models/series/lines/write-report.ts";

/** Rejects with PERMISSION_DENIED, LIMIT_EXCEEDED, or an error of SeriesWriteService.write(). */
export async function storeLines(
  wanted: LineWriteRequest,
  { caller, client, signal }: InfluxRequest,
  { writes, access, limits }: InfluxBackend,
): Promise<WriteOutcome> {
  const { database, lines } = wanted;
  const measurements = new Set<string>();
  if (caller !== "nobody" && caller.pattern !== undefined) {
    const { pattern } = caller;
    // Record only the first measurement that the API key may not write: one is enough to reject the
    // request.
    const note = (name: string): void => {
      if (measurements.size === 0 && !pattern.matches(name)) measurements.add(name);
    };
    await forEachTimeSliced(measurementOfEachLine(lines), note, signal);
  }
  access.authorizeWrite(caller, { database, lines, client, measurements });
  if (caller !== "nobody") limits?.admitPoints(caller, database, lines);
  return writes.write(wanted, { caller, client });
}

/** Works like storeLines(), but creates a missing database if the caller is an administrator. */
export async function storeLinesCreatingDatabase(
  wanted: LineWriteRequest,
  request: InfluxRequest,
  backend: InfluxBackend,
): Promise<WriteOutcome> {
  const { caller, client } = request;
  try {
    return await storeLines(wanted, request, backend);
  } catch (error) {
    const isMissing = isCronosError(error, "NOT_FOUND") && error.message.startsWith("database");
    if (!isMissing || caller === "nobody" || !caller.isAdmin) throw error;
  }
  const { access, queries } = backend;
  const { database } = wanted;
  const text = "CREATE DATABASE $name";
  const statements = parseQuery(text, { name: { identifier: database } });
  access.authorizeQuery(caller, statements, { database, client });
  const queryOptions = { database, policy: "", isReadOnly: false, chunkRows: 1 };
  const queryCaller = access.queryCallerOf(caller, client);
  for await (const event of queries.run({
    ...queryOptions,
    statements,
    text,
    asker: queryCaller,
  })) {
    if (event.kind !== "end" || event.error === undefined) continue;
    const reason = `Cannot create database ${JSON.stringify(database)}: ${event.error}`;
    throw new CronosError(event.code ?? "INVALID_ARGUMENT", reason);
  }
  return storeLines(wanted, request, backend);
}
