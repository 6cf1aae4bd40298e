import assert from "node:assert/strict";
import { test } from "node:test";
import { JobRetryOptionsCounter } from "./bullmq-retries.ts";

test("JobRetryOptionsCounter chooses the most common options, and counts the jobs that differ", () => {
  const retries = new JobRetryOptionsCounter();
  const usual = { attempts: 3, backoff: { type: "exponential", delay: 1000 } };
  const others = [{ attempts: 3, backoff: 1000 }, {}, { attempts: 3, backoff: 3_600_000 }];
  for (const options of [usual, usual, ...others]) retries.add(options);
  assert.deepEqual(retries.mostCommon(), { maxAttempts: 3, retryBackoffMs: 1000 });
  assert.deepEqual(retries.notes("q", retries.mostCommon()), [
    "Topic q has maxAttempts 3 and an exponential backoff from 1000 ms: 2 jobs had another backoff",
    "Topic q has maxAttempts 3: 1 job had attempts 1",
  ]);
});
