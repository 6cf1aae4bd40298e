import assert from "node:assert/strict";
import { test } from "node:test";
import { oddThrows } from "../../test/support/odd-throws.ts";
import { thrownStack, thrownText, thrownTrace } from "./thrown-text.ts";

test("thrownText() describes any value, with its causes", () => {
  for (const [thrown, text] of oddThrows) assert.equal(thrownText(thrown), text);
});

test("thrownText() is bounded", () => {
  let error = new Error("x".repeat(1e6));
  for (let depth = 0; depth < 100; depth++) error = new Error(error.message, { cause: error });
  assert.ok(thrownText(error).length < 21_000);
});

test("thrownTrace() has the stack of each cause", () => {
  const trace = thrownTrace(new Error("outer", { cause: new Error("inner") }));
  assert.match(trace, /^Error: outer\n +at [^]*\nCaused by Error: inner\n +at /);
  for (const [thrown] of oddThrows) assert.notEqual(thrownTrace(thrown), "");
});

test("thrownStack() keeps frames and causes after a long message, and never throws", () => {
  const error = new Error("x".repeat(1e6), { cause: new TypeError("refused") });
  const stack = thrownStack(error) ?? "";
  assert.match(stack, /^Error: x{493}…\n {4}at .*\nCaused by TypeError: refused\n {4}at /s);
  assert.ok(stack.length < 6100);
  assert.equal(thrownStack("text"), undefined);
  for (const [thrown] of oddThrows) thrownStack(thrown);
});
