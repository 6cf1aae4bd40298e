/**
 * Examines all rows of an import before any point is written: which columns have the time, the type
 * of every other column, and which rows overwrite each other or points of the server.
 */
import { CronosError } from "../../base/errors.ts";
import type { TimeZone } from "../../base/time-zone.ts";
import type { BsonDocument } from "../../bson/types.ts";
import { tryOrUndefined } from "../../base/or-undefined.ts";
import { toEpochSeconds } from "../../models/series/catalog/series-time.ts";
import { ItemCountCheckpoint } from "./checkpoint.ts";
import { noopConversionListener } from "./conversions.ts";
import { pluralize } from "./pluralize.ts";
import type { ColumnType } from "./csv-columns.ts";
import { mappingForLine, rowToPoint, widenColumnType } from "./point-format.ts";
import type { PointColumnType, Point, RowToPointMapping } from "./point-format.ts";
import { PointOverwriteDetector } from "./point-overwrites.ts";
import { RepeatedHourResolver } from "./repeated-hours.ts";
import { isIntegerValue, detectTimeColumns } from "./row-times.ts";
import type { MeasurementRef } from "./series-schema.ts";
import type { TransferHttpClient } from "./transfer-http-client.ts";
import type { RowSource, SourceRow } from "./source-rows.ts";
import {
  loadPointsForOverwriteCheck,
  normalizeFieldsForComparison,
  comparableSeriesKey,
  PointTimeRange,
} from "./stored-points.ts";
import type { TransferProgressTracker } from "./transfer-progress-tracker.ts";
import type { MeasurementWriteValidator } from "./write-rules.ts";

/** The name of the checkpoint entry that counts the non-empty rows. */
export const ROW_IMPORT_CHECKPOINT_KEY = "rows";
const SAMPLE_ROWS = 1000;

export interface SeriesImportDestination extends MeasurementRef {
  readonly time?: string | undefined;
  readonly zone?: TimeZone | undefined;
  readonly types: ReadonlyMap<string, ColumnType>;
  /** The tags and fields that the measurement has already. */
  readonly stored: ReadonlyMap<string, PointColumnType>;
  readonly isAllText?: boolean | undefined;
  readonly isDryRun: boolean;
}

export interface SeriesImportContext {
  readonly link: TransferHttpClient;
  readonly source: RowSource;
  readonly target: SeriesImportDestination;
  readonly tally: TransferProgressTracker;
}

async function* readable(source: RowSource): AsyncGenerator<SourceRow[], void, undefined> {
  for await (const rows of source.read(noopConversionListener)) {
    yield rows.filter((row): row is SourceRow => "document" in row && row.document.size > 0);
  }
}

/**
 * Chooses the time columns and the type of every other column. Returns undefined if there is no
 * readable row.
 */
export async function inferRowToPointMapping({
  source,
  target,
}: SeriesImportContext): Promise<RowToPointMapping | undefined> {
  const fixed = new Map(target.stored);
  for (const [name, type] of target.types) {
    if (type === "decimal") throw usageError(`Invalid --types ${name}=decimal: points have floats`);
    if (type !== "date") fixed.set(name, type === "text" ? "string" : type);
  }
  const sample: BsonDocument[] = [];
  const guessed = new Map<string, PointColumnType>();
  const negative = new Set<string>();
  for await (const rows of readable(source)) {
    for (const { document } of rows) {
      let isSampled = sample.length < SAMPLE_ROWS;
      for (const [name, value] of document) {
        // Also sample a row that has a column's first value, because the first rows may leave it
        // empty.
        isSampled ||= value !== null && sample.length < 2 * SAMPLE_ROWS && !guessed.has(name);
        if (value !== null) guessed.set(name, widenColumnType(guessed.get(name), value));
        if (isIntegerValue(value) && Number(value) < 0) negative.add(name);
      }
      if (isSampled) sample.push(document);
    }
  }
  if (sample.length === 0) return undefined;
  const others = new Set(fixed.keys());
  const isInteger = (name: string) => target.types.get(name) === "integer";
  const found = detectTimeColumns(sample, target.time, { others, isInteger, zone: target.zone });
  const form = source.columns.get(found.time)?.form ?? { zone: target.zone };
  const types = new Map<string, PointColumnType>();
  for (const [name, type] of guessed) {
    if (name === found.time || name === found.clock) continue;
    const column = source.columns.get(name);
    if (column?.isAmbiguous === true) throw usageError(`Column ${name}: ${column.reason}`);
    const isField = column?.isMeasured === true || target.isAllText === true;
    const stated = source.stated?.get(name);
    const isUnsigned = type === "unsigned" || (stated === "unsigned" && type === "integer");
    const own = isUnsigned ? (negative.has(name) ? "float" : "unsigned") : type;
    const chosen = stated === "tag" ? stated : isField || stated === "text" ? "string" : own;
    types.set(name, fixed.get(name) ?? chosen);
  }
  const layout = { times: { ...found, form }, types };
  if (target.zone === undefined) return layout;
  return { ...layout, laterLines: await findLaterLines(source, layout) };
}

