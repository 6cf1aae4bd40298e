import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { CrashableDatabase } from "../../../test/support/crashable-database.ts";
import { Inbox } from "../../../test/support/sharded-topics.ts";
import { sliceCommits } from "../../../test/support/sliced-commits.ts";
import { must } from "../../base/assert.ts";
import { CONSUMER_RECONNECT_TIMEOUT_MS } from "../../base/reconnect-times.ts";
import { REPUBLISHED_EVENTS_MAX } from "../../models/events/changes/fired-event-editor.ts";
import { decodeEvent } from "../../models/events/messages/stored-event.ts";
import { Publisher } from "../../models/events/publish/publish.ts";
import { WaitingReplacementTracker } from "../../models/events/publish/waiting-replacement-tracker.ts";
import { rowsUnder } from "../../models/events/runs/run-keys.ts";
import { leasePrefix } from "../../models/events/topics/rows.ts";
import { nextSlice } from "../../ports/scheduler.ts";
import { sleep } from "../../ports/sleep.ts";
import { InteractiveTransaction } from "../../shard/interactive.ts";
import { LONG_WRITE_SHUTDOWN_GRACE_MS } from "../../shard/long-writes.ts";
import { PausableOperation } from "../../shard/pausable-operation.ts";
import { STAGED_WRITES_MIN } from "../../shard/staged-commits.ts";
import { TransactionSizeTracker } from "../../shard/transaction-size.ts";
import type { AsyncTransactionWithoutJobs } from "./async-transaction-api.ts";
import { slicedCallLimits } from "./sliced-calls.ts";

const eventOf = (topic: string, id: string, delayMs = 0) => ({
  topic,
  id,
  payload: "1",
  in: delayMs,
});
type First = (tx: AsyncTransactionWithoutJobs) => Promise<unknown>;
const codeOf = (call: Promise<unknown>) =>
  call.then(
    () => "ok",
    (error: { code: string }) => error.code,
  );

async function start(t: TestContext) {
  const lives = await CrashableDatabase.start(t);
  const { db } = lives;
  const done = async <T>(promise: Promise<T>): Promise<T> => {
    const state = { isDone: false };
    void Promise.allSettled([promise]).then(() => (state.isDone = true));
    for (let ms = 0; !state.isDone; ms += 10) {
      assert.ok(ms < 20_000, "The call hangs");
      await lives.advance(10);
    }
    return promise;
  };
  const pass = (ms = 50) => sleep(lives.node.clock, ms);
  const commits = sliceCommits(t);
  for (const topic of ["t", "other"])
    await done(db.events.configureTopic(topic, { partitions: 1 }));
  /** Replaces the events "old…" of "t" with "a" and "b". `act` runs when only "b" is missing. */
  const commit = async (act: () => Promise<unknown>, first?: First, tries = 1) => {
    const acting = commits.afterSlice(3, act);
    const committing = db.transactAsync(
      async (tx) => {
        await first?.(tx);
        await tx.events.cancel({ topic: "t", prefix: "old" });
        await tx.events.publish(eventOf("t", "a", 1e6));
        await tx.events.cancel({ topic: "missing", ids: ["x"] });
        await tx.events.publish(eventOf("t", "b", 1e6));
      },
      { tries },
    );
    const [code] = await done(Promise.all([codeOf(committing), acting]));
    await lives.advance(50);
    return code;
  };
  const pending = async (topic = "t") =>
    (await lives.db.events.listPending({ topic })).items.map(({ id }) => id).join();
  const subscribe = async (topic: string, ...ids: string[]) => {
    const inbox = new Inbox();
    for (const id of ids) await done(db.events.publish(eventOf(topic, id)));
    const subscription = await done(
      db.events.subscribeEncoded({ topic, group: "g", handlers: 2 }, inbox),
    );
    await lives.advance(20);
    const idOf = (id: string) => must(inbox.deliveries[inbox.ids.indexOf(id)]).deliveryId;
    return { inbox, subscription, idOf };
  };
  return { lives, db, done, pass, commits, commit, pending, subscribe };
}

test("other topics and keys continue while a commit is paused, and its own topic follows it", async (t) => {
  const { db, done, pass, commits, commit, pending, subscribe } = await start(t);
  const [own, other] = [await subscribe("t"), await subscribe("other")];
  await done(db.events.publishBatch([eventOf("t", "old", 300), eventOf("t", "due", 300)]));
  await commit(async () => {
    await db.keys.set("k", "v");
    await db.events.publish(eventOf("other", "payment", 20));
    await pass(500);
    await db.events.settleEncoded(other.idOf("payment"), { ok: true });
    assert.deepEqual([own.inbox.ids, await pending()], [[], "old,due"]);
  });
  assert.deepEqual([own.inbox.ids, await done(pending())], [["due"], "a,b"]);
  assert.deepEqual([commits.attempts, commits.adopted], [1, 1]);
});

