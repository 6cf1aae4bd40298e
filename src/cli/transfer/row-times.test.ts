import assert from "node:assert/strict";
import { test } from "node:test";
import { parseExtendedDocument } from "../../bson/extended-json.ts";
import { detectTimeColumns, timesOfRow } from "./row-times.ts";

const rowOf = (row: object) => parseExtendedDocument(JSON.stringify(row));

/** Returns the time of the last row, using all rows except `later` as the sample. */
function timeOf(rows: readonly object[], later = rows.at(-1) ?? {}): string {
  const columns = detectTimeColumns(rows.map(rowOf), undefined, { others: new Set() });
  return new Date(Number(timeOfRow(rowOf(later), columns) / 1_000_000n)).toISOString();
}

const cases: readonly (readonly [readonly object[], string])[] = [
  [[{ date: 20240131 }], "2024-01-31T00:00"],
  [[{ ts: 2024013110 }], "2024-01-31T10:00"],
  [[{ ts: 202401311030 }], "2024-01-31T10:30"],
  [[{ ts: 2024013124 }, { ts: 2024013109 }, { ts: 2024013110 }], "2024-01-31T10:00"],
  [[{ ts: 20240131103000 }], "2024-01-31T10:30"],
  [[{ ts: 20240199 }, { ts: 20240131 }], "1970-08-23T06:15"],
  [[{ ts: 1706697000 }], "2024-01-31T10:30"],
  [[{ Date: "2024-01-31", Time: "10:30:00" }], "2024-01-31T10:30"],
  [[{ time: "1:05 PM", date: "20240131" }], "2024-01-31T13:05"],
  [[{ date: "2024-01-31", lap: "1:05" }], "2024-01-31T00:00"],
  [[{ date: "2024-01-31 08:00", time: "1:05" }], "2024-01-31T08:00"],
  [[{ Date: "2024-01-31", Time: "24:00" }], "2024-02-01T00:00"],
  [["n/a", "?", "10:30"].map((Time) => ({ Time, Date: "2024-01-31" })), "2024-01-31T10:30"],
  [["31.02.2024", "31.01.2024"].map((Date) => ({ Date, Time: "10:30" })), "2024-01-31T10:30"],
];

const timeOfRow = (...args: Parameters<typeof timesOfRow>): bigint => timesOfRow(...args).time;

test("timeOfRow() reads YYYYMMDD dates, and a date with a separate time of day", () => {
  for (const [rows, time] of cases) assert.equal(timeOf(rows).slice(0, 16), time);
});

test("timeOfRow() rejects a row whose format differs from the first rows", () => {
  assert.throws(() => timeOf([{ date: 20240131 }], { date: 20240231 }), /date is 20240231: expec/);
  const day = { date: "2024-01-31" };
  assert.throws(() => timeOf([{ ...day, time: "10:30" }], day), /time is empty: expected a time/);
  const rows = [{ ...day, time: "10:30" }];
  assert.throws(() => timeOf(rows, { ...day, time: "24:01" }), /time is 24:01: expected a time/);
  assert.throws(() => timeOf(rows, { date: "2024-01-31 08:00", time: "9:00" }), /expected a day/);
});

test("detectTimeColumns() warns about numbers that are unlikely to be Unix times", () => {
  const { doubt = "" } = detectTimeColumns([rowOf({ date: 202401 })], undefined, {
    others: new Set(),
  });
  assert.match(doubt, /^date has small numbers/);
});

test("timeOfRow() counts YYYYMMDD conversions, unless the column is declared as integers", () => {
  const row = rowOf({ ts: 2024013110 });
  const counts = new Array<string>();
  for (const isInteger of [() => false, () => true]) {
    const columns = detectTimeColumns([row], undefined, { others: new Set(), isInteger });
    timeOfRow(row, columns, (_, conversion) => void counts.push(conversion));
  }
  assert.deepEqual(counts, ["digits", "noZone", "seconds"]);
});
