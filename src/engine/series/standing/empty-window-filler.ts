/**
 * Implements fill() in streams. Every window gets a row for each group that had points recently,
 * even if nothing was written, so that a host that stops reporting is noticed.
 *
 *   a window ends ──▶ groups with points ────▶ SELECT over the window
 *                 ──▶ groups without points ─▶ SELECT from the group's last window with points
 *
 * The fill row is the same for all windows until the group has points again, so it is computed
 * once. With fill(linear) the row is empty, and the interpolated windows are sent when points
 * return.
 *
 * HAVING is applied last, so a group whose row it removes still counts as having points.
 */
import { CronosError } from "../../../base/errors.ts";
import type { Expression, SelectStatement } from "../../../influxql/ast.ts";
import type { SeriesChunk } from "../../../influxql/result.ts";
import type { SelectPlan } from "../../../influxql/select/plan/plan.ts";
import { compileHaving } from "../../../influxql/select/run/having-sort-limit-stage.ts";
import { HOUR_NS_BIGINT } from "../../../models/series/catalog/series-time.ts";
import type { TimeSpan } from "./continuous-schedule.ts";

/** The maximum number of groups in one stream with fill(). */
export const FILLED_GROUPS_MAX = 100_000;
/**
 * A group is filled for this many hours after its last point, or this many windows if a window is
 * longer than an hour.
 */
const KEPT_UNITS = 24n;

interface KnownGroup {
  /**
   * The start of the last window in which the group had points. It may be earlier for groups that
   * begin() found.
   */
  seen: bigint;
  /** The row to send for windows in which the group has no points. */
  filler: SeriesChunk | undefined;
}

export interface EmptyWindowFillerOptions {
  readonly isLinear: boolean;
  /**
   * Runs the statement over a time span without dropping any rows. See
   * withoutHavingLimitAndOrder().
   */
  readonly select: (span: TimeSpan) => AsyncIterable<SeriesChunk>;
  /** Counts the points of each group in intervals of length `partNs`. */
  readonly count: (span: TimeSpan, partNs: bigint) => AsyncIterable<SeriesChunk>;
  /** Returns the statement's plan. It is set only if the statement has HAVING. */
  readonly plan?: () => Promise<SelectPlan>;
}

export class EmptyWindowFiller {
  readonly #options: EmptyWindowFillerOptions;
  readonly #groups = new Map<string, KnownGroup>();
  #unitNs = HOUR_NS_BIGINT;

  constructor(options: EmptyWindowFillerOptions) {
    this.#options = options;
  }

  /**
   * Finds the groups that had points before a window. Call it for the stream's first window and
   * after each gap.
   */
  async begin({ from, to }: TimeSpan): Promise<void> {
    const length = to - from;
    this.#unitNs = length > HOUR_NS_BIGINT ? length : HOUR_NS_BIGINT;
    const before = { from: from - KEPT_UNITS * this.#unitNs, to: from };
    for await (const chunk of this.#options.count(before, this.#unitNs)) {
      const last = chunk.rows.at(-1)?.[0];
      if (typeof last === "bigint") this.#recordPointTime(chunk, last);
    }
  }

  /**
   * Records the groups of a window that is sent again because of late points, and passes its rows
   * on.
   */
  rowsOfLateWindow(
    window: TimeSpan,
    chunks: AsyncIterable<SeriesChunk>,
  ): AsyncIterable<SeriesChunk> {
    return this.#meetingHaving(this.#recordGroups(window, chunks));
  }

  /**
   * Returns all rows of a window: the given `chunks`, and fill rows for the groups without points.
   */
  rowsOf(window: TimeSpan, chunks: AsyncIterable<SeriesChunk>): AsyncIterable<SeriesChunk> {
    return this.#meetingHaving(this.#rowsOf(window, chunks));
  }

  #meetingHaving(chunks: AsyncIterable<SeriesChunk>): AsyncIterable<SeriesChunk> {
    const { plan } = this.#options;
    return plan === undefined ? chunks : meetingHaving(chunks, plan);
  }

