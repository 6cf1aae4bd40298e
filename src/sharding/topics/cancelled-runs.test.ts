/** What a cancel of runs leaves to the outbox happens once, with one shard and with several. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { CrashableDatabase } from "../../../test/support/crashable-database.ts";
import { TopicShards } from "../../../test/support/sharded-topics.ts";
import { must } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import { getOrCreate } from "../../base/maps.ts";
import { ChangePreparer } from "../../models/events/changes/prepared-change.ts";
import type { EventsModel } from "../../models/events/events-model.ts";
import { EventResultStore } from "../../models/events/results/event-results.ts";
import { LocalOutboxSender } from "../../models/events/results/local-outbox-sender.ts";
import { lastOutboxKey } from "../../models/events/results/outbox-rows.ts";
import type { StepChange } from "../../models/events/run-data/run-requests.ts";
import { WorkflowRuns } from "../../models/events/runs/workflow-runs.ts";
import type { ReadView } from "../../store/base-tree.ts";

const topic = "workflow.w";
const parents = "workflow.parent";
const children = "workflow.child";
const selector = { topic, prefix: "r" };
const retry = { operation: "retryRun", request: { topic, id: "r" } } as const;
const keyed = { topic, input: "1", key: "k", runsPerKey: 1 };

type Call = "takeEncoded" | "deleteTopic";
type RunCall = `${"start" | "claim" | "save" | "get" | "cancel" | "retry"}Run`;

interface Database {
  events(): Pick<TopicShards["events"], Call | RunCall>;
  model(): EventsModel;
  tip(): ReadView;
  written(): number;
  done<T>(work: Promise<T>): Promise<T>;
  cancel(): Promise<unknown>;
  retryInTransaction(): Promise<unknown>;
  rest(): Promise<void>;
  restart(): Promise<unknown>;
}

async function openAlone(t: TestContext): Promise<Database & { lives: CrashableDatabase }> {
  const lives = await CrashableDatabase.start(t);
  const done: Database["done"] = async (work) => {
    const outcomes: unknown[] = [];
    void Promise.allSettled([work]).then((it) => outcomes.push(it));
    while (outcomes.length === 0) await lives.advance(1);
    return work;
  };
  return {
    lives,
    events: () => lives.db.events,
    model: () => lives.db.shardParts.topics.model,
    tip: () => lives.db.shardParts.shard.tip,
    written: () => lives.db.shardParts.shard.written,
    done,
    cancel: () => done(lives.db.transactAsync((tx) => tx.events.cancel(selector))),
    retryInTransaction: () => done(lives.db.transactAsync((tx) => tx.events.changeRun(retry))),
    rest: async () => {
      for (let n = 0; n < 30; n++) await lives.advance(100);
    },
    restart: () => {
      void lives.die();
      return lives.open();
    },
  };
}

async function openOnShard(t: TestContext, shard: number): Promise<Database> {
  const world = await TopicShards.start(t, { count: 2 });
  for (const name of [topic, children]) await world.create(name, shard);
  await world.create(parents, 1 - shard);
  return {
    events: () => world.events,
    model: () => world.model(shard),
    tip: () => world.all.engine(shard).shardParts.shard.tip,
    written: () => world.all.engine(shard).shardParts.shard.written,
    done: (work) => world.done(work),
    cancel: () => world.done(world.transact((events) => events.cancel(selector))),
    retryInTransaction: () => world.done(world.transact((events) => events.changeRun(retry))),
    rest: () => world.rest(3000),
    restart: () => {
      world.all.kill(shard);
      return world.all.restart(shard);
    },
  };
}

async function take(db: Database, from: string) {
  const poll = db.events().takeEncoded({ topic: from, group: "workers", count: 1, waitMs: 5000 });
  return { topic: from, deliveryId: must((await db.done(poll.taken))[0]).deliveryId };
}

async function claim(db: Database, from: string) {
  const delivery = await take(db, from);
  const claimed = await db.done(db.events().claimRun(delivery));
  assert.ok(claimed.status === "claimed");
  return { ...delivery, revision: claimed.revision };
}

function starts(name: string, prefix: string, length: number) {
  return Array.from({ length }, (_, n) => ({ topic: name, id: `${prefix}${n}`, input: "1" }));
}

async function startChildren(db: Database, from: string, all: StepChange["start"][]) {
  const steps = all.map((start, n): StepChange => {
    return { name: `s${n}`, kind: "child", state: "waiting", start };
  });
  await db.done(db.events().saveRun({ ...(await claim(db, from)), steps, waits: [], wait: {} }));
}

/** Cancels a run that has a parent, a child and a slot. Its messages fail until the result is called. */
async function cancelWithoutDelivery(t: TestContext, db: Database): Promise<() => void> {
  await db.done(db.events().startRun({ topic: parents, id: "p", input: "1" }));
  await startChildren(db, parents, [{ ...keyed, id: "r" }]);
  await startChildren(db, topic, [{ topic: children, id: "c", input: "1" }]);
  for (const id of ["next", "last"]) await db.done(db.events().startRun({ ...keyed, id }));
  await db.rest();
  t.mock.method(ChangePreparer.prototype, "isLarge", () => true);
  const undrafted = t.mock.method(EventResultStore.prototype, "changed");
  const { runs } = db.model();
  const receive = runs.receive.bind(runs);
  const failing = t.mock.method(runs, "receive", (...[tx, message]: Parameters<typeof receive>) => {
    const { action } = message;
    if (action.kind === "childEnded" && action.end.state === "dead") return receive(tx, message);
    throw new CronosError("UNAVAILABLE", "Not now");
  });
  await db.cancel();
  assert.equal(undrafted.mock.callCount(), 0);
  assert.notEqual(lastOutboxKey(db.tip()), undefined);
  return () => failing.mock.restore();
}

