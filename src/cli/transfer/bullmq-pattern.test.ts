import assert from "node:assert/strict";
import { test } from "node:test";
import { bullmqPatternToCron } from "./bullmq-pattern.ts";

test("bullmqPatternToCron() combines days and weekdays as each version of BullMQ does", () => {
  const cases = [
    // Each case lists the pattern, the result before BullMQ 6, and the result since BullMQ 6.
    ["0 0/5 * * * ?", "0 0-59/5 * * * *", "0 0-59/5 * * * *"],
    ["0 9 1-31 * MON", "0 9 * * MON", "0 9 1-31 * MON"],
    ["0 9 1-30 4 MON", "0 9 * 4 MON", "0 9 1-30 4 MON"],
    ["0 9 15 * 1-7", "0 9 15 * *", "0 9 15 * 1-7"],
    ["0 9 * * 2/2", "0 9 * * 0,2-7/2", "0 9 * * 2-7/2"],
    ["0 9 3,10 * 1#2", "0 9 10 * 1#2", "0 9 3,10 * 1#2"],
  ] as const;
  for (const [pattern, before, since] of cases) {
    assert.equal(bullmqPatternToCron(pattern, true), before);
    assert.equal(bullmqPatternToCron(pattern, false), since);
  }
  assert.throws(
    () => bullmqPatternToCron("0 9 2-31 * 4", true),
    /follow another rule in each month/,
  );
});
