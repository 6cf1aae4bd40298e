/** Reused ids of batches, children and joins, with the home and both topics on different shards. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { TopicShards } from "../../../../test/support/sharded-topics.ts";
import { must } from "../../../base/assert.ts";
import { isCronosError } from "../../../base/errors.ts";
import type { RemoteTransactionEvents } from "../../../engine/library/async-transaction-api.ts";
import { findBatch } from "../../../models/events/results/batch-rows.ts";

/** The first check for expiry comes after a minute, and the next after the retention time. */
const FIRST_CHECK_MS = 60_000;

async function startApart(t: TestContext, delayMsMax = 0) {
  const world = await TopicShards.start(t, { balancer: "new", scattersGlobal: false, delayMsMax });
  const { balancer } = world.all.shards(0);
  const settings = { partitions: 1, retentionMs: 3_600_000, dedupTtlMs: 1000 };
  for (const topic of ["child", "join"]) {
    await world.done(world.events.configureTopic(topic, settings));
    await world.done(world.events.createGroup("workers", topic));
  }
  await world.done(balancer.moveNamespace("global", 1).then(() => balancer.whenReached()));
  await world.waitForMove();
  await world.move("child", 0);
  await world.move("join", 2);
  const start = (id: string, child: string, delayMs = 0) => {
    const children = [{ topic: "child", id: child, payload: "x", in: delayMs }];
    const join = { topic: "join", id: "j", payload: "x" };
    return world.done(world.transact((events) => events.startBatch({ id, children, join })));
  };
  const finish = async (topic: string, ok = true) => {
    const request = { topic, group: "workers", count: 1, waitMs: 5_000 };
    const [taken] = await world.done(world.events.takeEncoded(request).taken);
    const outcome = ok ? { ok } : { ok, isFinal: true, error: "No" };
    await world.done(world.events.settleEncoded(must(taken).deliveryId, outcome));
    await world.rest(100);
  };
  const stateOf = (topic: string, id: string) => world.done(world.events.eventState(topic, id));
  return { world, start, finish, stateOf };
}

test("a batch ignores a redriven event with its child's id, also after their topic has moved", async (t) => {
  const { world, start, finish, stateOf } = await startApart(t);
  await world.done(world.events.publish({ topic: "child", id: "c", payload: "x" }));
  await finish("child", false);
  await world.rest(2000);
  await start("b", "c", 3000);
  await world.move("child", 2);
  await world.done(world.events.redriveDeadLetters({ topic: "child" }));
  await finish("child");
  assert.equal(await stateOf("join", "j"), "pending");
  await finish("child");
  assert.equal(await stateOf("join", "j"), "ready");
});

for (const others of [undefined, 0, 1500]) {
  const how = others === undefined ? "a publish" : `a transaction with ${others} other events`;
  test(`a batch on another shard follows a child that ${how} replaces`, async (t) => {
    const { world, start, finish, stateOf } = await startApart(t);
    await world.move("child", 2);
    await world.move("join", 0);
    await start("b", "c", 60_000);
    const child = { topic: "child", id: "c", payload: "new" };
    const rest = Array.from({ length: others ?? 0 }, (_, n) => {
      return { ...child, id: `${n}`, in: 3_600_000 };
    });
    if (rest.length > 0) await world.done(world.events.publishBatch(rest));
    const replacing =
      others === undefined
        ? world.events.publish(child, { replace: true })
        : world.transact(async (events) => {
            for (const event of [...rest, child]) await events.publish(event, { replace: true });
            await events.publish({ topic: "join", id: "other", payload: "x" });
          });
    await world.done<unknown>(replacing);
    await world.rest(100);
    assert.equal(await stateOf("join", "j"), "pending");
    await finish("child");
    assert.equal(await stateOf("join", "j"), "ready");
    assert.equal((await world.done(world.events.getBatch("b")))?.done, 1);
  });
}

test("a batch that cancels the rest cancels a child's successor on another shard", async (t) => {
  const { world, finish, stateOf } = await startApart(t);
  await world.move("child", 2);
  const child = { topic: "child", id: "c", payload: "x" };
  const children = [child, { ...child, id: "bad", in: 1000 }];
  const join = { topic: "join", id: "j", payload: "x" };
  const batch = { id: "b", children, join, onFailure: "cancel-rest" } as const;
  await world.done(world.transact((events) => events.startBatch(batch)));
  const request = { topic: "child", group: "workers", count: 1, waitMs: 0 };
  await world.done(world.events.takeEncoded(request).taken);
  await world.done(world.events.publish(child, { replace: "unless-running" }));
  await finish("child", false);
  assert.deepEqual([await stateOf("child", "c"), await stateOf("join", "j")], [undefined, "ready"]);
});

