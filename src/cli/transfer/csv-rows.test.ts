import assert from "node:assert/strict";
import { test } from "node:test";
import { CsvRowParser } from "./csv-rows.ts";

const text = 'a, "b ""c""" ,d\r\n\r\n"x\r\ny",2,\n 3 ;,"",5"\r6,7,8';
const rows = [
  [1, "a", 'b "c"', "d"],
  [2, ""],
  [3, "x\r\ny", "2", ""],
  [5, "3 ;", "", '5"'],
  [6, "6", "7", "8"],
];

test("CsvRowParser returns the same rows however the text is split into chunks", () => {
  for (let cut = 0; cut <= text.length; cut++) {
    const reader = new CsvRowParser(",");
    const read = [...reader.read(text.slice(0, cut)), ...reader.read(text.slice(cut), true)];
    assert.deepEqual(
      read.map(({ line, cells }) => [line, ...cells]),
      rows,
      `cut at ${cut}`,
    );
  }
});

test("CsvRowParser names the line of a quote that is never closed", () => {
  const reader = new CsvRowParser(";");
  assert.throws(
    () => [...reader.read('a;b\n1;"2\n3;4\n', true)],
    /^CronosError: Line 2 has a quote/,
  );
});
