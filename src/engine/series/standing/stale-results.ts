/**
 * Deletes results that a recomputed window no longer produces. This happens when a corrected point
 * no longer matches the WHERE clause, or when a late point displaces another point in top().
 *
 *   rows ──▶ written, and recorded here
 *   target ──▶ points of the same groups that were not rewritten ──▶ deleted
 *
 * Only values that this query can have written are considered: at its timestamps, in its columns,
 * and in groups that have source points or have just lost some. A point that has other values is
 * replaced by those values in one write, so that neither a reader nor a crash finds it missing.
 */
import type { IntoTarget } from "../../../influxql/ast.ts";
import { histogramBinColumn } from "../../../influxql/functions/histogram.ts";
import type { GroupNameAndTags, SeriesChunk } from "../../../influxql/result.ts";
import { buildMeasurementSource, buildSelectAll } from "../../../influxql/select-all.ts";
import {
  chunkToIntoLineProtocol,
  targetMeasurementName,
  targetTagsOfRow,
} from "../results/into.ts";
import type { DefaultDatabaseAndPolicy } from "../results/statement-sources.ts";
import type { ContinuousQueryDependencies, SeriesTimestamps } from "./continuous-dependencies.ts";
import type { TimeSpan } from "./continuous-schedule.ts";
import { restrictToTimeSpan } from "./statement-span.ts";

const noTags: ReadonlySet<string> = new Set();

/** A series of the target that may have results. */
export interface IntoTargetSeries extends GroupNameAndTags {
  /** The timestamps to check. If omitted, all are checked. */
  readonly times?: ReadonlySet<bigint>;
}

interface RemovalContext {
  readonly place: DefaultDatabaseAndPolicy;
  /** Returns true if the query can write a point with this timestamp. */
  readonly isOwnTime: (time: bigint) => boolean;
  readonly parts: Pick<ContinuousQueryDependencies, "write" | "remove"> & {
    readonly runner: Pick<ContinuousQueryDependencies["runner"], "stored">;
  };
}

export class StaleResultRemover {
  readonly #target: IntoTarget;
  /** Every value that was written, as "series time column". */
  readonly #values = new Set<string>();
  readonly #columns: Set<string>;
  readonly #tagColumns: ReadonlySet<string>;

  /**
   * `columns` are the columns that the query is known to write. Columns found in its rows are added
   * to the set.
   */
  constructor(target: IntoTarget, columns: Set<string>, tagColumns = noTags) {
    this.#target = target;
    this.#columns = columns;
    this.#tagColumns = tagColumns;
  }

  get count(): number {
    return this.#values.size;
  }

  async *track(chunks: AsyncIterable<SeriesChunk>): AsyncGenerator<SeriesChunk> {
    for await (const chunk of chunks) {
      for (const column of chunk.columns.slice(1)) this.#columns.add(column);
      this.keep(chunk);
      yield chunk;
    }
  }

  /** Protects the values that these rows write to the target from deletion. */
  keep(chunk: SeriesChunk, target = this.#target): void {
    const name = targetMeasurementName(chunk, target);
    const tagColumns = this.#tagColumns;
    const sharedKey = tagColumns.size === 0 ? seriesMapKey(name, chunk.tags) : undefined;
    for (const row of chunk.rows) {
      const [time, ...values] = row;
      const series = sharedKey ?? seriesMapKey(name, targetTagsOfRow(chunk, row, tagColumns));
      for (const [at, value] of values.entries()) {
        if (value !== null) this.#values.add(`${series} ${time} ${chunk.columns[at + 1]}`);
      }
    }
  }

  /** The caller must hold the target's lock exclusively. */
  async removeStale(
    owners: readonly IntoTargetSeries[],
    span: TimeSpan,
    { place, isOwnTime, parts }: RemovalContext,
  ): Promise<void> {
    const { database, policy } = this.#target;
    const known = new Map(owners.map((owner) => [seriesMapKey(owner.name, owner.tags), owner]));
    const ownerOf = ({ name, tags }: GroupNameAndTags): IntoTargetSeries | undefined => {
      const group = tags.filter(
        ([key]) => key !== histogramBinColumn || !this.#tagColumns.has(key),
      );
      return known.get(seriesMapKey(name, group));
    };
    const wants = (group: GroupNameAndTags): boolean => ownerOf(group) !== undefined;
    for (const name of new Set(owners.map((owner) => owner.name))) {
      const stale = new Map<string, SeriesTimestamps & { readonly times: Set<bigint> }>();
      const kept: string[] = [];
      const target = { database, policy, name, isSameName: false };
      const stored = restrictToTimeSpan(
        buildSelectAll([buildMeasurementSource(name, database, policy)]),
        span,
      );
      for await (const chunk of parts.runner.stored(stored, place, { wants })) {
        const key = seriesMapKey(name, chunk.tags);
        const times = ownerOf(chunk)?.times;
        for (const row of chunk.rows) {
          const time = row[0] as bigint;
          if (!isOwnTime(time) || times?.has(time) === false) continue;
          const rest = row.map((value, at) => {
            const column = chunk.columns[at] ?? "";
            const isOurs = at > 0 && this.#columns.has(column);
            return isOurs && !this.#values.has(`${key} ${time} ${column}`) ? null : value;
          });
          if (rest.every((value, at) => value === row[at])) continue;
          const [line] = chunkToIntoLineProtocol({ ...chunk, rows: [rest] }, target, noTags);
          if (line !== undefined) {
            kept.push(line);
            continue;
          }
          if (!stale.has(key)) stale.set(key, { tags: chunk.tags, times: new Set() });
          stale.get(key)?.times.add(time);
        }
      }
      if (stale.size > 0) await parts.remove({ target, name, series: [...stale.values()] });
      if (kept.length === 0) continue;
      const lines = Buffer.from(kept.join("\n"));
      await parts.write({ database, policy, lines, replacesPoints: true });
    }
  }
}

export function seriesMapKey(name: string, tags: SeriesChunk["tags"]): string {
  const present = tags.filter(([, value]) => value !== "");
  return JSON.stringify([name, ...present.toSorted(([a], [b]) => (a < b ? -1 : 1))]);
}
