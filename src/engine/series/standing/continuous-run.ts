/**
 * Performs one run of a continuous query. It computes a time span and, if results depend on
 * neighbouring windows (influxql/window-dependencies.ts), also the affected windows around it, in
 * rings:
 *
 *   … ring 2 │ ring 1 │ span │ ring 1 │ ring 2 …
 *
 * Each ring is longer than the previous one, and is computed only for the groups whose changes
 * reach it. So one host that returns after an hour does not cause that hour to be recomputed for
 * all hosts.
 */
import { maxBigInt, minBigInt } from "../../../base/bigints.ts";
import type { SelectStatement } from "../../../influxql/ast.ts";
import type { GroupNameAndTags, SeriesChunk } from "../../../influxql/result.ts";
import {
  maxNeighborPointGapNs,
  crossWindowDependenceOf,
} from "../../../influxql/window-dependencies.ts";
import { maxWindowLengthNs, windowContaining } from "../../../influxql/select/compile/windows.ts";
import type { GroupByInterval, TimeWindow } from "../../../influxql/select/compile/windows.ts";
import type { PointRemoval } from "../../../models/series/points/point-removal-log.ts";
import type { TimeSpan } from "./continuous-schedule.ts";
import { createWindowResultWriter } from "./window-result-writer.ts";
import type { WindowResultSource, ContinuousRunDependencies } from "./window-result-writer.ts";
import { sourceFieldPredicate } from "./statement-fields.ts";
import { restrictToTimeSpan } from "./statement-span.ts";
import { withoutFieldConditions } from "./unfiltered-statements.ts";

const RING_GROWTH = 4n;
const RING_WINDOWS_MAX = 16_384n;

export interface ContinuousRunRequest {
  /** The windows whose points are new or have changed. */
  readonly span: TimeSpan;
  /**
   * The windows that may be written, because they have ended and retention has not deleted any of
   * their points.
   */
  readonly open: TimeSpan;
  /** The time before which windows may already have results. */
  readonly known: bigint;
  /** The source points that upstream continuous queries have deleted as outdated. */
  readonly removals: readonly PointRemoval[];
  /** Whether source points may have lost fields, because later points replaced them. */
  readonly readsReplacements?: boolean;
}

export interface ReadObserver {
  /** If the run has only one SELECT, this is called at its end, before the last results are written. */
  readonly onRead?: (() => void) | undefined;
}

/**
 * Computes and writes the requested windows. Resolves with an error message if the target rejected
 * points.
 */
export async function computeContinuousWindows(
  select: SelectStatement,
  request: ContinuousRunRequest,
  { place, interval, parts, onRead }: ContinuousRunDependencies & ReadObserver,
): Promise<string | undefined> {
  const { span, open, known, removals } = request;
  const write = createWindowResultWriter(select, { place, interval, parts });
  const { groups, canLose } = withoutFieldConditions(
    select,
    sourceFieldPredicate(select, { place, parts }),
  );
  const changedIn = (part: TimeSpan): Promise<GroupNameAndTags[]> => {
    return changedGroups(groups, { span: part, removals }, { place, parts });
  };
  const mayLose = canLose || removals.length > 0 || request.readsReplacements === true;
  const own = { from: maxBigInt(span.from, open.from), to: span.to };
  const seams = crossWindowDependenceOf(select);
  if (seams === undefined) {
    if (own.from >= own.to) return undefined;
    const rowsOf: WindowResultSource["rowsOf"] = (part) => {
      return parts.runner.stored(restrictToTimeSpan(select, part), place);
    };
    if (mayLose && own.from < known) return write(own, { rowsOf, ownersOf: changedIn });
    return write(own, { rowsOf: (part) => reportingEnd(rowsOf(part), onRead) });
  }
  // Ignore points in windows that are not computed yet. The runs for those windows will update this
  // span.
  const statement = restrictToTimeSpan(select, { to: open.to });
  const gapNs = maxNeighborPointGapNs(interval);
  let found: Promise<GroupNameAndTags[]> | undefined;
  const changed = (): Promise<GroupNameAndTags[]> => (found ??= changedIn(span));
  const writePart = (part: TimeSpan, wants?: Wants): Promise<string | undefined> => {
    const rowsOf: WindowResultSource["rowsOf"] = (each) => {
      return parts.runner.stored(statement, place, { wants, seamless: { ...each, gapNs } });
    };
    const ownersOf = async (): Promise<GroupNameAndTags[]> =>
      (await changed()).filter(wants ?? all);
    return write(part, { rowsOf, ownersOf: mayLose && part.from < known ? ownersOf : undefined });
  };
  let refused = own.from < own.to ? await writePart(own) : undefined;
  if (!seams.looksAhead && span.to >= open.to) return refused;
  const reach = await parts.runner.reach(statement, place, {
    seamless: { ...span, gapNs },
    groups: await changed(),
  });
  for (const ring of growingSpansAround(span, { reached: reach.spans, open, interval })) {
    const message = await writePart(ring, ({ tags }) => {
      const window = reach.of(tags);
      return window !== undefined && window.start < ring.to && window.end > ring.from;
    });
    refused ??= message;
  }
  return refused;
}

async function* reportingEnd(
  rows: AsyncIterable<SeriesChunk>,
  onEnd: (() => void) | undefined,
): AsyncIterable<SeriesChunk> {
  yield* rows;
  onEnd?.();
}

type Wants = (group: GroupNameAndTags) => boolean;

const all: Wants = () => true;

/**
 * Returns the GROUP BY groups that have points in the time span, or had points there that an
 * upstream query deleted.
 */
async function changedGroups(
  groups: SelectStatement,
  { span, removals }: Pick<ContinuousRunRequest, "span" | "removals">,
  { place, parts: { runner } }: Pick<ContinuousRunDependencies, "place" | "parts">,
): Promise<GroupNameAndTags[]> {
  const statement = restrictToTimeSpan(groups, span);
  const inSpan = removals.filter(({ time }) => time >= span.from && time < span.to);
  const found = inSpan.length === 0 ? [] : await runner.groupsOf(statement, place, inSpan);
  for await (const { name, tags } of runner.stored(statement, place)) found.push({ name, tags });
  return found;
}

interface RingLimits {
  readonly reached: readonly TimeWindow[];
  readonly open: TimeSpan;
  readonly interval: GroupByInterval;
}

/**
 * Yields spans of growing length on both sides of `span`, until they cover the affected windows
 * that may be written.
 */
function* growingSpansAround(
  span: TimeSpan,
  { reached, open, interval }: RingLimits,
): Iterable<TimeSpan> {
  let { from: first, to: last } = span;
  for (const { start, end } of reached) {
    first = minBigInt(first, start);
    last = maxBigInt(last, end);
  }
  first = maxBigInt(first, open.from);
  last = minBigInt(last, open.to);
  let { from } = span;
  let to = maxBigInt(span.to, open.from);
  for (let count = 1n; from > first || to < last;) {
    const length = count * maxWindowLengthNs(interval);
    const earlier = {
      from: windowContaining(interval, maxBigInt(from - length, first)).start,
      to: from,
    };
    const later = {
      from: to,
      to: windowContaining(interval, minBigInt(to + length, last) - 1n).end,
    };
    if (from > first) yield earlier;
    if (to < last) yield later;
    from = earlier.from;
    to = later.to;
    count = minBigInt(count * RING_GROWTH, RING_WINDOWS_MAX);
  }
}
