import assert from "node:assert/strict";
import { test } from "node:test";
import { latenessOnCronosDb, latenessOnFollower, latenessOnRedis } from "./lateness.ts";
import { thisCheckout } from "./support/checkout.ts";
import { heavyWork } from "./support/heavy-work.ts";
import type { HeavyClient } from "./support/heavy-work.ts";
import { requireServer } from "../test/support/real-server.ts";

const options = { scale: 0.005, clientCounts: [2], durationMs: 200, checkout: thisCheckout };

for (const work of heavyWork) {
  test(`the lateness benchmark measures jobs beside ${work.name}`, async (t) => {
    const rows = await latenessOnCronosDb(work, options);
    if (work.name === "KEYS" && requireServer(t, "redis-server") !== undefined)
      rows.push(...(await latenessOnRedis(work, options)));
    for (const { jobs = 0, p99Ms = -1, clockP99Ms = -1 } of rows)
      assert.ok(jobs >= 10 && p99Ms >= 0 && p99Ms <= clockP99Ms, JSON.stringify(rows));
  });
}

test("the lateness benchmark measures jobs that make payments", async () => {
  const work = heavyWork.find(({ name }) => name === "KEYS");
  assert.ok(work !== undefined);
  const [{ jobs = 0, p99Ms = -1 } = {}] = await latenessOnCronosDb(work, {
    ...options,
    pays: true,
  });
  assert.ok(jobs >= 10 && p99Ms > 0, `${jobs} jobs, ${p99Ms} ms`);
});

test("the lateness benchmark measures the cost of a fixed number of calls", async () => {
  let made = 0;
  const work = { name: "PING", run: ({ redis }: HeavyClient) => redis.ping().then(() => made++) };
  const [{ workMs = -1 } = {}] = await latenessOnCronosDb(work, { ...options, calls: 5 });
  assert.equal(made, 6);
  assert.ok(workMs >= 0);
});

test("the lateness benchmark measures jobs that a follower forwards", async (t) => {
  const nats = requireServer(t, "nats-server");
  const work = heavyWork.find(({ name }) => name === "bulkWrite");
  if (nats === undefined) return;
  assert.ok(work !== undefined);
  const [{ jobs = 0, p99Ms = -1 } = {}] = await latenessOnFollower(work, options, nats);
  assert.ok(jobs >= 10 && p99Ms >= 0, `${jobs} jobs, ${p99Ms} ms`);
});
