/**
 * The plan of a continuous query, from its statement: when it runs, what it reads and what a run
 * does.
 */
import type { CreateContinuousQuery, SelectStatement } from "../../../influxql/ast.ts";
import type { SeriesChunk } from "../../../influxql/result.ts";
import { parseQuery } from "../../../influxql/parse.ts";
import { compileInterval } from "../../../influxql/select/compile/compile-interval.ts";
import { QueryError } from "../../../influxql/select/compile/query-error.ts";
import { isUniform, windowOf } from "../../../influxql/select/compile/windows.ts";
import type { TimeInterval } from "../../../influxql/select/compile/windows.ts";
import type { Catalog } from "../../../models/series/catalog/catalog.ts";
import { TIME_MIN } from "../../../models/series/catalog/series-time.ts";
import type { ContinuousIntervals, TimeSpan } from "./continuous-schedule.ts";
import { comesBack } from "./copy-circles.ts";
import { groupWriter } from "./group-writer.ts";
import type { ContinuousParts } from "./continuous-parts.ts";
import type { LateReads } from "./late-groups.ts";
import { rejectionOf } from "./rejection.ts";
import type { Rejection } from "./rejection.ts";
import { fieldsRead } from "./statement-fields.ts";
import { windowsBefore } from "./windows-before.ts";
import { writeInto } from "../results/into.ts";
import { withinSpan } from "./statement-span.ts";
import { keptFrom, measurementsIn, statementReads } from "../results/statement-places.ts";
import type { Reads, StatementPlace } from "../results/statement-places.ts";

const DAY_NS = 86_400_000_000_000n;
/** At most. */
const DAYS_OF_MONTH = 31n;

/** A query as it is run. */
export interface ContinuousPlan extends LateReads {
  /** Where its first run begins if it is to compute what is past, ns. */
  readonly firstPast: () => Promise<bigint | undefined>;
  /**
   * The span without groups that keep their result: those before `known` have one, and it must not
   * be computed again from the rest of their points when retention removed some.
   */
  readonly wholePart: (span: TimeSpan, known: bigint) => TimeSpan | undefined;
  /**
   * Computes a span and writes the result durably; resolves with what could not be written. Groups
   * that were computed before may have results that they no longer have.
   */
  readonly run: (span: TimeSpan, isAgain: boolean) => Promise<Rejection | undefined>;
}

/** Reads the statement of a row. Throws if it cannot be run as things are. */
export function continuousPlan(text: string, parts: ContinuousParts): ContinuousPlan {
  const [statement] = parseQuery(text);
  if (statement?.kind !== "create continuous query") {
    throw new QueryError("row of a continuous query has no such statement");
  }
  const { select, backfill } = statement;
  const place = { database: statement.database, policy: "" };
  const interval = intervalOf(select, parts.now());
  const before = windowsBefore(select);
  const rowsOf = (groups: TimeSpan): AsyncIterable<SeriesChunk> => {
    // The executor reads one window before the span by itself.
    const from = before > 1n ? windowsBack(interval, groups.from, before - 1n) : groups.from;
    const rows = parts.select(withinSpan(select, { from, to: groups.to }), place);
    return from < groups.from ? rowsFrom(rows, groups.from) : rows;
  };
  let isCircle: boolean | undefined;
  const comesBackToIt = (): boolean => (isCircle ??= comesBack(select, parts.queries()));
  const write = groupWriter(select, { place, interval, rowsOf, parts });
  const run: ContinuousPlan["run"] = async (span, isAgain) => {
    const groups = groupsOver(interval, span, parts.now());
    const message = groups && (await write(groups, isAgain && !comesBackToIt()));
    if (message === undefined) return undefined;
    const rejection = rejectionOf(message, select.into);
    return { ...rejection, canPass: rejection.canPass && !comesBackToIt() };
  };
  const firstPast = async (): Promise<bigint | undefined> => {
    if (backfill === "all") return firstTime(select, place, parts);
    return backfill === undefined ? undefined : parts.now() - backfill;
  };
  return {
    intervals: continuousIntervals(statement, interval),
    readsPoint: pointReads(select, place, { catalog: parts.catalog, comesBackToIt }),
    groupsAfter: interval.months > 0 ? before * DAYS_OF_MONTH * BigInt(interval.months) : before,
    wholePart: (span, known) => {
      const kept = keptFrom(select, place, { catalog: parts.catalog, now: parts.now() });
      const first = windowsOn(interval, kept, before);
      return wholePart(interval, span, first < known ? first : known);
    },
    firstPast,
    run,
  };
}

/** The windows of GROUP BY time. Throws if there are none: a run computes windows. */
export function intervalOf(select: SelectStatement, now: bigint): TimeInterval {
  const interval = compileInterval(select, now);
  if (interval !== undefined) return interval;
  throw new QueryError("a continuous query needs GROUP BY time(...)");
}

