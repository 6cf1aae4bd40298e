import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import {
  fill,
  openInMemory,
  pick,
  startTime,
  stateOf,
  topics,
} from "../../../../test/support/random-event-calls.ts";
import { sliceCommits } from "../../../../test/support/sliced-commits.ts";
import { seeds } from "../../../../test/support/torture.ts";
import { SeededRandom } from "../../../ports/seeded-random.ts";
import { steppedChangeLimits } from "./stepped-change.ts";

async function outcomeOf(t: TestContext, seed: number, isStepped: boolean): Promise<unknown> {
  const random = new SeededRandom(seed);
  const db = await openInMemory();
  t.after(() => db.close({ timeoutMs: 0 }));
  await db.clock.advance(startTime - db.clock.now());
  await fill(db, random);
  for (let n = 0; n < 20; n++)
    await db.events.publish({
      topic: "plain",
      id: `r1-${n}`,
      payload: "1",
      in: random.below(2) * 9,
    });
  // The search pauses within so many retries.
  const count = pick(random, [3, 3, 1100]);
  await db.events.publishBatch(
    Array.from({ length: count }, (_, n) => ({ topic: "plain", id: `r${n}x`, payload: "1" })),
  );
  const failure = { ok: false, error: "failed", delayMs: 60_000 } as const;
  for (let left = count; left > 0; left -= 100) {
    const taken = await db.events.takeEncoded({
      topic: "plain",
      group: "workers",
      count: Math.min(left, 100),
      waitMs: 0,
    }).taken;
    await Promise.all(
      taken.slice(1).map(({ deliveryId }) => db.events.settleEncoded(deliveryId, failure)),
    );
  }
  const { changes } = db.shardParts.topics.model;
  t.mock.method(changes.preparer, "isLarge", () => isStepped);
  t.mock.method(changes.preparer, "prepare", async () => undefined);
  const stepped = t.mock.method(changes, "changeInSteps");
  const before = { ...steppedChangeLimits };
  steppedChangeLimits.events = 1 + random.below(4);
  const commits = sliceCommits(t);
  await db
    .transactAsync(async ({ events }) => {
      for (let n = 0; n < 6; n++) {
        const selector = { topic: pick(random, topics), prefix: pick(random, ["r", "r1", "r2"]) };
        const delayMs = pick(random, [-1, 0, 7000]);
        if (delayMs < 0) await events.cancel(selector);
        else await events.reschedule(selector, startTime + delayMs);
      }
    })
    .finally(() => Object.assign(steppedChangeLimits, before));
  if (isStepped) assert.ok(stepped.mock.callCount() >= 6 && commits.adopted === 1);
  commits.restore();
  t.mock.restoreAll();
  return stateOf(db, ["plain", "jobs"], true);
}

for (const seed of seeds(4, 100)) {
  test(`cancels and reschedules in steps have the effect of one step, seed ${seed}`, async (t) => {
    assert.deepEqual(await outcomeOf(t, seed, true), await outcomeOf(t, seed, false));
  });
}
