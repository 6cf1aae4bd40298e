/** A large EVENT.CANCEL or EVENT.RESCHEDULE without a useful draft runs as a sliced commit. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { interruptions, startLargeKeyWorld } from "../../../test/support/large-keys.ts";
import { collectItems } from "../../../test/support/library-database.ts";
import { Inbox } from "../../../test/support/sharded-topics.ts";
import { sliceCommits } from "../../../test/support/sliced-commits.ts";
import { must } from "../../base/assert.ts";
import {
  DROPPED_PARTS_MAX,
  PREPARED_EVENTS_MIN,
} from "../../models/events/changes/prepared-change.ts";
import { sleep } from "../../ports/sleep.ts";

const COUNT = PREPARED_EVENTS_MIN;
const HOUR_MS = 3_600_000;
const cancel = "EVENT.CANCEL t PREFIX e";
const reschedule = "EVENT.RESCHEDULE t IN 9000000 PREFIX e";
const eventOf = (id: string, delayMs: number) => ({ topic: "t", id, payload: "x", in: delayMs });

async function start(t: TestContext, { shards = 1, count = COUNT, stepMs = 0 } = {}) {
  const world = await startLargeKeyWorld(t, shards);
  const { all } = world;
  if (shards > 1) await all.until(all.shards(0).spreadOver(shards));
  const db = all.engine(0);
  const { clock, shard } = db.shardParts;
  const events = Array.from({ length: count }, (_, n) => eventOf(`e${n}`, HOUR_MS + n * stepMs));
  await all.until(db.events.publishBatch(events));
  const limit = clock.now() + 2 * HOUR_MS;
  const build = t.mock.method(shard.drafts, "build", async () => undefined);
  const commits = sliceCommits(t, 4);
  const unchanged = async () => {
    const stored = await collectItems(all.engine(0).events.replay({ topic: "t" }));
    return stored.filter(({ id, at }) => id.startsWith("e") && at < limit).length;
  };
  const during = async <T>(reply: Promise<T>, act: () => unknown): Promise<T> =>
    (await all.until(Promise.all([reply, commits.afterSlice(4, act)])))[0];
  return { ...world, db, build, commits, unchanged, during, pass: () => sleep(clock, 300) };
}

test("a paused cancel is invisible, and precedes firing, acknowledgements and its client's commands", async (t) => {
  const { all, db, client, other, commits, unchanged, during, pass } = await start(t);
  const inbox = new Inbox();
  await all.until(db.events.subscribeEncoded({ topic: "t", group: "g", handlers: 9 }, inbox));
  for (const id of ["e-taken", "kept"])
    await all.until(db.events.publish(eventOf(id, 0)).then(pass));
  await all.until(db.events.publishBatch([eventOf("e-due", 200), eventOf("due", 200)]));
  let acks: Promise<unknown>[] = [];
  const replies = client.pipeline(cancel, `EVENT.PUBLISH t e-next IN ${HOUR_MS} x`, "GET k");
  const [count, , value] = await during(replies, async () => {
    acks = inbox.deliveries.map(({ deliveryId }) =>
      db.events.settleEncoded(deliveryId, { ok: true }).then(
        () => "ok",
        (error: { code: string }) => error.code,
      ),
    );
    await pass();
    await other.call("SET k v");
    assert.equal(await unchanged(), COUNT + 2);
  });
  assert.deepEqual([count, value], [String(COUNT + 2), "v"]);
  assert.deepEqual(await all.until(Promise.all(acks)), ["NOT_FOUND", "ok"]);
  await all.until(pass());
  assert.deepEqual(inbox.ids, ["e-taken", "kept", "due"]);
  assert.equal(await all.until(other.call(cancel)), "1");
  assert.deepEqual([commits.attempts, commits.adopted], [1, 1]);
});

test("an EVENT.ACK precedes a paused cancel, which starts again", async (t) => {
  const { all, db, call, client, other, commits, during, pass } = await start(t);
  const inbox = new Inbox();
  await all.until(db.events.subscribeEncoded({ topic: "t", group: "g", handlers: 1 }, inbox));
  await all.until(db.events.publish(eventOf("e", 0)).then(pass));
  const ack = () => other.call(["EVENT.ACK", must(inbox.deliveries[0]).deliveryId]);
  assert.equal(await during(client.call(cancel), ack), String(COUNT));
  assert.equal(await call("EVENT.STATE t e"), "acknowledged");
  assert.deepEqual([commits.attempts, commits.adopted], [2, 1]);
});

test("a paused reschedule includes an event that is published meanwhile", async (t) => {
  const { all, db, client, commits, unchanged, during } = await start(t);
  const reply = await during(client.call(reschedule), () => db.events.publish(eventOf("e", 1e6)));
  assert.deepEqual([reply, await all.until(unchanged())], [String(COUNT + 1), 0]);
  assert.deepEqual([commits.attempts, commits.adopted], [2, 1]);
});

for (const [begin, end] of [
  [["CLIENT PAUSE 60000 WRITE"], "CLIENT UNPAUSE"],
  [["BEGIN EXCLUSIVE", "SET k v"], "COMMIT"],
] as const) {
  test(`a paused cancel waits for ${begin[0]}`, async (t) => {
    const { all, client, other, commits, pass } = await start(t);
    const reply = client.call(cancel);
    await all.until(commits.afterSlice(4, () => other.pipeline(...begin)).then(pass));
    assert.equal(commits.adopted, 0);
    await all.until(other.call(end));
    assert.deepEqual([await all.until(reply), commits.adopted], [String(COUNT), 1]);
  });
}

const crossings: typeof interruptions = {
  ...interruptions,
  "a move of its topic": ({ all }) =>
    all.shards(0).moveTopic({ namespace: "global", topic: "t", shard: 1 }),
};

for (const [name, interrupt] of Object.entries(crossings)) {
  if (name === "a move of its slots") continue;
  for (const command of [cancel, reschedule]) {
    test(`a paused ${command} that meets ${name} is all or nothing, as its reply says`, async (t) => {
      const world = await start(t, { shards: name.includes("move") ? 2 : 1 });
      const { all, client, unchanged, during, pass } = world;
      let interrupting: unknown;
      const pending = client.call(command).catch(() => "lost");
      const reply = await during(pending, () => {
        interrupting = interrupt(world);
        return pass();
      });
      must(all.storages[0]).disk.setCapacity(Number.MAX_SAFE_INTEGER);
      await all.until(Promise.resolve(interrupting));
      await all.time.advance(5_000);
      assert.equal(await all.until(unchanged()), reply === String(COUNT) ? 0 : COUNT, `${reply}`);
    });
  }
}

test("a full disk refuses a reschedule and accepts a cancel, neither of them in one step", async (t) => {
  const { all, db, call, build, commits, unchanged } = await start(t);
  const { shard, topics } = db.shardParts;
  const { disk } = must(all.storages[0]);
  disk.setCapacity(disk.usedBytes + 64 * 2 ** 20);
  const others = await disk.open("others", { mode: "write" });
  await others.truncate((await disk.freeBytes("data")) - 6 * 2 ** 20);
  await all.time.advance(2_000);
  await call("SET noticed x");
  await all.time.advance(3_000);
  assert.equal(shard.cause?.code, "DISK_FULL");
  const direct = t.mock.method(topics.model.changes, "change");
  build.mock.restore();
  assert.match(String(await call(reschedule)), /^-.*(full|space)/i);
  assert.equal(await all.until(unchanged()), COUNT);
  t.mock.method(shard.drafts, "build", async () => undefined);
  assert.equal(await call(cancel), String(COUNT));
  assert.deepEqual([direct.mock.callCount(), commits.adopted], [0, 2]);
});

for (const first of [`EVENT.RESCHEDULE t IN ${HOUR_MS / 2} PREFIX e`, cancel]) {
  test(`a change runs in steps if ${first} has overwritten its draft`, async (t) => {
    const count = DROPPED_PARTS_MAX + 1;
    const { all, db, call, other, build, unchanged } = await start(t, { count, stepMs: 1 });
    const { drafts } = db.shardParts.shard;
    build.mock.restore();
    const buildDraft = drafts.build.bind(drafts);
    const overwritten = async (write: Parameters<typeof buildDraft>[0]) => {
      const drafted = await buildDraft(write);
      await other.call(first);
      return drafted;
    };
    t.mock.method(drafts, "build", overwritten, { times: 1 });
    const stepped = t.mock.method(db.shardParts.topics.model.changes, "changeInSteps");
    assert.equal(await call(reschedule), first === cancel ? "0" : String(count));
    assert.equal(await all.until(unchanged()), 0);
    assert.ok(stepped.mock.callCount() > 0);
  });
}

test("COMMIT slices a cancel on a shard that prepares", async (t) => {
  const { all, client, commits, unchanged } = await start(t, { shards: 2 });
  all.shards(0).moveTopic({ namespace: "global", topic: "t", shard: 1 });
  await all.time.advance(5_000);
  t.mock.method(all.engine(1).shardParts.shard.drafts, "build", async () => undefined);
  await all.until(client.pipeline("BEGIN", `SET ${all.keyOn(0)} v`, cancel, "COMMIT"));
  assert.deepEqual([await all.until(unchanged()), commits.adopted], [0, 2]);
});
