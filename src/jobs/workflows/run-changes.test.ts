import assert from "node:assert/strict";
import { test } from "node:test";
import { dayMs, openLibrary, ignoreFailures } from "../../../test/support/library-database.ts";
import { defineWorkflow } from "./define-workflow.ts";

const child = defineWorkflow("child", (flow) => flow.waitFor("go"));
const parent = defineWorkflow("parent", (flow) => flow.child("c", child, undefined));

test("cancelling a run cancels its child, and cancelling a child fails its step", async (t) => {
  const { workflows, clock } = await openLibrary(t);
  workflows.work(child);
  workflows.work(parent, ignoreFailures);
  const first = await workflows.start(parent, "a", undefined);
  const second = await workflows.start(parent, "b", undefined);
  await clock.advance(0);
  assert.deepEqual([await first.cancel(), await first.cancel()], [true, false]);
  await assert.rejects(first.result(), { state: "cancelled" });
  assert.equal(await workflows.signal(child, "parent/a/c", "go"), false);
  await workflows.cancel(child, "parent/b/c");
  await assert.rejects(second.result(), /Step "c" failed: The child run was cancelled/);
});

test("retry() continues a run whose event an operator has cancelled", async (t) => {
  const { workflows, events } = await openLibrary(t);
  const handle = await workflows.start(child, "a", undefined);
  assert.equal(await workflows.retry(child, "a"), false);
  await workflows.signal(child, "a", "go", 1);
  await events.cancel({ topic: "workflow.child", prefix: "" });
  await assert.rejects(handle.result(), /has lost its event/);
  workflows.work(child);
  assert.equal(await workflows.retry(child, "a"), true);
  assert.equal(await handle.result(), 1);
});

test("a child is kept until its parent has ended, and expires after that", async (t) => {
  const { workflows, clock } = await openLibrary(t);
  workflows.work(child);
  const worker = workflows.work(parent);
  const handle = await workflows.start(parent, "a", undefined);
  await clock.advance(0);
  await worker.close();
  await workflows.signal(child, "parent/a/c", "go", 7);
  await clock.advance(30 * dayMs);
  workflows.work(parent);
  assert.equal(await handle.result(), 7);
  await clock.advance(8 * dayMs);
  assert.equal(await workflows.get(child, "parent/a/c"), undefined);
});

test("one retry continues all failed children, and never starts one again", async (t) => {
  const db = await openLibrary(t);
  const { workflows, clock } = db;
  let isFixed = false;
  const part = defineWorkflow("part", async (flow, n: number) => {
    await flow.transact("charge", async (tx) => void (await tx.keys().increment("charges")));
    await flow.sleep("wait", n * 1000);
    if (!isFixed) throw new Error("Down");
    return n;
  });
  const all = defineWorkflow(
    "all",
    (flow) => {
      return Promise.all([1, 2, 3].map((n) => flow.child(`${n}`, part, n)));
    },
    { retentionMs: 30 * dayMs },
  );
  workflows.work(part, ignoreFailures);
  workflows.work(all, ignoreFailures);
  for (const id of ["kept", "lost"]) await workflows.start(all, id, undefined);
  await clock.advance(10 * dayMs);
  isFixed = true;
  await workflows.retry(all, "kept");
  assert.deepEqual(await workflows.handle(all, "kept").result(), [1, 2, 3]);
  await db.events.deleteTopic("workflow.part");
  await workflows.retry(all, "lost");
  await assert.rejects(workflows.handle(all, "lost").result(), /child run has expired/);
  assert.equal(String(await db.keys.get("charges")), "6");
});

test("a run that reuses an expired id gets new children", async (t) => {
  const { workflows, clock } = await openLibrary(t);
  const echo = defineWorkflow("echo", async (_, text: string) => text);
  const brief = defineWorkflow("brief", (flow, text: string) => flow.child("c", echo, text), {
    retentionMs: 1000,
  });
  workflows.work(echo);
  workflows.work(brief);
  for (const text of ["old", "new"]) {
    assert.equal(await (await workflows.start(brief, "a", text)).result(), text);
    await clock.advance(dayMs);
  }
});

