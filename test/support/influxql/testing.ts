/** Helpers that define table-driven tests of the InfluxQL parser. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { parseQuery } from "../../../src/influxql/parse.ts";
import { printStatement } from "../../../src/influxql/print-statement.ts";

/** Tests that parsing and printing each statement reproduces its text. */
export function testCanonical(what: string, texts: readonly string[]): void {
  for (const text of texts) {
    test(`${what} reads and writes ${text}`, () => {
      assert.equal(parseQuery(text).map(printStatement).join("; "), text);
    });
  }
}

/** Tests that each statement fails to parse. The messages are given without their prefix. */
export function testParseErrors(what: string, cases: readonly (readonly [string, string])[]): void {
  for (const [text, reason] of cases) {
    test(`${what} refuses ${text}`, () => {
      assert.throws(() => parseQuery(text), { message: `error parsing query: ${reason}` });
    });
  }
}
