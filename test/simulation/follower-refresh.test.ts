/** A follower loads only what has changed, in slices, and must equal one that has loaded all. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { must } from "../../src/base/assert.ts";
import { CronosError } from "../../src/base/errors.ts";
import { logIndex } from "../../src/base/ids.ts";
import { createLibraryDatabase } from "../../src/jobs/with-jobs.ts";
import { WaitingReplacementTracker } from "../../src/models/events/publish/waiting-replacement-tracker.ts";
import { ChildBacklog } from "../../src/models/events/results/child-backlog.ts";
import { readPartitionEndOffset } from "../../src/models/events/topics/partition-checkpoint.ts";
import { ChildSet } from "../../src/models/events/topics/child-set.ts";
import { createNamespace } from "../../src/models/namespaces/namespaces.ts";
import { nextSlice } from "../../src/ports/scheduler.ts";
import { SeededRandom } from "../../src/ports/seeded-random.ts";
import type { FollowerLogApplier } from "../../src/shard/follower.ts";
import { UPDATED_ROWS_MAX } from "../../src/shard/row-id-index.ts";
import { seeds } from "../support/torture.ts";

import {
  HOUR_MS,
  job,
  join,
  randomChange,
  REFRESH_MS,
  startPair,
  stateOf,
} from "../support/follower-pair.ts";

for (const seed of seeds(2, 40)) {
  test(`a refreshed follower equals a new one (seed ${seed})`, async (t) => {
    const { clock, leader, follower, follow, catchUp, until } = await startPair(t);
    const random = new SeededRandom(seed);
    await until(leader.series("db").query("CREATE DATABASE db"));
    await until(leader.namespaces.create("tenant"));
    let done = 0;
    for (let round = 0; round < 80; round++) {
      for (let left = 1 + random.below(4); left > 0; left--) {
        // A change fails if its topic or group does not exist.
        await until(randomChange(leader, random, clock)).then(
          () => done++,
          () => {},
        );
      }
      await catchUp();
      await until(follower.refresh());
      const fresh = follow();
      await until(fresh.refresh());
      // The reference loads its topics with other code, that of a rollback.
      const { model } = fresh.shardParts.topics;
      model.onWrite("", undefined, logIndex(1));
      model.rebuild(fresh.shardParts.series.shard.tip);
      const expected = await until(stateOf(fresh));
      await until(fresh.close());
      assert.deepEqual(await until(stateOf(follower)), expected, `round ${round}`);
    }
    assert.ok(done > 80, `${done} changes`);
  });
}

test("a follower finds every event by its id, and keeps only the ids that no segment has", async (t) => {
  const { clock, leader, follower, catchUp, until } = await startPair(t);
  const { index } = follower.shardParts.topics.model.dedup;
  const published: string[] = [];
  const publishAndCheck = async (): Promise<void> => {
    const id = `e${published.length}`;
    published.push(id);
    await until(leader.events.publish({ topic: "t", id, payload: "x", in: HOUR_MS }));
    await catchUp();
    await until(follower.refresh());
    for (const each of published)
      assert.equal((await until(follower.events.get("t", each)))?.id, each);
  };
  await publishAndCheck();
  // A table is otherwise frozen only when it has 196,608 ids.
  index.freeze();
  await publishAndCheck();
  await publishAndCheck();
  assert.equal(index.backlog, 2);
  await until(leader.shardParts.topics.model.dedup.writeAdded(() => nextSlice(clock)));
  await publishAndCheck();
  assert.equal(index.backlog, 0);
});

async function pairWithLargeChange(t: TestContext) {
  const pair = await startPair(t);
  const { leader, follower, catchUp, until } = pair;
  await until(leader.series("db").query("CREATE DATABASE db"));
  await catchUp();
  await until(follower.refresh());
  const lines = Array.from({ length: 12_000 }, (_, n) => `m${n} v=1 1`);
  await until(leader.series("db").write(lines.join("\n")));
  await until(leader.events.publish({ id: "e", topic: "t", payload: "x", in: HOUR_MS }));
  await catchUp();
  const counts = async (): Promise<number[]> => {
    const [series] = await follower.series("db").query("SELECT v FROM m11999");
    return [series?.rows.length ?? 0, (await follower.events.listTopics()).length];
  };
  return { ...pair, counts };
}

test("a new follower loads its topics and series in slices", async (t) => {
  const { leader, follow, catchUp, until } = await pairWithLargeChange(t);
  const topics = Array.from({ length: 200 }, (_, n) => `t${n}`);
  await until(Promise.all(topics.map((topic) => leader.events.createGroup("g", topic))));
  await catchUp();
  const fresh = follow();
  t.after(() => until(fresh.close()));
  const loaded = fresh.refresh();
  assert.ok(loaded !== undefined);
  await until(loaded);
  assert.equal((await until(fresh.events.listGroups("t199"))).length, 1);
  assert.equal((await until(fresh.events.listPending({ topic: "t" }))).items.length, 1);
  const [series] = await until(fresh.series("db").query("SELECT v FROM m11999"));
  assert.equal(series?.rows.length, 1);
});

async function pairWithManyNamespaces(t: TestContext) {
  const pair = await startPair(t);
  const { leader, catchUp, until } = pair;
  await until(pair.follower.refresh());
  const id = await until(
    leader.shardParts.shard.execute((tx) => {
      for (let n = 0; n < UPDATED_ROWS_MAX; n++) createNamespace(tx, `n${n}`);
      return createNamespace(tx, "z");
    }),
  );
  await catchUp();
  return { ...pair, id };
}

for (const which of ["a new", "an old"]) {
  test(`after a refresh, ${which} follower finds one of many new namespaces without a scan`, async (t) => {
    const { follower, follow, until, id } = await pairWithManyNamespaces(t);
    const engine = which === "a new" ? follow() : follower;
    t.after(() => until(engine.close()));
    const { shard, namespaces } = engine.shardParts;
    const lookUp = async () => {
      await engine.refresh();
      const scans = t.mock.method(shard.tip, "range").mock;
      return [namespaces.pathOf(id), namespaces.pathOf(id + 1), scans.callCount()];
    };
    assert.deepEqual(await until(lookUp()), ["z", undefined, 0]);
    assert.equal(engine.refresh(), undefined);
  });
}

test("a read that waits for the ids of namespaces ends when the follower closes", async (t) => {
  const { follower, rows, until } = await pairWithManyNamespaces(t);
  const held = countSnapshots(t, rows);
  const refreshed = must(follower.refresh());
  assert.equal(follower.refresh("keys"), undefined, "reads of keys do not wait");
  await until(Promise.all([follower.close(), refreshed]));
  assert.equal(held(), 0);
});

test("a follower that starts during a large record later loads its first writes", async (t) => {
  const { clock, leader, log, rows, follow, catchUp, until } = await startPair(t);
  await until(leader.series("db").query("CREATE DATABASE db"));
  await catchUp();
  // While one record waits, the following writes join the same record.
  log.hold();
  const writes: Promise<unknown>[] = [leader.keys.set("k", "v")];
  await clock.advance(0);
  writes.push(leader.series("db").write("m v=1 1"));
  writes.push(leader.events.publish({ topic: "t", id: "e", payload: "x" }));
  await until(nextSlice(clock));
  const filling = leader.shardParts.shard.execute((tx) => {
    for (let n = 0; n < 5000; n++) tx.put(`~${n}`, Buffer.alloc(20));
  });
  log.release();
  await until(Promise.all([...writes, filling]));
  const started = [];
  for await (const record of log.read(logIndex(rows.index + 1))) {
    let now = clock.monotonic();
    const slow = t.mock.method(clock, "monotonic", () => (now += 3));
    const applying = rows.applyInSlices(record);
    slow.mock.restore();
    if (applying !== undefined) started.push(follow());
    await until(applying);
  }
  const fresh = must(started[0]);
  t.after(() => until(fresh.close()));
  await until(fresh.refresh());
  await clock.advance(6000);
  await until(fresh.refresh());
  assert.equal((await until(fresh.series("db").query("SELECT v FROM m"))).length, 1);
  assert.equal((await until(fresh.events.listTopics())).length, 1);
});

test("a new follower reports that its first refresh has failed, and a read repeats it", async (t) => {
  const { follow, until } = await pairWithLargeChange(t);
  const warnings: string[] = [];
  const fresh = follow((message) => warnings.push(message));
  t.after(() => until(fresh.close()));
  const { lifecycle } = fresh.shardParts.topics.model;
  t.mock.method(lifecycle, "loadForReads", () => assert.fail("Unreadable"), { times: 1 });
  await assert.rejects(until(fresh.refresh()), /Unreadable/);
  assert.match(warnings.join(), /could not be loaded for stale reads: .*Unreadable/);
  await until(fresh.refresh());
  assert.equal((await until(fresh.events.listPending({ topic: "t" }))).items.length, 1);
});

test("a large refresh takes slices, and readers see the old state until its end", async (t) => {
  const { clock, follower, until, counts } = await pairWithLargeChange(t);
  const refreshed = follower.refresh();
  assert.ok(refreshed !== undefined);
  const duringPause = nextSlice(clock).then(() => {
    assert.equal(follower.refresh(), refreshed);
    return counts();
  });
  assert.deepEqual(await until(duringPause), [0, 0]);
  await until(refreshed);
  assert.deepEqual(await until(counts()), [1, 1]);
});

test("a change that arrives during a refresh is found by the next one", async (t) => {
  const { clock, leader, follower, rows, log, until } = await pairWithLargeChange(t);
  await until(leader.events.createGroup("g", "t"));
  const records = [];
  for await (const record of log.read(logIndex(rows.index + 1))) records.push(record);
  const refreshed = follower.refresh();
  for (const record of records) rows.apply(record);
  await until(refreshed);
  assert.equal((await until(follower.events.listGroups("t"))).length, 0);
  await clock.advance(REFRESH_MS);
  await until(follower.refresh());
  assert.equal((await until(follower.events.listGroups("t"))).length, 1);
});

/** Returns a function that counts the snapshots that were taken from now on, and not released. */
function countSnapshots(t: TestContext, rows: FollowerLogApplier): () => number {
  const snapshot = rows.snapshot.bind(rows);
  let held = 0;
  t.mock.method(rows, "snapshot", () => {
    const taken = snapshot();
    held++;
    const release = (): void => (held--, taken.release());
    return { get: taken.get.bind(taken), range: taken.range.bind(taken), release };
  });
  return () => held;
}

