import assert from "node:assert/strict";
import { test } from "node:test";
import { defaultRepeatStrategy } from "bullmq";
import fc from "fast-check";
import { rounds, testSeed } from "../../../test/support/torture.ts";
import { isCronosError } from "../../base/errors.ts";
import { checkCronRule, nextCronInstant } from "../../models/events/schedules/cron.ts";
import { bullmqPatternToCron } from "./bullmq-pattern.ts";

const from = Date.UTC(2031, 0, 20);

function field(min: number, max: number, special: readonly string[] = []): fc.Arbitrary<string> {
  const value = fc.integer({ min, max });
  const step = fc.integer({ min: 1, max: 70 });
  const range = fc.tuple(value, value).map((ends) => ends.toSorted((a, b) => a - b).join("-"));
  const start = fc.oneof(value.map(String), range, fc.constant("*"));
  const part = fc.oneof(
    start,
    fc.tuple(start, step).map((both) => both.join("/")),
  );
  const list = fc.array(part, { minLength: 1, maxLength: 2 }).map(String);
  return fc.oneof(fc.constantFrom("*", ...special), list);
}

const fields = fc.tuple(
  field(0, 59),
  field(0, 59),
  field(0, 23),
  field(1, 28, ["?", "L", "1,L"]),
  field(1, 12, ["JAN", "mar-Oct", "feb/3"]),
  field(0, 7, ["?", "MON-FRI", "sun", "5L", "friL", "2#3", "Sat#1", "1,3L"]),
);

/** Returns undefined if BullMQ rejects the pattern, for example because it repeats a value. */
function nextInBullmq(pattern: string, after: number): number | undefined {
  try {
    return defaultRepeatStrategy(after, { pattern, tz: "UTC" });
  } catch {
    return undefined;
  }
}

test("bullmqPatternToCron() produces the same run times as BullMQ 6", () => {
  const property = fc.property(fields, fc.nat(2), (words, omitted) => {
    const pattern = words.slice(omitted).join(" ");
    const rule = { cron: bullmqPatternToCron(pattern, false), timeZone: "UTC" };
    for (const after of [from, from + 9 * 86_400_000 - 1_000]) {
      const expected = nextInBullmq(pattern, after);
      fc.pre(expected !== undefined);
      checkCronRule(rule);
      assert.equal(nextCronInstant(rule, after), expected);
    }
  });
  fc.assert(property, { seed: testSeed, numRuns: rounds(60, 5_000) });
});

test("bullmqPatternToCron() gives a rule or INVALID_ARGUMENT for any text", () => {
  const word = fc.string({ unit: fc.constantFrom(..."0137*?/-,#LH@", "mon", "99999999999") });
  const property = fc.property(fc.array(word, { maxLength: 7 }), fc.boolean(), (words, isOld) => {
    try {
      checkCronRule({ cron: bullmqPatternToCron(words.join(" "), isOld), timeZone: "UTC" });
    } catch (error) {
      assert.ok(isCronosError(error, "INVALID_ARGUMENT"), String(error));
    }
  });
  fc.assert(property, { seed: testSeed, numRuns: rounds(300, 20_000) });
});
