/** Tests that rejected windows are retried without blocking each other. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { RejectedWindowRetryQueue } from "./rejected-windows.ts";

test("RejectedWindowRetryQueue retries larger batches while they are accepted", async () => {
  const rejected = new RejectedWindowRetryQueue();
  rejected.add("q", { from: 0n, to: 100n });
  rejected.remove("q", { from: 90n, to: 200n });
  const tried: string[] = [];
  const retry = (bad: bigint): Promise<void> => {
    return rejected.retry("q", { interval: 10n, groupsMax: 4n }, async ({ from, to }) => {
      tried.push(`${from}-${to}`);
      return bad < from || bad >= to;
    });
  };
  await retry(0n);
  assert.deepEqual(tried.splice(0), ["0-10"]);
  await retry(0n);
  assert.deepEqual(tried.splice(0), ["10-20", "20-40", "40-80", "80-90", "0-10"]);
  assert.deepEqual(rejected.of("q"), [{ from: 0n, to: 10n }]);
  await retry(-1n);
  assert.ok(rejected.isEmpty);
});
