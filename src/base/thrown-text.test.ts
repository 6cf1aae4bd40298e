import assert from "node:assert/strict";
import { test } from "node:test";
import { unusualThrownValues } from "../../test/support/odd-throws.ts";
import { formatTruncatedStack, formatErrorSummary, formatErrorTrace } from "./thrown-text.ts";

test("formatErrorSummary() describes any value, with its causes", () => {
  for (const [thrown, text] of unusualThrownValues) assert.equal(formatErrorSummary(thrown), text);
});

test("formatErrorSummary() is bounded", () => {
  let error = new Error("x".repeat(1e6));
  for (let depth = 0; depth < 100; depth++) error = new Error(error.message, { cause: error });
  assert.ok(formatErrorSummary(error).length < 21_000);
});

test("formatErrorTrace() has the stack of each cause", () => {
  const trace = formatErrorTrace(new Error("outer", { cause: new Error("inner") }));
  assert.match(trace, /^Error: outer\n +at [^]*\nCaused by Error: inner\n +at /);
  for (const [thrown] of unusualThrownValues) assert.notEqual(formatErrorTrace(thrown), "");
});

test("formatTruncatedStack() keeps frames and causes after a long message, and never throws", () => {
  const error = new Error("x".repeat(1e6), { cause: new TypeError("refused") });
  const stack = formatTruncatedStack(error) ?? "";
  assert.match(stack, /^Error: x{493}…\n {4}at .*\nCaused by TypeError: refused\n {4}at /s);
  assert.ok(stack.length < 6100);
  assert.equal(formatTruncatedStack("text"), undefined);
  for (const [thrown] of unusualThrownValues) formatTruncatedStack(thrown);
});