test("acknowledgements and progress on a held topic take effect after the commit", async (t) => {
  const { db, done, pass, commits, commit, subscribe } = await start(t);
  const { idOf } = await subscribe("t", "old", "kept");
  let replies: Promise<unknown>[] = [];
  await commit(async () => {
    replies = [
      db.events.settleEncoded(idOf("old"), { ok: true }),
      db.events.reportProgress(idOf("kept"), "1"),
      db.events.settleEncoded(idOf("kept"), { ok: true }),
    ].map(codeOf);
    await pass(500);
  });
  assert.deepEqual(await done(Promise.all(replies)), ["NOT_FOUND", "ok", "ok"]);
  assert.deepEqual([commits.attempts, commits.adopted], [1, 1]);
});

test("an acknowledgement that releases a join in a held topic waits alone", async (t) => {
  const { db, done, commits, commit, subscribe } = await start(t);
  const batch = { id: "b", children: [eventOf("other", "child")], join: eventOf("t", "join") };
  await done(db.transactAsync((tx) => tx.events.startBatch(batch)));
  const [own, other] = [await subscribe("t"), await subscribe("other", "payment")];
  await commit(async () => {
    void db.events.settleEncoded(other.idOf("child"), { ok: true });
    await db.events.settleEncoded(other.idOf("payment"), { ok: true });
  });
  assert.deepEqual([own.inbox.ids, commits.attempts, commits.adopted], [["join"], 1, 1]);
});

test("a consumer that leaves during the pause does not get its event back twice", async (t) => {
  const { commits, commit, subscribe } = await start(t);
  const { subscription } = await subscribe("t", "old1", "old2", "old3", "kept");
  await commit(async () => void subscription.close("gone", []));
  assert.deepEqual([(await subscribe("t")).inbox.ids, commits.attempts], [["kept"], 2]);
});

for (const [topic, id] of [
  ["t", "old"],
  ["missing", "x"],
] as const) {
  test(`a publish to ${topic} precedes the paused commit, whose next attempt makes writers wait`, async (t) => {
    const { db, done, pass, commits, commit, pending } = await start(t);
    const second = commits.afterSlice(5, async () => {
      void db.events.publish(eventOf("t", "old-later", 2e6));
      await pass();
    });
    await commit(() => db.events.publish(eventOf(topic, id, 1e6)));
    await second;
    assert.equal(await done(db.events.cancel({ topic, ids: [id] })), 0);
    assert.deepEqual(
      [await done(pending()), commits.attempts, commits.adopted],
      ["a,b,old-later", 2, 1],
    );
  });
}

test("a pause does not make the only try of a transaction conflict", async (t) => {
  const { db, pass, commit } = await start(t);
  const write = async () => {
    void db.keys.set("k", "later");
    await pass(3000);
  };
  assert.equal(await commit(write, (tx) => tx.keys().get("k")), "ok");
});

test("a quota that others fill after the last slice refuses the whole commit", async (t) => {
  const { db, done, commits, commit, pending } = await start(t);
  await done(db.limits.set({ kind: "namespaces", name: "global" }, { pendingEvents: 2 }));
  const filling = commits.afterSlice(4, () => db.events.publish(eventOf("other", "x", 1e6)));
  assert.equal(await commit(async () => {}), "LIMIT_EXCEEDED");
  await filling;
  assert.equal(await done(pending()), "");
});

/** Commits a group of publishes, and counts the chunks that were stored outside of slices. */
async function publishGroup(
  t: TestContext,
  { db, done }: Awaited<ReturnType<typeof start>>,
  { count, bytes = 1, first }: { count: number; bytes?: number; first?: First },
) {
  const { model } = db.shardParts.topics;
  const publish = t.mock.method(model, "publish");
  const payload = "x".repeat(bytes);
  const committing = db.transactAsync(async (tx) => {
    await first?.(tx);
    for (let n = 0; n < count; n++)
      await tx.events.publish({ ...eventOf("t", `${n}`, 1e6), payload });
  });
  const code = await done(codeOf(committing));
  const unsliced = publish.mock.calls.filter(
    (it) => !(it.arguments[0] instanceof PausableOperation),
  );
  return { code, unsliced: unsliced.length, pending: (await done(db.stats())).eventsPending };
}

const quota = { kind: "namespaces", name: "global" } as const;
// The first chunk shows that the commit is long.
const refused = { code: "LIMIT_EXCEEDED", unsliced: 1 };

test("a group that exceeds a quota in slices does not run again in one step", async (t) => {
  const started = await start(t);
  await started.done(started.db.limits.set(quota, { pendingEvents: 3500 }));
  const first: First = (tx) => tx.keys().set("k", "v");
  assert.deepEqual(await publishGroup(t, started, { count: 4000, first }), {
    ...refused,
    pending: 0,
  });
  assert.equal(await started.done(started.db.keys.get("k")), undefined);
});

