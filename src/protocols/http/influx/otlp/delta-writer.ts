/**
 * Gives each delta of a series its own point. Deltas can share their end time, and the later one
 * would overwrite the earlier, so it moves to the next free nanosecond. A delta that is already
 * stored keeps its point, so a request can be sent again.
 */
import type { ResultCell } from "../../../../engine/series/results/query-result.ts";
import { otlpFieldPrefix } from "../../../../models/series/catalog/metric-mapping.ts";
import { forEachTimeSliced } from "../convert-lines.ts";
import { buildQuery, readSeries } from "../read-series.ts";
import type { Literal, QueryTarget } from "../read-series.ts";
import { CronosError, isCronosError } from "../../../../base/errors.ts";
import { formatSeriesKey } from "../../../../models/series/lines/series-key.ts";

/** How far a delta can move from its end time, in nanoseconds. */
const SHIFT_MAX = 1_000_000n;
const TIME_MAX = 2n ** 63n - 2n;

export const startTimeField = `${otlpFieldPrefix}start_time`;
/** The end time of a delta that was moved. */
const endTimeField = `${otlpFieldPrefix}end_time`;

export interface Delta {
  readonly metric: string;
  /** The tags, sorted by key. */
  readonly tags: readonly (readonly [string, string])[];
  readonly key: string;
  /** The fields in line protocol, each as `name=value`. */
  readonly fields: readonly string[];
  readonly time: bigint;
}

/** The points of one series near the times of a request. */
class SeriesPoints {
  readonly #taken = new Set<bigint>();
  /** The times of the stored deltas that the request has not repeated yet, by their contents. */
  readonly #stored = new Map<string, bigint[]>();
  /** The time that was last given to a delta, by its end time. */
  readonly #lastPlaced = new Map<bigint, bigint>();

  addStored(columns: readonly string[], row: readonly ResultCell[]): void {
    const time = row[0] as bigint;
    const fields = new Map(columns.map((name, at) => [name, row[at] ?? null]));
    const end = fields.get(endTimeField) ?? time;
    fields.delete(endTimeField);
    fields.delete("time");
    const pairs = [...fields].flatMap(([name, value]) => {
      return value === null ? [] : `${name}=${String(value)}`;
    });
    const contents = contentsOf(String(end), pairs);
    const times = this.#stored.get(contents) ?? [];
    times.push(time);
    this.#stored.set(contents, times);
    this.#taken.add(time);
  }

  /** Returns the time of a delta's point. Throws INVALID_ARGUMENT if no time is free. */
  place({ time: end, fields, metric }: Delta): bigint {
    const stored = this.#stored.get(contentsOf(String(end), fields))?.pop();
    if (stored !== undefined) return stored;
    let time = this.#lastPlaced.get(end) ?? end;
    while (this.#taken.has(time)) time++;
    if (time - end > SHIFT_MAX) {
      const text = `More than ${SHIFT_MAX} deltas of ${metric.slice(0, 100)} end at ${end}`;
      throw new CronosError("INVALID_ARGUMENT", text);
    }
    this.#taken.add(time);
    this.#lastPlaced.set(end, time);
    return time;
  }
}

/**
 * Returns a text that is equal for a delta and for its stored point. A value is compared as a
 * float, because an integer may have been stored as one.
 */
function contentsOf(end: string, fields: readonly string[]): string {
  const plain = fields.map((field) => {
    const [name, text = ""] = field
      .replaceAll('"', "")
      .replace(/(?<=\d)[iu]$/, "")
      .split("=");
    return `${name}=${name === "value" || text === "-0" ? Number(text) : text}`;
  });
  return `${end} ${plain.sort().join(",")}`;
}

export class DeltaWriter {
  /** For each database and series, the last request in progress that writes deltas to it. */
  readonly #writing = new Map<string, Promise<unknown>>();

