/**
 * Tracks the time-series writes of one connection and the states that are valid after a kill.
 *
 * Each writer has private series and sends one request at a time, so at most one request has an
 * unknown outcome. That request may have been applied as follows:
 * - A write stores a prefix of its lines, because the body is committed in order, in atomic slices
 *   of a few milliseconds each.
 * - DELETE removes any subset of its points, and leaves the others unchanged.
 * - DROP is applied completely or not at all.
 */
import assert from "node:assert/strict";

export type Cell = number | string | boolean;
export type Fields = Readonly<Record<string, Cell>>;
/** The rows of a series, keyed by Unix milliseconds. */
type Rows = Map<number, Fields>;
/** The data of one writer, keyed by measurement and then by the value of tag `s`. */
export type SeriesWriterState = Map<string, Map<string, Rows>>;

export interface SentPoint {
  readonly measurement: string;
  readonly series: string;
  readonly time: number;
  readonly fields: Fields;
}

export type SeriesWriterRequest =
  | { readonly kind: "lines"; readonly points: readonly SentPoint[] }
  | {
      readonly kind: "delete";
      readonly measurement: string;
      /** The inclusive time range, in Unix milliseconds. */
      readonly from: number;
      readonly to: number;
    }
  | { readonly kind: "drop series"; readonly measurement: string; readonly series: string }
  | { readonly kind: "drop measurement"; readonly measurement: string };

export class SeriesLedger {
  #holding: SeriesWriterState = new Map();
  /** The request that is in flight. */
  #open: SeriesWriterRequest | undefined;
  /** The series of each measurement that were written and not dropped. Some may be empty. */
  readonly #known = new Map<string, Set<string>>();
  readonly counts = { answered: 0, points: 0, halfDone: 0 };

  /** The expected data. After a kill, it is only valid once settle() has run. */
  get holding(): SeriesWriterState {
    return this.#holding;
  }

