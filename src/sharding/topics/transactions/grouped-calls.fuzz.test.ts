/** Interleaved calls on several shards must have the effect of the same calls one by one. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { collectItems } from "../../../../test/support/library-database.ts";
import { TopicShards } from "../../../../test/support/sharded-topics.ts";
import { suspendRuns } from "../../../../test/support/suspended-runs.ts";
import { seeds } from "../../../../test/support/torture.ts";
import type { RemoteTransactionEvents } from "../../../engine/library/async-transaction-api.ts";
import { ChangePreparer } from "../../../models/events/changes/prepared-change.ts";
import { SeededRandom } from "../../../ports/seeded-random.ts";
import { GroupedTopicChanges } from "./grouped-calls.ts";

const FAR_TIME = Date.UTC(2100, 0);
const workflow = "workflow.w";
const suspended = Array.from({ length: 10 }, (_, n) => `r${n}`);

async function callForItem(tx: RemoteTransactionEvents, random: SeededRandom): Promise<void> {
  const idIn = (topic: string) => `${topic}-${random.below(60)}`;
  const at = FAR_TIME + random.below(1000);
  const payload = String(at);
  const run = { topic: workflow, id: idIn("new"), input: payload, at };
  const signal = { topic: workflow, id: `r${random.below(10)}`, name: "go", data: payload };
  await tx.cancel({ topic: "t", ids: [idIn("t")] });
  await tx.publish({ topic: "t", id: idIn("t"), payload, at });
  await tx.reschedule({ topic: "u", ids: [idIn("u")] }, at);
  if (random.below(4) === 0) await tx.cancel({ topic: "u", ids: [idIn("u")] });
  if (random.below(2) === 0) await tx.changeRun({ operation: "startRun", request: run });
  else await tx.changeRun({ operation: "signalRun", request: signal });
  if (random.below(200) === 0) await tx.cancel({ topic: "t", prefix: "t-1" });
}

async function outcomeOf(t: TestContext, seed: number): Promise<unknown[]> {
  const random = new SeededRandom(seed);
  const world = await TopicShards.start(t, { count: 2 });
  if (random.below(2) === 0) await world.divide("t", [0, 1]);
  else await world.create("t", random.below(2));
  await world.create("u", random.below(2));
  const shard = random.below(2);
  await world.create(workflow, shard);
  await world.done(suspendRuns(world.eventsAt(shard), { topic: workflow, ids: suspended }));
  for (const topic of ["t", "u"]) await world.publish(topic, 40, { in: 1e7 });
  await world.done(
    world.transact(async (tx) => {
      for (let n = 0; n < 110; n++) await callForItem(tx, random);
    }),
  );
  const state: unknown[] = [await world.done(world.events.countRuns({ topic: workflow }))];
  for (const topic of ["t", "u", workflow]) {
    const stored = await world.done(collectItems(world.events.replay({ topic })));
    const texts = stored.map((it) =>
      String([it.id, it.offset, it.at >= FAR_TIME && it.at, it.payload]),
    );
    state.push(texts.toSorted());
  }
  return state;
}

for (const seed of seeds(2, 40)) {
  test(`interleaved calls on two shards have the effect of single ones, seed ${seed}`, async (t) => {
    if (seed % 2 === 0) t.mock.method(ChangePreparer.prototype, "isLarge", () => true);
    const grouped = await outcomeOf(t, seed);
    t.mock.method(GroupedTopicChanges.prototype, "apply", () => []);
    assert.deepEqual(grouped, await outcomeOf(t, seed));
  });
}
