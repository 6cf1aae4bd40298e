/** Implements SELECT … INTO by converting result rows to line protocol and writing them. */
import type { Expression, SelectStatement, IntoTarget } from "../../../influxql/ast.ts";
import type { GroupNameAndTags, SeriesChunk, CellValue } from "../../../influxql/result.ts";
import { histogramBinColumn } from "../../../influxql/functions/histogram.ts";
import { isTopOrBottom } from "../../../influxql/functions/function-traits.ts";
import { QueryError } from "../../../influxql/select/compile/query-error.ts";
import { someSubexpression } from "../../../influxql/walk.ts";
import { escapeTag } from "../../../models/series/index/series-tags.ts";
import type { ResultSeries } from "./query-result.ts";
import { formatLineFieldValue } from "./line-format.ts";
import { formatSeriesKey } from "../../../models/series/lines/series-key.ts";

/** Writes line protocol. If points are rejected, resolves with InfluxDB 1.x's error message. */
export type LineProtocolWriter = (request: {
  readonly database: string;
  readonly policy: string;
  readonly lines: Uint8Array;
}) => Promise<{ readonly message?: string | undefined }>;

/** The size of one write. Lines of many series are batched, because each write is a commit. */
const BULK_CHARACTERS = 512 * 1024;

/**
 * Writes the rows of a SELECT … INTO. When they are durable, resolves with their number and the
 * first rejection message, if any.
 */
export async function writeSelectInto(
  chunks: AsyncIterable<SeriesChunk>,
  { into, fields }: Pick<SelectStatement, "into" | "fields">,
  write: LineProtocolWriter,
): Promise<{ readonly count: number; readonly message: string | undefined }> {
  if (into === undefined) throw new QueryError("a continuous query needs INTO");
  const { database, policy } = into;
  const tagColumns = columnsWrittenAsTags({ fields });
  let count = 0;
  let message: string | undefined;
  let lines: string[] = [];
  let length = 0;
  const flush = async (): Promise<void> => {
    const bytes = Buffer.from(lines.join("\n"));
    count += lines.length;
    lines = [];
    length = 0;
    const report = await write({ database, policy, lines: bytes });
    message ??= report.message;
  };
  for await (const chunk of chunks) {
    for (const line of chunkToIntoLineProtocol(chunk, into, tagColumns)) {
      lines.push(line);
      length += line.length;
      if (length >= BULK_CHARACTERS) await flush();
    }
  }
  if (lines.length > 0) await flush();
  return { count, message };
}

/** Converts the rows of a chunk to lines. Rows without any value are skipped. */
export function chunkToIntoLineProtocol(
  chunk: SeriesChunk,
  target: IntoTarget,
  tagColumns: ReadonlySet<string>,
): string[] {
  const name = targetMeasurementName(chunk, target);
  const head = formatSeriesKey(name, chunk.tags);
  const lines: string[] = [];
  for (const row of chunk.rows) {
    const fields: string[] = [];
    for (const [at, column] of chunk.columns.entries()) {
      const value = row[at] ?? null;
      if (at === 0 || value === null || tagColumns.has(column)) continue;
      fields.push(`${escapeTag(column)}=${formatLineFieldValue(value, chunk.types[at])}`);
    }
    const hasOwnTags = tagColumns.size > 0;
    const series = hasOwnTags
      ? formatSeriesKey(name, targetTagsOfRow(chunk, row, tagColumns))
      : head;
    if (fields.length > 0) lines.push(`${series} ${fields.join(",")} ${row[0]}`);
  }
  return lines;
}

/** Returns the tags of the point that chunkToIntoLineProtocol() writes for a row. */
export function targetTagsOfRow(
  chunk: SeriesChunk,
  row: readonly CellValue[],
  tagColumns: ReadonlySet<string>,
): SeriesChunk["tags"] {
  const own = chunk.columns.flatMap((column, at) => {
    const isTag = tagColumns.has(column) && becomesTag(chunk, at);
    return isTag ? [[column, String(row[at] ?? "")] as const] : [];
  });
  return [...chunk.tags, ...own];
}

/** As in InfluxDB 1.x, a field that is passed to top() instead of a tag is not written. */
function becomesTag({ columns, types }: SeriesChunk, at: number): boolean {
  return types[at] === "tag" || columns[at] === histogramBinColumn;
}

/** Returns the name of the measurement that a group's rows are written to. */
export function targetMeasurementName(
  { name, tags }: GroupNameAndTags,
  target: IntoTarget,
): string {
  const { splitBy } = target;
  if (target.isSameName) return name;
  if (splitBy === undefined) return target.name;
  const tag = tags.find(([key]) => key === splitBy);
  if (tag === undefined) {
    throw new QueryError(`INTO ${target.name}.[${splitBy}] needs GROUP BY ${splitBy}`);
  }
  return tag[1] === "" ? target.name : `${target.name}.${tag[1]}`;
}

/**
 * Returns the columns that become tags: the tag arguments of top() and bottom(), and the bins of
 * histogram(). Bins share a timestamp, so they would otherwise overwrite each other.
 */
export function columnsWrittenAsTags({
  fields,
}: Pick<SelectStatement, "fields">): ReadonlySet<string> {
  const names = fields.flatMap(({ expression }) => {
    if (someSubexpression(expression, isHistogram)) return [histogramBinColumn];
    if (expression.kind !== "call" || !isTopOrBottom(expression)) return [];
    return expression.args.slice(1, -1).flatMap((arg) => {
      return arg.kind === "reference" ? [arg.name] : [];
    });
  });
  return new Set(names);
}

function isHistogram(expression: Expression): boolean {
  return expression.kind === "call" && expression.name === "histogram";
}

/** Returns the result of SELECT … INTO: a table with the number of points written. */
export function selectIntoResult(count: number): ResultSeries {
  return {
    name: "result",
    tags: [],
    columns: ["time", "written"],
    types: ["time", "integer"],
    rows: [[0n, count]],
    isPartial: false,
  };
}