test("a delayed run can be read, signalled and cancelled before it starts", async (t) => {
  const { workflows, events, clock } = await openLibrary(t);
  workflows.work(child);
  const starters = [
    (id: string) => workflows.start(child, id, undefined, { in: dayMs }),
    (id: string) => events.publish({ topic: "workflow.child", id, payload: "null", in: dayMs }),
  ];
  for (const [n, start] of starters.entries()) {
    await Promise.all([start(`a${n}`), start(`b${n}`)]);
    assert.equal((await workflows.get(child, `a${n}`))?.startAt, clock.now() + dayMs);
    assert.ok(await workflows.signal(child, `a${n}`, "go", 1));
    assert.ok(await workflows.cancel(child, `b${n}`));
    await clock.advance(dayMs - 1);
    assert.equal((await workflows.get(child, `a${n}`))?.state, "waiting");
    await clock.advance(1);
    assert.equal(await workflows.handle(child, `a${n}`).result(), 1);
    assert.deepEqual((await workflows.get(child, `b${n}`))?.steps, []);
  }
});

test("cancelling a run reaches more children than one operation takes", async (t) => {
  const { workflows, events, clock } = await openLibrary(t);
  const wide = defineWorkflow("wide", (flow) => {
    return Promise.all(Array.from({ length: 230 }, (_, n) => flow.child(`${n}`, child, undefined)));
  });
  workflows.work(wide);
  const handle = await workflows.start(wide, "a", undefined);
  await clock.advance(0, { patienceMs: 60_000 });
  await handle.cancel();
  await clock.advance(100);
  assert.deepEqual(await events.countRuns({ topic: "workflow.child" }), {
    running: 0,
    cancelled: 230,
  });
});

test("a transaction runs again if the run that it signals ends meanwhile", async (t) => {
  const db = await openLibrary(t);
  await db.workflows.start(child, "a", undefined);
  const replies: boolean[] = [];
  await db.transact(async (tx) => {
    replies.push(await tx.workflows.signal(child, "a", "go"));
    await db.events.cancelRun({ topic: "workflow.child", id: "a" });
  });
  await db.transact(async (tx) => {
    await tx.workflows.start(child, "b", undefined);
    replies.push(
      await tx.workflows.cancel(child, "b"),
      await tx.workflows.signal(child, "b", "go"),
    );
  });
  assert.deepEqual(replies, [true, false, true, false]);
});

test("a fork knows the ids of the signals that it has copied", async (t) => {
  const { workflows, clock } = await openLibrary(t);
  const twice = defineWorkflow("twice", async (flow) => [
    await flow.waitFor("n"),
    await flow.waitFor("n", { name: "next" }),
  ]);
  workflows.work(twice);
  await workflows.start(twice, "a", undefined);
  await workflows.signal(twice, "a", "n", 1, { id: "1" });
  await clock.advance(0);
  const fork = await workflows.fork(twice, "a", { id: "b", from: "next" });
  for (const n of [1, 2]) await workflows.signal(twice, "b", "n", n, { id: `${n}` });
  assert.deepEqual(await fork.result(), [1, 2]);
});

test("a raised limit per key admits the queued runs before a new one", async (t) => {
  const { workflows } = await openLibrary(t);
  for (const [id, runs] of Object.entries({ a: 1, b: 1, c: 1, d: 3 })) {
    const workflow = defineWorkflow("w", async () => {}, { key: () => "k", perKey: { runs } });
    await workflows.start(workflow, id, undefined);
  }
  const { items } = await workflows.list("w", { state: "waiting" });
  assert.deepEqual(
    items.map(({ id }) => id),
    ["d"],
  );
});

for (const [pausedMs, state] of [
  [1200, "completed"],
  [5000, "cancelled"],
] as const) {
  test(`every run's timeout counts from its due time, with a pause of ${pausedMs} ms`, async (t) => {
    const { workflows, jobs, events, clock } = await openLibrary(t);
    const topic = "workflow.w";
    const begun: string[] = [];
    const timed = defineWorkflow("w", (flow) => flow.step("s", () => void begun.push(flow.id)), {
      timeoutMs: 1000,
    });
    const join = defineWorkflow("join", async () => "joined", { timeoutMs: 100 });
    workflows.work(timed);
    workflows.work(join);
    await clock.advance(0);
    await events.pauseTopic(topic, true);
    const later = { in: 500 };
    await workflows.start(timed, "started", undefined, later);
    const withoutTimeout = defineWorkflow("w", async () => {});
    await workflows.start(withoutTimeout, "older", undefined, later);
    await jobs.batch("b", [timed.call(undefined, later)], {
      // oxlint-disable-next-line unicorn/no-thenable -- it is not a function
      then: join.call(undefined, { id: "j" }),
    });
    const startAt = clock.now() + 500;
    await events.schedule({ topic, name: "cron", cron: "@every 1h", startAt, payload: "null" });
    await clock.advance(pausedMs);
    await events.pauseTopic(topic, false);
    await clock.advance(2000);
    const { items } = await workflows.list(timed);
    assert.deepEqual(
      items.map((it) => it.state),
      [state, state, state, state],
    );
    assert.equal(begun.length, state === "completed" ? 4 : 0);
    assert.equal((await workflows.get(join, "j"))?.state, "completed");
  });
}