test("a commit is sliced again if others fill a quota after its last check", async (t) => {
  const started = await start(t);
  const { db, done, commits } = started;
  await done(db.limits.set(quota, { pendingEvents: 3000 }));
  const filling = commits.afterSlice(3, () => db.events.publish(eventOf("other", "x", 1e6)));
  // The other publish is not sliced either.
  const expected = { ...refused, unsliced: 2, pending: 1 };
  assert.deepEqual(await publishGroup(t, started, { count: 3000 }), expected);
  await filling;
  assert.equal(commits.attempts, 2);
});

for (const [what, bytes, keys] of [
  ["by itself", 6000, 0],
  ["with the other writes", 2000, 2],
] as const) {
  test(`a group that is too large ${what} does not run again in one step`, async (t) => {
    const started = await start(t);
    const { operationBytesMax } = started.db.shardParts.shard;
    const count = Math.ceil(operationBytesMax / 5000);
    const first: First = async (tx) => {
      for (let n = 0; n < keys; n++)
        await tx.keys().set(`${n}`, Buffer.alloc(operationBytesMax / 3));
    };
    // The estimate would refuse these calls early, unlike those that rewrite stored events.
    for (const name of ["addWrite", "addDeferredWrite"] as const)
      t.mock.method(TransactionSizeTracker.prototype, name, () => {});
    assert.deepEqual(await publishGroup(t, started, { count, bytes, first }), {
      code: "TOO_LARGE",
      unsliced: 1,
      pending: 0,
    });
  });
}

test("a failed append during the pause makes the calls run again", async (t) => {
  const { lives, db, done, pass, commits, commit, pending } = await start(t);
  await commit(async () => {
    lives.node.disk.failNext("write", "ENOSPC");
    await assert.rejects(db.keys.set("k", "v"));
    await pass(1500);
  });
  assert.deepEqual([await done(pending()), commits.attempts], ["a,b", 2]);
});

for (const topic of ["other", "t"]) {
  test(`an acknowledgement on ${topic} is stored with the sliced calls, although its timeout passes`, async (t) => {
    const { db, done, pass, commits, commit, pending } = await start(t);
    await done(db.events.configureTopic(topic, { ackTimeoutMs: 4000 }));
    // Only a consumer that can reconnect gets leases.
    const inbox = new Inbox();
    await done(db.events.subscribeEncoded({ topic, group: "g", handlers: 1, heldIds: [] }, inbox));
    await done(db.events.publish(eventOf(topic, "job")).then(() => pass(20)));
    const leases = () => [...rowsUnder(db.shardParts.shard.tip, leasePrefix)].length;
    const state = () => db.events.eventState(topic, "job");
    const before = await done(state());
    const wait = async () => {
      await pass(6000);
      assert.deepEqual([leases(), await state()], [1, before]);
    };
    assert.equal(await commit(wait, (tx) => tx.events.ack(must(inbox.deliveries[0]))), "ok");
    assert.deepEqual(
      [await done(pending()), await done(state()), leases()],
      ["a,b", "acknowledged", 0],
    );
    assert.deepEqual([commits.attempts, commits.adopted], [1, 1]);
  });

  test(`another outcome of a delivery on ${topic} during the pause refuses the whole commit`, async (t) => {
    const { db, done, commit, pending, subscribe } = await start(t);
    const { idOf } = await subscribe(topic, "job");
    const outcome = { ok: false, error: "failed", isFinal: true } as const;
    const reject = async () => void db.events.settleEncoded(idOf("job"), outcome);
    assert.equal(await commit(reject, (tx) => tx.events.ack(idOf("job"))), "NOT_FOUND");
    assert.deepEqual(
      [await done(pending()), await done(db.events.eventState(topic, "job"))],
      ["", "dead"],
    );
  });
}

test("a delivery times out again after its sliced commit has failed", async (t) => {
  const { lives, db, done, pass, commit, subscribe } = await start(t);
  await done(db.events.configureTopic("t", { ackTimeoutMs: 1000 }));
  const { inbox, idOf } = await subscribe("t", "job");
  await done(db.limits.set({ kind: "namespaces", name: "global" }, { pendingEvents: 1 }));
  assert.equal(
    await commit(
      () => pass(2000),
      (tx) => tx.events.ack(idOf("job")),
    ),
    "LIMIT_EXCEEDED",
  );
  assert.equal(inbox.notifications.length, 0);
  await lives.advance(1000);
  assert.equal(inbox.notifications.length, 1);
});

test("a handler's long commit does not hold the handler's topic", async (t) => {
  const { db, commits, commit, subscribe } = await start(t);
  const { idOf } = await subscribe("other", "job", "payment");
  const pay = () => db.events.settleEncoded(idOf("payment"), { ok: true });
  await commit(pay, (tx) => tx.events.ack(idOf("job")));
  assert.deepEqual([commits.attempts, commits.adopted], [1, 1]);
});

