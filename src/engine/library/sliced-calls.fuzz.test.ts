/** A sliced commit must have the effect of one step that follows whatever happened during its pauses. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import {
  callsOf,
  disturb,
  fill,
  interleavedCalls,
  kinds,
  openInMemory,
  pick,
  startTime,
  stateOf,
  topics,
} from "../../../test/support/random-event-calls.ts";
import type { Database } from "../../../test/support/random-event-calls.ts";
import { sliceCommits } from "../../../test/support/sliced-commits.ts";
import { seeds } from "../../../test/support/torture.ts";
import { SMALL_BATCH_CHILDREN_MAX } from "./reserved-batch.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import { InteractiveTransaction } from "../../shard/interactive.ts";
import { SlicedOperationRunner } from "../../shard/sliced-operations.ts";
import type { RemoteTransactionEvents } from "./async-transaction-api.ts";

async function makeCalls(
  events: RemoteTransactionEvents,
  random: SeededRandom,
  deliveryIds: string[],
): Promise<void> {
  const eventOf = (topic: string, id: string) => ({
    topic,
    id,
    payload: "1",
    priority: random.below(3),
  });
  const settle = async (): Promise<void> => {
    const [id] = deliveryIds.splice(random.below(deliveryIds.length + 1), 1);
    if (id === undefined) return;
    if (random.below(2) === 0) await events.ack(id);
    else await events.nack(id, "failed", { delayMs: 60_000 });
  };
  await settle();
  await events.publish(eventOf("new", "first"));
  const calls = [...callsOf(random, pick(random, kinds)), ...interleavedCalls(random)];
  for (const [n, call] of calls.entries()) {
    if (call.kind === "cancel") await events.cancel(call.selector);
    else if (call.kind === "publish") await events.publish(call.event, call.options);
    else if (call.kind === "reschedule") await events.reschedule(call.selector, call.at);
    else if (call.kind === "run") await events.changeRun(call.command);
    if (random.below(70) === 0) await settle();
    if (random.below(80) > 0) continue;
    const children = [eventOf("jobs", `c${n}`), eventOf(`new${n}`, "c")];
    const more = random.below(6) === 0 ? SMALL_BATCH_CHILDREN_MAX : 0;
    for (let k = 0; k < more; k++) children.push(eventOf("jobs", `c${n}-${k}`));
    await events.startBatch({ id: `b${n}`, children, join: eventOf("plain", `j${n}`) });
    if (more > 0) await events.cancel({ topic: "jobs", ids: [`c${n}-${random.below(2 * more)}`] });
  }
}

function memoryOf(db: Database): string {
  const { catalog, groups } = db.shardParts.topics.model;
  return JSON.stringify(
    Array.from(catalog.topics(), (topic) => [
      topic.row,
      topic.partitions.map((it) => [it.nextOffset, it.nextSequence, it.cancelled, it.bytes]),
      Array.from(groups.of(topic).values(), (group) =>
        Array.from(group.partitions, ([n, at]) => [n, at.position()]),
      ),
    ]),
  );
}

async function outcomeOf(t: TestContext, seed: number, isSliced: boolean): Promise<unknown[]> {
  const random = new SeededRandom(seed);
  const db = await openInMemory();
  t.after(() => db.close({ timeoutMs: 0 }));
  await db.clock.advance(startTime - db.clock.now());
  await fill(db, random);
  const take = (topic: string, group: string) =>
    db.events.takeEncoded({ topic, group, count: 3, waitMs: 0 }).taken;
  const taken = [...(await take("plain", "other")), ...(await take("jobs", "workers"))];
  const deliveryIds = seed % 2 === 0 ? taken.map(({ deliveryId }) => deliveryId) : [];
  if (random.below(2) === 0)
    t.mock.method(db.shardParts.topics.model.changes.preparer, "isLarge", () => true);
  if (random.below(4) === 0) {
    const pendingEvents = (await db.stats()).eventsPending + random.below(200);
    await db.limits.set({ kind: "namespaces", name: "global" }, { pendingEvents });
  }
  t.mock.getter(InteractiveTransaction.prototype, "mustNotConflict", () => false);
  const commits = sliceCommits(t, 1 + random.below(random.below(2) === 0 ? 5 : 400));
  const before = memoryOf(db);
  const act = async (): Promise<void> => {
    assert.equal(memoryOf(db), before, "a paused commit is invisible");
    if (seed % 3 > 0) await disturb(db, new SeededRandom(seed + 1));
  };
  const acted = isSliced ? commits.afterSlice(1, act) : undefined;
  const inOneStep: SlicedOperationRunner["run"] = (_, commit) =>
    act().then(() => commit(undefined));
  if (!isSliced) t.mock.method(SlicedOperationRunner.prototype, "run", inOneStep);
  const callSeed = random.below(2 ** 30);
  const result = await db
    .transactAsync(({ events }) => makeCalls(events, new SeededRandom(callSeed), [...deliveryIds]))
    .catch((error) => deliveryIds.reduce((text, id) => text.replace(id, "id"), String(error)));
  await acted;
  if (isSliced && result === undefined) assert.ok(commits.adopted > 0);
  const { backlog } = db.shardParts.topics.model.largeBatches;
  for (let turns = 0; !backlog.isEmpty; turns++) {
    assert.ok(turns < 200, "the children are published without delay");
    await db.clock.advance(0);
  }
  commits.restore();
  t.mock.restoreAll();
  return [result, await stateOf(db, topics, true), memoryOf(db)];
}

for (const seed of seeds(3, 150)) {
  test(`a sliced commit has the effect of one step, seed ${seed}`, async (t) => {
    assert.deepEqual(await outcomeOf(t, seed, true), await outcomeOf(t, seed, false));
  });
}
