/**
 * Decides which rows belong to the second pass through an hour that occurs twice when the clocks go
 * back. In rows that are ordered by time, the local time jumps back exactly once in that hour.
 */
import { DAY_MS } from "../../base/calendar.ts";
import type { Point } from "./point-format.ts";

const DAY_NS = BigInt(DAY_MS) * 1_000_000n;
/** Rows count as ordered if this many times more steps go in one direction than in the other. */
const ORDER_RATIO = 3;

interface RepeatedRow {
  readonly line: number;
  /** The earlier of the two possible times. */
  readonly time: bigint;
  readonly series: string;
  readonly fields: readonly string[];
}

export class RepeatedHourResolver {
  /** The rows of each repeated hour, with the time of the first one. */
  readonly #hours: { readonly time: bigint; readonly rows: RepeatedRow[] }[] = [];
  readonly #last = new Map<string, { readonly time: bigint; readonly isRepeated: boolean }>();
  /** The steps between the rows of a series, inside a repeated hour and elsewhere. */
  readonly #inside = { up: 0, down: 0 };
  readonly #outside = { up: 0, down: 0 };

  /** Adds the next row, with the earlier time if `isRepeated`. */
  add({ tags, fields, time }: Point, line: number, isRepeated: boolean): void {
    const series = JSON.stringify(tags.toSorted(([a], [b]) => (a < b ? -1 : 1)));
    const last = this.#last.get(series);
    this.#last.set(series, { time, isRepeated });
    if (last !== undefined && last.time !== time) {
      const steps = last.isRepeated && isRepeated ? this.#inside : this.#outside;
      steps[time > last.time ? "up" : "down"]++;
    }
    if (!isRepeated) return;
    let hour = this.#hours.find((each) => time - each.time < DAY_NS && each.time - time < DAY_NS);
    if (hour === undefined) this.#hours.push((hour = { time, rows: [] }));
    hour.rows.push({ line, time, series, fields: fields.map(({ name }) => name) });
  }

  /** Returns the lines of the rows that have the later time. */
  laterLines(): Set<number> {
    const hasOutside = this.#outside.up + this.#outside.down > 0;
    const { up, down } = hasOutside ? this.#outside : this.#inside;
    const later = new Set<number>();
    if (hasOutside && Math.max(up, down) < ORDER_RATIO * Math.min(up, down)) return later;
    for (const { rows } of this.#hours) {
      for (const { line } of secondPass(down > up ? rows.toReversed() : rows)) later.add(line);
    }
    return later;
  }
}

/** Returns the rows of the second pass. `rows` are in ascending order, at least in each series. */
function secondPass(rows: readonly RepeatedRow[]): readonly RepeatedRow[] {
  // If all series are ordered together, the jump also places those that have too few rows.
  const [jump, ...more] = jumpsBack(rows);
  if (jump !== undefined && more.length === 0) {
    const before = new Set(rows.slice(0, jump).map(({ series }) => series));
    const after = rows.slice(jump);
    if (after.some(({ series }) => before.has(series))) return after;
  }
  const bySeries = new Map<string, RepeatedRow[]>();
  for (const row of rows) {
    const own = bySeries.get(row.series);
    if (own === undefined) bySeries.set(row.series, [row]);
    else own.push(row);
  }
  return [...bySeries.values()].flatMap((own) => {
    const isHourly = own.every(({ time }) => time === own[0]?.time);
    const starts = isHourly ? fieldRepeats(own) : jumpsBack(own);
    return starts.length === 1 ? own.slice(starts[0]) : [];
  });
}

function jumpsBack(rows: readonly RepeatedRow[]): number[] {
  return rows.flatMap(({ time }, at) => (time < (rows[at - 1]?.time ?? time) ? [at] : []));
}

/** Returns the places at which rows with one time start to repeat their fields. */
function fieldRepeats(rows: readonly RepeatedRow[]): number[] {
  const seen = new Set<string>();
  return rows.flatMap(({ fields }, at) => {
    const isRepeat = fields.some((name) => seen.has(name));
    if (isRepeat) seen.clear();
    for (const name of fields) seen.add(name);
    return isRepeat ? [at] : [];
  });
}
