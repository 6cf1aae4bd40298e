import assert from "node:assert/strict";
import { test } from "node:test";
import { DeadLetterCounts } from "./dead-counts.ts";
import { normalizeErrorMessage } from "./normalize-error-message.ts";

const patterns: readonly (readonly [error: string, pattern: string])[] = [
  ["SMTP 421 too many connections from 10.0.0.7:25", "SMTP 421 too many connections from *"],
  ["Request failed with status code 503", "Request failed with status code 503"],
  ["No order 404 for ann@example.com", "No order * for *"],
  ["GET https://example.com/a?b=c failed\n    at fetch (a.js:1:2)", "GET * failed"],
  ["Job 3f2b8c1e-0d4a-4b6e-9f1a-7c5d2e8b9a01 is gone", "Job * is gone"],
  ["", ""],
];

test("normalizeErrorMessage() replaces the variable parts of an error, except for status codes", () => {
  for (const [error, pattern] of patterns) assert.equal(normalizeErrorMessage(error), pattern);
});

test("DeadLetterCounts limits its patterns, and subtracts each dead letter where it was counted", () => {
  const counts = new DeadLetterCounts();
  const letters = Array.from({ length: 1200 }, (_, at) => {
    const error = String.fromCodePoint(0x4e00 + at);
    return { deadAt: at, partition: 0, offset: at, due: 1, error };
  });
  for (const letter of letters) counts.count(letter, 1);
  assert.deepEqual([counts.byPattern.size, counts.byPattern.get("*")?.count], [1001, 200]);
  for (const letter of letters) counts.count(letter, -1);
  assert.equal(counts.byPattern.size, 0);
});
