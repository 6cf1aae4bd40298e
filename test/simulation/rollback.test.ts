/** After a failed append, a leader loads only what the lost writes have changed. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { must } from "../../src/base/assert.ts";
import { CronosError } from "../../src/base/errors.ts";
import { Catalog } from "../../src/models/series/catalog/catalog.ts";
import { nextSlice } from "../../src/ports/scheduler.ts";
import { SeededRandom } from "../../src/ports/seeded-random.ts";
import type { Transaction } from "../../src/shard/transaction.ts";
import { HOUR_MS, randomChange, startPair, stateOf } from "../support/follower-pair.ts";
import { seeds } from "../support/torture.ts";

/** Longer than the shard's recovery, and than the delay of any event that a random change publishes. */
const RECOVERY_MS = 600;
const ACK_TIMEOUT_MS = 30_000;

async function startLeader(t: TestContext) {
  const pair = await startPair(t);
  const { leader, log, clock, until } = pair;
  await until(leader.series("db").query("CREATE DATABASE db"));
  const failNextAppend = (): void => log.failNext(new CronosError("IO", "Disk is gone"));
  const lose = async (write: () => Promise<unknown>): Promise<void> => {
    failNextAppend();
    await assert.rejects(until(write()), /Disk is gone/);
    await clock.advance(RECOVERY_MS);
  };
  return { ...pair, failNextAppend, lose };
}

/** Leaves out what a leader keeps only in memory. */
function stored(value: unknown): unknown {
  if (Array.isArray(value)) return value.filter((it) => it?.kind !== "acknowledged").map(stored);
  if (value?.constructor !== Object) return value;
  // The summary of an error also remembers the dead letters that were removed since the start.
  const inMemory = Object.hasOwn(value, "pattern")
    ? ["firstAt", "lastAt", "example"]
    : ["lastRebalanceAt"];
  const fields = Object.entries(value).filter(([name]) => !inMemory.includes(name));
  return Object.fromEntries(fields.map(([name, field]) => [name, stored(field)]));
}

for (const seed of seeds(2, 60)) {
  test(`a leader that has lost writes equals a new follower (seed ${seed})`, async (t) => {
    const { clock, leader, follow, catchUp, until, failNextAppend } = await startLeader(t);
    const random = new SeededRandom(seed);
    await until(leader.namespaces.create("tenant"));
    const change = () => randomChange(leader, random, clock).then(() => "done", String);
    const outcomes: string[] = [];
    for (let round = 0; round < 50; round++) {
      for (let left = random.below(4); left > 0; left--) await until(change());
      if (random.below(3) === 0) await until(leader.shardParts.series.models.storage.seal());
      const changes = Promise.all(Array.from({ length: 1 + random.below(4) }, change));
      for (let turns = random.below(4) - 1; turns > 0; turns--) await until(nextSlice(clock));
      failNextAppend();
      await until(leader.keys.set("uses the failure", "if no change has").catch(() => {}));
      await clock.advance(RECOVERY_MS);
      outcomes.push(...(await until(changes)));
      // An event whose outcome was refused is in progress until its timeout.
      await clock.advance(ACK_TIMEOUT_MS + RECOVERY_MS);
      await catchUp();
      const fresh = follow();
      await until(fresh.refresh());
      const expected = await until(stateOf(fresh));
      await until(fresh.close());
      const { events, points } = await until(stateOf(leader));
      const message = `round ${round}`;
      assert.deepEqual(
        stored([events, points]),
        stored([expected.events, expected.points]),
        message,
      );
    }
    assert.ok(outcomes.filter((outcome) => /Disk is gone/.test(outcome)).length > 10);
  });
}

test("topics without lost writes are not read again, and their events and schedules are on time", async (t) => {
  const { clock, leader, until, lose } = await startLeader(t);
  const { events } = leader;
  const { model } = leader.shardParts.topics;
  const topics = Array.from({ length: 50 }, (_, n) => `t${n}`);
  const at = clock.now() + HOUR_MS;
  for (const topic of topics) {
    await until(events.publish({ topic, id: "e", payload: "x", at }));
    await until(events.schedule({ topic, name: "s", cron: "0 * * * *", payload: "x" }));
  }
  const loads = t.mock.method(model.lifecycle, "loadTopic");
  const scheduleLoads = t.mock.method(model.schedules, "loadTopic");
  await lose(() => events.publish({ topic: "t1", id: "lost", payload: "x" }));
  await lose(() => events.publish({ topic: "new", id: "lost", payload: "x" }));
  await lose(() => events.deleteTopic("t2"));
  await lose(() => events.pauseTopic("t3", true));
  assert.deepEqual(
    loads.mock.calls.map((call) => call.arguments[1].name),
    ["t1", "t2", "t3"],
  );
  assert.equal(scheduleLoads.mock.callCount(), 1);

  const received: string[] = [];
  for (const topic of topics) events.work({ topic, group: "g" }, () => void received.push(topic));
  await clock.advance(at - clock.now() + 1);
  assert.deepEqual(received.toSorted(), [...topics, ...topics].toSorted());
});

