/** Tests when assertions throw, and that their messages are built lazily. */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as ours from "./assert.ts";

test("assert() throws the text when the condition does not hold", () => {
  ours.assert(true, "Never");
  assert.throws(() => ours.assert(false, "Head is behind tail"), /Head is behind tail/);
});

test("assert() calls a message function only when it throws", () => {
  let made = 0;
  const text = (): string => `made ${++made}`;
  ours.assert(true, text);
  assert.equal(made, 0);
  assert.throws(() => ours.assert(false, text), /made 1/);
});

test("must() returns the value unless it is null or undefined", () => {
  for (const value of [0, "", false]) assert.equal(ours.must(value), value);
  for (const value of [null, undefined]) assert.throws(() => ours.must(value), ours.AssertionError);
});

test("unreachable() reports the unexpected value", () => {
  assert.throws(() => ours.unreachable("blue" as never), /Unreachable: blue/);
});
