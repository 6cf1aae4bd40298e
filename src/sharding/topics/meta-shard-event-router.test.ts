import assert from "node:assert/strict";
import { test } from "node:test";
import { Inbox, TopicShards } from "../../../test/support/sharded-topics.ts";
import { CronosError } from "../../base/errors.ts";
import { encodeBytesField, encodeVarintField } from "../../base/protobuf.ts";

test("an encoded batch is split among the shards, with its options", async (t) => {
  const world = await TopicShards.start(t);
  await world.create("a", 1);
  await world.create("b", 2);
  const event = (topic: string, id: string): Buffer => {
    const fields = [
      encodeBytesField(1, id),
      encodeVarintField(2, 4e12),
      encodeBytesField(3, "x"),
      encodeBytesField(4, topic),
    ];
    return encodeBytesField(1, Buffer.concat(fields));
  };
  const batch = [
    event("a", "1"),
    event("new", "1"),
    event("b", ""),
    event("b", "1"),
    event("a", "1"),
  ];
  const first = await world.done(world.events.publishBatchEncoded(Buffer.concat(batch)));
  assert.deepEqual(
    [first.published, first.duplicates, first.errors.map(({ index }) => index)],
    [3, 1, [2]],
  );
  const again = world.events.publishBatchEncoded(
    Buffer.concat([...batch, encodeVarintField(2, 1)]),
  );
  assert.equal((await world.done(again)).published, 4);
  assert.deepEqual(world.blockCounts(), [2, 2, 2]);

  const mixed = Buffer.concat([event("b", "2"), event("a", ""), event("a", "1"), event("b", "3")]);
  const each = await world.done(world.events.publishBatchEncoded(mixed, { withReceipts: true }));
  assert.deepEqual(each.receipts?.map(({ index, duplicate }) => [index, duplicate]).toSorted(), [
    [0, false],
    [2, true],
    [3, false],
  ]);
});

test("lists and statistics include only the visible topics of the namespace", async (t) => {
  const world = await TopicShards.start(t);
  const engine = world.all.engine(0);
  await world.done(engine.namespaces.create("shop"));
  const shop = engine.eventsOf("shop");
  for (const topic of ["open", "secret"]) {
    await world.create(topic, 1);
    await world.publish(topic, 1, { in: 60_000 });
  }
  await world.done(shop.publish({ topic: "open", id: "1", payload: "x" }));
  await world.move("open", 1, "shop");
  const seen = world.events.withTopics((topic) => topic !== "secret");
  const shown = await world.done(seen.listTopics());
  assert.deepEqual(
    shown.map(({ topic, pending }) => [topic, pending]),
    [["open", 1]],
  );
  const counts = await world.done(Promise.resolve(seen.countsOfTopics()));
  assert.deepEqual([counts.topics, counts.eventsPending, counts.eventsReady], [1, 1, 0]);
  assert.equal((await world.done(shop.schedulerStatus())).ready, 1);
  await world.done(engine.namespaces.remove("shop"));
  await world.done(engine.namespaces.purge("shop"));
  await world.all.settle();
  assert.deepEqual(world.blockCounts(), [0, 2, 0]);
});

test("a schedule moves with its topic, and each run is published once", async (t) => {
  const world = await TopicShards.start(t);
  await world.divide("t", [1, 2]);
  await world.done(world.events.configureTopic("t", { dedupTtlMs: 0 }));
  const schedule = { topic: "t", name: "s", cron: "* * * * * *", payload: "x" };
  await world.done(world.events.schedule(schedule));
  assert.deepEqual(world.homesOf("t"), [1, 1]);
  const { inbox } = await world.subscribe({ topic: "t", group: "g", credits: 99, batchSize: 1 });
  for (const shard of [2, 0, 1]) {
    await world.move("t", shard);
    await world.all.restart(shard === 2 ? 1 : 2);
    await world.pass(2_000);
    assert.equal((await world.done(world.all.engine(0).stats())).schedules, 1);
  }
  const seconds = inbox.ids.map((id) => Number(id.slice(2)) / 1_000);
  assert.deepEqual(
    seconds.map((each) => each - Math.min(...seconds)),
    [0, 1, 2, 3, 4, 5],
  );
  await assert.rejects(world.divide("t", [1, 2]), /must stay together: it has schedules/);
  assert.equal(await world.done(world.events.deleteSchedule("t", "s")), true);
});

test("schedules of all shards are listed in order, in pages", async (t) => {
  const world = await TopicShards.start(t);
  for (const [at, topic] of ["a", "b", "c", "d"].entries()) {
    await world.create(topic, (at + 1) % 3);
    for (const name of ["1", "2"]) {
      await world.done(world.events.schedule({ topic, name, cron: "0 0 1 1 *", payload: "x" }));
    }
  }
  await world.done(world.events.runSchedule("b", "1"));
  const monitor = world.all.engine(0).monitors.of("global");
  const listed = await world.done(world.events.listSchedules());
  const all = await world.done(monitor.withLastRuns(listed));
  assert.equal(all.map(({ topic, name }) => topic + name).join(" "), "a1 a2 b1 b2 c1 c2 d1 d2");
  assert.equal(
    all.findIndex(({ lastRun }) => lastRun !== undefined),
    2,
  );
  let after: string | undefined;
  for (const from of [0, 3, 6]) {
    const page = await world.done(monitor.schedules({ limit: 3, after }));
    assert.deepEqual([page.schedules, page.total], [all.slice(from, from + 3), 8]);
    after = page.next;
  }
  assert.equal(after, undefined);
});

