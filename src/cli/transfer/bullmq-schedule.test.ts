import assert from "node:assert/strict";
import { test } from "node:test";
import { previewCronInstants } from "../../models/events/schedules/cron.ts";
import { repeatableToCronRule } from "./bullmq-schedule.ts";

const next = Date.UTC(2100, 0, 1);

/** The minutes after `next` at which a `{ repeat }` job with these options runs. */
function minutesOf(repeat: object, isNextTaken = false): number[] {
  const job = new Map([["opts", JSON.stringify({ repeat })]]);
  const own = new Map<string, string>();
  const found = repeatableToCronRule({
    own,
    job,
    next,
    isNextTaken,
    isBefore6: true,
    timeZone: "UTC",
  });
  assert.ok(typeof found === "object", String(found));
  return previewCronInstants(found.rule, { count: 9, from: 0 }).map((at) => (at - next) / 60_000);
}

test("repeatableToCronRule() keeps the start and the remaining runs of a repeatable job", () => {
  const rest = { startDate: next - 1, limit: 4, count: 2 };
  assert.deepEqual(minutesOf({ pattern: "0 0/5 * * * *", ...rest }), [0, 5, 10]);
  assert.deepEqual(minutesOf({ pattern: "@minutely", ...rest }, true), [1, 2]);
  assert.deepEqual(minutesOf({ every: 120_000, ...rest }), [0, 2, 4]);
  assert.deepEqual(minutesOf({ every: 120_000, endDate: next + 120_000 }), [0, 2]);
});

test("repeatableToCronRule() keeps a run that BullMQ has added after the end date", () => {
  assert.deepEqual(minutesOf({ every: 120_000, endDate: next - 1 }), [0]);
});

test("repeatableToCronRule() finds the time zone of a pattern without tz", () => {
  const ruleWith = (repeat: object, timeZone?: string): string => {
    const job = new Map([["opts", JSON.stringify({ repeat })]]);
    const facts = { own: new Map(), job, next, isNextTaken: false, isBefore6: true };
    return JSON.stringify(repeatableToCronRule({ ...facts, timeZone }));
  };
  const nine = { pattern: "0 9 * * *" };
  const midnight = { pattern: "0 0 * * *" };
  assert.match(ruleWith(nine, "Asia/Tokyo"), /without tz: runs in Asia.Tokyo \(--time-zone\)"/);
  assert.match(ruleWith(nine, "Europe/Berlin"), /its next run in BullMQ \(2100.*\) does not fit/);
  assert.match(ruleWith({ ...midnight, utc: true }, "Asia/Tokyo"), /"timeZone":"UTC"/);
  assert.match(ruleWith({ pattern: "7 9 * * *" }), /fits neither local time nor UTC/);
});
