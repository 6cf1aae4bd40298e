/**
 * Turns the statement of a continuous query into a plan: its schedule, the points that it reads,
 * and the function that computes its windows.
 */
import { maxBigInt, minBigInt } from "../../../base/bigints.ts";
import type { CreateContinuousQuery, SelectStatement, Statement } from "../../../influxql/ast.ts";
import {
  cumulativeResetPeriod,
  crossWindowDependenceOf,
} from "../../../influxql/window-dependencies.ts";
import { buildSelectAll } from "../../../influxql/select-all.ts";
import { compileGroupByInterval } from "../../../influxql/select/compile/compile-interval.ts";
import { QueryError } from "../../../influxql/select/compile/query-error.ts";
import {
  hasUniformWindows,
  maxWindowLengthNs,
  windowContaining,
} from "../../../influxql/select/compile/windows.ts";
import type { GroupByInterval } from "../../../influxql/select/compile/windows.ts";
import type { Catalog } from "../../../models/series/catalog/catalog.ts";
import { DAY_NS, POINT_TIME_NS_MIN } from "../../../models/series/catalog/series-time.ts";
import { REPLACEMENT_MARKER_ID } from "../../../models/series/lines/replacement-marker.ts";
import type { PointRemoval } from "../../../models/series/points/point-removal-log.ts";
import type { ContinuousQueryIntervals, TimeSpan } from "./continuous-schedule.ts";
import { isInCycle } from "./query-cycles.ts";
import { computeContinuousWindows } from "./continuous-run.ts";
import type { ReadObserver } from "./continuous-run.ts";
import { boundToTarget } from "./continuous-dependencies.ts";
import type { ContinuousQueryDependencies } from "./continuous-dependencies.ts";
import type { LatePointFilter } from "./late-windows.ts";
import { parseIntoWriteRejection } from "./rejection.ts";
import type { IntoWriteRejection } from "./rejection.ts";
import { fieldNamesReadBy } from "./statement-fields.ts";
import { lookbackWindowCount } from "./lookback-window-count.ts";
import { measurementsInSources } from "../../../influxql/measurements-in-sources.ts";
import {
  sourcesRetentionCutoff,
  createReadsMeasurementPredicate,
} from "../results/statement-sources.ts";
import type {
  ReadsMeasurementPredicate,
  DefaultDatabaseAndPolicy,
} from "../results/statement-sources.ts";

/** The executable form of a continuous query with GROUP BY time. */
export interface ContinuousQueryPlan extends LatePointFilter {
  /** Returns the start of the BACKFILL in Unix nanoseconds, or undefined if the query has none. */
  readonly firstPast: () => Promise<bigint | undefined>;
  /**
   * Returns the part of a time span that is safe to compute. It excludes windows that already have
   * results (those before `known`) and have since lost source points to retention.
   */
  readonly wholePart: (span: TimeSpan, known: bigint) => TimeSpan | undefined;
  /**
   * Computes the windows of a time span, except those that `wholePart` excludes, and the windows
   * that depend on them. Resolves when the results are durable, with the reason if the target
   * measurement rejected any.
   */
  readonly run: (
    span: TimeSpan,
    state: ContinuousRunState,
  ) => Promise<IntoWriteRejection | undefined>;
}

export interface ContinuousRunState extends ReadObserver {
  /**
   * The time before which windows were already computed. Their results may have to be replaced or
   * retracted.
   */
  readonly known: bigint;
  /** The source points that upstream continuous queries have deleted as outdated. */
  readonly removals: readonly PointRemoval[];
  /** Whether source points may have lost fields, because later points replaced them. */
  readonly readsReplacements?: boolean;
}

/**
 * Plans a stored CREATE CONTINUOUS QUERY statement, or throws if it is invalid. The plan stays valid
 * when the catalog or other queries change.
 */
export function planContinuousQuery(
  statement: Statement | undefined,
  deps: ContinuousQueryDependencies,
): ContinuousQueryPlan {
  if (statement?.kind !== "create continuous query") {
    throw new QueryError("row of a continuous query has no such statement");
  }
  const { select, backfill } = statement;
  const defaults = { database: statement.database, policy: "" };
  const interval = requireGroupByInterval(select, deps.now());
  const comesBackToIt = (): boolean => isInCycle(select, deps.queries());
  /** Returns the start of the first window that may be written. */
  const firstWhole = (known: bigint): bigint => {
    const kept = sourcesRetentionCutoff(select, defaults, {
      catalog: deps.catalog,
      now: deps.now(),
    });
    return minBigInt(firstCompleteWindowStart(select, interval, kept), known);
  };
  const run: ContinuousQueryPlan["run"] = async (
    wanted,
    { known, removals, readsReplacements = false, onRead },
  ) => {
    const span = alignToQueryWindows(interval, wanted, deps.now());
    if (span === undefined) return undefined;
    const first = firstWhole(known);
    const from = first === POINT_TIME_NS_MIN ? first : windowContaining(interval, first - 1n).end;
    const open = { from, to: maxBigInt(span.to, windowContaining(interval, known).start) };
    // A query that reads its own results computes only the scheduled span, so that it cannot
    // trigger itself.
    const request = comesBackToIt()
      ? {
          span,
          open: { from: maxBigInt(from, span.from), to: span.to },
          known: POINT_TIME_NS_MIN,
          removals,
        }
      : { span, open, known, removals, readsReplacements };
    const message = await computeContinuousWindows(select, request, {
      place: defaults,
      interval,
      parts: boundToTarget(deps, select),
      onRead,
    });
    if (message === undefined) return undefined;
    const rejection = parseIntoWriteRejection(message, select.into);
    return { ...rejection, canPass: rejection.canPass && !comesBackToIt() };
  };
  const firstPast = async (): Promise<bigint | undefined> => {
    if (backfill === "all") return oldestSourceTime(select, defaults, deps);
    return backfill === undefined ? undefined : deps.now() - backfill;
  };
  return {
    intervals: continuousIntervals(statement, interval),
    readsPoint: createPointPredicate(select, defaults, { catalog: deps.catalog, comesBackToIt }),
    wholePart: (span, known) => windowsStartingFrom(interval, span, firstWhole(known)),
    firstPast,
    run,
  };
}

