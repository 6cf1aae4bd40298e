/**
 * Retracts (deletes) points that a continuous query copied to its target, when their source points
 * no longer match its condition, were replaced, or were retracted by another query.
 *
 *   written points that yield no row ─┐
 *   retracted points ─────────────────┴─▶ does a copy exist? ─▶ SELECT over the stored points
 *                                         ─▶ its rows are written, other values are deleted
 *
 * Most written points are new and have no copy, so they need only the first step. The stored points
 * decide, because a write may contain only some fields of a point, and several series or queries
 * may write to the same target point.
 */
import type { SelectStatement, IntoTarget } from "../../../influxql/ast.ts";
import { printStatement } from "../../../influxql/print-statement.ts";
import type { GroupNameAndTags, SeriesChunk } from "../../../influxql/result.ts";
import { compileGroupByInterval } from "../../../influxql/select/compile/compile-interval.ts";
import { windowContaining } from "../../../influxql/select/compile/windows.ts";
import { targetMeasurementName, writeSelectInto } from "../results/into.ts";
import type { DefaultDatabaseAndPolicy } from "../results/statement-sources.ts";
import type { ContinuousQueryDependencies } from "./continuous-dependencies.ts";
import { enclosingTimeSpan } from "./continuous-schedule.ts";
import type { TimeSpan } from "./continuous-schedule.ts";
import { StaleResultRemover, seriesMapKey } from "./stale-results.ts";
import {
  expandedFieldsWrittenBy,
  fieldNamesWrittenBy,
  fieldNamesMayOverlap,
} from "./statement-fields.ts";
import { restrictToTimeSpan } from "./statement-span.ts";

interface CandidateSeries extends GroupNameAndTags {
  readonly times: Set<bigint>;
}

/** Collects the target points that may have to be deleted. */
export class StaleCopiedPointCollector {
  readonly #target: IntoTarget;
  /** The candidates by seriesMapKey(), under the target's measurement names. */
  readonly #series = new Map<string, CandidateSeries>();

  constructor(target: IntoTarget) {
    this.#target = target;
  }

  /** Adds the target points that correspond to these source points. */
  add(source: GroupNameAndTags, times: Iterable<bigint>): void {
    const name = targetMeasurementName(source, this.#target);
    const key = seriesMapKey(name, source.tags);
    const series = this.#series.get(key) ?? { name, tags: source.tags, times: new Set() };
    for (const time of times) series.times.add(time);
    this.#series.set(key, series);
  }

  /** Adds the target points that correspond to the rows of a SELECT over source points. */
  async addRows(chunks: AsyncIterable<SeriesChunk>): Promise<void> {
    for await (const chunk of chunks) {
      this.add(
        chunk,
        chunk.rows.map(([time]) => time as bigint),
      );
    }
  }

  /** Passes on the rows that are being copied, and removes them from the candidates. */
  async *excludeCopied(chunks: AsyncIterable<SeriesChunk>): AsyncGenerator<SeriesChunk> {
    for await (const chunk of chunks) {
      const times = this.#timesOf(chunk, this.#target);
      if (times !== undefined) for (const [time] of chunk.rows) times.delete(time as bigint);
      yield chunk;
    }
  }

  /**
   * Updates or deletes the candidates to match the SELECT's current result. Resolves with an error
   * message if the target rejected points.
   */
  async reconcile(
    select: SelectStatement,
    {
      place,
      parts,
    }: { readonly place: DefaultDatabaseAndPolicy; readonly parts: ContinuousQueryDependencies },
  ): Promise<string | undefined> {
    await this.keepStored(parts);
    if (this.#series.size === 0) return undefined;
    return parts.lock.exclusive(this.#target, () => this.#rewrite(select, place, parts));
  }

  async #rewrite(
    select: SelectStatement,
    place: DefaultDatabaseAndPolicy,
    parts: ContinuousQueryDependencies,
  ): Promise<string | undefined> {
    const owners = [...this.#series.values()];
    const span = enclosingTimeSpan(owners.flatMap(({ times }) => [...times]));
    const results = new StaleResultRemover(
      this.#target,
      new Set(await expandedFieldsWrittenBy(select, { place, parts })),
    );
    const rows = this.#rowsOf(select, span, { place, parts });
    const { message } = await writeSelectInto(results.track(rows), select, parts.write);
    for (const { select: other } of parts.queries().all) {
      if (!sharesColumns(other, select)) continue;
      const theirs = this.#rowsOf(other, windowsAround(other, span, parts), { place, parts });
      for await (const chunk of theirs) results.keep(chunk, other.into);
    }
    await results.removeStale(owners, span, { place, isOwnTime: () => true, parts });
    return message;
  }

  /** Removes the candidates that the target does not contain now. */
  async keepStored({ find }: ContinuousQueryDependencies): Promise<void> {
    const byName = new Map<string, CandidateSeries[]>();
    for (const series of this.#series.values()) {
      if (series.times.size === 0) continue;
      if (!byName.has(series.name)) byName.set(series.name, []);
      byName.get(series.name)?.push(series);
    }
    this.#series.clear();
    for (const [name, series] of byName) {
      for (const { tags, times } of await find({ target: this.#target, name, series })) {
        this.#series.set(seriesMapKey(name, tags), { name, tags, times: new Set(times) });
      }
    }
  }

  /** Yields the rows of a query that would be written to the candidate points. */
  async *#rowsOf(
    select: SelectStatement,
    span: TimeSpan,
    {
      place,
      parts,
    }: { readonly place: DefaultDatabaseAndPolicy; readonly parts: ContinuousQueryDependencies },
  ): AsyncGenerator<SeriesChunk> {
    const { into = this.#target } = select;
    const wants = (group: GroupNameAndTags): boolean => this.#timesOf(group, into) !== undefined;
    for await (const chunk of parts.runner.stored(restrictToTimeSpan(select, span), place, {
      wants,
    })) {
      const times = this.#timesOf(chunk, into);
      yield { ...chunk, rows: chunk.rows.filter(([time]) => times?.has(time as bigint)) };
    }
  }

  #timesOf(source: GroupNameAndTags, target: IntoTarget): Set<bigint> | undefined {
    if (this.#series.size === 0) return undefined;
    return this.#series.get(seriesMapKey(targetMeasurementName(source, target), source.tags))
      ?.times;
  }
}

/** Returns true if `other` is a different query that may write the same fields as `select`. */
function sharesColumns(other: SelectStatement, select: SelectStatement): boolean {
  const a = other.into;
  const b = select.into;
  if (a === undefined || b === undefined) return false;
  if (a.database !== b.database || a.policy !== b.policy) return false;
  const isPlain = [a, b].every(({ isSameName, splitBy }) => !isSameName && splitBy === undefined);
  if (isPlain && a.name !== b.name) return false;
  const isOther = printStatement(other) !== printStatement(select);
  return isOther && fieldNamesMayOverlap(fieldNamesWrittenBy(other), fieldNamesWrittenBy(select));
}

function windowsAround(
  select: SelectStatement,
  span: TimeSpan,
  deps: ContinuousQueryDependencies,
): TimeSpan {
  const interval = compileGroupByInterval(select, deps.now());
  if (interval === undefined) return span;
  return {
    from: windowContaining(interval, span.from).start,
    to: windowContaining(interval, span.to - 1n).end,
  };
}
