import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import {
  commonPatterns,
  firstMatch,
  exceedsBacktrackLimit,
  patternTexts,
} from "../../test/support/patterns.ts";
import { rounds } from "../../test/support/torture.ts";
import { BsonRegex } from "../bson/types.ts";
import { mongoCodeOf } from "./mql-error.ts";
import { compilePattern } from "./pattern.ts";
import { RegexSubject } from "./regex/subject.ts";

test("a pattern finds what JavaScript finds", () => {
  const patterns = fc.oneof(commonPatterns(true), commonPatterns(false));
  const flags = fc.constantFrom("", "i", "m", "s");
  const texts = fc.array(patternTexts, { minLength: 4, maxLength: 4 });
  const property = fc.property(patterns, flags, texts, (pattern, options, some) => {
    for (const text of some) {
      fc.pre(!exceedsBacktrackLimit(pattern, text, options));
      const wanted = new RegExp(pattern, `${options}u`).exec(text)?.[0];
      assert.equal(firstMatch(pattern, text, options)?.[0], wanted);
      const isFound = compilePattern(new BsonRegex(pattern, options)).test(text);
      assert.equal(isFound, wanted !== undefined);
    }
  });
  fc.assert(property, { numRuns: rounds(700, 30_000) });
});

test("any pattern runs on any bytes, or is refused with a code", () => {
  const signs = [..."ab1()[]{}|*+?^$.\\-,:<>=!#'PQEKgkxNpc é", "(?", "(?<", "\\1", "{2}", "(a)"];
  const patterns = fc.array(fc.constantFrom(...signs), { maxLength: 10 });
  const property = fc.property(patterns, fc.uint8Array(), fc.boolean(), (parts, bytes, isX) => {
    try {
      const pattern = compilePattern(new BsonRegex(parts.join(""), isX ? "x" : "i"));
      const subject = () => new RegexSubject(Buffer.from(bytes));
      assert.equal([...pattern.matchesIn(subject())].some(Boolean), pattern.occursIn(subject()));
    } catch (error) {
      if (mongoCodeOf(error) !== 51091) throw error;
    }
  });
  fc.assert(property, { numRuns: rounds(2000, 100_000) });
});
