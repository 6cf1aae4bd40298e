/**
 * fill() in a stream: a window has a row for every group that had points lately, also when nothing
 * was written. So a host that no longer sends anything is seen.
 *
 *   a window ends ──▶ SELECT over it ──▶ rows of groups that have points
 *                 ──▶ groups without ──▶ the row that the same SELECT gives when it begins with the
 *                                        last window that they had points in
 *
 * That row is the same for all windows until the group has points again, so it is computed once.
 * With fill(linear) it is empty, and the windows between are given when there are points again.
 *
 * HAVING is applied last: a group whose row it leaves out has points all the same.
 */
import { CronosError } from "../../../base/errors.ts";
import type { Expression, SelectStatement } from "../../../influxql/ast.ts";
import type { SeriesChunk } from "../../../influxql/result.ts";
import type { SelectPlan } from "../../../influxql/select/plan/plan.ts";
import { havingTest } from "../../../influxql/select/run/row-filter.ts";
import { HOUR_NS_BIG } from "../../../models/series/catalog/series-time.ts";
import type { TimeSpan } from "./continuous-schedule.ts";

/** Groups of one stream. */
export const GROUPS_MAX = 100_000;
/** A group is filled for so many hours after its last point, or windows if those are longer. */
const KEPT_UNITS = 24n;

interface KnownGroup {
  /** Start of the last window, or of an earlier one, from which on it had no points. */
  seen: bigint;
  /** What it has in windows without points. */
  filler: SeriesChunk | undefined;
}

export interface FilledOptions {
  readonly isLinear: boolean;
  /** Runs the statement over a span, with all its rows: see allRowsOf(). */
  readonly select: (span: TimeSpan) => AsyncIterable<SeriesChunk>;
  /** Counts the points of each group, in parts of the span that are so long. */
  readonly count: (span: TimeSpan, partNs: bigint) => AsyncIterable<SeriesChunk>;
  /** Of a statement with HAVING. */
  readonly plan?: () => SelectPlan;
}

export class FilledWindows {
  readonly #options: FilledOptions;
  readonly #groups = new Map<string, KnownGroup>();
  #unitNs = HOUR_NS_BIG;

  constructor(options: FilledOptions) {
    this.#options = options;
  }

  /** Finds the groups that had points before a window: the first one, or one after a gap. */
  async begin({ from, to }: TimeSpan): Promise<void> {
    const length = to - from;
    this.#unitNs = length > HOUR_NS_BIG ? length : HOUR_NS_BIG;
    const before = { from: from - KEPT_UNITS * this.#unitNs, to: from };
    for await (const chunk of this.#options.count(before, this.#unitNs)) {
      const last = chunk.rows.at(-1)?.[0];
      if (typeof last === "bigint") this.#see(chunk, last);
    }
  }

  /** Notes the groups of a window that is given again, since points came late. */
  noted(window: TimeSpan, chunks: AsyncIterable<SeriesChunk>): AsyncIterable<SeriesChunk> {
    return this.#meetingHaving(this.#noted(window, chunks));
  }

  /** The rows of a window; `chunks` are those of groups that have points in it. */
  rowsOf(window: TimeSpan, chunks: AsyncIterable<SeriesChunk>): AsyncIterable<SeriesChunk> {
    return this.#meetingHaving(this.#rowsOf(window, chunks));
  }

  #meetingHaving(chunks: AsyncIterable<SeriesChunk>): AsyncIterable<SeriesChunk> {
    const { plan } = this.#options;
    return plan === undefined ? chunks : meetingHaving(chunks, plan);
  }