test("a follower that closes during a refresh releases both snapshots", async (t) => {
  const { follower, rows, until } = await pairWithLargeChange(t);
  const held = countSnapshots(t, rows);
  const refreshed = follower.refresh();
  assert.equal(held(), 2);
  await until(Promise.all([follower.close(), refreshed]));
  assert.equal(held(), 0);
});

test("reads stop waiting for a long refresh when the follower's server drains", async (t) => {
  const { follower, until, counts } = await pairWithLargeChange(t);
  const refreshed = follower.refresh();
  follower.stopLongRefreshes();
  await assert.rejects(until(refreshed), { code: "UNAVAILABLE" });
  await assert.rejects(until(follower.refresh()), { code: "UNAVAILABLE" });
  assert.deepEqual(await until(counts()), [0, 0]);
});

test("refreshes that fail keep no old snapshots, and every read gets the error", async (t) => {
  const { leader, follower, rows, catchUp, until } = await startPair(t);
  const held = countSnapshots(t, rows);
  const topics = Array.from({ length: 100 }, (_, n) => `t${n}`);
  for (const topic of topics) await until(leader.events.createGroup("g", topic));
  const { lifecycle } = follower.shardParts.topics.model;
  const load = lifecycle.loadForReads.bind(lifecycle);
  const damaged = t.mock.method(lifecycle, "loadForReads", (...args: Parameters<typeof load>) => {
    if (args[1].name === "t99") throw new CronosError("CORRUPTION", "A row is damaged");
    load(...args);
  });
  await catchUp();
  for (let n = 0; n < 5; n++)
    await assert.rejects(async () => until(follower.refresh()), { code: "CORRUPTION" });
  assert.equal(held(), 2);
  damaged.mock.restore();
  await until(follower.refresh());
  assert.equal((await until(follower.events.listGroups())).length, topics.length);
});

