/** Checks that arbitrary documents survive a CSV export and import unchanged. */
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { rounds, seeds } from "../../../test/support/torture.ts";
import { parseDecimal } from "../../bson/decimal-text.ts";
import { printExtendedJson } from "../../bson/extended-json.ts";
import { BsonDate, toBsonDouble } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import { needsSpreadsheetEscape } from "./spreadsheet-escape.ts";
import { openCsvSource } from "./csv-source.ts";
import { exportDocumentsAsCsv } from "./export-documents.ts";
import { TransferHttpClient } from "./transfer-http-client.ts";
import { TransferProgressTracker } from "./transfer-progress-tracker.ts";

const parts = [...`'"=-,.;|%()[]{}/: \n\t01e`, "234", "May", "NA", "null", "\\N", "true", "x"];
const texts = fc.string({ unit: fc.constantFrom(...parts), maxLength: 5 });
const values: fc.Arbitrary<BsonValue> = fc.oneof(
  { arbitrary: texts, weight: 4 },
  fc.constantFrom(null, true, 1.234),
  fc.integer(),
  fc.constantFrom("12.50", "3.99", "-1.00", "1.250", "1.5").map((text) => parseDecimal(text) ?? 0),
  fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n),
  fc.double().map(toBsonDouble),
  fc.date({ noInvalidDate: true }).map((date) => new BsonDate(date.getTime())),
  fc.array(fc.oneof(texts, fc.double().map(toBsonDouble)), { maxLength: 2 }),
);

async function isSameAfterImport(rows: readonly (readonly [BsonValue, BsonValue])[]) {
  const print = (row: ReadonlyMap<string, BsonValue>) => {
    return printExtendedJson(row, { isCanonical: true });
  };
  const lines = rows.map(([_id, a]) => print(new Map(Object.entries({ _id, a }))));
  const link = new TransferHttpClient({});
  link.lines = async function* () {
    yield* lines;
  };
  let table = "";
  const tally = new TransferProgressTracker("documents", { write: undefined, now: () => 0 });
  await exportDocumentsAsCsv(
    { link, place: { bucket: "b" } },
    async (part) => void (table += part),
    tally,
  );
  async function* text(): AsyncGenerator<string> {
    yield table;
  }
  const found: string[] = [];
  for await (const batch of (await openCsvSource(text, { note: assert.fail })).read(() => {})) {
    found.push(...batch.map((row) => ("reason" in row ? row.reason : print(row.document))));
  }
  assert.deepEqual(found, lines, table);
}

for (const seed of seeds(1, 20)) {
  test(`an import of an exported table gives the same documents, seed ${seed}`, async () => {
    const rows = fc.array(fc.tuple(values, values), { minLength: 1, maxLength: 4 });
    const numRuns = rounds(1000, 20_000);
    await fc.assert(fc.asyncProperty(rows, isSameAfterImport), { seed, numRuns });
  });
}

test("words below text that begins with a digit are imported without a warning", async () => {
  await isSameAfterImport([
    ["12b", "3rd"],
    ["x", "e"],
    ["y", "f"],
  ]);
});

test("needsSpreadsheetEscape() protects what a spreadsheet would change, and no ordinary text", () => {
  const changed = ["50%", "(5)", "3 May", "SEPT2", "$5", "5 €", "1 1/2", "5 PM", " 5", "#REF!"];
  assert.deepEqual(
    changed.filter((text) => !needsSpreadsheetEscape(text)),
    [],
  );
  assert.deepEqual(["May", "Room 5", "A1", "5 kg", "'80s"].filter(needsSpreadsheetEscape), []);
});
