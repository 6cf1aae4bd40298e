/**
 * Joins the rows of time-ordered streams.
 *
 * "pair" is the join of InfluxDB 0.8. Whenever every stream has supplied a new row, it emits the
 * latest row of each with the first stream's time, and uses no row twice. The other types join two
 * streams. "inner" matches rows with equal times, and "left" and "full" also keep unmatched rows,
 * padded with nulls. "asof" matches each left row with the latest right row at or before it.
 */
import type { JoinType } from "../../ast.ts";
import type { Row } from "../plan/row-reader.ts";
import { RowReader, timeOfRow } from "../plan/row-reader.ts";

export interface JoinSide {
  readonly rows: AsyncIterable<readonly Row[]>;
  /** The number of columns, excluding time. */
  readonly width: number;
}

export interface JoinOptions {
  readonly type: JoinType;
  readonly toleranceNs: bigint | undefined;
  readonly isAscending: boolean;
}

export function joinRows(sides: readonly JoinSide[], options: JoinOptions): AsyncGenerator<Row> {
  const [left, right] = sides;
  if (options.type === "pair" || left === undefined || right === undefined) {
    return pairRows(sides, options.isAscending);
  }
  const pair = { left, right };
  return options.type === "asof" ? asofRows(pair, options) : equalRows(pair, options);
}

interface TwoSides {
  readonly left: JoinSide;
  readonly right: JoinSide;
}

function nulls(count: number): null[] {
  return Array.from({ length: count }, () => null);
}

function isBefore(a: bigint, b: bigint, isAscending: boolean): boolean {
  return isAscending ? a < b : a > b;
}

async function* pairRows(sides: readonly JoinSide[], isAscending: boolean): AsyncGenerator<Row> {
  const readers = sides.map(({ rows }) => new RowReader(rows));
  let latest: (Row | undefined)[] = [];
  for (;;) {
    let next = -1;
    let nextTime = 0n;
    for (const [side, reader] of readers.entries()) {
      if (reader.isEmpty) await reader.fill();
      const row = reader.next;
      if (row === undefined) continue;
      const time = timeOfRow(row);
      if (next !== -1 && !isBefore(time, nextTime, isAscending)) continue;
      next = side;
      nextTime = time;
    }
    if (next === -1) return;
    latest[next] = readers[next]?.next;
    readers[next]?.skip();
    const complete = sides.flatMap((_side, side) => (latest[side] === undefined ? [] : [side]));
    if (complete.length < sides.length) continue;
    const [first] = latest;
    const values = latest.flatMap((row) => row?.slice(1) ?? []);
    yield [first === undefined ? nextTime : timeOfRow(first), ...values];
    latest = [];
  }
}

/** Returns whether the left time exists and precedes the right time in scan order. */
function isFirst(left: bigint | undefined, right: bigint, isAscending: boolean): boolean {
  return left !== undefined && isBefore(left, right, isAscending);
}

/** Consumes and returns the reader's next rows that have the given time. */
async function readRowsAtTime(reader: RowReader, time: bigint): Promise<Row[]> {
  const rows: Row[] = [];
  for (;;) {
    if (reader.isEmpty) await reader.fill();
    const row = reader.next;
    if (row === undefined || timeOfRow(row) !== time) return rows;
    rows.push(row);
    reader.skip();
  }
}

async function* equalRows(
  { left, right }: TwoSides,
  { type, isAscending }: JoinOptions,
): AsyncGenerator<Row> {
  const one = new RowReader(left.rows);
  const two = new RowReader(right.rows);
  const keepsLeft = type === "left" || type === "full";
  for (;;) {
    if (one.isEmpty) await one.fill();
    if (two.isEmpty) await two.fill();
    const a = one.next;
    const b = two.next;
    if (a === undefined && b === undefined) return;
    const timeA = a === undefined ? undefined : timeOfRow(a);
    const timeB = b === undefined ? undefined : timeOfRow(b);
    if (a !== undefined && timeA !== undefined && timeA === timeB) {
      const others = await readRowsAtTime(two, timeA);
      for (const row of await readRowsAtTime(one, timeA)) {
        for (const other of others) yield [...row, ...other.slice(1)];
      }
    } else if (b === undefined || isFirst(timeA, timeOfRow(b), isAscending)) {
      if (keepsLeft && a !== undefined) yield [...a, ...nulls(right.width)];
      one.skip();
    } else {
      if (type === "full") yield [timeOfRow(b), ...nulls(left.width), ...b.slice(1)];
      two.skip();
    }
  }
}

async function* asofRows(
  { left, right }: TwoSides,
  { toleranceNs, isAscending }: JoinOptions,
): AsyncGenerator<Row> {
  const one = new RowReader(left.rows);
  const two = new RowReader(right.rows);
  let last: Row | undefined;
  for (;;) {
    if (one.isEmpty) await one.fill();
    const row = one.next;
    if (row === undefined) return;
    one.skip();
    const time = timeOfRow(row);
    for (;;) {
      if (two.isEmpty) await two.fill();
      const next = two.next;
      // In descending order, the match is the first right row at or before `time`. Leave it unread,
      // because older left rows may match it too.
      if (next === undefined || (isAscending ? timeOfRow(next) > time : timeOfRow(next) <= time)) {
        if (!isAscending) last = next;
        break;
      }
      if (isAscending) last = next;
      two.skip();
    }
    const isNear =
      last !== undefined && (toleranceNs === undefined || time - timeOfRow(last) <= toleranceNs);
    const found = isNear ? last : undefined;
    yield [...row, ...(found?.slice(1) ?? nulls(right.width))];
  }
}
