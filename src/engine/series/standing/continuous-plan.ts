/**
 * The plan of a continuous query, from its statement: when it runs, what it reads and what a run
 * does.
 */
import { maxOf, minOf } from "../../../base/bigints.ts";
import type { CreateContinuousQuery, SelectStatement } from "../../../influxql/ast.ts";
import { parseQuery } from "../../../influxql/parse.ts";
import { periodOf, seamsOf } from "../../../influxql/seams.ts";
import { selectAll } from "../../../influxql/select-all.ts";
import { compileInterval } from "../../../influxql/select/compile/compile-interval.ts";
import { QueryError } from "../../../influxql/select/compile/query-error.ts";
import { isUniform, longestNs, windowOf } from "../../../influxql/select/compile/windows.ts";
import type { TimeInterval } from "../../../influxql/select/compile/windows.ts";
import type { Catalog } from "../../../models/series/catalog/catalog.ts";
import { DAY_NS, TIME_MIN } from "../../../models/series/catalog/series-time.ts";
import type { Removal } from "../../../models/series/points/removal-note.ts";
import type { ContinuousIntervals, TimeSpan } from "./continuous-schedule.ts";
import { comesBack } from "./copy-circles.ts";
import { runGroups } from "./continuous-run.ts";
import type { ContinuousParts } from "./continuous-parts.ts";
import type { LateReads } from "./late-groups.ts";
import { rejectionOf } from "./rejection.ts";
import type { Rejection } from "./rejection.ts";
import { fieldsRead } from "./statement-fields.ts";
import { windowsBefore } from "./windows-before.ts";
import { keptFrom, measurementsIn, statementReads } from "../results/statement-places.ts";
import type { Reads, StatementPlace } from "../results/statement-places.ts";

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
   * Computes the whole part of a span, and the groups that depend on it, and writes the result
   * durably; resolves with what could not be written.
   */
  readonly run: (span: TimeSpan, state: RunState) => Promise<Rejection | undefined>;
}

export interface RunState {
  /** Groups before it were computed already: they may change, and lose their results. */
  readonly known: bigint;
  /** Points of its sources that were taken back. */
  readonly removals: readonly Removal[];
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
  let isCircle: boolean | undefined;
  const comesBackToIt = (): boolean => (isCircle ??= comesBack(select, parts.queries()));
  /** The start of the first group that may be written. */
  const firstWhole = (known: bigint): bigint => {
    const kept = keptFrom(select, place, { catalog: parts.catalog, now: parts.now() });
    return minOf(firstWithout(select, interval, kept), known);
  };
  const run: ContinuousPlan["run"] = async (wanted, { known, removals }) => {
    const span = groupsOver(interval, wanted, parts.now());
    if (span === undefined) return undefined;
    const first = firstWhole(known);
    const from = first === TIME_MIN ? first : windowOf(interval, first - 1n).end;
    const open = { from, to: maxOf(span.to, windowOf(interval, known).start) };
    // What comes back to it is computed when the schedule says, and no more.
    const request = comesBackToIt()
      ? { span, open: { from: maxOf(from, span.from), to: span.to }, known: TIME_MIN, removals }
      : { span, open, known, removals };
    const message = await runGroups(select, request, { place, interval, parts });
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
    wholePart: (span, known) => wholePart(interval, span, firstWhole(known)),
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
  {
    catalog,
    comesBackToIt,
  }: {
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
    const start = batch.fieldStart[row] as number;
    const end = batch.fieldStart[row + 1] as number;
    // A removed point, which may have had any field.
    if (start === end) return true;
    for (let at = start; at < end; at++) {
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
function groupsOver(interval: TimeInterval, span: TimeSpan, now: bigint): TimeSpan | undefined {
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

/** From when on groups need no point before `time`, if every window has points. */
function firstWithout(select: SelectStatement, interval: TimeInterval, time: bigint): bigint {
  if (time === TIME_MIN) return time;
  const count = windowsBefore(select);
  const whole = windowOf(interval, time - 1n).end;
  const first = windowOf(interval, whole + count * longestNs(interval)).start;
  if (seamsOf(select)?.isEndless !== true) return first;
  return windowOf(periodOf(interval), first - 1n).end;
}

/** The time of the oldest point of the sources; now, if there is none. */
export async function firstTime(
  select: SelectStatement,
  place: StatementPlace,
  parts: ContinuousParts,
): Promise<bigint> {
  const oldest = { ...selectAll(measurementsIn(select.sources)), dimensions: [], limit: 1 };
  let first = parts.now();
  for await (const { rows } of parts.runner.stored(oldest, place)) {
    for (const [time] of rows) if (typeof time === "bigint" && time < first) first = time;
  }
  return first;
}