async function statesOf(db: Database, from: string, ...ids: string[]): Promise<string> {
  const runs = await db.done(Promise.all(ids.map((id) => db.events().getRun({ topic: from, id }))));
  return runs.map((run) => run?.state).join(" ");
}

const places = {
  "the only shard": openAlone,
  "the meta shard": (t: TestContext) => openOnShard(t, 0),
  "another shard": (t: TestContext) => openOnShard(t, 1),
};

for (const [place, open] of Object.entries(places)) {
  test(`a cancel reaches the parent, the child and one queued run after a kill of ${place}`, async (t) => {
    const db = await open(t);
    await cancelWithoutDelivery(t, db);
    await db.restart();
    await db.rest();
    assert.equal(await statesOf(db, topic, "r", "next", "last"), "cancelled running waiting");
    assert.equal(await statesOf(db, parents, "p"), "running");
    assert.equal(await statesOf(db, children, "c"), "cancelled");
    assert.equal(lastOutboxKey(db.tip()), undefined);
  });

  test(`a retry on ${place} includes a child whose cancellation is under way`, async (t) => {
    const db = await open(t);
    (await cancelWithoutDelivery(t, db))();
    assert.equal(await db.done(db.events().retryRun({ topic, id: "r" })), true);
    await db.rest();
    const steps = db.model().runs.reader(db.tip(), topic).listRunSteps({ topic, id: "r" });
    assert.equal(steps[0]?.state, "running");
  });

  test(`a retry in a transaction on ${place} holds the run until its child has replied`, async (t) => {
    const db = await open(t);
    await cancelWithoutDelivery(t, db);
    await db.retryInTransaction();
    assert.equal((await db.done(db.events().claimRun(await take(db, topic)))).status, "settled");
    await db.restart();
    await db.rest();
    const steps = db.model().runs.reader(db.tip(), topic).listRunSteps({ topic, id: "r" });
    assert.equal(steps[0]?.state, "running");
    assert.equal(await statesOf(db, topic, "r"), "running");
  });

  test(`other runs overtake the messages of a cancel after a restart of ${place}`, async (t) => {
    const db = await open(t);
    for (let n = 0; n < 10; n++) {
      await db.done(db.events().startRun({ topic, id: `r${n}`, input: "1" }));
      await startChildren(db, topic, starts(children, `c${n}-`, 30));
    }
    await db.done(db.events().startRun({ topic, id: "other", input: "1" }));
    await db.rest();
    t.mock.method(ChangePreparer.prototype, "isLarge", () => true);
    const { receive } = WorkflowRuns.prototype;
    const received = new Set<string>();
    let isBlocked = true;
    const record: typeof receive = function (this: WorkflowRuns, tx, message) {
      if (isBlocked && message.id !== "new") throw new CronosError("UNAVAILABLE", "Not now");
      if (message.topic === children) received.add(message.id);
      receive.call(this, tx, message);
    };
    t.mock.method(WorkflowRuns.prototype, "receive", record);
    await db.cancel();
    await db.restart();
    await startChildren(db, topic, [{ topic: children, id: "new", input: "1" }]);
    isBlocked = false;
    await db.rest();
    assert.deepEqual([[...received].indexOf("new"), received.size], [0, 301]);
    assert.equal(lastOutboxKey(db.tip()), undefined);
  });

  test(`a job on ${place} whose id is reused starts after its cancellation`, async (t) => {
    const db = await open(t);
    const start = { topic: "jobs", id: "j", input: "1", hasOwnId: true };
    const startJob = async (id: string) => {
      await db.done(db.events().startRun({ topic, id, input: "1" }));
      const steps = [{ name: "s", kind: "job", state: "waiting", start } as const];
      await db.done(db.events().saveRun({ ...(await claim(db, topic)), steps, wait: {} }));
    };
    await startJob("r");
    await db.rest();
    t.mock.method(ChangePreparer.prototype, "isLarge", () => true);
    const failing = t.mock.method(WorkflowRuns.prototype, "receive", () => {
      throw new CronosError("UNAVAILABLE", "Not now");
    });
    await db.cancel();
    await db.restart();
    await startJob("other");
    failing.mock.restore();
    await db.rest();
    assert.equal(await statesOf(db, topic, "other"), "waiting");
    await take(db, "jobs");
  });

  test(`a child on ${place} that fails before its cancellation arrives is disowned`, async (t) => {
    const db = await open(t);
    const resume = await cancelWithoutDelivery(t, db);
    const failed = { ...(await claim(db, children)), failure: { error: "x" }, end: {} };
    await db.done(db.events().saveRun(failed));
    resume();
    await db.rest();
    await assert.rejects(db.done(db.events().retryRun({ topic: children, id: "c" })), /force/);
  });
}

