import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { rounds, testSeed } from "../../../test/support/torture.ts";
import { isCronosError } from "../../base/errors.ts";
import { throwIfResponseTruncated, mergeQueryChunks } from "./merge-query-chunks.ts";

test("mergeQueryChunks() joins the chunks of tables, and notices a missing end", () => {
  const chunks = fc.array(fc.array(fc.nat(), { minLength: 1 }), { minLength: 1, maxLength: 3 });
  const tables = fc.array(chunks, { minLength: 1, maxLength: 3 });
  const property = fc.property(tables, fc.nat(), (all, cut) => {
    const parts = all.flatMap((table, name) => {
      return table.map((values, at) => ({ name, values, partial: at + 1 < table.length }));
    });
    const lines = parts.map((part, at) => {
      return JSON.stringify({ results: [{ series: [part], partial: at + 1 < parts.length }] });
    });
    const series = all.map((table, name) => ({ name, values: table.flat(), partial: false }));
    const whole: unknown = JSON.parse(mergeQueryChunks(lines.join("\n"), "it"));
    assert.deepEqual(whole, { results: [{ series, partial: false }] });
    const first = lines.slice(0, cut % lines.length);
    assert.throws(() => mergeQueryChunks(first.join("\n"), "it"), /it sends only a partial answer/);
    assert.throws(
      () => throwIfResponseTruncated(first.at(-1) ?? "", "it"),
      /only a partial answer/,
    );
  });
  fc.assert(property, { seed: testSeed, numRuns: rounds(100, 10_000) });
});

test("mergeQueryChunks() returns a response or throws UNAVAILABLE for JSON of any shape", () => {
  const any = fc.jsonValue({ maxDepth: 1 });
  const listOf = (item: fc.Arbitrary<unknown>) => fc.oneof(any, fc.array(fc.oneof(any, item)));
  const table = fc.record({ values: any, partial: fc.boolean() });
  const chunk = fc.record({ results: listOf(fc.record({ series: listOf(table) })) });
  const property = fc.property(fc.array(fc.oneof(any, chunk), { maxLength: 2 }), (lines) => {
    try {
      const text = mergeQueryChunks(lines.map((line) => JSON.stringify(line)).join("\n"), "it");
      assert.match(text, /^\{"results":\[\{/);
    } catch (error) {
      assert.ok(isCronosError(error, "UNAVAILABLE"), String(error));
    }
  });
  fc.assert(property, { seed: testSeed, numRuns: rounds(200, 20_000) });
});
