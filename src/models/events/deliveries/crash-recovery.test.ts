import assert from "node:assert/strict";
import { test } from "node:test";
import { waitForIdle } from "../../../../test/support/engine-fixture.ts";
import {
  CrashableDatabase,
  inProgressFilePath,
  neverSettles,
  blockUntilAborted,
} from "../../../../test/support/crashable-database.ts";
import type { Handler } from "../../../../test/support/crashable-database.ts";
import { processEndedMessage } from "./crash-recovery.ts";

const backoffMs = 1000;

for (const concurrency of [1, 4]) {
  test(`an event that crashes the process dies after maxAttempts, concurrency ${concurrency}`, async (t) => {
    const lives = await CrashableDatabase.start(t);
    await lives.publish("poison", "a", "b", "c", "d", "e");
    const handler: Handler = ({ id }) => (id === "poison" ? lives.die() : undefined);
    await lives.work(handler, { concurrency });
    assert.equal(lives.take(), "poison@1");
    await lives.open();
    await lives.work(handler, { concurrency });
    assert.equal(lives.take(), "a@1 b@1 c@1 d@1 e@1");
    await lives.advance(backoffMs - 1);
    assert.equal(lives.take(), "");
    await lives.advance(1);
    assert.equal(lives.take(), "poison@2");
    await lives.open();
    await lives.work(handler, { concurrency });
    await lives.advance(2 * backoffMs - 1);
    assert.equal(lives.take(), "");
    await lives.advance(1);
    assert.equal(lives.take(), "poison@3");
    await lives.open();
    await lives.work(handler, { concurrency });
    await lives.advance(3_600_000);
    assert.equal(lives.take(), "");
    const letters = await lives.deadLetters();
    assert.deepEqual(
      letters.map(({ id, attempts, lastError }) => [id, attempts, lastError]),
      [["poison", 3, processEndedMessage]],
    );
  });
}

test("an event that was parked uses up attempts like any other", async (t) => {
  const lives = await CrashableDatabase.start(t);
  await lives.db.events.createGroup("g", "t");
  await lives.db.events.limitGroup("g", "t", { perKey: { tag: "k", concurrency: 1 } });
  const at = lives.node.clock.now();
  const events = ["a", "poison"].map((id) => {
    return { topic: "t", id, at, payload: id, meta: { k: "1" } };
  });
  await lives.db.events.publishBatch(events);
  const handler: Handler = ({ id }) => {
    if (id === "poison") return lives.die();
    return new Promise<void>((resolve) => lives.node.clock.after(10, resolve));
  };
  const seen: string[] = [];
  for (let life = 0; life < 4; life++) {
    await lives.work(handler, { concurrency: 2 });
    await lives.advance(60_000);
    seen.push(lives.take());
    if (life < 3) await lives.open();
  }
  assert.deepEqual(seen, ["a@1 poison@1", "poison@2", "poison@3", ""]);
  assert.equal((await lives.deadLetters()).length, 1);
});

test("events that handlers had finished stay finished, although that was not in the log", async (t) => {
  for (const concurrency of [1, 4]) {
    const lives = await CrashableDatabase.start(t);
    await lives.publish("a", "b", "poison", "c", "d");
    await lives.work(({ id }) => (id === "poison" ? lives.die() : undefined), { concurrency });
    assert.equal(lives.take(), "a@1 b@1 poison@1");
    await lives.open();
    await lives.work(() => undefined, { concurrency });
    await lives.advance(backoffMs);
    assert.equal(lives.take(), "c@1 d@1 poison@2");
  }
});

test("all events in progress fail in a crash, and are retried one after another", async (t) => {
  const lives = await CrashableDatabase.start(t);
  await lives.publish("a", "b", "c", "poison", "d");
  await lives.work(({ id }) => (id === "poison" ? lives.die() : neverSettles), { concurrency: 4 });
  assert.equal(lives.take(), "a@1 b@1 c@1 poison@1");
  await lives.open();
  await lives.work(() => undefined, { concurrency: 4 });
  assert.equal(lives.take(), "d@1");
  const later: string[] = [];
  for (let quarter = 4; quarter < 8; quarter++) {
    await lives.advance(quarter === 4 ? backoffMs : backoffMs / 4);
    later.push(lives.take());
  }
  assert.deepEqual(later.toSorted(), ["a@2", "b@2", "c@2", "poison@2"]);
});

test("an acknowledgement is lost together with its handler's unawaited writes", async (t) => {
  const lives = await CrashableDatabase.start(t);
  // The first event is delivered alone, and the others together.
  await lives.publish("first", "a", "b", "poison");
  const handler: Handler = ({ id }) => {
    if (id === "poison") return lives.die();
    if (id === "a") lives.publish("next").catch(() => undefined);
    return undefined;
  };
  await lives.work(handler);
  assert.equal(lives.take(), "first@1 a@1 b@1 poison@1");
  await lives.open();
  await lives.work(handler);
  assert.equal(lives.take(), "a@1 next@1");
});