test("events keep their order if their due time passes during the pause", async (t) => {
  const { lives, db, done, pass, commits, subscribe } = await start(t);
  const { inbox } = await subscribe("t");
  const at = db.clock.now() + 200;
  const pausing = commits.afterSlice(1, () => pass(500));
  const committing = db.transactAsync(async ({ events }) => {
    await events.publish({ topic: "t", id: "second", payload: "1", at });
    await events.cancel({ topic: "t", prefix: "x" });
    await events.publish({ topic: "t", id: "third", payload: "1", at });
    await events.publish(eventOf("t", "first", 100));
  });
  await done(Promise.all([committing, pausing]));
  await lives.advance(50);
  assert.deepEqual([inbox.ids, commits.adopted], [["first", "second", "third"], 1]);
});

test("a topic that the commit reaches only after a write to it does not go back in time", async (t) => {
  const { db, done, pass, commits, subscribe } = await start(t);
  const batch = { id: "b", children: [eventOf("t", "child", 1e6)], join: eventOf("other", "join") };
  await done(db.transactAsync((tx) => tx.events.startBatch(batch)));
  const writing = commits.afterSlice(1, () =>
    pass().then(() => db.events.publish(eventOf("other", "x"))),
  );
  const committing = db.transactAsync(async ({ events }) => {
    await events.publish(eventOf("t", "a"));
    await events.cancel({ topic: "t", ids: ["child"] });
  });
  await done(Promise.all([committing, writing]));
  const [x, join] = await done(Promise.all(["x", "join"].map((id) => db.events.get("other", id))));
  assert.ok(must(join).at >= must(x).at);
  assert.deepEqual([(await subscribe("other")).inbox.ids, commits.attempts], [["x", "join"], 2]);
});

test("a late rejection during the pause does not save its event from the cancel", async (t) => {
  const { lives, db, done, commit, subscribe } = await start(t);
  const { subscription, idOf } = await subscribe("t", "old");
  await done(subscription.close("gone", []));
  const outcome = { ok: false, error: "late", delayMs: 10 } as const;
  await commit(async () => void codeOf(db.events.settleEncoded(idOf("old"), outcome)));
  await lives.advance(100);
  assert.deepEqual((await subscribe("t")).inbox.ids, []);
});

test("an acknowledgement that waits does not time out, and is stored when its consumer leaves", async (t) => {
  const { db, done, pass, commit, subscribe } = await start(t);
  await done(db.events.configureTopic("t", { ackTimeoutMs: 1000 }));
  const { inbox, subscription, idOf } = await subscribe("t", "kept");
  await commit(async () => {
    const acknowledged = db.events.settleEncoded(idOf("kept"), { ok: true });
    await pass(2000);
    await subscription.close();
    await acknowledged;
  });
  assert.deepEqual(inbox.notifications, []);
});

test("a paused commit waits for an exclusive transaction that has begun meanwhile", async (t) => {
  const { db, done, pass, commit } = await start(t);
  const session = db.converse();
  let exclusive: Promise<string> | undefined;
  const begin = async () => {
    await session.begin(true);
    const { keys } = session.namespace("global");
    await keys.get("k");
    await keys.set("other", "1");
    exclusive = codeOf(pass(300).then(() => session.commit()));
  };
  const write = t.mock.fn((tx: AsyncTransactionWithoutJobs) => tx.keys().set("k", "v"));
  // No transaction can begin during a last try.
  const code = await commit(begin, write, 2);
  assert.equal(write.mock.callCount(), 1);
  assert.deepEqual([code, await done(must(exclusive))], ["ok", "ok"]);
});

test("a commit is sliced again if an exclusive transaction discards it after its last slice", async (t) => {
  const { db, done, pass, commits, commit, pending } = await start(t);
  const publish = async (tx: AsyncTransactionWithoutJobs) => {
    await pass(300);
    await tx.events.publish(eventOf("t", "old", 1e6));
  };
  const exclusive = commits.afterSlice(4, async () => {
    // Its own commit is short.
    Object.assign(slicedCallLimits, { stepsMin: 100, stepsMax: 100 });
    void db.transactAsync(publish, { exclusive: true });
    await pass();
  });
  assert.equal(await commit(async () => {}, undefined, 2), "ok");
  await exclusive;
  assert.deepEqual([await done(pending()), commits.attempts, commits.adopted], ["a,b", 2, 1]);
});

