import assert from "node:assert/strict";
import { test } from "node:test";
import { currentSequence, inOwnSequence } from "./call-sequence.ts";

test("inOwnSequence() separates handlers from each other and from their caller", () => {
  const outer = currentSequence();
  const handlers = [inOwnSequence(currentSequence), inOwnSequence(currentSequence)];
  assert.equal(new Set([outer, ...handlers]).size, 3);
  assert.equal(currentSequence(), outer);
});