test("the messages of a cancel outlive its topic, and free no slot of a new one", async (t) => {
  const db = await openAlone(t);
  const resume = await cancelWithoutDelivery(t, db);
  await db.done(db.events().deleteTopic(topic));
  for (const id of ["r", "next"]) await db.done(db.events().startRun({ ...keyed, id }));
  resume();
  await db.rest();
  assert.equal(await statesOf(db, topic, "r", "next"), "running waiting");
  assert.equal(await statesOf(db, parents, "p"), "running");
  assert.equal(await statesOf(db, children, "c"), "cancelled");
});

test("a full disk accepts a cancel and delivers its messages", async (t) => {
  const db = await openAlone(t);
  const { disk } = db.lives.node;
  const write = () => db.done(db.lives.db.keys.set("k", "x"));
  const cancel = async () => {
    disk.setCapacity(disk.usedBytes + 64 * 2 ** 20);
    const others = await disk.open("others", { mode: "write" });
    await others.truncate((await disk.freeBytes("data")) - 6 * 2 ** 20);
    await db.rest();
    await write();
    await db.rest();
    await assert.rejects(write(), { code: "DISK_FULL" });
    return db.cancel();
  };
  (await cancelWithoutDelivery(t, { ...db, cancel }))();
  await db.rest();
  assert.equal(await statesOf(db, topic, "r", "next", "last"), "cancelled running waiting");
  assert.equal(lastOutboxKey(db.tip()), undefined);
});

test("one operation cancels at most 32 descendants", async (t) => {
  const db = await openAlone(t);
  await db.done(db.events().startRun({ topic: parents, id: "p", input: "1" }));
  await startChildren(db, parents, starts(topic, "r", 2));
  for (const prefix of ["a", "b"]) await startChildren(db, topic, starts(children, prefix, 20));
  const cancelled = () =>
    db.model().runs.reader(db.tip(), children).countRuns({ topic: children }).cancelled;
  const cancelling = db.events().cancelRun({ topic: parents, id: "p" });
  assert.equal(cancelled(), 30);
  await db.done(cancelling);
  await db.rest();
  assert.equal(cancelled(), 40);
});

test("the messages of a cancel delay only the runs that they concern", async (t) => {
  const db = await openAlone(t);
  const sending = t.mock.method(LocalOutboxSender.prototype, "wake", () => {});
  (await cancelWithoutDelivery(t, db))();
  await db.done(db.events().startRun({ topic: "workflow.other", id: "o", input: "1" }));
  await startChildren(db, "workflow.other", [
    { topic: "workflow.unrelated", id: "u", input: "1" },
    { topic: children, id: "later", input: "1" },
  ]);
  assert.equal(await statesOf(db, "workflow.unrelated", "u"), "running");
  assert.equal(await statesOf(db, children, "c", "later"), "running running");
  sending.mock.restore();
  await db.done(db.model().results.outbox.flush());
  assert.equal(await statesOf(db, children, "c", "later"), "cancelled running");
});

test("a shard passes on the slots of many cancelled runs in small operations", async (t) => {
  const db = await openOnShard(t, 1);
  const ids = Array.from({ length: 120 }, (_, n) => n);
  for (const prefix of ["r", "next"]) {
    const start = (n: number) => db.events().startRun({ ...keyed, id: prefix + n, key: `${n}` });
    await db.done(Promise.all(ids.map(start)));
  }
  const { runs } = db.model();
  const receive = runs.receive.bind(runs);
  const byOperation = new Map<number, Set<string>>();
  t.mock.method(runs, "receive", (...[tx, message]: Parameters<typeof receive>) => {
    getOrCreate(byOperation, db.written(), () => new Set()).add(message.id);
    return receive(tx, message);
  });
  await db.cancel();
  await db.rest();
  assert.equal(Math.max(...Array.from(byOperation.values(), ({ size }) => size)), 25);
  const states = await statesOf(db, topic, ...ids.map((n) => `next${n}`));
  assert.deepEqual(new Set(states.split(" ")), new Set(["running"]));
});
