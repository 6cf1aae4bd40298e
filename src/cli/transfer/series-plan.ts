/**
 * Examines all rows of an import before any point is written: which columns have the time, the type
 * of every other column, and which rows overwrite each other or points of the server.
 */
import { CronosError } from "../../base/errors.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import type { WallClock } from "./cell-dates.ts";
import { uncounted } from "./conversions.ts";
import type { ColumnType } from "./csv-columns.ts";
import { escapedKey } from "./line-protocol.ts";
import { fieldText, pointOf, tagsText, widenedType } from "./point-format.ts";
import type { FieldType, Point, PointLayout } from "./point-format.ts";
import { PointOverwrites, STORED } from "./point-overwrites.ts";
import type { Overwrites } from "./point-overwrites.ts";
import { tablesIn } from "./query-chunk.ts";
import { timeColumns } from "./row-times.ts";
import { ask, quotedName } from "./series-schema.ts";
import type { MeasurementPlace } from "./series-schema.ts";
import type { ServerLink } from "./server-link.ts";
import type { RowSource, SourceRow } from "./source-rows.ts";
import type { TransferTally } from "./transfer-tally.ts";

const SAMPLE_ROWS = 1000;
/** Stored points are compared if there are at most so many, plus so many for each row. */
const comparedMax = { points: 100_000, perRow: 4 } as const;
const LOST_SHOWN_MAX = 10;

export interface SeriesTarget extends MeasurementPlace {
  readonly time?: string | undefined;
  readonly zone?: WallClock | undefined;
  readonly types: ReadonlyMap<string, ColumnType>;
  /** The tags and fields that the measurement has already. */
  readonly stored: ReadonlyMap<string, FieldType>;
  readonly isAllText?: boolean | undefined;
  readonly isDryRun: boolean;
}

export interface SeriesImport {
  readonly link: ServerLink;
  readonly source: RowSource;
  readonly target: SeriesTarget;
  readonly tally: TransferTally;
}

async function* readable(source: RowSource): AsyncGenerator<SourceRow[], void, undefined> {
  for await (const rows of source.read(uncounted)) {
    yield rows.filter((row): row is SourceRow => "document" in row && row.document.size > 0);
  }
}

/** Undefined: the input has no row that can be read. */
export async function layoutOf({ source, target }: SeriesImport): Promise<PointLayout | undefined> {
  const fixed = new Map(target.stored);
  for (const [name, type] of target.types) {
    if (type === "decimal") throw mistake(`Invalid --types ${name}=decimal: points have floats`);
    if (type !== "date") fixed.set(name, type === "text" ? "string" : type);
  }
  const sample: BsonDocument[] = [];
  const guessed = new Map<string, FieldType>();
  for await (const rows of readable(source)) {
    for (const { document } of rows) {
      if (sample.length < SAMPLE_ROWS) sample.push(document);
      for (const [name, value] of document) {
        if (value !== null) guessed.set(name, widenedType(guessed.get(name), value));
      }
    }
  }
  if (sample.length === 0) return undefined;
  const others = new Set(fixed.keys());
  const found = timeColumns(sample, target.time, { others, zone: target.zone });
  const form = source.columns.get(found.time)?.form ?? { zone: target.zone };
  const types = new Map<string, FieldType>();
  for (const [name, type] of guessed) {
    if (name === found.time || name === found.clock) continue;
    const column = source.columns.get(name);
    if (column?.isAmbiguous === true) throw mistake(`Column ${name}: ${column.reason}`);
    const isField = column?.isMeasured === true || target.isAllText === true;
    types.set(name, fixed.get(name) ?? (isField ? "string" : type));
  }
  return { times: { ...found, form }, types };
}

/**
 * Reports the rows that lose values, and returns how many rows add no point of their own. Throws if
 * a field was evidently meant as a tag: its type could not be changed after the import.
 */