test("a worker gets the events of a priority whose first events were lost", async (t) => {
  const { clock, leader, until, lose } = await startLeader(t);
  const received: string[] = [];
  leader.events.work({ topic: "t", group: "g" }, ({ id }) => void received.push(id));
  const publish = (id: string, priority: number) =>
    leader.events.publish({ topic: "t", id, payload: "x", priority, meta: { partition_key: "k" } });
  await until(publish("first", 0));
  await clock.advance(RECOVERY_MS);
  await lose(() => publish("lost", 5));
  await until(publish("plain", 0));
  await clock.advance(RECOVERY_MS);
  await until(publish("urgent", 5));
  await clock.advance(RECOVERY_MS);
  assert.deepEqual(received, ["first", "plain", "urgent"]);
});

test("the points in memory, the series and the measurements are not read again", async (t) => {
  const { leader, until, lose } = await startLeader(t);
  const series = leader.series("db");
  const { catalog, index, storage } = leader.shardParts.series.models;
  await until(series.write("m,host=a v=1 1\nm,host=b v=2 2"));
  const reads = [
    t.mock.method(catalog, "rebuild"),
    t.mock.method(index, "rebuild"),
    t.mock.method(storage, "load"),
  ];
  await lose(() => series.write("m,host=a v=3 3\nm,host=a v=4 1"));
  assert.deepEqual(
    reads.map(({ mock }) => mock.callCount()),
    [0, 0, 0],
  );
  await lose(() => series.write("m,host=c v=5 4"));
  await lose(() => series.write("m,host=a lost=1 5\nlost v=1 900000000000000000"));
  await until(series.write("m,host=d v=6 6"));
  for (const stage of [async () => {}, () => storage.seal()]) {
    await until(stage());
    const found = await until(series.query("SELECT * FROM /./"));
    assert.deepEqual(
      found.map(({ rows }) => rows.map(({ host, v }) => [host, v])),
      [
        [
          ["a", 1],
          ["b", 2],
          ["d", 6],
        ],
      ],
    );
  }
});

test("only the measurements of lost writes are read again", async (t) => {
  const { leader, until, lose } = await startLeader(t);
  const series = leader.series("db");
  const { shard } = leader.shardParts;
  const { catalog } = leader.shardParts.series.models;
  const long = "é".repeat(600);
  await until(leader.series("db").query("CREATE DATABASE other"));
  await until(leader.series("other").write("m v=1 1\nn v=1 1"));
  await until(series.write(`kept v=1 1\nmé v=1,w=2 1\n${long} v=1 1`));
  const find = (name: string) => must(catalog.measurement(catalog.requireDatabase("db"), name));
  const change = (operation: (tx: Transaction) => unknown) => () => shard.execute(operation);
  const contentOf = (each: Catalog) =>
    each.databases.map((database) => {
      const all = [...each.measurements(database)].toSorted((a, b) => a.id - b.id);
      return all.map((it) => [it, it.fields, each.measurementById(it.id)]);
    });
  const kept = find("kept");
  for (const write of [
    () => series.write("new v=1 1"),
    () => series.write("mé added=1 1"),
    change((tx) => catalog.dropField(tx, find("mé"), "w")),
    change((tx) => catalog.renameMeasurement(tx, find("mé"), "renamed")),
    change((tx) => catalog.removeMeasurement(tx, find("mé"))),
    change((tx) => catalog.dropDatabase(tx, "other")),
    change((tx) => {
      catalog.renameMeasurement(tx, find("mé"), "renamed");
      catalog.ensureMeasurement(tx, catalog.requireDatabase("db"), "mé");
    }),
  ]) {
    await lose(write);
    assert.deepEqual(contentOf(catalog), contentOf(new Catalog(shard.tip)));
    assert.equal(find("kept"), kept);
  }
  await lose(change((tx) => catalog.renameMeasurement(tx, find("mé"), `${long}2`)));
  assert.deepEqual(contentOf(catalog), contentOf(new Catalog(shard.tip)));
});