test("an exclusive transaction waits for the second attempt of a commit", async (t) => {
  const { db, done, pass, commits, commit, pending } = await start(t);
  let exclusive: Promise<unknown> | undefined;
  const second = commits.afterSlice(5, () => {
    Object.assign(slicedCallLimits, { stepsMin: 100, stepsMax: 100 });
    const publish: First = (tx) => tx.events.publish(eventOf("t", "old-later", 2e6));
    exclusive = db.transactAsync(publish, { exclusive: true });
    return pass();
  });
  await commit(() => db.events.publish(eventOf("t", "old", 1e6)), undefined, 2);
  await done(second.then(() => exclusive));
  assert.deepEqual([await done(pending()), commits.attempts], ["a,b,old-later", 2]);
});

/** Reads the key "k", and publishes two events that the paused commit cancels if it comes later. */
async function readAndPublish(tx: AsyncTransactionWithoutJobs): Promise<void> {
  await tx.keys().set("seen", (await tx.keys().get("k")) ?? "nothing");
  await tx.events.publish(eventOf("t", "old1", 1e6));
  await tx.events.cancel({ topic: "other", prefix: "x" });
  await tx.events.publish(eventOf("t", "kept", 2e6));
}

/** Writes the key "k". A commit does not delay writers if somebody has written since it began. */
function writeWithoutDelay(db: CrashableDatabase["db"]): First {
  return (tx) =>
    tx
      .keys()
      .set("k", "v")
      .then(() => db.keys.set("unrelated", "1"));
}

for (const slice of [1, 4]) {
  test(`a commit that must not conflict overtakes one that is paused after slice ${slice}`, async (t) => {
    const { db, done, pass, commits, commit, pending } = await start(t);
    const second = t.mock.fn(readAndPublish);
    let overtaking: Promise<unknown> | undefined;
    void commits.afterSlice(slice, () => {
      overtaking = db.transactAsync(second);
      return pass();
    });
    assert.equal(await commit(async () => {}, writeWithoutDelay(db), 2), "ok");
    await done(must(overtaking));
    assert.deepEqual(
      [await done(pending()), String(await done(db.keys.get("seen"))), second.mock.callCount()],
      ["a,b,kept", "nothing", 1],
    );
    assert.deepEqual([commits.attempts, commits.adopted], [3, 2]);
    assert.ok([...db.shardParts.topics.model.catalog.topics()].every(({ isHeld }) => !isHeld));
  });
}

test("a last try beside a paused commit is not sliced, because nothing protects its pauses", async (t) => {
  const { db, commits, commit } = await start(t);
  const lastTry = () => db.transactAsync(readAndPublish, { tries: 1 });
  assert.equal(await commit(lastTry, writeWithoutDelay(db), 2), "ok");
  assert.deepEqual([commits.attempts, commits.adopted], [2, 1]);
});

test("a quota with many partitions counts a sliced commit once", async (t) => {
  const { lives, db, done, commits, commit } = await start(t);
  await done(db.events.configureTopic("wide", { partitions: 1024 }));
  await done(db.limits.set({ kind: "namespaces", name: "global" }, { pendingEvents: 2 }));
  await lives.advance(2000);
  assert.deepEqual([await commit(async () => {}), commits.adopted], ["ok", 1]);
});

test("the schedules of a held topic do not delay others", async (t) => {
  const { db, done, pass, commit, subscribe } = await start(t);
  const [own, other] = [await subscribe("t"), await subscribe("other")];
  const schedule = (topic: string, name: string) =>
    db.events.schedule({ topic, name, payload: "1", cron: "* * * * * *" });
  await done(
    Promise.all([
      ...Array.from({ length: 40 }, (_, n) => schedule("t", `s${n}`)),
      schedule("other", "s"),
    ]),
  );
  await commit(async () => {
    await pass(2500);
    assert.ok(other.inbox.ids.length >= 2);
  });
  assert.ok(own.inbox.ids.length > 0);
});

test("a cancel keeps its place among the publishes that wait for a commit", async (t) => {
  const { db, done, commit, pending } = await start(t);
  let cancelled: Promise<number> | undefined;
  const write = async () => {
    void db.events.publish(eventOf("other", "x1", 1e6));
    cancelled = db.events.cancel({ topic: "other", ids: ["x1", "x2"] });
    void db.events.publish(eventOf("other", "x2", 1e6));
  };
  await commit(write, (tx) => tx.keys().get("k"));
  assert.deepEqual([await done(must(cancelled)), await done(pending("other"))], [1, "x2"]);
});

test("close() waits for a paused commit", async (t) => {
  const { lives, db, done, pass, commit, pending } = await start(t);
  let closing: Promise<void> | undefined;
  const code = await commit(() => {
    closing = db.close();
    return pass();
  });
  await done(must(closing));
  await lives.open();
  assert.deepEqual([code, await done(pending())], ["ok", "a,b"]);
});