  sent(request: SeriesWriterRequest): void {
    assert.equal(this.#open, undefined, "One request at a time");
    this.#open = request;
  }

  answered(): void {
    const request = this.#open;
    assert.ok(request !== undefined, "Nothing was asked");
    this.#open = undefined;
    this.counts.answered++;
    this.#apply(request);
  }

  /** Checks the data of a restarted server and resolves the outcome of the open request. */
  settle(seen: SeriesWriterState): void {
    const request = this.#open;
    this.#open = undefined;
    if (request === undefined) return same(this.#holding, seen);
    this.counts.halfDone++;
    if (request.kind === "lines") return this.#settleLines(request.points, seen);
    if (request.kind === "delete") return this.#settleDelete(request, seen);
    const before = mismatch(this.#holding, seen);
    if (before === undefined) return;
    this.#apply(request);
    const after = mismatch(this.#holding, seen);
    assert.equal(after, undefined, `not before ${request.kind}: ${before}; not after: ${after}`);
  }

  /** Returns the series that SHOW SERIES must list, and those that it may list. */
  series(measurement: string): { readonly must: Set<string>; readonly may: Set<string> } {
    const rows = this.#holding.get(measurement) ?? new Map<string, Rows>();
    const must = [...rows].filter(([, { size }]) => size > 0).map(([series]) => series);
    return { must: new Set(must), may: this.#known.get(measurement) ?? new Set() };
  }

  /** Applies lines one at a time until the expected data matches the observed data. */
  #settleLines(points: readonly SentPoint[], seen: SeriesWriterState): void {
    const wrong = new Set<string>();
    for (const [place, reason] of mismatches(this.#holding, seen)) {
      assert.ok(
        points.some((point) => placeOf(point) === place),
        `${place}: ${reason}`,
      );
      wrong.add(place);
    }
    for (const point of wrong.size === 0 ? [] : points) {
      this.#apply({ kind: "lines", points: [point] });
      const place = placeOf(point);
      if (rowMismatch(rowOf(this.#holding, point), rowOf(seen, point)) === undefined) {
        wrong.delete(place);
      } else wrong.add(place);
      if (wrong.size === 0) break;
    }
    assert.equal(wrong.size, 0, `no number of the lines leads to what is at ${[...wrong][0]}`);
    same(this.#holding, seen);
  }

  /** Accepts the removal of any points in the deleted range. All others must be unchanged. */
  #settleDelete(
    request: SeriesWriterRequest & { readonly kind: "delete" },
    seen: SeriesWriterState,
  ): void {
    for (const [series, rows] of this.#holding.get(request.measurement) ?? []) {
      for (const time of rows.keys()) {
        const isThere = seen.get(request.measurement)?.get(series)?.has(time) === true;
        if (time >= request.from && time <= request.to && !isThere) rows.delete(time);
      }
    }
    same(this.#holding, seen);
  }

  #apply(request: SeriesWriterRequest): void {
    switch (request.kind) {
      case "lines":
        for (const point of request.points) this.#put(point);
        this.counts.points += request.points.length;
        break;
      case "delete":
        for (const rows of this.#holding.get(request.measurement)?.values() ?? []) {
          for (const time of rows.keys()) {
            if (time >= request.from && time <= request.to) rows.delete(time);
          }
        }
        break;
      case "drop series":
        this.#holding.get(request.measurement)?.delete(request.series);
        this.#known.get(request.measurement)?.delete(request.series);
        break;
      case "drop measurement":
        this.#holding.delete(request.measurement);
        this.#known.delete(request.measurement);
    }
  }

  /** Adds a point. Fields with the same timestamp are merged, and later values win. */
  #put({ measurement, series, time, fields }: SentPoint): void {
    const all = this.#holding.get(measurement) ?? new Map<string, Rows>();
    const rows: Rows = all.get(series) ?? new Map();
    rows.set(time, { ...rows.get(time), ...fields });
    this.#holding.set(measurement, all.set(series, rows));
    const known = this.#known.get(measurement) ?? new Set();
    this.#known.set(measurement, known.add(series));
  }
}

function same(want: SeriesWriterState, seen: SeriesWriterState): void {
  assert.equal(mismatch(want, seen), undefined);
}

function mismatch(want: SeriesWriterState, seen: SeriesWriterState): string | undefined {
  for (const [place, reason] of mismatches(want, seen)) return `${place}: ${reason}`;
  return undefined;
}

/** Yields the location and a description of each point that differs. */
function* mismatches(
  want: SeriesWriterState,
  seen: SeriesWriterState,
): Generator<readonly [string, string]> {
  for (const measurement of new Set([...want.keys(), ...seen.keys()])) {
    const wanted = want.get(measurement);
    const found = seen.get(measurement);
    for (const series of new Set([...(wanted?.keys() ?? []), ...(found?.keys() ?? [])])) {
      const rows = wanted?.get(series);
      const others = found?.get(series);
      for (const time of new Set([...(rows?.keys() ?? []), ...(others?.keys() ?? [])])) {
        const reason = rowMismatch(rows?.get(time), others?.get(time));
        if (reason !== undefined) yield [placeOf({ measurement, series, time }), reason];
      }
    }
  }
}

type Place = Pick<SentPoint, "measurement" | "series" | "time">;

function placeOf({ measurement, series, time }: Place): string {
  return `${measurement},s=${series} at ${time}`;
}

function rowOf(
  holding: SeriesWriterState,
  { measurement, series, time }: Place,
): Fields | undefined {
  return holding.get(measurement)?.get(series)?.get(time);
}

function rowMismatch(want: Fields | undefined, seen: Fields | undefined): string | undefined {
  if (want === undefined || seen === undefined) {
    if (want === seen) return undefined;
    return want === undefined
      ? `${JSON.stringify(seen)} was not to be there`
      : `lost ${JSON.stringify(want)}`;
  }
  const names = Object.keys(want);
  const isSame =
    names.length === Object.keys(seen).length && names.every((name) => want[name] === seen[name]);
  return isSame ? undefined : `${JSON.stringify(seen)} instead of ${JSON.stringify(want)}`;
}