test("rescheduling a delayed run also moves its timeout", async (t) => {
  const { workflows, events, clock } = await openLibrary(t);
  const timed = defineWorkflow("w", (flow) => flow.sleep("s", 500), { timeoutMs: 1000 });
  workflows.work(timed);
  await workflows.start(timed, "1", undefined, { in: 5000 });
  await events.reschedule({ topic: "workflow.w", ids: ["1"] }, clock.now() + 20_000);
  await clock.advance(30_000);
  assert.equal((await workflows.get(timed, "1"))?.state, "completed");
});

for (const [moved, expected] of [
  [["a"], { b: 0, c: 0, a: 5000 }],
  [["b"], { a: 0, c: 0, b: 5000 }],
  [["a", "b"], { c: 0, a: 5000, b: 5000 }],
] as const) {
  test(`postponing ${moved.join(" and ")} starts no run of the key early`, async (t) => {
    const { workflows, events, clock } = await openLibrary(t);
    const since = clock.now();
    const begun: [string, number][] = [];
    const limited = defineWorkflow(
      "w",
      (flow, id: string) => flow.step("s", () => void begun.push([id, clock.now() - since])),
      { key: () => "k", perKey: { runs: 1 } },
    );
    for (const id of ["a", "b", "c"]) await workflows.start(limited, id, id);
    await events.reschedule({ topic: "workflow.w", ids: moved }, since + 5000);
    workflows.work(limited);
    await clock.advance(10_000);
    assert.deepEqual(begun, Object.entries(expected));
  });
}

test("a cancel by prefix reaches the runs to which it passes a key's slot", async (t) => {
  const { workflows, events } = await openLibrary(t);
  const limited = defineWorkflow("w", async (_flow, _key: number) => {}, {
    key: (key) => String(key),
    perKey: { runs: 1 },
  });
  const starts = Array.from({ length: 1200 }, (_, n) => workflows.start(limited, `${n}`, n % 600));
  await Promise.all(starts);
  assert.equal(await events.cancel({ topic: "workflow.w", prefix: "" }), 1200);
  for (const state of ["running", "waiting"] as const)
    assert.deepEqual((await workflows.list("w", { state })).items, []);
});

test("the last progress report outlasts the waits of its run", async (t) => {
  const { workflows, events, clock } = await openLibrary(t);
  const pay = defineWorkflow("w", async (flow) => {
    await flow.step("link", ({ progress }) => progress("url"));
    await flow.waitFor("paid");
  });
  workflows.work(pay);
  const reportAfter = async (change: Promise<unknown>) => {
    await change.then(() => clock.advance(10));
    return (await events.result("workflow.w", "1"))?.progress;
  };
  assert.equal(await reportAfter(workflows.start(pay, "1", undefined)), '"url"');
  assert.equal(await reportAfter(workflows.signal(pay, "1", "paid")), '"url"');
});

test("runs with one id in different namespaces have different idempotency keys", async (t) => {
  const db = await openLibrary(t);
  const order = defineWorkflow("order", (flow) => flow.step("charge", ({ key }) => key));
  await db.namespaces.create("acme");
  const keys = [db, db.namespace("acme")].map(async ({ workflows }) => {
    workflows.work(order);
    return (await workflows.start(order, "17", undefined)).result();
  });
  assert.deepEqual(await Promise.all(keys), ["order/17/charge", "acme~1:order/17/charge"]);
});