test("a follower keeps no ids of replacements, because it never releases them", async (t) => {
  const { clock, leader, follower, catchUp, until } = await startPair(t);
  const event = { topic: "t", id: "e", payload: "x", in: 0 };
  let finish = (): void => {};
  const finished = new Promise<void>((resolve) => (finish = resolve));
  const worker = leader.events.work({ topic: "t" }, () => finished);
  await until(leader.events.publish(event));
  await clock.advance(REFRESH_MS);
  await until(leader.events.publish(event, { replace: "unless-running" }));
  await catchUp();
  const check = t.mock.method(WaitingReplacementTracker.prototype, "check");
  await until(follower.refresh());
  const checks = check.mock.callCount();
  finish();
  await until(worker.close());
  assert.equal((await until(follower.stats())).eventsPending, 1);
  assert.equal(checks, 0);
});

test("a refresh reloads the users only if one has changed", async (t) => {
  const { leader, follower, catchUp, until } = await startPair(t);
  const reload = t.mock.method(follower.users, "reloadRows");
  const scans = t.mock.method(follower.users, "reload").mock;
  const names = { isCommand: () => true, isCategory: () => true };
  const changes = [
    [() => leader.keys.set("k", "1"), 0, false],
    [() => leader.users.change("ann", ["on"], names), 1, true],
    [() => leader.keys.set("k", "2"), 1, true],
    [() => leader.users.delete(["ann"]), 2, false],
  ] as const;
  for (const [change, reloads, exists] of changes) {
    await until<unknown>(change());
    await catchUp();
    await until(follower.refresh("keys"));
    assert.equal(reload.mock.callCount(), reloads);
    assert.equal(follower.users.find("ann") !== undefined, exists);
  }
  assert.equal(scans.callCount(), 0);
});