for (const [when, pauseMs] of Object.entries({
  within: 50,
  after: 2 * LONG_WRITE_SHUTDOWN_GRACE_MS,
})) {
  test(`close() completes a commit whose second attempt resumes ${when} the grace period`, async (t) => {
    const { lives, db, done, pass, commits, commit, pending } = await start(t);
    await done(db.events.publish(eventOf("t", "old", 1e6)));
    const closing = commits.afterSlice(5, async () => {
      const calls = [codeOf(db.keys.set("waiting", "v")), codeOf(db.close())] as const;
      await pass(pauseMs);
      return calls;
    });
    const discard = async () => db.shardParts.topics.model.sliced.invalidate();
    const code = await commit(discard, (tx) => tx.keys().set("k", "v"));
    const [written, closed] = await done(Promise.all(await closing));
    assert.deepEqual([commits.attempts, closed], [2, "ok"]);
    await lives.open();
    const has = async (key: string) => (await done(lives.db.keys.get(key))) !== undefined;
    assert.deepEqual([code, await done(pending()), await has("k")], ["ok", "a,b", true]);
    assert.equal(await has("waiting"), written === "ok");
  });
}

test("a commit of thousands of calls is sliced by default, and survives a crash", async (t) => {
  const { lives, db, done, commits } = await start(t);
  commits.restore();
  const count = STAGED_WRITES_MIN / 2;
  await done(
    db.transactAsync(async (tx) => {
      for (let n = 0; n < count; n++) {
        await tx.events.publish(eventOf("t", String(n), 1e6));
        await tx.events.cancel({ topic: "other", prefix: "x" });
      }
    }),
  );
  void lives.die();
  await lives.open();
  assert.deepEqual([(await done(lives.db.stats())).eventsPending, commits.adopted], [count, 1]);
});

for (const isCommitted of [false, true]) {
  test(`a commit publishes the children of ${isCommitted ? "an earlier" : "its own"} large batch in slices`, async (t) => {
    const { lives, db, done, pass, commits, subscribe } = await start(t);
    // Only the need for children makes so few calls run in slices.
    Object.assign(slicedCallLimits, { stepsMin: 100 });
    const other = await subscribe("other");
    const children = Array.from({ length: 6000 }, (_, n) => eventOf("t", `c${n}`, 1e6));
    const batch = { id: "b", children, join: eventOf("t", "join") };
    const { backlog } = db.shardParts.topics.model.largeBatches;
    const outside = AsyncLocalStorage.snapshot();
    const paying = commits.afterSlice(2, async () => {
      await db.events.publish(eventOf("other", "payment", 20));
      await pass(1500);
      assert.deepEqual(other.inbox.ids, ["payment"]);
    });
    const run = async () => {
      await db.transactAsync(async ({ events }) => {
        if (isCommitted) {
          await events.publish(eventOf("t", "c5000", 1e6), { allowDuplicate: true });
          void outside(() => db.transactAsync((tx) => tx.events.startBatch(batch)));
          while (backlog.isEmpty) await nextSlice(lives.node.clock);
          return;
        }
        await events.startBatch(batch);
        for (const id of ["c1", "c5000"]) await events.cancel({ topic: "t", ids: [id] });
      });
      await pass(100);
    };
    t.mock.getter(InteractiveTransaction.prototype, "mustNotConflict", () => false);
    await done(Promise.all([run(), paying]));
    assert.ok(backlog.isEmpty);
    const cancelled = isCommitted ? 0 : 2;
    assert.equal((await done(db.events.getBatch("b")))?.cancelled, cancelled);
    assert.deepEqual(
      [(await done(db.stats())).eventsPending, commits.attempts, commits.adopted],
      [isCommitted ? 6002 : 5999, 1, 1],
    );
  });
}

test("a dead letter is copied behind the large batch that its transaction has started", async (t) => {
  const { db, done, commits, subscribe } = await start(t);
  commits.restore();
  await done(db.events.setFailurePolicy("t", { retry: { attempts: 1 }, deadLetterTopic: "other" }));
  await done(db.events.limitGroup("g", "other", { perKey: { tag: "k", ordered: true } }));
  const { idOf } = await subscribe("t", "job");
  const children = Array.from({ length: 1001 }, (_, n) => eventOf("other", `c${n}`));
  await done(
    db.transactAsync(async ({ events }) => {
      await events.startBatch({ id: "b", children, join: eventOf("other", "join") });
      await events.nack(idOf("job"), "failed");
    }),
  );
  assert.equal((await done(db.events.get("other", "job")))?.offset, 1002);
});

