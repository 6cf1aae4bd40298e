/** A commit that fires overdue events must have the same effect as one that follows a punctual timer. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import {
  callsOf,
  fill,
  interleavedCalls,
  kinds,
  openInMemory,
  pick,
  startTime,
  stateOf,
  topics,
} from "../../../../test/support/random-event-calls.ts";
import type { Database } from "../../../../test/support/random-event-calls.ts";
import { sliceCommits } from "../../../../test/support/sliced-commits.ts";
import { seeds } from "../../../../test/support/torture.ts";
import { SeededRandom } from "../../../ports/seeded-random.ts";
import { decodeDueSpan } from "../topics/due-index.ts";

const HOUR_MS = 3_600_000;

function checkDueIndex(db: Database): void {
  const { shard, topics: parts } = db.shardParts;
  for (const partition of Array.from(parts.model.catalog.topics()).flatMap((it) => it.partitions)) {
    const spans = Array.from(
      shard.tip.range(partition.duesPrefix, partition.duesEnd),
      decodeDueSpan,
    );
    assert.equal(
      spans.reduce((sum, { count }) => sum + count, 0),
      partition.pending,
    );
    assert.ok(partition.nextDue <= (spans[0]?.due ?? Infinity));
  }
}

async function outcomeOf(t: TestContext, seed: number, isLate: boolean): Promise<unknown[]> {
  const random = new SeededRandom(seed);
  const db = await openInMemory();
  t.after(() => db.close({ timeoutMs: 0 }));
  await db.clock.advance(startTime - db.clock.now());
  await fill(db, random);
  const { model } = db.shardParts.topics;
  if (isLate) model.alarm.hold();
  db.clock.step(HOUR_MS);
  await db.clock.advance(0);
  if (random.below(3) > 0) t.mock.method(model.changes.preparer, "isLarge", () => true);
  const commits = random.below(2) === 0 ? sliceCommits(t, 1 + random.below(50)) : undefined;
  const calls = [...callsOf(random, pick(random, kinds)), ...interleavedCalls(random)];
  for (const topic of topics) {
    const event = { topic, id: pick(random, ["now", "r22", "r23"]), payload: "1" };
    const options = pick(random, [{}, { replace: true }, { replace: true, maxWaitMs: 5 }]);
    calls.unshift({ kind: "publish", event, options });
  }
  const result = await db
    .transactAsync(async ({ events }) => {
      for (const call of calls) {
        if (call.kind === "cancel") await events.cancel(call.selector);
        else if (call.kind === "publish") await events.publish(call.event, call.options);
        else if (call.kind === "reschedule")
          await events.reschedule(call.selector, call.at + HOUR_MS);
        else if (call.kind === "run") await events.changeRun(call.command);
      }
    })
    .catch(String);
  commits?.restore();
  checkDueIndex(db);
  if (isLate) model.alarm.release();
  await db.clock.advance(0);
  const state = await stateOf(db, topics, true);
  checkDueIndex(db);
  t.mock.restoreAll();
  return [result, state];
}

for (const seed of seeds(2, 100)) {
  test(`a late timer does not change the effect of a commit, seed ${seed}`, async (t) => {
    assert.deepEqual(await outcomeOf(t, seed, true), await outcomeOf(t, seed, false));
  });
}