test("a batch does not release another batch's join on another shard", async (t) => {
  const { world, start, finish, stateOf } = await startApart(t);
  await start("a", "a");
  await world.done(world.events.cancel({ topic: "join", ids: ["j"] }));
  await start("b", "b");
  await finish("child");
  assert.equal(await stateOf("join", "j"), "pending");
  await finish("child");
  assert.equal(await stateOf("join", "j"), "ready");
});

test("a batch's id is free as soon as its join has expired on another shard", async (t) => {
  const { world, start, finish, stateOf } = await startApart(t);
  await start("b", "first");
  await finish("child");
  await world.pass(FIRST_CHECK_MS + 1000);
  await start("b", "duplicate");
  assert.equal(await stateOf("child", "duplicate"), undefined);
  await finish("join");
  await world.done(world.events.configureTopic("join", { retentionMs: 1000 }));
  await world.pass(70_000);
  assert.equal(await world.done(world.events.result("join", "j")), undefined);
  assert.equal((await world.done(world.events.getBatch("b")))?.done, 1);
  await start("b", "second");
  assert.deepEqual(
    [await stateOf("child", "second"), await stateOf("join", "j")],
    ["ready", "pending"],
  );
});

test("a batch's id is free if its join's topic was deleted and is now divided", async (t) => {
  const { world, start, finish, stateOf } = await startApart(t);
  await start("b", "first");
  await finish("child");
  await world.pass(FIRST_CHECK_MS + 1000);
  await world.done(world.events.deleteTopic("join"));
  await world.divide("join", [1, 2]);
  const children = [{ topic: "child", id: "second", payload: "x" }];
  const join = { topic: "other", id: "j", payload: "x" };
  await world.done(world.transact((events) => events.startBatch({ id: "b", children, join })));
  assert.equal(await stateOf("child", "second"), "ready");
});

test("a batch's id is free as soon as its join is cancelled on another shard", async (t) => {
  const { world, start, finish, stateOf } = await startApart(t);
  await start("b", "first");
  await world.done(world.events.cancel({ topic: "join", ids: ["j"] }));
  await start("b", "second");
  await finish("child");
  assert.equal(await stateOf("join", "j"), "pending");
  await finish("child");
  assert.equal(await stateOf("join", "j"), "ready");
  const { items } = await world.done(world.events.listBatchChildren({ id: "b" }));
  assert.deepEqual(
    items.map(({ id, state }) => [id, state]),
    [["second", "done"]],
  );
});

/** Cancels the selected joins, and starts batch "b" with one child. */
function restart(child: string, selector: object = { ids: ["j"] }, joinId = "j") {
  return async (events: RemoteTransactionEvents) => {
    await events.cancel({ topic: "join", ...selector });
    const children = [{ topic: "child", id: child, payload: "x" }];
    const join = { topic: "join", id: joinId, payload: "x", meta: { child } };
    await events.startBatch({ id: "b", children, join });
  };
}

async function childrenOfBatch(world: TopicShards): Promise<string[]> {
  const { items } = await world.done(world.events.listBatchChildren({ id: "b" }));
  return items.map(({ id }) => id);
}

test("a transaction cancels a join and starts its batch again, unless the join has finished", async (t) => {
  const { world, finish, stateOf } = await startApart(t);
  await world.done(world.events.configureTopic("join", { dedupTtlMs: 3_600_000 }));
  const run = async (...steps: ReturnType<typeof restart>[]) => {
    await world.done(
      world.transact(async (events) => {
        for (const step of steps) await step(events);
      }),
    );
    return childrenOfBatch(world);
  };
  assert.deepEqual(await run(restart("1")), ["1"]);
  assert.deepEqual(await run(restart("2")), ["2"]);
  assert.deepEqual(await run(restart("duplicate", { meta: { child: "duplicate" } })), ["2"]);
  assert.deepEqual(await run(restart("3", { meta: { child: "2" } })), ["3"]);
  assert.deepEqual(await run(restart("4"), restart("5", { prefix: "j" })), ["5"]);
  assert.deepEqual(await run(restart("6", { ids: ["j"] }, "k")), ["6"]);
  for (let child = 1; child <= 6; child++) {
    assert.equal(await stateOf("join", "k"), "pending");
    await finish("child");
  }
  assert.deepEqual([await stateOf("join", "j"), await stateOf("join", "k")], [undefined, "ready"]);
  await finish("join");
  assert.deepEqual(await run(restart("duplicate", { ids: ["k"] }, "k")), ["6"]);
});

