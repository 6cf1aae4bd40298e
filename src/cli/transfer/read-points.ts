/**
 * Reads the points of a measurement from an InfluxQL server and converts them to line protocol. It
 * uses chunked JSON, which unlike CSV reports errors and distinguishes an empty string from null.
 *
 * A query converts all values of a field to one type and omits those that it cannot convert. If a
 * field has several types, each query therefore reads at most one shard group.
 */
import { SECOND_NS } from "../../models/series/catalog/series-time.ts";
import {
  escapeLineProtocolKey,
  quoteStringField,
  stringifyKeepingNegativeZero,
} from "./line-protocol.ts";
import { parseQueryChunk } from "./query-chunk.ts";
import {
  fetchAllFieldTypes,
  runInfluxQuery,
  preferredFieldKind,
  quoteInfluxIdentifier,
  queryRows,
} from "./series-schema.ts";
import type { FieldKind, MeasurementRef, SeriesTable } from "./series-schema.ts";
import type { TransferHttpClient } from "./transfer-http-client.ts";
import { formatSeriesKey } from "../../models/series/lines/series-key.ts";

const CHUNK_ROWS = 10_000;
const DAY_SECONDS = 86_400;
const FIRST_SPAN_NS = BigInt(DAY_SECONDS) * SECOND_NS;
const SPAN_POINTS_MIN = 500_000;
/** The largest timestamp that InfluxQL supports. */
const TIME_MAX = 2n ** 63n - 2n;

export interface MeasurementInPolicy extends MeasurementRef {
  readonly policy: string;
}

/** Yields all points as batches of lines without line endings. */
export async function* readPoints(
  link: TransferHttpClient,
  measurementRef: MeasurementInPolicy,
): AsyncGenerator<string[], void, undefined> {
  const types = await fetchAllFieldTypes(link, measurementRef);
  // A measurement without fields has no points in this retention policy.
  if (types.size === 0) return;
  if (!isMixed(types)) return yield* selectLines(link, { ...measurementRef, types }, "");
  for await (const { lines } of readPointsByTime(link, measurementRef, undefined)) yield lines;
}

export interface PointLinesPage {
  readonly lines: string[];
  /**
   * The start of the current time range in nanoseconds. All earlier points have already been
   * yielded.
   */
  readonly spanStart: bigint;
}

/**
 * Like readPoints(), but reads consecutive time ranges starting at `since`, so that a copy can be
 * resumed. The ranges are resized to hold a few million points.
 */
export async function* readPointsByTime(
  link: TransferHttpClient,
  measurementRef: MeasurementInPolicy,
  since: bigint | undefined,
): AsyncGenerator<PointLinesPage, void, undefined> {
  const types = await fetchAllFieldTypes(link, measurementRef);
  if (types.size === 0) return;
  const stepNs = isMixed(types) ? await groupStep(link, measurementRef) : undefined;
  let spanNs = FIRST_SPAN_NS;
  const typed = { ...measurementRef, types };
  for (let start = await firstTime(link, typed, since); start !== undefined;) {
    const end: bigint = stepNs === undefined ? start + spanNs : nextMultiple(start, stepNs);
    const isLast = end > TIME_MAX;
    const where = ` WHERE time >= ${start}${isLast ? "" : ` AND time < ${end}`}`;
    let count = 0;
    for await (const lines of selectLines(link, typed, where)) {
      count += lines.length;
      yield { lines, spanStart: start };
    }
    if (count < SPAN_POINTS_MIN) spanNs *= 16n;
    else if (count > 16 * SPAN_POINTS_MIN) spanNs = spanNs / 4n + 1n;
    start = isLast ? undefined : await firstTime(link, typed, end);
  }
}

function isMixed(types: Types): boolean {
  return [...types.values()].some((kinds) => kinds.length > 1);
}

/**
 * Returns an interval whose multiples include all shard group boundaries. It is at most one day, so
 * it also fits whole-day groups created before the policy was altered.
 */
async function groupStep(
  link: TransferHttpClient,
  { database, policy }: MeasurementInPolicy,
): Promise<bigint> {
  const policies = await queryRows(
    link,
    `SHOW RETENTION POLICIES ON ${quoteInfluxIdentifier(database)}`,
  );
  const duration = policies.find(([name]) => name === policy)?.[2] ?? "";
  const [, hours = 1, minutes = 0, seconds = 0] = /^(\d+)h(\d+)m(\d+)s$/.exec(duration) ?? [];
  let step = DAY_SECONDS;
  let rest = Number(hours) * 3600 + Number(minutes) * 60 + Number(seconds);
  while (rest > 0) [step, rest] = [rest, step % rest];
  return BigInt(step) * SECOND_NS;
}

function nextMultiple(time: bigint, step: bigint): bigint {
  return time - (((time % step) + step) % step) + step;
}

async function firstTime(
  link: TransferHttpClient,
  measurementRef: TypedPlace,
  since: bigint | undefined,
): Promise<bigint | undefined> {
  const where = since === undefined ? "" : ` WHERE time >= ${since}`;
  // Select a field with several types once per type, or the query would skip points that have only
  // values of its other types.
  const casts = [...measurementRef.types].flatMap(([name, kinds]) => {
    return kinds.length === 1
      ? []
      : kinds.map((kind) => `, ${quoteInfluxIdentifier(name)}::${kind}`);
  });
  const q = `SELECT *::field${casts.join("")} FROM ${sourceOf(measurementRef)}${where} LIMIT 1`;
  const [table] = await runInfluxQuery(link, q, measurementRef.database);
  const time = table?.values?.[0]?.[0];
  return typeof time === "string" ? BigInt(rfc3339ToNanoseconds(time)) : undefined;
}