test("a handler's response from before the crash takes effect", async (t) => {
  const answers: readonly [string, (event: Parameters<Handler>[0]) => Promise<void>, string][] = [
    ["acknowledged", (event) => event.ack(), ""],
    ["postponed", (event) => event.postpone(0), "a@1"],
    ["refused", (event) => event.nack("no"), "a@2"],
    ["extended", (event) => event.extend(1), "a@2"],
  ];
  for (const [name, answer, next] of answers) {
    for (const isLoop of [false, true]) {
      const lives = await CrashableDatabase.start(t);
      await lives.publish("a");
      const handler: Handler = (event) => {
        answer(event).catch(() => undefined);
        return lives.die();
      };
      if (isLoop) {
        void (async () => {
          for await (const event of lives.db.events.subscribe({ topic: "t", group: "g" })) {
            await handler(event);
          }
        })();
        await waitForIdle();
      } else await lives.work(handler);
      lives.take();
      await lives.open();
      await lives.work(() => undefined);
      await lives.advance(backoffMs);
      assert.equal(lives.take(), next, `${name}, ${isLoop ? "loop" : "worker"}`);
    }
  }
});

test("a rejection that was lost in a crash counts as a failed attempt", async (t) => {
  const lives = await CrashableDatabase.start(t, 2);
  await lives.publish("a");
  const handler = (): never => {
    // The process crashes after the rejection, but before the rejection reaches the log.
    void Promise.resolve().then(() => process.nextTick(() => lives.die()));
    throw new Error("no");
  };
  await lives.work(handler);
  assert.equal(lives.take(), "a@1");
  await lives.open();
  await lives.work(handler);
  await lives.advance(backoffMs);
  assert.equal(lives.take(), "a@2");
  await lives.open();
  assert.equal((await lives.deadLetters()).length, 1);
});

test("closing the database does not fail the events in progress", async (t) => {
  const lives = await CrashableDatabase.start(t);
  await lives.publish("a", "b");
  await lives.work(blockUntilAborted, { concurrency: 2 });
  assert.equal(lives.take(), "a@1 b@1");
  await lives.close();
  await lives.open();
  await lives.work(() => undefined);
  assert.equal(lives.take(), "a@1 b@1");
});

test("stale marks are ignored if the event was settled, has failed since, or was moved", async (t) => {
  const changes: readonly [string, (lives: CrashableDatabase) => Promise<unknown>, string][] = [
    ["unchanged", async () => {}, "a@2"],
    ["acknowledged", (lives) => lives.work(() => undefined), ""],
    ["failed since", (lives) => lives.work(() => Promise.reject(new Error("no"))), "a@2"],
    ["moved back", (lives) => lives.db.events.seekGroup("g", "t", { position: "earliest" }), "a@1"],
    ["deleted", (lives) => lives.db.events.deleteTopic("t"), ""],
  ];
  for (const [name, change, next] of changes) {
    const lives = await CrashableDatabase.start(t);
    await lives.publish("a");
    await lives.work(() => neverSettles);
    const marks = await lives.marks();
    void lives.die();
    lives.setMarks(Buffer.alloc(marks.length));
    await lives.open();
    await change(lives);
    await lives.db.close();
    lives.take();
    lives.setMarks(marks);
    await lives.open();
    await lives.work(() => undefined);
    await lives.advance(backoffMs);
    assert.equal(lives.take(), next, name);
  }
});

test("a stale mark of a failed attempt does not change the backoff of the next attempt", async (t) => {
  const lives = await CrashableDatabase.start(t);
  await lives.publish("a");
  await lives.work(() => neverSettles);
  const marks = await lives.marks();
  void lives.die();
  await lives.open();
  await lives.db.close();
  lives.setMarks(marks);
  lives.take();
  await lives.open();
  await lives.work(() => undefined);
  assert.equal(lives.take(), "");
  await lives.advance(backoffMs);
  assert.equal(lives.take(), "a@2");
});

test("the database opens whatever the file of marks contains", async (t) => {
  const lives = await CrashableDatabase.start(t);
  await lives.publish("a");
  await lives.work(() => neverSettles);
  const marks = await lives.marks();
  const files: readonly [string, Buffer, string][] = [
    ["another version", Buffer.concat([Buffer.from("x"), marks.subarray(1)]), "a@1"],
    ["cut", marks.subarray(0, marks.length - 32), "a@1"],
    ["no mark", marks.subarray(0, 64), "a@1"],
    ["part of the head", marks.subarray(0, 20), "a@1"],
    ["garbage", Buffer.alloc(100_000, 0xa5), "a@1"],
    ["a mark in garbage", Buffer.concat([marks, Buffer.alloc(100_000, 0xa5)]), "a@2"],
  ];
  for (const [name, bytes, next] of files) {
    void lives.die();
    await lives.node.disk.remove(inProgressFilePath);
    lives.setMarks(bytes);
    await lives.open();
    lives.take();
    await lives.work(() => neverSettles);
    await lives.advance(backoffMs);
    assert.equal(lives.take(), next, name);
  }
});

test("a private subscription leaves no marks", async (t) => {
  const lives = await CrashableDatabase.start(t);
  await lives.publish("a");
  void (async () => {
    for await (const _ of lives.db.events.subscribe({ topic: "t" })) await neverSettles;
  })();
  await waitForIdle();
  assert.ok((await lives.marks()).subarray(64).every((byte) => byte === 0));
});