  async *#noted(
    window: TimeSpan,
    chunks: AsyncIterable<SeriesChunk>,
  ): AsyncGenerator<SeriesChunk, undefined> {
    for await (const chunk of chunks) {
      this.#see(chunk, window.from);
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
    if (this.#options.isLinear && back.size > 0) yield* this.#between(back, window);
    await this.#findFillers(here, window);
    for (const [key, { filler, seen }] of this.#groups) {
      if (window.from - seen > KEPT_UNITS * this.#unitNs) this.#groups.delete(key);
      else if (filler !== undefined && !here.has(key)) {
        const [row = []] = filler.rows;
        yield { ...filler, rows: [[window.from, ...row.slice(1)]] };
      }
    }
    return undefined;
  }

  /** A group had points at a time; later ones may be known. */
  #see(chunk: SeriesChunk, time: bigint): void {
    const group = this.#groupOf(chunk);
    if (time < group.seen) return;
    group.seen = time;
    // With fill(linear) it is empty whatever the points are, and says that windows are owed.
    if (!this.#options.isLinear) group.filler = undefined;
  }

  #groupOf(chunk: SeriesChunk): KnownGroup {
    const key = keyOf(chunk);
    let group = this.#groups.get(key);
    if (group !== undefined) return group;
    if (this.#groups.size >= GROUPS_MAX) {
      const text = `A stream with fill() must have at most ${GROUPS_MAX} groups`;
      throw new CronosError("TOO_LARGE", text);
    }
    this.#groups.set(key, (group = { seen: 0n, filler: undefined }));
    return group;
  }

  /** For groups that have no points for the first time: most of them had some a window ago. */
  async #findFillers(here: ReadonlySet<string>, window: TimeSpan): Promise<void> {
    const starts = new Map<bigint, Set<string>>();
    for (const [key, { filler, seen }] of this.#groups) {
      if (filler !== undefined || here.has(key)) continue;
      const keys = starts.get(seen) ?? new Set();
      starts.set(seen, keys.add(key));
    }
    for (const [seen, keys] of starts) {
      // Later windows than the first without points have the same row.
      const most = seen + this.#unitNs + (window.to - window.from);
      const to = most < window.to ? most : window.to;
      for await (const chunk of this.#options.select({ from: seen, to })) {
        const group = keys.has(keyOf(chunk)) ? this.#groups.get(keyOf(chunk)) : undefined;
        const last = chunk.rows.at(-1);
        if (group !== undefined && last !== undefined) group.filler = { ...chunk, rows: [last] };
      }
      for (const key of keys) {
        // Its points were removed meanwhile.
        if (this.#groups.get(key)?.filler === undefined) this.#groups.delete(key);
      }
    }
  }

  /** What lies between the last points of groups and those of this window. */
  async *#between(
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
  makePlan: () => SelectPlan,
): AsyncGenerator<SeriesChunk, undefined> {
  let plan: SelectPlan | undefined;
  let meets: ReturnType<typeof havingTest>;
  for await (const chunk of chunks) {
    // Not before there is a row: without data a wildcard has no columns.
    plan ??= makePlan();
    meets ??= havingTest(plan);
    // The row of a silent group may be from a time when a wildcard had fewer.
    const places = plan.columns.map((name) => chunk.columns.indexOf(name));
    const rows = chunk.rows.filter((row) => meets?.(places.map((at) => row[at] ?? null)));
    if (rows.length > 0) yield { ...chunk, rows };
  }
  return undefined;
}

/** The statement with a row for each group and window, in the order of time. */
export function allRowsOf(statement: SelectStatement): SelectStatement {
  return { ...statement, having: undefined, limit: 0, orderBy: [] };
}

/** Counts the points of each group of a statement, in parts of the time. */
export function countOf(statement: SelectStatement, partNs: bigint): SelectStatement {
  const call = (name: string, arg: Expression): Expression => ({ kind: "call", name, args: [arg] });
  const tags = statement.dimensions.filter(({ kind }) => kind !== "call");
  return {
    ...allRowsOf(statement),
    fields: [{ expression: call("count", { kind: "wildcard", type: undefined }), alias: "" }],
    dimensions: [call("time", { kind: "duration", ns: partNs, months: 0 }), ...tags],
    fill: { mode: "none" },
    offset: 0,
  };
}

function keyOf({ name, tags }: SeriesChunk): string {
  return JSON.stringify([name, tags]);
}