test("consumers that keep leaving do not make a commit run in one step", async (t) => {
  const { lives, db, done, pass, commits, commit } = await start(t);
  const consumers = [];
  for (const id of ["x", "y", "z"]) {
    const inbox = new Inbox();
    const options = { topic: "t", group: id, handlers: 1 };
    consumers.push(await done(db.events.subscribeEncoded(options, inbox)));
  }
  await done(db.events.publishBatch([eventOf("t", "old"), eventOf("t", "kept")]));
  await lives.advance(20);
  const closed: Promise<unknown>[] = [];
  const [first, ...others] = consumers;
  for (const [at, consumer] of others.entries())
    void commits.afterSlice(5 + at, () => (closed.push(consumer.close("gone", [])), pass()));
  assert.equal(await commit(async () => void first?.close("gone", [])), "ok");
  await done(Promise.all(closed));
  assert.deepEqual([closed.length, commits.attempts, commits.adopted], [2, 2, 1]);
  const inbox = new Inbox();
  await done(db.events.subscribeEncoded({ topic: "t", group: "z", handlers: 2 }, inbox));
  await lives.advance(20);
  assert.deepEqual(inbox.ids, ["kept"]);
});

type Started = Awaited<ReturnType<typeof start>>;
type LateCall = (events: Started["db"]["events"], deliveryId: string) => Promise<unknown>;

const lateCalls: readonly [string, LateCall, string][] = [
  ["acknowledgement", (events, id) => events.settleEncoded(id, { ok: true }), "ok"],
  ["rejection", (events, id) => events.settleEncoded(id, { ok: false, error: "x" }), "NOT_FOUND"],
  ["extension", (events, id) => events.extendEncoded(id), "NOT_FOUND"],
  ["progress report", (events, id) => events.reportProgress(id, "1"), "NOT_FOUND"],
];

for (const [name, call, expected] of lateCalls) {
  test(`a late ${name} waits for the second attempt of a commit`, async (t) => {
    const { lives, db, done, pass, commits, commit, subscribe } = await start(t);
    await done(db.events.configureTopic("t", { ackTimeoutMs: 100, retryBackoffMs: 1e6 }));
    const { idOf } = await subscribe("t", "job");
    await lives.advance(500);
    let reply: Promise<string> | undefined;
    void commits.afterSlice(5, () => ((reply = codeOf(call(db.events, idOf("job")))), pass()));
    await commit(() => db.events.publish(eventOf("t", "old", 1e6)));
    assert.deepEqual([await done(must(reply)), commits.attempts], [expected, 2]);
  });
}

test("a handler of a cancelled event keeps its slot if it extends during a commit's second attempt", async (t) => {
  const { db, done, pass, commits, commit, subscribe } = await start(t);
  await done(db.events.configureTopic("t", { ackTimeoutMs: 1000 }));
  await done(db.events.limitGroup("g", "t", { concurrency: 1 }));
  const { inbox, idOf } = await subscribe("t", "job", "next");
  await done(db.events.cancel({ topic: "t", ids: ["job"] }));
  const heartbeat = async (): Promise<void> => {
    for (let left = 10; left > 0; left--) {
      await codeOf(db.events.extendEncoded(idOf("job")));
      await pass(300);
    }
  };
  void commits.afterSlice(5, () => (void heartbeat(), pass(2000)));
  await commit(() => db.events.publish(eventOf("t", "old", 1e6)));
  assert.deepEqual([inbox.ids, commits.attempts], [["job"], 2]);
});

for (const [name, call] of lateCalls.filter(([it]) =>
  ["acknowledgement", "extension"].includes(it),
)) {
  test(`an ${name} of a lease from before a restart counts during a commit's second attempt`, async (t) => {
    const { lives, db, done, pass, commits } = await start(t);
    await done(db.events.configureTopic("t", { retryBackoffMs: 0 }));
    await done(db.events.publish(eventOf("t", "job")));
    const inbox = new Inbox();
    await done(
      db.events.subscribeEncoded({ topic: "t", group: "g", handlers: 1, heldIds: [] }, inbox),
    );
    await lives.advance(200);
    await done(lives.close());
    await done(lives.open());
    await lives.advance(CONSUMER_RECONNECT_TIMEOUT_MS - 1000);
    const { events } = lives.db;
    let reply: Promise<string> | undefined;
    const id = must(inbox.deliveries[0]).deliveryId;
    void commits.afterSlice(3, () => events.publish(eventOf("t", "old", 1e6)));
    void commits.afterSlice(5, () => ((reply = codeOf(call(events, id))), pass(2000)));
    await done(
      lives.db.transactAsync(async (tx) => {
        for (const each of "ab") {
          await tx.events.cancel({ topic: "t", prefix: "old" });
          await tx.events.publish(eventOf("t", each, 1e6));
        }
      }),
    );
    const other = new Inbox();
    await done(events.subscribeEncoded({ topic: "t", group: "g", handlers: 1 }, other));
    await lives.advance(100);
    assert.deepEqual([await done(must(reply)), other.ids, commits.attempts], ["ok", [], 2]);
  });
}