export async function checkOverwrites(job: SeriesImport, layout: PointLayout): Promise<number> {
  const { source, target, tally } = job;
  const candidates = [...layout.types]
    .filter(([name, type]) => type !== "tag" && type !== "float" && !target.types.has(name))
    .map(([name]) => name);
  const overwrites = new PointOverwrites(candidates.map(escapedKey));
  try {
    const span = { rows: 0, first: 0n, last: 0n };
    for await (const rows of readable(source)) {
      for (const { document, line } of rows) {
        const point = pointIfValid(document, layout);
        if (point === undefined) continue;
        overwrites.add(point, line);
        if (span.rows === 0 || point.time < span.first) span.first = point.time;
        if (span.rows++ === 0 || point.time > span.last) span.last = point.time;
      }
    }
    if (target.stored.size > 0 && span.rows > 0) await addStored(job, span, overwrites);
    const shown: [number, number][] = [];
    const found = overwrites.find((line, by) => {
      if (shown.length < LOST_SHOWN_MAX) shown.push([line, by]);
    });
    const tags = candidates.filter((name) => found.tags.includes(escapedKey(name)));
    if (tags.length > 0) throw missingTags(found.lost, tags, layout);
    report(found, shown, tally);
    return found.merged;
  } finally {
    overwrites.close();
  }
}

/** Invalid rows are reported when the points are written. */
function pointIfValid(document: BsonDocument, layout: PointLayout): Point | undefined {
  try {
    return pointOf(document, layout, uncounted);
  } catch {
    return undefined;
  }
}

async function addStored(
  { link, target, tally }: SeriesImport,
  { rows, first, last }: { readonly rows: number; readonly first: bigint; readonly last: bigint },
  overwrites: PointOverwrites,
): Promise<void> {
  const { database: db, measurement, stored } = target;
  const from = `FROM ${quotedName(measurement)} WHERE time >= ${first} AND time <= ${last}`;
  const [counts] = await ask(link, `SELECT count(*) ${from}`, db);
  const count = Math.max(0, ...(counts?.values?.[0]?.slice(1) ?? []).map(Number));
  if (count > comparedMax.points + comparedMax.perRow * rows) {
    const what = `The measurement has ${count} or more points in this time range`;
    return tally.note(`${what}; those with the time and tags of a row are replaced`);
  }
  const query = { db, q: `SELECT * ${from} GROUP BY *`, chunked: "true", epoch: "ns" };
  for await (const text of count === 0 ? [] : link.lines("/query", { query })) {
    for (const { tags = {}, columns, values = [] } of tablesIn(text, link)) {
      // Rows with such tags are refused, so they replace nothing.
      if (Object.entries(tags).flat().some((each) => /[\n\r]|\\$/.test(each))) continue;
      const series = tagsText(Object.entries(tags));
      for (const [time, ...cells] of values) {
        const fields = columns.slice(1).flatMap((name, at) => {
          const [value, type] = [cells[at] as BsonValue, stored.get(name) ?? "float"];
          return value === null ? [] : [[escapedKey(name), fieldText(name, value, type)] as const];
        });
        overwrites.add({ tags: series, fields, time: BigInt(time as number | bigint) }, STORED);
      }
    }
  }
}

function report(found: Overwrites, shown: readonly [number, number][], tally: TransferTally): void {
  const how = "same time and tags; --types column=tag keeps such points apart";
  for (const [line, by] of shown) tally.refuse(`Line ${line}`, `line ${by} replaces it: ${how}`);
  tally.refuseMany(found.lost - shown.length);
  const joined = found.merged - found.lost;
  if (joined > 0) tally.note(`${joined} rows are merged with rows of the same time and tags`);
  if (found.replaced > 0) tally.note(`${found.replaced} existing points get different values`);
}

function missingTags(lost: number, tags: readonly string[], { types }: PointLayout): CronosError {
  const asTags = tags.map((name) => `${name}=tag`).join(",");
  const asFields = tags.map((name) => `${name}=${types.get(name)?.replace("string", "text")}`);
  const quoted = (flag: string): string => (/^[\w=,]+$/.test(flag) ? flag : `'${flag}'`);
  return mistake(
    `${lost} rows would be overwritten by rows with the same time and tags, so nothing is ` +
      `written. Use --types ${quoted(asTags)} to keep them apart, or ` +
      `--types ${quoted(asFields.join(","))} to keep only the last row of each time`,
  );
}

function mistake(text: string): CronosError {
  return new CronosError("INVALID_ARGUMENT", text);
}
