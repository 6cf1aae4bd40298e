/** The lifetime of ids is in rows of kinds 25 to 28, which a move of their topic must preserve. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { TopicShards } from "../../../test/support/sharded-topics.ts";

const dedupTtlMs = 20_000;
const kinds = { finishTimes: 25, consumed: 26, idCheck: 27, idsKept: 28 };

/** The rows of a kind on each shard, as text. */
function rowsOf(world: TopicShards, kind: number): string[][] {
  const from = `E${String.fromCharCode(kind)}`;
  const to = `E${String.fromCharCode(kind + 1)}`;
  return [0, 1, 2].map((shard) => {
    const rows = world.all.engine(shard).shardParts.shard.tip.range(from, to);
    return Array.from(rows, ([key, value]) => key + Buffer.from(value).toString("hex"));
  });
}

/** Moves topic t from shard 0 over all others to shard 2, which then restarts. */
async function moveAround(world: TopicShards, movedKinds: readonly number[]): Promise<void> {
  const before = movedKinds.map((kind) => ({ kind, rows: rowsOf(world, kind)[0] ?? [] }));
  for (const shard of [1, 0, 2]) {
    await world.move("t", shard);
    for (const { kind, rows } of before) {
      assert.ok(rows.length > 0, `There is no row of kind ${kind} to move`);
      const expected = [0, 1, 2].map((each) => (each === shard ? rows : []));
      assert.deepEqual(rowsOf(world, kind), expected, `Kind ${kind} to shard ${shard}`);
    }
    // This kind of row belongs to the shard, not to a topic.
    assert.deepEqual(
      rowsOf(world, kinds.idsKept).map(({ length }) => length),
      [1, 1, 1],
    );
  }
  await world.all.restart(2);
}

async function start(t: TestContext): Promise<TopicShards> {
  const world = await TopicShards.start(t);
  const settings = { partitions: 1, dedupTtlMs, retentionMs: 1, maxAttempts: 1 };
  await world.done(world.events.configureTopic("t", settings));
  return world;
}

test("dedup, cancel and replace by id work after a move of a topic with old ids", async (t) => {
  const world = await start(t);
  const { events } = world;
  const replace = async (id: string) => {
    const event = { topic: "t", id, payload: "new", in: 3_600_000 };
    const { replaced } = await world.done(events.publish(event, { replace: true }));
    assert.equal(String((await world.done(events.get("t", id)))?.payload), "new");
    return replaced;
  };
  const cancel = (id: string) => world.done(events.cancel({ topic: "t", ids: [id] }));
  await world.done(events.createGroup("g", "t"));
  await world.publish("t", 4);
  await world.publish("t", 2, { from: 4, in: 3_600_000 });
  // The events are finished late, so their ids outlive the dedup time after their due time.
  await world.pass(15_000);
  const take = events.takeEncoded({ topic: "t", group: "g", count: 4, waitMs: 0 });
  for (const [n, { deliveryId }] of (await world.done(take.taken)).entries()) {
    const outcome = n < 2 ? ({ ok: true } as const) : { ok: false, error: "no" };
    await world.done(events.settleEncoded(deliveryId, outcome));
  }
  await world.pass(6000);
  await world.done(events.runRetention());

  await moveAround(world, [kinds.finishTimes, kinds.idCheck]);

  assert.equal((await world.publish("t", 6)).duplicates, 6);
  // A dead letter is finished, so there is nothing to cancel.
  assert.deepEqual([await cancel("t-2"), await cancel("t-4"), await cancel("t-4")], [0, 1, 0]);
  const replaced = [await replace("t-1"), await replace("t-3"), await replace("t-5")];
  // The receipt has the state of an unfinished event only.
  assert.deepEqual(replaced, [undefined, undefined, "pending"]);
  await world.pass(15_000);
  await world.done(events.runRetention());
  assert.deepEqual(rowsOf(world, kinds.finishTimes), [[], [], []]);
  assert.equal((await world.publish("t", 1)).duplicates, 0);
  assert.equal((await world.publish("t", 1, { from: 5 })).duplicates, 1);
});

test("ids that only a private subscription has consumed still expire after a move", async (t) => {
  const world = await start(t);
  const { inbox, subscription } = await world.subscribe({ topic: "t" });
  await world.publish("t", 1);
  await world.pass(20);
  await world.done(world.events.settleEncoded(inbox.deliveries[0]?.deliveryId ?? "", { ok: true }));
  await world.done(subscription.close());

  await moveAround(world, [kinds.consumed]);

  assert.equal((await world.publish("t", 1)).duplicates, 1);
  await world.pass(dedupTtlMs + 1000);
  assert.equal((await world.publish("t", 1)).duplicates, 0);
});
