import assert from "node:assert/strict";
import { test } from "node:test";
import { ArgumentReader } from "./argument-reader.ts";

function words(text: string): ArgumentReader {
  return new ArgumentReader(text.split(" ").map((word) => Buffer.from(word)));
}

test("ArgumentReader reads one argument after another", () => {
  const read = words("a meta 12 -3");
  assert.equal(read.text(), "a");
  assert.equal(read.takeKeyword("AT"), false);
  assert.equal(read.takeKeyword("META"), true);
  assert.deepEqual([read.integer(), read.integer(), read.remaining], [12, -3, 0]);
  assert.throws(() => read.text(), /ERR syntax error/);
});

test("ArgumentReader refuses text that is not UTF-8", () => {
  const read = new ArgumentReader([Buffer.from([0x61, 0xff]), Buffer.from("ü")]);
  assert.throws(() => read.text(), /ERR text must be UTF-8/);
  assert.equal(read.text(), "ü");
});

test("ArgumentReader rejects invalid integers", () => {
  for (const text of ["1.5", "x", "", "99999999999999999999", "1e3"]) {
    assert.throws(() => words(text).integer(), /not an integer/);
  }
});

test("ArgumentReader.options() takes each name once, with a value", () => {
  const options = words("limit 5 FROM x").options(["LIMIT", "FROM"]);
  assert.deepEqual(
    [options.integer("LIMIT"), options.text("FROM"), options.text("TO")],
    [5, "x", undefined],
  );
  assert.throws(() => words("LIMIT -1").options(["LIMIT"]).integer("LIMIT"), /0 or more/);
  for (const text of ["LIMIT", "OTHER 1", "LIMIT 1 LIMIT 2"]) {
    assert.throws(() => words(text).options(["LIMIT"]), /syntax error/);
  }
});
