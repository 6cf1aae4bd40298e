import assert from "node:assert/strict";
import { test } from "node:test";
import { previewInstants } from "../../models/events/schedules/cron.ts";
import { ruleOf } from "./bullmq-schedule.ts";

const next = Date.UTC(2100, 0, 1);

/** The minutes after `next` at which a `{ repeat }` job with these options runs. */
function minutesOf(repeat: object, isNextTaken = false): number[] {
  const job = new Map([["opts", JSON.stringify({ repeat })]]);
  const own = new Map<string, string>();
  const found = ruleOf({ own, job, next, isNextTaken, isBefore6: true, timeZone: "UTC" });
  assert.ok(typeof found === "object", String(found));
  return previewInstants(found.rule, { count: 9, from: 0 }).map((at) => (at - next) / 60_000);
}

test("ruleOf() keeps the start and the remaining runs of a repeatable job", () => {
  const rest = { startDate: next - 1, limit: 4, count: 2 };
  assert.deepEqual(minutesOf({ pattern: "0 0/5 * * * *", ...rest }), [0, 5, 10]);
  assert.deepEqual(minutesOf({ pattern: "@minutely", ...rest }, true), [1, 2]);
  assert.deepEqual(minutesOf({ every: 120_000, ...rest }), [0, 2, 4]);
  assert.deepEqual(minutesOf({ every: 120_000, endDate: next + 120_000 }), [0, 2]);
});