/**
 * Whether a point changes a group of the query. If what it writes comes back to it there is no
 * right result to compute again: each group is computed once, as in 1.x.
 */
function pointReads(
  select: SelectStatement,
  place: StatementPlace,
  { catalog, comesBackToIt }: {
    readonly catalog: Catalog;
    readonly comesBackToIt: () => boolean;
  },
): ContinuousPlan["readsPoint"] {
  // Not before a point is there: a plan whose policy is gone still tells when it should have run.
  let reads: Reads | undefined;
  const names = fieldsRead(select);
  return (batch, row) => {
    if (comesBackToIt()) return false;
    const measurementId = batch.measurementIds[row] as number;
    reads ??= statementReads(select, place, catalog);
    if (!reads(batch.policyId, measurementId)) return false;
    if (names === undefined) return true;
    const fields = catalog.measurementById(measurementId)?.fields ?? [];
    const end = batch.fieldStart[row + 1] as number;
    for (let at = batch.fieldStart[row] as number; at < end; at++) {
      if (names.has(fields[batch.fieldIds[at] as number]?.name ?? "")) return true;
    }
    return false;
  };
}

/** Months and days of a zone are looked at each day: a run takes those that are over. */
function continuousIntervals(
  { resampleEveryNs, resampleForNs }: CreateContinuousQuery,
  { ns, months, offsetNs }: TimeInterval,
): ContinuousIntervals {
  const interval = months > 0 ? DAY_NS : ns;
  const offset = months > 0 ? 0n : offsetNs;
  return { interval, offset, every: resampleEveryNs, for: resampleForNs };
}

/** The groups that a span stands for; undefined: none of them is over. */
function groupsOver(
  interval: TimeInterval,
  span: TimeSpan,
  now: bigint,
): TimeSpan | undefined {
  if (isUniform(interval)) return span;
  const last = windowOf(interval, span.to - 1n);
  const from = windowOf(interval, span.from).start;
  const to = last.end <= now ? last.end : last.start;
  return to > from ? { from, to } : undefined;
}

/** The groups of a span that begin at `first` or later. */
function wholePart(interval: TimeInterval, span: TimeSpan, first: bigint): TimeSpan | undefined {
  if (windowOf(interval, span.from).start >= first) return span;
  const from = windowOf(interval, first - 1n).end;
  return from < span.to ? { from, to: span.to } : undefined;
}

/** The start of the window that is so many before the one at `time`. */
function windowsBack(interval: TimeInterval, time: bigint, count: bigint): bigint {
  return windowOf(interval, time - count * longestNs(interval)).start;
}

function longestNs({ months, ns }: TimeInterval): bigint {
  return months > 0 ? BigInt(months) * DAYS_OF_MONTH * DAY_NS : ns;
}

/** Where the first group begins that needs nothing before `time`, with `count` windows before. */
function windowsOn(interval: TimeInterval, time: bigint, count: bigint): bigint {
  if (count === 0n || time === TIME_MIN) return time;
  const first = windowOf(interval, time - 1n).end;
  return windowOf(interval, first + count * longestNs(interval)).start;
}

/** Rows of windows before the first one, which only its functions needed, are left out. */
async function* rowsFrom(
  chunks: AsyncIterable<SeriesChunk>,
  from: bigint,
): AsyncGenerator<SeriesChunk> {
  for await (const chunk of chunks) {
    yield { ...chunk, rows: chunk.rows.filter(([time]) => (time as bigint) >= from) };
  }
}

/** Writes the rows of a SELECT … INTO; resolves with what could not be written. */
export async function writeRows(
  select: SelectStatement,
  rows: AsyncIterable<SeriesChunk>,
  parts: Pick<ContinuousParts, "write">,
): Promise<string | undefined> {
  const { message } = await writeInto(rows, select, parts.write);
  return message === undefined ? undefined : rejectionOf(message, select.into).message;
}

/** The time of the oldest point of the sources; now, if there is none. */
export async function firstTime(
  select: SelectStatement,
  place: StatementPlace,
  parts: ContinuousParts,
): Promise<bigint> {
  const oldest: SelectStatement = {
    ...select,
    fields: [{ expression: { kind: "wildcard", type: undefined }, alias: "" }],
    into: undefined,
    sources: measurementsIn(select.sources),
    condition: undefined,
    dimensions: [],
    having: undefined,
    fill: undefined,
    orderBy: [],
    limit: 1,
    offset: 0,
    slimit: 0,
    soffset: 0,
  };
  let first = parts.now();
  for await (const { rows } of parts.select(oldest, place)) {
    for (const [time] of rows) if (typeof time === "bigint" && time < first) first = time;
  }
  return first;
}