  async *#recordGroups(
    window: TimeSpan,
    chunks: AsyncIterable<SeriesChunk>,
  ): AsyncGenerator<SeriesChunk, undefined> {
    for await (const chunk of chunks) {
      this.#recordPointTime(chunk, window.from);
      yield chunk;
    }
    return undefined;
  }

  async *#rowsOf(
    window: TimeSpan,
    chunks: AsyncIterable<SeriesChunk>,
  ): AsyncGenerator<SeriesChunk, undefined> {
    const here = new Set<string>();
    const back = new Map<string, bigint>();
    for await (const chunk of chunks) {
      const key = keyOf(chunk);
      const group = this.#groupOf(chunk);
      if (group.filler !== undefined && !here.has(key)) back.set(key, group.seen);
      here.add(key);
      group.seen = window.from;
      group.filler = undefined;
      yield chunk;
    }
    if (this.#options.isLinear && back.size > 0) yield* this.#interpolatedRows(back, window);
    await this.#computeFillRows(here, window);
    for (const [key, { filler, seen }] of this.#groups) {
      if (window.from - seen > KEPT_UNITS * this.#unitNs) this.#groups.delete(key);
      else if (filler !== undefined && !here.has(key)) {
        const [row = []] = filler.rows;
        yield { ...filler, rows: [[window.from, ...row.slice(1)]] };
      }
    }
    return undefined;
  }

  /** Records that a group had points at `time`, unless a later time is already known. */
  #recordPointTime(chunk: SeriesChunk, time: bigint): void {
    const group = this.#groupOf(chunk);
    if (time < group.seen) return;
    group.seen = time;
    // Discard the group's cached fill row, except with fill(linear): there the row is always empty,
    // and it signals that interpolated windows are still to be sent.
    if (!this.#options.isLinear) group.filler = undefined;
  }

  #groupOf(chunk: SeriesChunk): KnownGroup {
    const key = keyOf(chunk);
    let group = this.#groups.get(key);
    if (group !== undefined) return group;
    if (this.#groups.size >= FILLED_GROUPS_MAX) {
      const text = `A stream with fill() must have at most ${FILLED_GROUPS_MAX} groups`;
      throw new CronosError("TOO_LARGE", text);
    }
    this.#groups.set(key, (group = { seen: 0n, filler: undefined }));
    return group;
  }

  /**
   * Computes the fill rows of groups that have just become empty. Most had points in the previous
   * window, so they share one query.
   */
  async #computeFillRows(here: ReadonlySet<string>, window: TimeSpan): Promise<void> {
    const starts = new Map<bigint, Set<string>>();
    for (const [key, { filler, seen }] of this.#groups) {
      if (filler !== undefined || here.has(key)) continue;
      const keys = starts.get(seen) ?? new Set();
      starts.set(seen, keys.add(key));
    }
    for (const [seen, keys] of starts) {
      // All empty windows have the same row, so the query can stop after the first.
      const most = seen + this.#unitNs + (window.to - window.from);
      const to = most < window.to ? most : window.to;
      for await (const chunk of this.#options.select({ from: seen, to })) {
        const group = keys.has(keyOf(chunk)) ? this.#groups.get(keyOf(chunk)) : undefined;
        const last = chunk.rows.at(-1);
        if (group !== undefined && last !== undefined) group.filler = { ...chunk, rows: [last] };
      }
      for (const key of keys) {
        // Forget a group whose points have been deleted meanwhile.
        if (this.#groups.get(key)?.filler === undefined) this.#groups.delete(key);
      }
    }
  }

  /**
   * Yields the interpolated rows between each returning group's previous points and this window.
   */
  async *#interpolatedRows(
    back: ReadonlyMap<string, bigint>,
    window: TimeSpan,
  ): AsyncGenerator<SeriesChunk, undefined> {
    let from = window.from;
    for (const seen of back.values()) if (seen < from) from = seen;
    for await (const chunk of this.#options.select({ from, to: window.to })) {
      const seen = back.get(keyOf(chunk));
      if (seen === undefined) continue;
      const rows = chunk.rows.filter(([time]) => {
        return typeof time === "bigint" && time > seen && time < window.from;
      });
      if (rows.length > 0) yield { ...chunk, rows };
    }
    return undefined;
  }
}

async function* meetingHaving(
  chunks: AsyncIterable<SeriesChunk>,
  makePlan: () => Promise<SelectPlan>,
): AsyncGenerator<SeriesChunk, undefined> {
  let plan: SelectPlan | undefined;
  let meets: ReturnType<typeof compileHaving>;
  for await (const chunk of chunks) {
    // Plan only once a row exists, because a wildcard has no columns without data.
    plan ??= await makePlan();
    meets ??= compileHaving(plan);
    // Match columns by name, because a fill row may date from when a wildcard had fewer columns.
    const places = plan.columns.map((name) => chunk.columns.indexOf(name));
    const rows = chunk.rows.filter((row) => meets?.(places.map((at) => row[at] ?? null)));
    if (rows.length > 0) yield { ...chunk, rows };
  }
  return undefined;
}

/**
 * Returns the statement without HAVING, LIMIT and ORDER BY, so that it has a row for every group
 * and window in time order.
 */
export function withoutHavingLimitAndOrder(statement: SelectStatement): SelectStatement {
  return { ...statement, having: undefined, limit: 0, orderBy: [] };
}

/** Returns a statement that counts the points of each group in intervals of length `partNs`. */
export function buildPointCountSelect(statement: SelectStatement, partNs: bigint): SelectStatement {
  const call = (name: string, arg: Expression): Expression => ({ kind: "call", name, args: [arg] });
  const tags = statement.dimensions.filter(({ kind }) => kind !== "call");
  return {
    ...withoutHavingLimitAndOrder(statement),
    fields: [{ expression: call("count", { kind: "wildcard", type: undefined }), alias: "" }],
    dimensions: [call("time", { kind: "duration", ns: partNs, months: 0 }), ...tags],
    fill: { mode: "none" },
    offset: 0,
  };
}

function keyOf({ name, tags }: SeriesChunk): string {
  return JSON.stringify([name, tags]);
}