/** Returns the interval of GROUP BY time. Throws if the statement has none. */
export function requireGroupByInterval(select: SelectStatement, now: bigint): GroupByInterval {
  const interval = compileGroupByInterval(select, now);
  if (interval !== undefined) return interval;
  throw new QueryError("a continuous query needs GROUP BY time(...)");
}

/**
 * Returns a predicate for the points that affect the query's results. If the query reads its own
 * results, recomputing would never converge, so late points are ignored as in InfluxDB 1.x.
 */
function createPointPredicate(
  select: SelectStatement,
  defaults: DefaultDatabaseAndPolicy,
  {
    catalog,
    comesBackToIt,
  }: {
    readonly catalog: Catalog;
    readonly comesBackToIt: () => boolean;
  },
): ContinuousQueryPlan["readsPoint"] {
  // Resolve the sources lazily, so that a query whose policy was dropped still has a schedule.
  let reads: ReadsMeasurementPredicate | undefined;
  const names = fieldNamesReadBy(select);
  return (batch, row) => {
    if (comesBackToIt()) return false;
    const measurementId = batch.measurementIds[row] as number;
    reads ??= createReadsMeasurementPredicate(select, defaults, catalog);
    if (!reads(batch.policyId, measurementId)) return false;
    if (names === undefined) return true;
    const fields = catalog.measurementById(measurementId)?.fields ?? [];
    const start = batch.fieldStart[row] as number;
    const end = batch.fieldStart[row + 1] as number;
    // Treat a row without fields as a match: it stands for a deleted point, which may have had any
    // field.
    if (start === end) return true;
    for (let at = start; at < end; at++) {
      const id = batch.fieldIds[at] as number;
      // The point that a row replaces may also have had any field.
      if (id === REPLACEMENT_MARKER_ID || names.has(fields[id]?.name ?? "")) return true;
    }
    return false;
  };
}

/**
 * Returns a query's schedule. Calendar months are scheduled daily, and each run computes the
 * windows that have ended.
 */
function continuousIntervals(
  { resampleEveryNs, resampleForNs }: CreateContinuousQuery,
  { ns, months, offsetNs }: GroupByInterval,
): ContinuousQueryIntervals {
  const interval = months > 0 ? DAY_NS : ns;
  const offset = months > 0 ? 0n : offsetNs;
  return { interval, offset, every: resampleEveryNs, for: resampleForNs };
}

/**
 * Aligns the time span of a scheduled run to the query's windows. Returns undefined if none of them
 * has ended.
 */
function alignToQueryWindows(
  interval: GroupByInterval,
  span: TimeSpan,
  now: bigint,
): TimeSpan | undefined {
  if (hasUniformWindows(interval)) return span;
  const last = windowContaining(interval, span.to - 1n);
  const from = windowContaining(interval, span.from).start;
  const to = last.end <= now ? last.end : last.start;
  return to > from ? { from, to } : undefined;
}

/** Returns the windows of a time span that begin at `first` or later. */
function windowsStartingFrom(
  interval: GroupByInterval,
  span: TimeSpan,
  first: bigint,
): TimeSpan | undefined {
  if (windowContaining(interval, span.from).start >= first) return span;
  const from = windowContaining(interval, first - 1n).end;
  return from < span.to ? { from, to: span.to } : undefined;
}

/**
 * Returns the start of the first window that needs no point before `time`, assuming that every
 * window has points.
 */
function firstCompleteWindowStart(
  select: SelectStatement,
  interval: GroupByInterval,
  time: bigint,
): bigint {
  if (time === POINT_TIME_NS_MIN) return time;
  const count = lookbackWindowCount(select);
  const whole = windowContaining(interval, time - 1n).end;
  const first = windowContaining(interval, whole + count * maxWindowLengthNs(interval)).start;
  if (crossWindowDependenceOf(select)?.isEndless !== true) return first;
  return windowContaining(cumulativeResetPeriod(interval), first - 1n).end;
}

/** Returns the time of the oldest point in the sources, or the current time if there is none. */
export async function oldestSourceTime(
  select: SelectStatement,
  defaults: DefaultDatabaseAndPolicy,
  deps: ContinuousQueryDependencies,
): Promise<bigint> {
  const oldest = {
    ...buildSelectAll(measurementsInSources(select.sources)),
    dimensions: [],
    limit: 1,
  };
  let first = deps.now();
  for await (const { rows } of deps.runner.stored(oldest, defaults)) {
    for (const [time] of rows) if (typeof time === "bigint" && time < first) first = time;
  }
  return first;
}
