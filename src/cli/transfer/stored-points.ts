/** Reads the points that an import may replace, so that point-overwrites.ts can compare them. */
import { pluralize } from "./pluralize.ts";
import { LINE_NUMBER_FOR_STORED_POINTS } from "./point-overwrites.ts";
import type { PointForOverwriteCheck, PointOverwriteDetector } from "./point-overwrites.ts";
import { parseQueryChunk } from "./query-chunk.ts";
import { runInfluxQuery, quoteInfluxIdentifier } from "./series-schema.ts";
import type { MeasurementRef } from "./series-schema.ts";
import type { TransferHttpClient } from "./transfer-http-client.ts";
import type { TransferProgressTracker } from "./transfer-progress-tracker.ts";

/**
 * Stored points are compared only if there are at most `points`, plus `perRow` for each imported
 * row.
 */
const comparedMax = { points: 100_000, perRow: 4 } as const;

/** The number of points of an import, and their first and last time. */
export class PointTimeRange {
  rows = 0;
  first = 0n;
  last = 0n;

  contains(time: bigint): boolean {
    return this.rows > 0 && time <= this.last && time >= this.first;
  }

  add(time: bigint): void {
    if (this.rows === 0 || time < this.first) this.first = time;
    if (this.rows++ === 0 || time > this.last) this.last = time;
  }
}

export interface StoredPointsQuery {
  readonly link: TransferHttpClient;
  readonly tally: TransferProgressTracker;
  readonly place: MeasurementRef;
  readonly span: PointTimeRange;
  /** The prefix that distinguishes this measurement in series keys (see comparableSeriesKey()). */
  readonly prefix?: string;
}

type Tags = readonly (readonly [string, string])[];
type Fields = readonly { readonly name: string; readonly value: unknown }[];

/** Identifies a series. `prefix` distinguishes measurements, if an import has several. */
export function comparableSeriesKey(tags: Tags, prefix = ""): string {
  const filled = tags
    .filter(([, value]) => value !== "")
    .map(([name, value]) => {
      return `,${name.length},${value.length},${name}${value}`;
    });
  return prefix + filled.sort().join("");
}

/**
 * Converts field values to strings that are equal if the values are. For a duplicate name, the last
 * value wins.
 */
export function normalizeFieldsForComparison(fields: Fields): PointForOverwriteCheck["fields"] {
  const texts = fields.map(({ name, value }) => {
    return [name, typeof value === "string" ? `"${value}` : String(value)] as const;
  });
  return [...new Map(texts)];
}

/** Adds the stored points of the range. Returns whether there are any to compare. */
export async function loadPointsForOverwriteCheck(
  { link, tally, place, span, prefix }: StoredPointsQuery,
  overwrites: PointOverwriteDetector,
): Promise<boolean> {
  const { database: db, policy, measurement } = place;
  const source = `${policy ? `${quoteInfluxIdentifier(policy)}.` : ""}${quoteInfluxIdentifier(measurement)}`;
  const from = `FROM ${source} WHERE time >= ${span.first} AND time <= ${span.last}`;
  const [counts] = await runInfluxQuery(link, `SELECT count(*) ${from}`, db);
  const count = Math.max(0, ...(counts?.values?.[0]?.slice(1) ?? []).map(Number));
  if (count === 0) return false;
  if (count > comparedMax.points + comparedMax.perRow * span.rows) {
    const what = `${measurement} has at least ${pluralize(count, "points")} in this time range`;
    tally.note(`${what}; those with the time and tags of a row are replaced`);
    return false;
  }
  const query = { db, q: `SELECT *::field ${from} GROUP BY *`, epoch: "ns" };
  for await (const text of link.lines("/query", { query })) {
    for (const { tags = {}, columns, values = [] } of parseQueryChunk(text, link)) {
      const series = comparableSeriesKey(Object.entries(tags), prefix);
      for (const [time, ...cells] of values) {
        const all = cells.map((value, at) => ({ name: columns[at + 1] ?? "", value }));
        const fields = normalizeFieldsForComparison(all.filter(({ value }) => value !== null));
        overwrites.add(
          { tags: series, fields, time: BigInt(time as number | bigint) },
          LINE_NUMBER_FOR_STORED_POINTS,
        );
      }
    }
  }
  return true;
}
