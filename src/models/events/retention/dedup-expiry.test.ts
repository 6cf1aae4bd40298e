import assert from "node:assert/strict";
import { test } from "node:test";
import { waitForIdle } from "../../../../test/support/engine-fixture.ts";
import { EventsShard } from "../../../../test/support/events-shard.ts";
import { subscribeInbox } from "../../../../test/support/model-inbox.ts";
import { INDEXED_REPEATS_PER_ID_MAX } from "../dedup/dedup.ts";

const hour = 3_600_000;

async function opened(t: { after(run: () => Promise<void>): void }) {
  const events = await EventsShard.open({ partitions: 2, dedupTtlMs: hour });
  t.after(() => events.close());
  const { index } = events.model.dedup;
  /** Flushes the ids to a segment, because ids in the in-memory tables are never dropped. */
  const writeRuns = async (): Promise<void> => {
    index.freeze();
    while (index.step((operation) => events.shard.run(operation)));
    await waitForIdle();
  };
  /** Returns, for each id, whether it was accepted as new. */
  const publish = async (ids: string, at: number): Promise<readonly boolean[]> => {
    const { model, shard } = events;
    return shard.execute((tx) => {
      model.list.encodeAll(Array.from(ids, (id) => ({ topic: "t", id, at, payload: "p" })));
      const { duplicate } = model.publish(tx, model.list, { namespaceId: 0 });
      return Array.from(ids, (_, k) => duplicate[k] === 0);
    });
  };
  const { clock, model, shard } = events;
  const acknowledge = async (): Promise<void> => {
    const { inbox, member } = await subscribeInbox(model, { handlers: 100 });
    for (const { deliveryId } of inbox.deliveries) {
      await model.responses.settle(deliveryId, { ok: true });
    }
    await model.consumers.leave(member, { kind: "closed" });
  };
  return { clock, model, shard, index, writeRuns, publish, acknowledge };
}

test("ExpiredDedupIdRemover.dropExpired() keeps the ids of events that are pending, however old", async (t) => {
  const { clock, model, index, writeRuns, publish, acknowledge } = await opened(t);
  const due = clock.now() + 10 * hour;
  await publish("ab", due);
  await publish("cde", clock.now());
  await acknowledge();
  await writeRuns();
  assert.deepEqual([index.segments, index.entries], [1, 5]);
  for (let round = 0; round < 3; round++) {
    await clock.advance(2 * hour);
    await model.retention.run({});
    await waitForIdle();
    assert.deepEqual([index.segments, index.entries], [1, 2], `round ${round}`);
    assert.deepEqual(await publish("ab", clock.now()), [false, false]);
  }
  assert.deepEqual(await publish("cd", clock.now()), [true, true]);
  await writeRuns();
  await clock.advance(due - clock.now());
  await acknowledge();
  await clock.advance(2 * hour);
  await model.retention.run({});
  await waitForIdle();
  assert.equal(index.segments, 0);
  assert.deepEqual(await publish("ab", clock.now()), [true, true]);
});

test("ExpiredDedupIdRemover.dropExpired() does not fill the index with an id that very many events have", async (t) => {
  const { clock, model, shard, index, writeRuns } = await opened(t);
  const event = { topic: "t", id: "a", at: clock.now() + 10 * hour, payload: "p" };
  await shard.execute((tx) => {
    model.list.encodeAll(Array.from({ length: 1000 }, () => event));
    model.publish(tx, model.list, { namespaceId: 0, knownIds: "allow" });
  });
  await writeRuns();
  await clock.advance(2 * hour);
  await model.retention.run({});
  assert.ok(index.entries <= 2 * INDEXED_REPEATS_PER_ID_MAX, `${index.entries}`);
});