test("a retry policy leaves its topic where it is", async (t) => {
  const world = await TopicShards.start(t);
  await world.divide("t", [1, 2]);
  await world.done(world.events.setFailurePolicy("t", { retry: { attempts: 7 } }));
  const attempts = [1, 2].map((at) => world.model(at).catalog.get("t").attemptsFor(undefined));
  assert.deepEqual(attempts, [7, 7]);
});

test("an abort ends a wait for a result or output on another shard at once", async (t) => {
  const world = await TopicShards.start(t);
  await world.create("a", 1);
  await world.done(world.events.publish({ topic: "a", id: "e", payload: "x" }));
  const aborter = new AbortController();
  const options = { waitMs: 60_000, signal: aborter.signal };
  const reasons: unknown[] = [];
  for (const wait of [
    world.events.result("a", "e", options),
    world.events.readOutput({ topic: "a", id: "e" }, options),
  ])
    wait.catch((reason: unknown) => reasons.push(reason));
  await world.all.time.advance(50);
  aborter.abort("revoked");
  await world.all.time.advance(1);
  assert.deepEqual(reasons, ["revoked", "revoked"]);
});

test("setFailurePolicy() succeeds if a full disk refuses the new dead-letter topic", async (t) => {
  const world = await TopicShards.start(t);
  await world.create("t", 1);
  const configure = t.mock.method(world.model(0).catalog, "configure", () => {
    throw new CronosError("DISK_FULL", "Disk is full");
  });
  await world.done(world.events.setFailurePolicy("t", { deadLetterTopic: "dead" }));
  configure.mock.restore();
  await world.publish("t", 1);
  const { inbox } = await world.subscribe({ topic: "t", group: "g" });
  const failure = { ok: false, error: "card expired", isFinal: true } as const;
  await world.done(world.events.settleEncoded(inbox.deliveries[0]?.deliveryId ?? "", failure));
  await world.pass(2_000);
  assert.equal((await world.subscribe({ topic: "dead", group: "g" })).inbox.ids.length, 1);
});

for (const change of ["move", "remove"] as const) {
  test(`namespaces.${change}() ends the polls of all processes`, async (t) => {
    const world = await TopicShards.start(t);
    const { namespaces } = world.all.engine(0);
    await world.done(namespaces.create("shop"));
    await world.done(world.all.engine(0).eventsOf("shop").createGroup("g", "t"));
    await world.move("t", 1, "shop");
    const codes: string[] = [];
    for (const shard of [0, 1, 2]) {
      const events = world.all.engine(shard).eventsOf("shop");
      const { taken } = events.takeEncoded({ topic: "t", group: "g", count: 1, waitMs: 60_000 });
      taken.catch((error: CronosError) => codes.push(error.code));
    }
    await world.pass(20);
    await world.done(
      change === "move" ? namespaces.move("shop", "new") : namespaces.remove("shop"),
    );
    await world.pass(20);
    assert.deepEqual(codes, ["NOT_FOUND", "NOT_FOUND", "NOT_FOUND"]);
    const members = Array.from(world.model(1).allGroups(), (group) => group.members.size);
    assert.deepEqual(members, [0]);
  });
}

test("a move of its namespace ends a wait for a result in all processes", async (t) => {
  const world = await TopicShards.start(t);
  const { namespaces } = world.all.engine(0);
  await world.done(namespaces.create("shop"));
  const shop = (shard: number) => world.all.engine(shard).eventsOf("shop");
  await world.done(shop(0).publish({ topic: "t", id: "a", payload: "x" }));
  await world.move("t", 1, "shop");
  const codes: string[] = [];
  for (const shard of [0, 1, 2]) {
    const result = shop(shard).result("t", "a", { waitMs: 60_000 });
    result.catch((error: CronosError) => codes.push(error.code));
  }
  await world.pass(20);
  await world.done(namespaces.move("shop", "new"));
  await world.pass(20);
  assert.deepEqual(codes, ["NOT_FOUND", "NOT_FOUND", "NOT_FOUND"]);
});

for (const shard of [0, 1, 2]) {
  test(`a subscription on shard ${shard} gets no event after its path is reused`, async (t) => {
    const world = await TopicShards.start(t);
    const meta = world.all.engine(0);
    await world.done(meta.namespaces.create("shop"));
    await world.done(meta.eventsOf("shop").createGroup("g", "t"));
    await world.move("t", 1, "shop");
    const subscribe = async (path: string): Promise<Inbox> => {
      const inbox = new Inbox();
      const events = world.all.engine(shard).eventsOf(path);
      const options = { topic: "t", group: "g", handlers: 8, batchSize: 1, credits: 20 };
      await world.done(events.subscribeEncoded(options, inbox));
      await world.pass(100);
      return inbox;
    };
    const outdated = await subscribe("shop");
    await world.done(meta.namespaces.move("shop", "old"));
    await world.done(meta.namespaces.create("shop"));
    const ids = Array.from({ length: 12 }, (_, at) => `e${at}`);
    await world.done(
      meta.eventsOf("old").publishBatch(ids.map((id) => ({ topic: "t", id, payload: "x" }))),
    );
    await world.pass(100);
    assert.deepEqual(outdated.ids, []);
    assert.deepEqual(outdated.notifications, ["ended: 'shop' now names another namespace"]);
    assert.deepEqual((await subscribe("old")).ids.toSorted(), ids.toSorted());
  });
}
