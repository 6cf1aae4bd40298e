/**
 * Every process coordinates orders with single-use tokens, while processes fail and shards come and
 * go. An order adds one to a document and publishes an event; some also move a unit to a key.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { isCronosError } from "../../src/base/errors.ts";
import { awaitWithTimeout, sleep } from "../../src/ports/sleep.ts";
import { sessionOn, singleUseToken } from "../support/coordinated-library.ts";
import type { CoordinatedSession } from "../support/coordinated-library.ts";
import { collectItems } from "../support/library-database.ts";
import { BucketShards } from "../support/sharded-buckets.ts";
import { TopicShards } from "../support/sharded-topics.ts";
import type { SimulatedShards } from "../support/simulated-shards.ts";
import { seeds } from "../support/torture.ts";
import { ShardFaults } from "./shard-faults.ts";

const FAULTS = 12;
const CLIENTS = 4;

/** Resolves with undefined if the work fails for a passing reason, or its process does not reply. */
async function tryAnywhere<T>(all: SimulatedShards, work: (at: CoordinatedSession) => Promise<T>) {
  await sleep(all.time, 1 + all.random.below(40));
  const shard = all.random.below(all.doors);
  const life = all.processes[shard];
  if (life?.engine === undefined) return undefined;
  const at = sessionOn(all, shard);
  const done = work(at).catch((error: unknown) => {
    const isPassing = isCronosError(error, "CONFLICT") || isCronosError(error, "UNAVAILABLE");
    if (!isPassing && all.processes[shard] === life) all.faults.push(error);
    return undefined;
  });
  void done.then(() => all.processes[shard] === life && at.session.close());
  return awaitWithTimeout(all.time, 150, done);
}

async function order({ session, tx }: CoordinatedSession, client: number, id: number) {
  await session.begin();
  const accounts = tx.bucket<{ _id: number; orders: number; moved: number }>("b");
  const moved = id % 2;
  if (moved > 0) {
    // This must hold even in an attempt that fails later.
    const other = (client + 1) % CLIENTS;
    const account = await accounts.findOne({ _id: other });
    assert.equal(Number((await tx.keys().get(`k${other}`)) ?? 0), account?.moved);
    await tx.keys().increment(`k${client}`, 1);
  }
  await accounts.updateOne({ _id: client }, { $inc: { orders: 1, moved } });
  await tx.events.publish({ topic: "t", id: `${id}`, payload: "x" });
  await session.commit(singleUseToken(id));
  return true;
}

function isCommitted({ session }: CoordinatedSession, id: number): Promise<boolean> {
  return session.outcomeOf(singleUseToken(id)).then(
    () => true,
    (error: unknown) => (isCronosError(error, "CONFLICT") ? false : Promise.reject(error)),
  );
}

for (const seed of seeds(1, 50)) {
  test(`exactly the orders whose tokens say so are stored, seed ${seed}`, async (t) => {
    const db = await BucketShards.start(t, { seed, delayMsMax: 3, balancer: "off" });
    const { all } = db;
    const topics = new TopicShards(all);
    const documents = Array.from({ length: CLIENTS }, (_, _id) => ({ _id, orders: 0, moved: 0 }));
    await db.run({ insert: "b", documents });
    await db.move("b", 1 + (seed % 2));
    await topics.create("t", 1 + (seed % 2));
    const state = { lastId: 0, isOver: false, committed: [] as string[] };
    const clients = documents.map(async ({ _id: client }) => {
      while (!state.isOver) {
        const id = ++state.lastId;
        let outcome = await tryAnywhere(all, (at) => order(at, client, id));
        while (outcome === undefined) outcome = await tryAnywhere(all, (at) => isCommitted(at, id));
        if (outcome) state.committed.push(`${id}`);
      }
    });
    await all.time.advance(500);
    const faults = new ShardFaults(all);
    for (let n = 0; n < FAULTS; n++) await faults.disturb();
    state.isOver = true;
    await faults.rest();
    await all.until(Promise.all(clients));

    assert.ok(state.committed.length > 0);
    const events = await all.until(collectItems(topics.events.replay({ topic: "t" })));
    assert.deepEqual(events.map(({ id }) => id).toSorted(), state.committed.toSorted());
    const orders = (await db.find("b")).reduce((sum, each) => sum + Number(each["orders"]), 0);
    assert.equal(orders, state.committed.length);
    const [first] = state.committed;
    assert.ok(await all.until(isCommitted(sessionOn(all, 0), Number(first))));
  });
}