for (const shard of [undefined, 0, 1]) {
  const where = shard === undefined ? "a new topic" : `a topic on shard ${shard}`;
  test(`a transaction replaces a batch with one whose join is in ${where}`, async (t) => {
    const { world, start, finish, stateOf } = await startApart(t);
    if (shard !== undefined) await world.create("other", shard);
    await start("b", "first", 60_000);
    const children = [{ topic: "child", id: "second", payload: "x" }];
    const join = { topic: "other", id: "j", payload: "x" };
    const replacing = world.transact(async (events) => {
      await events.cancel({ topic: "join", ids: ["j"] });
      await events.startBatch({ id: "b", children, join });
    });
    await world.done(replacing);
    await finish("child");
    assert.deepEqual(
      [await childrenOfBatch(world), await stateOf("join", "j"), await stateOf("other", "j")],
      [["second"], undefined, "ready"],
    );
  });
}

for (const how of ["cancelRun", "a cancel of its event"]) {
  test(`a batch is refused after ${how} if its workflow join has begun`, async (t) => {
    const { world, finish, stateOf } = await startApart(t);
    const run = { topic: "workflow.join", id: "j" };
    await world.create(run.topic, 2);
    const batchWith = (id: string) => {
      const children = [{ topic: "child", id, payload: "x" }];
      return {
        id: "b",
        children,
        join: { ...run, payload: "1", meta: { "cronos.resume": "call:0" } },
      };
    };
    await world.done(world.transact((events) => events.startBatch(batchWith("first"))));
    await finish("child");
    const request = { topic: run.topic, group: "workers", count: 1, waitMs: 5_000 };
    const [taken] = await world.done(world.events.takeEncoded(request).taken);
    const claim = { ...run, deliveryId: must(taken).deliveryId, hasNoDocument: true };
    await world.done(world.events.claimRun(claim));
    const cancel = async (events: RemoteTransactionEvents) => {
      if (how !== "cancelRun") await events.cancel({ topic: run.topic, ids: [run.id] });
      else await events.changeRun({ operation: "cancelRun", request: { ...run, undo: true } });
    };
    for (const state of ["running", "cancelled"]) {
      if (state === "cancelled") await world.done(world.transact(cancel));
      const restarting = world.transact(async (events) => {
        if (state === "running") await cancel(events);
        await events.startBatch(batchWith("second"));
      });
      await assert.rejects(world.done(restarting), {
        code: "ALREADY_EXISTS",
        message: /cancelled after it had begun/,
      });
      const stored = await world.done(world.events.getRun(run));
      assert.deepEqual(
        [stored?.state, await childrenOfBatch(world), await stateOf("child", "second")],
        [state, ["first"], undefined],
      );
    }
  });
}

test("a replacement fails and keeps the join if a finished event has the join's id", async (t) => {
  const { world, start, finish, stateOf } = await startApart(t);
  const join = { topic: "join", id: "j", payload: "x" };
  await world.done(world.events.publish(join));
  await finish("join", false);
  await world.rest(2000);
  await start("b", "first", 60_000);
  await world.done(world.events.redriveDeadLetters({ topic: "join" }));
  await finish("join");
  const children = [{ topic: "child", id: "second", payload: "x" }];
  const replacing = world.transact(async (events) => {
    await events.cancel({ topic: "join", ids: ["j"] });
    await events.startBatch({ id: "b", children, join });
  });
  await assert.rejects(world.done(replacing), { code: "ALREADY_EXISTS" });
  assert.deepEqual(
    [await childrenOfBatch(world), await stateOf("join", "j")],
    [["first"], "pending"],
  );
});

test("a replacement of a batch is all or nothing, also beside another one", async (t) => {
  const { world, start, stateOf } = await startApart(t, 10);
  await start("b", "first");
  await assert.rejects(world.done(world.transact(restart("first"))), { code: "ALREADY_EXISTS" });
  assert.deepEqual(
    [await childrenOfBatch(world), await stateOf("join", "j")],
    [["first"], "pending"],
  );
  for (const [round, killed] of [undefined, undefined, 1, 2].entries()) {
    const children = [0, 1].map((at) => `${round}-${at}`);
    const ends = Promise.allSettled(
      children.map((child, at) => world.transact(restart(child), killed === undefined ? at : 0)),
    );
    await world.pass(killed === undefined ? 0 : 60);
    if (killed !== undefined) await world.all.restart(killed);
    for (const [at, end] of (await world.done(ends)).entries()) {
      if (end.status === "rejected") assert.notEqual(end.reason.code, "ALREADY_EXISTS");
      else assert.equal(await stateOf("child", must(children[at])), "ready");
    }
    const [child = ""] = await childrenOfBatch(world);
    const join = await world.done(world.events.get("join", "j"));
    assert.equal(join?.meta["child"], child);
  }
});