test("an event that a consumer returns during a commit's second attempt loses no attempt", async (t) => {
  const { db, done, pass, commits, commit, subscribe } = await start(t);
  await done(db.events.configureTopic("t", { ackTimeoutMs: 1000, maxAttempts: 1 }));
  const { subscription } = await subscribe("t", "job");
  void commits.afterSlice(5, () => (void subscription.close("gone", []), pass(2000)));
  await commit(() => db.events.publish(eventOf("t", "old", 1e6)));
  const { inbox } = await subscribe("t");
  assert.deepEqual(inbox.ids, ["job"]);
});

test("a consumer that disconnects during a commit's second attempt has its time to reconnect", async (t) => {
  const { lives, db, done, pass, commits, commit } = await start(t);
  await done(db.events.configureTopic("t", { ackTimeoutMs: 1000, maxAttempts: 1 }));
  await done(db.events.publish(eventOf("t", "job")));
  const options = { topic: "t", group: "g", handlers: 1, subscriptionId: "worker" };
  const inbox = new Inbox();
  const first = await done(db.events.subscribeEncoded({ ...options, heldIds: [] }, inbox));
  await lives.advance(20);
  const heldIds = inbox.deliveries.map(({ deliveryId }) => deliveryId);
  void commits.afterSlice(5, () => (void first.close(), pass(2000)));
  await commit(() => db.events.publish(eventOf("t", "old", 1e6)));
  const second = await done(db.events.subscribeEncoded({ ...options, heldIds }, new Inbox()));
  assert.deepEqual([heldIds.length, second.heldIds], [1, heldIds]);
});

test("a stuck consumer keeps its buffered events until the second attempt of a commit has ended", async (t) => {
  const { db, done, pass, commits, commit, subscribe } = await start(t);
  await done(db.events.configureTopic("t", { ackTimeoutMs: 1000, retryBackoffMs: 1e6 }));
  await subscribe("t", "job1", "job2", "buffered");
  const { inbox } = await subscribe("t");
  void commits.afterSlice(5, () => pass(2000));
  await commit(() => db.events.publish(eventOf("t", "old", 1e6)));
  assert.deepEqual([inbox.ids, commits.attempts], [["buffered"], 2]);
});

test("a replacement whose predecessor has just ended is released after the commit", async (t) => {
  const { db, done, pass, commits, commit, subscribe } = await start(t);
  const { inbox, idOf } = await subscribe("t", "job");
  await done(db.events.publish(eventOf("t", "job"), { replace: "unless-running" }));
  const { model } = db.shardParts.topics;
  // The release follows the acknowledgement in a later turn, in which a commit may have begun.
  const { setAfter } = model.alarm;
  let release: (() => void) | undefined;
  const delaying = t.mock.method(
    model.alarm,
    "setAfter",
    (...args: Parameters<typeof setAfter>) => {
      if (!(args[0] instanceof WaitingReplacementTracker)) return setAfter.apply(model.alarm, args);
      release = () => setAfter.apply(model.alarm, args);
    },
  );
  await done(db.events.settleEncoded(idOf("job"), { ok: true }));
  delaying.mock.restore();
  await commit(() => (must(release)(), pass()));
  assert.deepEqual([inbox.ids, commits.attempts], [["job", "job"], 1]);
});

test("a commit publishes many rescheduled events again in several slices, in the order of its calls", async (t) => {
  const { lives, db, done, commits } = await start(t);
  const ids = Array.from({ length: 2 * REPUBLISHED_EVENTS_MAX + 1 }, (_, n) => `${n}`);
  await done(db.events.publishBatch(ids.map((id) => eventOf("t", id))));
  const take = async (group: string, count: number) => {
    const taken = await done(db.events.takeEncoded({ topic: "t", group, count, waitMs: 50 }).taken);
    for (const { deliveryId } of taken) void db.events.settleEncoded(deliveryId, { ok: true });
    await lives.advance(20);
    return taken.flatMap(({ events }) => events.map((event) => decodeEvent(event).id));
  };
  // The copy of this event is in the last slice, and only one group must get it.
  assert.deepEqual(await take("g", 1), ["0"]);
  await done(db.events.createGroup("h", "t"));
  const slices = new Set<number>();
  const { publish } = Publisher.prototype;
  t.mock.method(
    Publisher.prototype,
    "publish",
    function (this: Publisher, ...args: Parameters<typeof publish>) {
      slices.add(commits.slices);
      return publish.apply(this, args);
    },
  );
  const reversed = ids.toReversed();
  const at = db.clock.now();
  await done(
    db.transactAsync(async ({ events }) => {
      for (const id of reversed) await events.reschedule({ topic: "t", ids: [id] }, at);
    }),
  );
  assert.equal(slices.size, 3);
  for (const [group, expected] of [
    ["g", reversed.slice(0, -1)],
    ["h", reversed],
  ] as const) {
    const received: string[] = [];
    for (let some = ["?"]; some.length > 0; received.push(...some)) some = await take(group, 1000);
    assert.deepEqual(received, expected);
  }
});
