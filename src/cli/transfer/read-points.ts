/**
 * Reads the points of a measurement from a server that speaks InfluxQL, as line protocol. Results
 * come as JSON in chunks: unlike CSV it has errors, and tells an empty text from none.
 */
import { escapedKey, escapedMeasurement, quotedField } from "./line-protocol.ts";
import { tablesIn } from "./query-chunk.ts";
import { ask, fieldTypes, quotedName } from "./series-schema.ts";
import type { FieldKind, MeasurementPlace, SeriesTable } from "./series-schema.ts";
import type { ServerLink } from "./server-link.ts";

const CHUNK_ROWS = 10_000;
const FIRST_SPAN_NS = 86_400_000_000_000n;
const SPAN_POINTS_MIN = 500_000;
/** The latest time that InfluxQL has. */
const TIME_MAX = 2n ** 63n - 2n;

export interface PointsPlace extends MeasurementPlace {
  readonly policy: string;
}

/** The lines of all points, without line ends, series by series. */
export async function* readPoints(
  link: ServerLink,
  place: PointsPlace,
): AsyncGenerator<string[], void, undefined> {
  const types = await fieldTypes(link, place);
  // Nothing was written with this policy.
  if (types.size > 0) yield* selected(link, { ...place, types }, "");
}

export interface SpanOfPoints {
  readonly lines: readonly string[];
  /** All points before this time, in nanoseconds, have come before. */
  readonly spanStart: bigint;
}

/**
 * The same in spans of time, from `since` on, so that a copy can go on where it was. Spans grow and
 * shrink to have some million points.
 */
export async function* readPointsByTime(
  link: ServerLink,
  place: PointsPlace,
  since: bigint | undefined,
): AsyncGenerator<SpanOfPoints, void, undefined> {
  const types = await fieldTypes(link, place);
  if (types.size === 0) return;
  let spanNs = FIRST_SPAN_NS;
  for (let start = await firstTime(link, place, since); start !== undefined; ) {
    const end: bigint = start + spanNs;
    const isLast = end > TIME_MAX;
    const where = ` WHERE time >= ${start}${isLast ? "" : ` AND time < ${end}`}`;
    let count = 0;
    for await (const lines of selected(link, { ...place, types }, where)) {
      count += lines.length;
      yield { lines, spanStart: start };
    }
    if (count < SPAN_POINTS_MIN) spanNs *= 16n;
    else if (count > 16 * SPAN_POINTS_MIN) spanNs = spanNs / 4n + 1n;
    start = isLast ? undefined : await firstTime(link, place, end);
  }
}

async function firstTime(
  link: ServerLink,
  place: PointsPlace,
  since: bigint | undefined,
): Promise<bigint | undefined> {
  const where = since === undefined ? "" : ` WHERE time >= ${since}`;
  const [table] = await ask(link, `${selectAll(place)}${where} LIMIT 1`, place.database);
  const time = table?.values?.[0]?.[0];
  return typeof time === "string" ? BigInt(nanosecondsOf(time)) : undefined;
}

async function* selected(
  link: ServerLink,
  place: PointsPlace & { readonly types: Types },
  where: string,
): AsyncGenerator<string[], void, undefined> {
  const q = `${selectAll(place)}${where} GROUP BY *`;
  const query = { db: place.database, q, chunked: "true", chunk_size: String(CHUNK_ROWS) };
  for await (const text of link.lines("/query", { query })) {
    for (const table of tablesIn(text, link)) yield linesOf(table, place);
  }
}

function selectAll({ policy, measurement }: PointsPlace): string {
  return `SELECT *::field FROM ${quotedName(policy)}.${quotedName(measurement)}`;
}

type Types = ReadonlyMap<string, FieldKind>;

function linesOf(
  { tags = {}, columns, values = [] }: SeriesTable,
  { measurement, types }: { readonly measurement: string; readonly types: Types },
): string[] {
  const pairs = Object.entries(tags).filter(([, value]) => value !== "");
  const tagText = pairs.map(([key, value]) => `,${escapedKey(key)}=${escapedKey(value)}`).join("");
  const head = `${escapedMeasurement(measurement)}${tagText} `;
  const names = columns.map((name) => `${escapedKey(name)}=`);
  const kinds = columns.map((name) => types.get(name));
  const lines: string[] = [];
  for (const row of values) {
    let fields = "";
    for (let at = 1; at < row.length; at++) {
      const value = row[at];
      if (value === null || value === undefined) continue;
      fields += `${fields === "" ? "" : ","}${names[at]}${fieldText(value, kinds[at])}`;
    }
    if (fields !== "") lines.push(`${head}${fields} ${nanosecondsOf(String(row[0]))}`);
  }
  return lines;
}

function fieldText(value: unknown, kind: FieldKind | undefined): string {
  if (typeof value === "string") return quotedField(value);
  return kind === "integer" ? `${String(value)}i` : String(value);
}

let hour = "";
let hourSeconds = 0;

/** Of a time such as 2024-01-31T10:00:00.123456789Z; most follow one of the same hour. */
export function nanosecondsOf(time: string): string {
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