test("a refresh reads no rows of unchanged topics", async (t) => {
  const { leader, follower, rows, catchUp, until } = await startPair(t);
  for (let n = 0; n < 200; n++) await until(leader.events.createGroup("g", `t${n}`));
  await catchUp();
  await until(follower.refresh());
  await until(leader.events.publish({ id: "e", topic: "t7", payload: "x", in: 0 }));
  await catchUp();
  const snapshot = rows.snapshot.bind(rows);
  let reads = 0;
  t.mock.method(rows, "snapshot", () => {
    const taken = snapshot();
    return {
      get: (key: string) => (reads++, taken.get(key)),
      range: (...args: Parameters<typeof taken.range>) => (reads++, taken.range(...args)),
      release: () => taken.release(),
    };
  });
  await until(follower.refresh());
  assert.ok(reads < 200, `${reads} reads for 200 topics`);
  assert.equal((await until(follower.stats())).eventsReady, 1);
});

test("while many topics are loaded, the rows of each one match its state in memory", async (t) => {
  const { clock, leader, follower, catchUp, until } = await startPair(t);
  const topics = Array.from({ length: 100 }, (_, n) => `t${n}`);
  const publish = (id: string) =>
    leader.events.publishBatch(topics.map((topic) => ({ topic, id, payload: "x", in: HOUR_MS })));
  await until(publish("a"));
  await catchUp();
  await until(follower.refresh());
  await until(publish("b"));
  await catchUp();
  const { model, shard } = follower.shardParts.topics;
  const refreshed = follower.refresh();
  const loadedCounts = new Set<number>();
  const look = async (): Promise<void> => {
    for (; follower.refresh() === refreshed; await nextSlice(clock)) {
      const snapshot = shard.snapshot();
      let events = 0;
      for (const partition of Array.from(model.catalog.topics()).flatMap(
        (each) => each.partitions,
      )) {
        for (const view of [shard.tip, snapshot])
          assert.equal(readPartitionEndOffset(view, partition), partition.nextOffset);
        events += partition.nextOffset;
      }
      snapshot.release();
      loadedCounts.add(events - topics.length);
    }
  };
  await until(look());
  assert.ok([...loadedCounts].filter((count) => count > 0 && count < 100).length >= 2);
  assert.equal((await until(follower.stats())).eventsPending, 200);
});

test("a follower reads the unpublished children of a large batch in slices", async (t) => {
  const { clock, leader, follower, catchUp, until } = await startPair(t);
  for (const name of ["wake", "whenPublished"] as const)
    t.mock.method(ChildBacklog.prototype, name, () => {});
  const children = Array.from({ length: 20_000 }, (_, n) => job.call(n));
  // oxlint-disable-next-line unicorn/no-thenable -- it is not a function
  await until(createLibraryDatabase(leader).jobs.batch("b", children, { then: join.call(0) }));
  await catchUp();
  const added = t.mock.method(ChildSet.prototype, "add");
  const refreshed = follower.refresh();
  assert.ok(refreshed instanceof Promise);
  const counts = new Set<number>();
  const look = async (): Promise<void> => {
    for (; follower.refresh() === refreshed; await nextSlice(clock))
      counts.add(added.mock.callCount());
  };
  await until(look());
  assert.ok([...counts].some((count) => count > 0 && count < added.mock.callCount()));
  const topics = Array.from(follower.shardParts.topics.model.catalog.topics());
  const chunks = topics.flatMap(({ backlog }) => backlog).flatMap((set) => set.chunks);
  assert.equal(chunks.length, added.mock.callCount());
});