  /**
   * Calls `store` with the lines of the deltas. Requests that share a series run in turn, because
   * each must see the points of the others.
   */
  async write<T>(
    deltas: readonly Delta[],
    target: QueryTarget,
    store: (lines: Generator<string, void, undefined>) => Promise<T>,
  ): Promise<T> {
    const keys = [...new Set(deltas.map(({ key }) => key))].map((key) => {
      return `${target.database}\n${key}`;
    });
    const earlier = new Set(keys.map((key) => this.#writing.get(key)));
    const written = Promise.allSettled(earlier).then(async () => {
      return store(linesOf(deltas, await readPoints(deltas, target)));
    });
    for (const key of keys) this.#writing.set(key, written);
    try {
      return await written;
    } finally {
      for (const key of keys) if (this.#writing.get(key) === written) this.#writing.delete(key);
    }
  }
}

function* linesOf(
  deltas: readonly Delta[],
  points: ReadonlyMap<string, SeriesPoints>,
): Generator<string, void, undefined> {
  for (const delta of deltas) {
    const time = (points.get(delta.key) as SeriesPoints).place(delta);
    const moved = time === delta.time ? "" : `,${endTimeField}=${delta.time}i`;
    yield `${delta.key} ${delta.fields.join(",")}${moved} ${time}`;
  }
}

/** The part of a measurement that contains a request's deltas. */
interface Selection {
  /** The tags that all of the deltas share. */
  tags: Delta["tags"];
  from: bigint;
  to: bigint;
}

/** Reads the stored points that the deltas could overwrite, by series key. */
async function readPoints(
  deltas: readonly Delta[],
  target: QueryTarget,
): Promise<Map<string, SeriesPoints>> {
  const points = new Map<string, SeriesPoints>();
  const selections = new Map<string, Selection>();
  await forEachTimeSliced(deltas, ({ metric, key, tags, time }) => {
    if (!points.has(key)) points.set(key, new SeriesPoints());
    // The write refuses a later time, which a query cannot express.
    if (time > TIME_MAX) return;
    const known = selections.get(metric) ?? { tags, from: time, to: time };
    const own = new Map(tags);
    known.tags = known.tags.filter(([name, value]) => own.get(name) === value);
    if (time < known.from) known.from = time;
    if (time > known.to) known.to = time;
    selections.set(metric, known);
  });
  if (selections.size === 0) return points;
  const query = buildQuery((literal) => {
    return Array.from(selections, ([metric, selection]) => selectOf(metric, selection, literal));
  });
  try {
    for await (const { series } of readSeries(query, target)) {
      const own = points.get(formatSeriesKey(series.name, sortTags(series.tags)));
      for (const row of series.rows) own?.addStored(series.columns, row);
    }
  } catch (error) {
    // The write creates a missing database, or reports it.
    if (isCronosError(error, "NOT_FOUND")) return points;
    if (!isCronosError(error)) throw error;
    // Exporters send a request again after a 503, and the query may succeed then.
    throw new CronosError("UNAVAILABLE", `Cannot read the stored deltas: ${error.message}`);
  }
  return points;
}

function selectOf(metric: string, { tags, from, to }: Selection, literal: Literal): string {
  const conditions = tags
    .filter(([name]) => name !== "time")
    .map(([name, value]) => `${literal("identifier", name)}::tag = ${literal("string", value)}`);
  const last = to + SHIFT_MAX < TIME_MAX ? to + SHIFT_MAX : TIME_MAX;
  const where = [`time >= ${from}`, `time <= ${last}`, ...conditions].join(" AND ");
  return `SELECT *::field FROM ${literal("identifier", metric)} WHERE ${where} GROUP BY *`;
}

/** Returns the tags that have a value in the order of their keys, so that a series has one key. */
export function sortTags(tags: Iterable<readonly [string, string]>): Delta["tags"] {
  return [...tags].filter(([, value]) => value !== "").sort(([a], [b]) => (a < b ? -1 : 1));
}
