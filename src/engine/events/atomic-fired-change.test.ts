/** A prepared change of fired events must write the same rows as one that is not prepared. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { CrashableDatabase, neverSettles } from "../../../test/support/crashable-database.ts";
import { must } from "../../base/assert.ts";
import { FiredEventEditor } from "../../models/events/changes/fired-event-editor.ts";
import { BatchCoordinator } from "../../models/events/results/batches.ts";
import { eventsPrefix, prefixUpperBound } from "../../models/events/topics/rows.ts";
import type { Shard } from "../../shard/shard.ts";
import type { EventSelector } from "./events-api.ts";

const HOUR_MS = 3_600_000;
const ids = Array.from({ length: 1600 }, (_, n) => `e${n}`);
const event = (id: string, delayMs = 0) => ({ topic: "t", id, payload: id, in: delayMs });

/** The backlog has blocks of one event, the children of a batch, and a block with pending events. */
async function openWithBacklog(t: TestContext): Promise<CrashableDatabase> {
  const lives = await CrashableDatabase.start(t);
  const { db } = lives;
  await lives.settled(db.events.createGroup("g", "t"));
  await lives.settled(Promise.all(ids.slice(0, 20).map((id) => db.events.publish(event(id)))));
  const children = ids.slice(20, 1220).map((id, n) => event(id, n < 1000 ? 0 : HOUR_MS));
  const batch = { id: "b", children, join: { ...event("j"), topic: "joins" } };
  await lives.settled(db.transactAsync((tx) => tx.events.startBatch(batch)));
  const mixed = ids.slice(1220).map((id, n) => event(id, n % 3 === 1 ? HOUR_MS : 0));
  await lives.settled(db.events.publishBatch(mixed));
  return lives;
}

/** Finishes or fails the first events, and then holds one. */
async function consume(lives: CrashableDatabase, count: number, group = "g"): Promise<void> {
  let handled = 0;
  const handle = () => {
    if (++handled > count) return neverSettles;
    if (handled % 7 === 0) throw new Error("failed");
    return "result";
  };
  await lives.work(handle, { group, concurrency: 1 });
  // oxlint-disable-next-line no-unmodified-loop-condition -- the handler changes it
  while (handled <= count) await lives.advance(0);
  await lives.advance(100);
}

const meanwhile: Record<string, (lives: CrashableDatabase) => Promise<unknown>> = {
  "a worker consumes the head": (lives) => consume(lives, 40),
  "retention removes the consumed head": async (lives) => {
    await lives.db.events.configureTopic("t", { retentionMs: 1 });
    await consume(lives, 40);
    const { partitions } = must(lives.db.shardParts.topics.model.catalog.find("t"));
    const before = partitions[0]?.bytes;
    while (partitions[0]?.bytes === before) await lives.advance(1000);
  },
  "another group gets ahead": (lives) => consume(lives, 40, "other"),
  "events are cancelled, and others fire": async ({ db }) => {
    await db.events.cancel({ topic: "t", ids: ["e1", "e600"] });
    await db.events.publishBatch([event("e2"), event("ex")], { allowDuplicate: true });
  },
};

const changes: Record<string, [EventSelector, delayMs: number | undefined]> = {
  "a cancel by ids": [{ topic: "t", ids: ids.filter((_, n) => n % 50 !== 7) }, undefined],
  "a cancel by prefix": [{ topic: "t", prefix: "e" }, undefined],
  "a reschedule by prefix": [{ topic: "t", prefix: "e" }, 2 * HOUR_MS],
};

/** Applies the change, and returns its result with all rows and counters of the events model. */
async function outcomeOf(lives: CrashableDatabase, apply: Parameters<Shard["execute"]>[0]) {
  const { shard, topics } = lives.db.shardParts;
  const count = await lives.settled((shard as Shard).execute(apply));
  const rows = Array.from(shard.tip.range(eventsPrefix, prefixUpperBound(eventsPrefix)), (row) =>
    [Buffer.from(row[0], "latin1"), Buffer.from(row[1])].map((it) => it.toString("hex")).join(" "),
  );
  const counters = must(topics.model.catalog.find("t")).partitions.map((partition) => {
    const waiting = Array.from(partition.positions, (group) => group.waiting);
    return [partition.pending, partition.bytes, waiting];
  });
  return { count, rows, counters };
}

for (const [what, [selector, delayMs]] of Object.entries(changes)) {
  test(`${what} of a backlog keeps its draft, and writes the same rows`, async (t) => {
    for (const [name, interfere] of Object.entries(meanwhile)) {
      const outcomes = [];
      for (const isPrepared of [false, true]) {
        const lives = await openWithBacklog(t);
        const at = delayMs === undefined ? undefined : lives.node.clock.now() + delayMs;
        const change = lives.db.atomicEventChange({ namespaceId: 0, selector, at });
        assert.ok(change.isNeeded);
        if (isPrepared) await lives.settled(change.prepare());
        await lives.settled(interfere(lives));
        const lookups = t.mock.method(FiredEventEditor.prototype, "add");
        const children = t.mock.method(BatchCoordinator.prototype, "count");
        outcomes.push(await outcomeOf(lives, (tx) => change.apply(tx)));
        change.release();
        if (isPrepared) assert.ok(lookups.mock.callCount() < 10, name);
        // The operation reports only the children whose links a worker has deleted.
        if (isPrepared) assert.ok(children.mock.callCount() <= 40, name);
        t.mock.restoreAll();
      }
      assert.deepEqual(outcomes[1], outcomes[0], name);
    }
  });
}

test("a prepared cancel includes the events that a seek has made unfinished", async (t) => {
  for (const selector of [
    { topic: "t", ids },
    { topic: "t", prefix: "e" },
  ]) {
    const lives = await openWithBacklog(t);
    await consume(lives, 5);
    const change = lives.db.atomicEventChange({ namespaceId: 0, selector });
    await lives.settled(change.prepare());
    await lives.settled(lives.db.events.seekGroup("g", "t", { position: "earliest" }));
    const { count } = await outcomeOf(lives, (tx) => change.applyPrepared(tx));
    assert.equal(count, ids.length);
  }
});