test("a batch is not replaced in one transaction while a node of an earlier release runs", async (t) => {
  const { world, start, stateOf } = await startApart(t);
  const { links } = world.all.shards(0);
  t.mock.method(links, "supports", (name: string) => name !== "replacedBatches");
  await start("b", "first");
  const children = [{ topic: "child", id: "second", payload: "x" }];
  const join = { topic: "join", id: "j", payload: "x" };
  const replacing = world.transact(async (events) => {
    await events.cancel({ topic: "join", ids: ["j"] });
    await events.startBatch({ id: "b", children, join });
  });
  await assert.rejects(world.done(replacing), /Batch id b is in use: .* commit the cancel/);
  assert.equal(await stateOf("join", "j"), "pending");
  const twice = world.transact(async (events) => {
    const batch = { id: "c", children, join: { ...join, id: "k", meta: { day: "1" } } };
    await events.startBatch(batch);
    await events.cancel({ topic: "join", meta: { day: 1 } });
    await events.startBatch(batch);
  });
  await assert.rejects(world.done(twice), /Batch id c is in use: .* commit the cancel/);
});

test("a batch is refused if its id has expired and its join is a dead letter on another shard", async (t) => {
  const { world, start, finish } = await startApart(t);
  await start("b", "first");
  await finish("child");
  await finish("join", false);
  await world.pass(FIRST_CHECK_MS + 1000);
  await assert.rejects(start("b", "second"), { code: "ALREADY_EXISTS", message: /dead letter/ });
});

test("a batch is a duplicate while its join is only prepared on another shard", async (t) => {
  const { world, stateOf } = await startApart(t, 10);
  for (let round = 0; round < 10; round++) {
    const id = `b${round}`;
    const starts: Promise<void>[] = [];
    const begin = (at: number) => {
      const children = [{ topic: "child", id, payload: "x" }];
      const join = { topic: "join", id, payload: "x" };
      starts.push(world.transact((events) => events.startBatch({ id, children, join }), at));
    };
    begin(0);
    // The next start comes in the moment in which the home has finished its part.
    const name = { namespaceId: 0, id };
    for (
      let ms = 0;
      findBatch(world.all.engine(1).shardParts.shard.tip, name) === undefined;
      ms++
    ) {
      assert.ok(ms < 5000, "The first start has not finished");
      await world.pass(1);
    }
    begin(1);
    await world.done(Promise.all(starts));
    assert.equal((await world.done(world.events.getBatch(id)))?.total, 1);
    assert.equal(await stateOf("join", id), "pending");
  }
});

test("a start that fails keeps the batch whose join was cancelled", async (t) => {
  const { world, start, finish } = await startApart(t);
  await start("b", "first");
  await world.done(world.events.cancel({ topic: "join", ids: ["j"] }));
  await assert.rejects(start("b", "first"), { code: "ALREADY_EXISTS" });
  await finish("child");
  assert.equal((await world.done(world.events.getBatch("b")))?.done, 1);
});

test("a start that fails keeps a finished batch whose join was cancelled", async (t) => {
  const { world, start, finish } = await startApart(t);
  await start("b", "first");
  await finish("child");
  await world.done(world.events.cancel({ topic: "join", ids: ["j"] }));
  await assert.rejects(start("b", "first"), { code: "ALREADY_EXISTS" });
  assert.equal((await world.done(world.events.getBatch("b")))?.done, 1);
});

test("of two concurrent batches with the id of a cancelled one, the second is a duplicate", async (t) => {
  const { world, start, stateOf } = await startApart(t, 10);
  await start("b", "first");
  await world.done(world.events.cancel({ topic: "join", ids: ["j"] }));
  const ids = ["one", "two"];
  const starts = ids.map((id, at) => {
    const children = [{ topic: "child", id, payload: "x" }];
    const join = { topic: "join", id: "j", payload: "x" };
    const begin = () =>
      world.transact((events) => events.startBatch({ id: "b", children, join }), at);
    return begin().catch((error: unknown) => {
      assert.ok(isCronosError(error, "CONFLICT"));
      return begin();
    });
  });
  await world.done(Promise.all(starts));
  const [child] = await childrenOfBatch(world);
  for (const id of ids)
    assert.equal(await stateOf("child", id), id === child ? "ready" : undefined);
});

test("a batch replaces another while a transaction has locked the join's topic", async (t) => {
  const { world, start, stateOf } = await startApart(t, 10);
  await start("b", "first");
  for (let round = 0; round < 20; round++) {
    await world.done(world.events.cancel({ topic: "join", ids: ["j"] }));
    const unrelated = world.transact(async (events) => {
      await events.cancel({ topic: "join", prefix: "other" });
      await events.publish({ topic: "child", id: `other-${round}`, payload: "x" });
    });
    await world.pass(2 * round);
    await start("b", `child-${round}`);
    await world.done(unrelated);
    assert.equal(await stateOf("join", "j"), "pending");
  }
});