async function findLaterLines(source: RowSource, layout: RowToPointMapping): Promise<Set<number>> {
  const resolver = new RepeatedHourResolver();
  for await (const rows of readable(source)) {
    for (const { document, line } of rows) {
      const point = tryOrUndefined(() => rowToPoint(document, layout, noopConversionListener));
      if (point !== undefined) resolver.add(point, line, point.isRepeated);
    }
  }
  return resolver.laterLines();
}

/**
 * Reports the rows that lose values, and returns the number of rows that merge into another row's
 * point. Throws if a field was evidently meant to be a tag, because that cannot be changed after
 * the import. Rows stored by an interrupted run are not counted.
 */
export async function checkPointOverwrites(
  job: SeriesImportContext,
  layout: RowToPointMapping,
  rules: MeasurementWriteValidator,
): Promise<number> {
  const { link, source, target, tally } = job;
  const isResumed = tally.checkpoint.markOf(ROW_IMPORT_CHECKPOINT_KEY) !== undefined;
  const candidates = [...layout.types]
    .filter(([name, type]) => type !== "tag" && !target.types.has(name))
    // A number with a unit can be a label, such as the band 2.4 GHz.
    .filter(([name, type]) => type !== "float" || source.columns.get(name)?.unit !== undefined)
    .map(([name]) => name);
  const overwrites = new PointOverwriteDetector(isResumed ? [] : candidates);
  const measurementRef = { ...target, policy: rules.policy };
  try {
    const span = new PointTimeRange();
    const part = new ItemCountCheckpoint(tally.checkpoint, ROW_IMPORT_CHECKPOINT_KEY);
    for await (const rows of readable(source)) {
      for (const { document, line } of rows) {
        const point = part.skips() ? undefined : pointIfValid({ document, line }, layout, rules);
        if (point === undefined) continue;
        const { tags, time, fields } = point;
        overwrites.add(
          { tags: comparableSeriesKey(tags), time, fields: normalizeFieldsForComparison(fields) },
          line,
        );
        span.add(time);
      }
    }
    if (rules.isStored && span.rows > 0)
      await loadPointsForOverwriteCheck({ link, tally, place: measurementRef, span }, overwrites);
    const found = overwrites.examine("--types column=tag keeps such points apart");
    if (found.tags.length > 0) {
      const columns = [...source.columns.values()];
      const columnOf = (name: string) => columns.find((each) => each.wordField === name)?.name;
      const tags = new Set(found.tags.map((name) => columnOf(name) ?? name));
      throw missingTags(found.lost, [...tags], layout);
    }
    const joined = found.merged - found.lost;
    const what = `${pluralize(joined, "rows")} ${joined === 1 ? "is" : "are"}`;
    if (joined > 0) tally.note(`${what} merged with rows of the same time and tags`);
    found.report(tally);
    return found.merged;
  } finally {
    overwrites.close();
  }
}

/** Returns undefined for an invalid row, which is reported later when the points are written. */
function pointIfValid(
  { document, line }: SourceRow,
  layout: RowToPointMapping,
  rules: MeasurementWriteValidator,
): Point | undefined {
  try {
    const point = rowToPoint(document, mappingForLine(layout, line), noopConversionListener);
    return rules.refusal(toEpochSeconds(point.time), point.fields) === undefined
      ? point
      : undefined;
  } catch {
    return undefined;
  }
}

function missingTags(
  lost: number,
  tags: readonly string[],
  { types }: RowToPointMapping,
): CronosError {
  const asTags = tags.map((name) => `${name}=tag`).join(",");
  const asFields = tags.map((name) => `${name}=${types.get(name)?.replace("string", "text")}`);
  const quoted = (flag: string): string => (/^[\w=,]+$/.test(flag) ? flag : `'${flag}'`);
  return usageError(
    `${pluralize(lost, "rows")} would be overwritten by rows with the same time and tags, so ` +
      `nothing is written. Use --types ${quoted(asTags)} to keep them apart, or ` +
      `--types ${quoted(asFields.join(","))} to keep only the last row of each time`,
  );
}

function usageError(text: string): CronosError {
  return new CronosError("INVALID_ARGUMENT", text);
}
