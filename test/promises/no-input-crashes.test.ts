/**
 * Promise 9: any input is either stored or rejected with a message, and never crashes the process.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { CronosError } from "../../src/base/errors.ts";
import { encodeBytesField, encodeVarintField } from "../../src/base/protobuf.ts";
import type { EventInput } from "../../src/engine/events/events-api.ts";
import { EngineFixture } from "../support/engine-fixture.ts";
import { rounds } from "../support/torture.ts";

const now = Date.UTC(2030, 0, 1);

const times: readonly (readonly [name: string, at: number, words: RegExp | undefined])[] = [
  ["0", 0, /^schedule_ts is required$|^Event at must be Unix milliseconds, 1 or more: got 0$/],
  ["negative", -now, /^schedule_ts is required$|^Event at must be .* got -\d+$/],
  ["the smallest int64", -(2 ** 62), /^schedule_ts is required$|^Event at must be .* got -\d+$/],
  ["1 ms after 1970", 1, undefined],
  ["in 100 years", now + 100 * 365 * 86_400_000, undefined],
  ["in 8000 years", now + 8000 * 365 * 86_400_000, undefined],
  ["microseconds", now * 1e3, /micro- or nanoseconds/],
  ["nanoseconds", now * 1e6, /micro- or nanoseconds/],
];

test("schedule times of any size are stored or refused, in every form", async (t) => {
  const db = await EngineFixture.start(t);
  for (const [name, at, words] of times) {
    const bytes = Buffer.concat([
      encodeBytesField(1, `bytes ${name}`),
      encodeVarintField(2, at),
      encodeBytesField(3, "payload"),
      encodeBytesField(4, "t"),
    ]);
    const answers = [db.publish(`event ${name}`, at), db.events.publishEncoded(bytes)];
    for (const answer of answers) {
      if (words === undefined) assert.equal((await answer).duplicate, false, name);
      else await assert.rejects(answer, { code: "INVALID_ARGUMENT", message: words }, name);
    }
    const batch = await db.events.publishBatch([db.event(`batch ${name}`, at), db.event("other")]);
    assert.equal(batch.errors.length, words === undefined ? 0 : 1, name);
  }
  await db.kill();
  const inbox = await db.subscribe();
  await db.advance(1000);
  assert.equal(new Set(inbox.ids).size, 3 + 1);
  assert.equal(db.events.counts().eventsPending, 6);
});

test("a time in seconds is refused with a hint, but not over gRPC", async (t) => {
  const db = await EngineFixture.start(t);
  const { events } = db;
  const at = db.now / 1000;
  const ids = { topic: "t", ids: ["a"] };
  const cron = { topic: "t", name: "s", cron: "* * * * *", payload: "x" };
  await db.publish("a", db.now + 1000);
  await events.createGroup("g", "t");
  const calls: Readonly<Record<string, () => Promise<unknown>>> = {
    publish: () => db.publish("b", at),
    transact: () => db.engine.transact((tx) => tx.events.publish(db.event("b", at))),
    reschedule: () => events.reschedule(ids, at),
    "reschedule in a transaction": () => {
      return db.engine.transact((tx) => tx.events.reschedule(ids, at));
    },
    pending: () => events.listPending({ topic: "t", to: at }),
    replay: async () => events.replay({ topic: "t", from: at }),
    seek: () => events.seekGroup("g", "t", { position: { time: at } }),
    schedule: () => events.schedule({ ...cron, endAt: at }),
  };
  const message = /milliseconds \(this looks like seconds: multiply by 1000\): got \d{10}$/;
  for (const [name, call] of Object.entries(calls)) {
    await assert.rejects(call, { code: "INVALID_ARGUMENT", message }, name);
  }
  for (const early of [1, 86_400_000, 1e10]) await db.publish(`at ${early}`, early);
  const bytes = Buffer.concat([
    encodeBytesField(1, "b"),
    encodeVarintField(2, at),
    encodeBytesField(3, "payload"),
    encodeBytesField(4, "t"),
  ]);
  assert.equal((await events.publishEncoded(bytes)).at, at);
});

test("payloads up to 4 MB are delivered unchanged, and larger ones are rejected", async (t) => {
  const db = await EngineFixture.start(t);
  const payload = Buffer.alloc(4 * 1024 * 1024, "0123456789");
  for (let k = 0; k < 3; k++) await db.publish(`large ${k}`, db.now, { payload });
  const tooLarge = Buffer.concat([payload, Buffer.from("x")]);
  const refused = db.publish("too large", db.now, { payload: tooLarge });
  await assert.rejects(refused, { code: "TOO_LARGE", message: /at most 4194304 bytes/ });
  await assert.rejects(db.publish("empty", db.now, { payload: "" }), {
    message: "Event payload must have 1 byte or more: got 0",
  });
  await db.kill();
  const inbox = await db.subscribe({ batchSize: 100 });
  assert.deepEqual(inbox.ids, ["large 0", "large 1", "large 2"]);
  // Each event of this size is delivered separately, to stay within client message limits.
  assert.deepEqual(
    inbox.deliveries.map(({ events }) => events.length),
    [1, 1, 1],
  );
  assert.ok(inbox.received.every((received) => payload.equals(received.payload)));
});

test("a lone surrogate is rejected, because two names could collide in UTF-8", async (t) => {
  const db = await EngineFixture.start(t);
  const { events } = db;
  const half = "name-\ud800";
  await db.publish("name-\ufffd", db.now + 1000);
  const schedule = { topic: "t", name: "s", cron: "* * * * *", payload: "x" };
  const calls: Readonly<Record<string, () => Promise<unknown>>> = {
    id: () => db.publish(half),
    "long id": () => db.publish(half.padEnd(100, "x")),
    topic: () => db.publish("a", db.now, { topic: half }),
    payload: () => db.publish("a", db.now, { payload: half }),
    "meta key": () => db.publish("a", db.now, { meta: { [half]: "x" } }),
    "meta value": () => db.publish("a", db.now, { meta: { x: half } }),
    "in a transaction": () => db.engine.transact((tx) => tx.events.publish(db.event(half))),
    "configured topic": () => events.configureTopic(half, {}),
    group: () => events.createGroup(half, "t"),
    "group of a subscription": () => db.subscribe({ group: half }),
    "cancelled id": () => events.cancel({ topic: "t", ids: [half] }),
    "cancelled prefix": () => events.cancel({ topic: "t", prefix: half }),
    "cancelled meta": () => events.cancel({ topic: "t", meta: { x: half } }),
    "id that is looked for": () => events.get("t", half),
    schedule: () => events.schedule({ ...schedule, name: half }),
    "payload of a schedule": () => events.schedule({ ...schedule, payload: half }),
    "meta of a schedule": () => events.schedule({ ...schedule, meta: { x: half } }),
  };
  const message = /must be well-formed text: it has half a surrogate pair at character 6$/;
  for (const [name, call] of Object.entries(calls)) {
    await assert.rejects(call, { code: "INVALID_ARGUMENT", message }, name);
  }
  const { errors } = await events.publishBatch([db.event("a"), db.event(half), db.event("b")]);
  assert.deepEqual(
    errors.map(({ index }) => index),
    [1],
  );
});

test("text of any kind comes back as it was", async (t) => {
  const db = await EngineFixture.start(t);
  const texts = ["\0", "a\0b", "ü", "e\u0301", "😀", "\u202e", " ", "x".repeat(128), "__proto__"];
  for (const text of texts) {
    const meta = Object.fromEntries([
      [text, text],
      ["constructor", text],
    ]);
    await db.publish(text, db.now, { meta, payload: text, topic: text });
    const inbox = await db.subscribe({ topic: text, group: text });
    const [received] = inbox.received;
    assert.deepEqual(
      [received?.id, received?.topic, Buffer.from(received?.payload ?? "").toString()],
      [text, text, text],
    );
    assert.deepEqual(Object.entries(received?.meta ?? {}), Object.entries(meta));
  }
});

test("any non-event value is rejected with a CronosError", async (t) => {
  const db = await EngineFixture.start(t);
  await fc.assert(
    fc.asyncProperty(fc.anything({ maxDepth: 2 }), async (thing) => {
      const event = { ...db.event("id"), ...(thing as object) };
      for (const input of [thing, event]) {
        try {
          await db.events.publish(input as EventInput);
        } catch (error) {
          assert.ok(error instanceof CronosError, String(error));
          assert.equal(error.code, "INVALID_ARGUMENT");
        }
      }
    }),
    { numRuns: rounds(300, 20_000) },
  );
});

test("arbitrary bytes sent as an event or a batch leave the database consistent", async (t) => {
  const db = await EngineFixture.start(t);
  const inbox = await db.subscribe();
  inbox.isAcking = true;
  const number = fc.integer({ min: 1, max: 10 });
  const field = fc.oneof(
    fc
      .tuple(number, fc.uint8Array({ maxLength: 9 }))
      .map(([n, bytes]) => encodeBytesField(n, bytes)),
    fc.tuple(number, fc.maxSafeInteger()).map(([n, value]) => encodeVarintField(n, value)),
    fc.uint8Array({ maxLength: 5 }).map((bytes) => Buffer.from(bytes)),
  );
  const message = fc.array(field, { maxLength: 6 }).map((fields) => Buffer.concat(fields));
  await fc.assert(
    fc.asyncProperty(message, message, async (one, other) => {
      const good = Buffer.concat([
        encodeBytesField(1, "id"),
        encodeVarintField(2, 1),
        encodeBytesField(3, "payload"),
        encodeBytesField(4, "t"),
      ]);
      const calls = [
        db.events.publishEncoded(one),
        db.events.publishEncoded(Buffer.concat([good, one])),
        db.events.publishBatchEncoded(one),
        db.events.publishBatchEncoded(
          Buffer.concat([
            encodeBytesField(1, Buffer.concat([good, other])),
            encodeBytesField(1, one),
          ]),
        ),
      ];
      for (const result of await Promise.allSettled(calls)) {
        if (result.status === "fulfilled") continue;
        assert.ok(result.reason instanceof CronosError, String(result.reason));
      }
    }),
    { numRuns: rounds(200, 10_000) },
  );
  await db.waitForIdle();
  await db.publish("after");
  await db.advance(1000);
  assert.equal(inbox.ids.at(-1), "after");
  await db.kill();
  assert.equal((await db.publish("after")).duplicate, true);
});

test("a batch larger than a record is stored in parts", async (t) => {
  const db = await EngineFixture.start(t);
  const payload = Buffer.alloc(4 * 1024 * 1024, 1);
  const events = Array.from({ length: 9 }, (_, k) => db.event(`e${k}`, db.now, { payload }));
  assert.equal((await db.events.publishBatch(events)).published, 9);
  const { published, duplicates } = await db.events.publishBatch(events);
  assert.deepEqual([published, duplicates], [0, 9]);
});