test("a tenant with a former tenant's name has other idempotency keys", async (t) => {
  const db = await openLibrary(t);
  const order = defineWorkflow("order", (flow) => flow.step("charge", ({ key }) => key));
  const keys = new Set<string>();
  for (const former of ["first", "second"]) {
    await db.namespaces.create("acme");
    const { workflows } = db.namespace("acme");
    const worker = workflows.work(order);
    keys.add(await (await workflows.start(order, "17", undefined)).result());
    await worker.close();
    await db.namespaces.move("acme", former);
  }
  assert.equal(keys.size, 2);
});

test("the timeout of a batch's run that is moved to a past time counts from the move", async (t) => {
  const { workflows, jobs, events, clock } = await openLibrary(t);
  const timed = defineWorkflow("w", (flow) => flow.sleep("s", 500), { timeoutMs: 1000 });
  const join = defineWorkflow("join", async () => {});
  workflows.work(timed);
  const delayed = timed.call(undefined, { id: "a", in: 60_000 });
  // oxlint-disable-next-line unicorn/no-thenable -- it is not a function
  await jobs.batch("b", [delayed], { then: join.call(undefined) });
  await clock.advance(5000);
  await events.reschedule({ topic: "workflow.w", ids: ["a"] }, clock.now() - 4000);
  await clock.advance(1000);
  assert.equal((await workflows.get(timed, "a"))?.state, "completed");
});

test("a reschedule by prefix reaches a waiting run that has begun as a join", async (t) => {
  const { workflows, jobs, events, clock } = await openLibrary(t);
  const part = defineWorkflow("part", async () => {});
  const join = defineWorkflow("join", (flow) => flow.waitFor("paid"));
  workflows.work(part);
  workflows.work(join);
  // oxlint-disable-next-line unicorn/no-thenable -- it is not a function
  await jobs.batch("b", [part.call(undefined)], { then: join.call(undefined, { id: "j" }) });
  await workflows.start(join, "other", undefined);
  await clock.advance(100);
  assert.equal(await events.reschedule({ topic: "workflow.join", prefix: "" }, clock.now()), 2);
});

test("a reschedule by prefix leaves out a waiting join that has received a signal", async (t) => {
  const db = await openLibrary(t);
  const flow = defineWorkflow("join", async () => {});
  db.workflows.work(flow);
  const children = [{ topic: "part", id: "c", payload: "null" }];
  const join = { topic: "workflow.join", id: "j", payload: "null" };
  await db.transact((tx) => tx.events.startBatch({ id: "b", children, join }));
  await db.workflows.signal(flow, "j", "early", 1);
  assert.equal(await db.events.reschedule({ topic: join.topic, prefix: "" }, db.clock.now()), 0);
  db.events.work({ topic: "part" }, () => {});
  await db.clock.advance(100);
  assert.equal((await db.workflows.get(flow, "j"))?.state, "completed");
});

test("a step keeps its idempotency key if its namespace is moved between attempts", async (t) => {
  const db = await openLibrary(t);
  const keys: string[] = [];
  const order = defineWorkflow("order", (flow) => {
    return flow.step("charge", ({ key }) => assert.equal(keys.push(key), 2), { backoffMs: 1000 });
  });
  await db.namespaces.create("acme");
  const worker = db.namespace("acme").workflows.work(order);
  await db.namespace("acme").workflows.start(order, "17", undefined);
  await db.clock.advance(0);
  await worker.close();
  await db.namespaces.move("acme", "apex");
  db.namespace("apex").workflows.work(order);
  await db.clock.advance(5000);
  assert.deepEqual(keys, ["acme~1:order/17/charge", "acme~1:order/17/charge"]);
});

test("a worker does not continue a cached execution in a namespace that takes its path", async (t) => {
  const db = await openLibrary(t);
  const long = defineWorkflow("long", async (flow, owner: string) => {
    for (let n = 0; n < 20; n++) await flow.step(`${n}`, () => {});
    await flow.waitFor("go");
    return owner;
  });
  const names = ["a", "b"];
  for (const name of names) {
    await db.namespaces.create(name);
    db.namespace(name).workflows.work(long);
    await db.namespace(name).workflows.start(long, "17", name);
  }
  await db.clock.advance(1000);
  await db.namespaces.move("a", "spare");
  await db.namespaces.move("b", "a");
  await db.namespaces.move("spare", "b");
  for (const name of names) await db.namespace(name).workflows.signal(long, "17", "go");
  await db.clock.advance(5000);
  const results = names.map((name) => db.namespace(name).workflows.handle(long, "17").result());
  assert.deepEqual(await Promise.all(results), ["b", "a"]);
});