async function* selectLines(
  link: TransferHttpClient,
  measurementRef: TypedPlace,
  where: string,
): AsyncGenerator<string[], void, undefined> {
  const { database: db, measurement } = measurementRef;
  const q = `SELECT *::field FROM ${sourceOf(measurementRef)}${where} GROUP BY *`;
  const query = { db, q, chunk_size: String(CHUNK_ROWS) };
  const types = new Map<string, FieldKind>();
  const unclear = new Set<string>();
  for (const [name, kinds] of measurementRef.types) {
    types.set(name, preferredFieldKind(kinds));
    const numbers = kinds.filter((kind) => kind !== "string" && kind !== "boolean");
    if (numbers.length > 1) unclear.add(name);
  }
  for await (const text of link.lines("/query", { query })) {
    for (const table of parseQueryChunk(text, link)) {
      for (const name of unclear) {
        if (!hasNumbers(table, name)) continue;
        types.set(name, await numberKind(link, measurementRef, { name, where }));
        unclear.delete(name);
      }
      yield linesOf(table, { measurement, types });
    }
  }
}

function hasNumbers({ columns, values = [] }: SeriesTable, name: string): boolean {
  const at = columns.indexOf(name);
  return values.some((row) => typeof row[at] === "number" || typeof row[at] === "bigint");
}

/**
 * Determines a field's numeric type in a time range. JSON prints 1.0 as 1, so it uses arithmetic: a
 * float cannot hold 2^53 + 1.
 */
async function numberKind(
  link: TransferHttpClient,
  measurementRef: TypedPlace,
  { name, where }: { readonly name: string; readonly where: string },
): Promise<FieldKind> {
  const rest = `${quoteInfluxIdentifier(name)}::field * 0 + ${2n ** 53n + 1n} - ${2n ** 53n}`;
  const q = `SELECT ${rest} FROM ${sourceOf(measurementRef)}${where} LIMIT 1`;
  const [table] = await runInfluxQuery(link, q, measurementRef.database);
  if (table?.values?.[0]?.[1] !== 1) return "float";
  if (measurementRef.types.get(name)?.includes("unsigned") !== true) return "integer";
  const below = `SELECT ${quoteInfluxIdentifier(name)}::field * 0 - 1 FROM ${sourceOf(measurementRef)}${where} LIMIT 1`;
  const [wrapped] = await runInfluxQuery(link, below, measurementRef.database);
  return wrapped?.values?.[0]?.[1] === -1 ? "integer" : "unsigned";
}

function sourceOf({ policy, measurement }: MeasurementInPolicy): string {
  return `${quoteInfluxIdentifier(policy)}.${quoteInfluxIdentifier(measurement)}`;
}

type Types = ReadonlyMap<string, readonly FieldKind[]>;

interface TypedPlace extends MeasurementInPolicy {
  readonly types: Types;
}

function linesOf(
  { tags = {}, columns, values = [] }: SeriesTable,
  { measurement, types }: { measurement: string; types: ReadonlyMap<string, FieldKind> },
): string[] {
  const head = `${formatSeriesKey(measurement, Object.entries(tags))} `;
  const names = columns.map((name) => `${escapeLineProtocolKey(name)}=`);
  const kinds = columns.map((name) => types.get(name));
  const lines: string[] = [];
  for (const row of values) {
    let fields = "";
    for (let at = 1; at < row.length; at++) {
      const value = row[at];
      if (value === null || value === undefined) continue;
      fields += `${fields === "" ? "" : ","}${names[at]}${fieldText(value, kinds[at])}`;
    }
    if (fields !== "") lines.push(`${head}${fields} ${rfc3339ToNanoseconds(String(row[0]))}`);
  }
  return lines;
}

function fieldText(value: unknown, kind: FieldKind | undefined): string {
  if (typeof value === "string") return quoteStringField(value);
  if (kind === "unsigned" && typeof value !== "boolean") return `${String(value)}u`;
  if (kind === "integer" && typeof value !== "boolean") return `${String(value)}i`;
  return stringifyKeepingNegativeZero(value);
}

let hour = "";
let hourSeconds = 0;

/**
 * Converts a time such as 2024-01-31T10:00:00.123456789Z to Unix nanoseconds. The last hour is
 * cached, because consecutive points usually share it.
 */
export function rfc3339ToNanoseconds(time: string): string {
  const own = time.slice(0, 13);
  if (own !== hour) {
    hourSeconds = Date.parse(`${own}:00:00Z`) / 1000;
    hour = own;
  }
  const seconds = hourSeconds + Number(time.slice(14, 16)) * 60 + Number(time.slice(17, 19));
  const fraction = time.slice(20, -1).padEnd(9, "0");
  if (seconds > 0) return `${seconds}${fraction}`;
  return String(BigInt(seconds) * 1_000_000_000n + BigInt(fraction));
}
