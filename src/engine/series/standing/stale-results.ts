/**
 * Removes results that a group has no more: a corrected point no longer meets the WHERE, and the
 * group computed again has fewer values than before; or a late point takes the place of another
 * one in top().
 *
 *   rows ──▶ written, and noted here
 *   target ──▶ points of the same groups that were not written now ──▶ removed
 *
 * Only points that this query can have written are looked at: at times that it writes, in its
 * columns, of groups that have points in the sources. Other columns of a point stay.
 */
import type { Measurement, SelectStatement, Target } from "../../../influxql/ast.ts";
import { binColumn } from "../../../influxql/functions/histogram.ts";
import type { SeriesChunk } from "../../../influxql/result.ts";
import { linesOf, nameOf, tagsOfRow } from "../results/into.ts";
import type { StatementPlace } from "../results/statement-places.ts";
import type { ContinuousParts } from "./continuous-parts.ts";
import type { TimeSpan } from "./continuous-schedule.ts";
import { withinSpan } from "./statement-span.ts";

const noTags: ReadonlySet<string> = new Set();

export class Results {
  readonly #target: Target;
  /** "series time column" of every value that was written. */
  readonly #values = new Set<string>();
  readonly #columns: Set<string>;
  readonly #tagColumns: ReadonlySet<string>;

  /** `columns` are those that the query is known to write; what is found is added. */
  constructor(target: Target, columns: Set<string>, tagColumns = noTags) {
    this.#target = target;
    this.#columns = columns;
    this.#tagColumns = tagColumns;
  }

  get count(): number {
    return this.#values.size;
  }

  async *noted(chunks: AsyncIterable<SeriesChunk>): AsyncGenerator<SeriesChunk> {
    for await (const chunk of chunks) {
      const name = nameOf(chunk, this.#target);
      const tagColumns = this.#tagColumns;
      const ofAll = tagColumns.size === 0 ? seriesKey(name, chunk.tags) : undefined;
      for (const column of chunk.columns.slice(1)) this.#columns.add(column);
      for (const row of chunk.rows) {
        const [time, ...values] = row;
        const series = ofAll ?? seriesKey(name, tagsOfRow(chunk, row, tagColumns));
        for (const [at, value] of values.entries()) {
          if (value !== null) this.#values.add(`${series} ${time} ${chunk.columns[at + 1]}`);
        }
      }
      yield chunk;
    }
  }

  /** `all`: the groups that may have results; `isOwnTime`: whether it writes at a time. */
  async removeOthers(
    all: SelectStatement,
    span: TimeSpan,
    { place, isOwnTime, parts }: {
      readonly place: StatementPlace;
      readonly isOwnTime: (time: bigint) => boolean;
      readonly parts: Pick<ContinuousParts, "select" | "write" | "remove">;
    },
  ): Promise<void> {
    const { database, policy } = this.#target;
    const names = new Set<string>();
    const known = new Set<string>();
    for await (const chunk of parts.select(withinSpan(all, span), place)) {
      const name = nameOf(chunk, this.#target);
      names.add(name);
      known.add(seriesKey(name, chunk.tags));
    }
    for (const name of names) {
      const stale = new Map<bigint, SeriesChunk["tags"][]>();
      const kept: string[] = [];
      const stored = withinSpan(everythingIn(this.#target, name), span);
      for await (const chunk of parts.select(stored, place)) {
        const series = seriesKey(name, chunk.tags);
        const group = chunk.tags.filter(([key]) => key !== binColumn || !this.#tagColumns.has(key));
        if (!known.has(seriesKey(name, group))) continue;
        for (const row of chunk.rows) {
          const time = row[0] as bigint;
          if (!isOwnTime(time)) continue;
          const rest = row.map((value, at) => {
            const column = chunk.columns[at] ?? "";
            const isOurs = at > 0 && this.#columns.has(column);
            return isOurs && !this.#values.has(`${series} ${time} ${column}`) ? null : value;
          });
          if (rest.every((value, at) => value === row[at])) continue;
          const ofTime = stale.get(time) ?? [];
          ofTime.push(chunk.tags);
          stale.set(time, ofTime);
          const target = { ...this.#target, name, isSameName: false };
          kept.push(...linesOf({ ...chunk, rows: [rest] }, unsplit(target), noTags));
        }
      }
      const removed = Array.from(stale, ([time, series]) => {
        return parts.remove({ target: this.#target, name, time, series });
      });
      // After the calls, so that these stay; before their work, so that a crash loses nothing.
      const lines = Buffer.from(kept.join("\n"));
      if (kept.length > 0) await parts.write({ database, policy, lines });
      await Promise.all(removed);
    }
  }
}

function unsplit({ database, policy, name, isSameName }: Target): Target {
  return { database, policy, name, isSameName };
}

function seriesKey(name: string, tags: SeriesChunk["tags"]): string {
  const present = tags.filter(([, value]) => value !== "");
  return JSON.stringify([name, ...present.toSorted(([a], [b]) => (a < b ? -1 : 1))]);
}

/** SELECT * FROM name GROUP BY *. */
function everythingIn({ database, policy }: Target, name: string): SelectStatement {
  const source: Measurement = {
    kind: "measurement",
    database,
    policy,
    name,
    regex: undefined,
    alias: "",
  };
  const wildcard = { kind: "wildcard", type: undefined } as const;
  return {
    kind: "select",
    fields: [{ expression: wildcard, alias: "" }],
    into: undefined,
    sources: [source],
    condition: undefined,
    dimensions: [wildcard],
    having: undefined,
    fill: undefined,
    orderBy: [],
    limit: 0,
    offset: 0,
    slimit: 0,
    soffset: 0,
    timeZone: undefined,
  };
}
