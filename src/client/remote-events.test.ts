import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { serveFakeEvents } from "../../test/support/grpc-fixture.ts";
import { CronosError, isCronosError } from "../base/errors.ts";
import { connect } from "./connect.ts";

async function remote(t: TestContext) {
  const { events, listener } = await serveFakeEvents(t);
  const database = await connect(listener.address);
  t.after(() => database.close());
  return { fake: events, events: database.events };
}

const hello = { topic: "t", id: "a", at: 5, payload: "Hello", meta: { k: "v" } };

test("createRemoteEventsApi().publish returns the same results as the engine", async (t) => {
  const { events, fake } = await remote(t);
  const receipt = { partition: 0, offset: 0, at: 5 };
  assert.deepEqual(await events.publish(hello), { ...receipt, duplicate: false });
  assert.deepEqual(await events.publish({ ...hello, at: 9 }), { ...receipt, duplicate: true });
  const stored = { ...hello, payload: Buffer.from("Hello"), createdAt: 1, partition: 0, offset: 0 };
  assert.deepEqual(fake.stored.get("t/a"), stored);
});

test("createRemoteEventsApi().publish throws the engine's errors", async (t) => {
  const { events, fake } = await remote(t);
  await assert.rejects(events.publish({ ...hello, id: "" }), (error) => {
    assert.ok(isCronosError(error, "INVALID_ARGUMENT"));
    assert.equal(error.message, "Event id must have 1 to 128 characters: got 0");
    return true;
  });
  for (const code of ["DISK_FULL", "TOO_LARGE", "OVERLOADED", "CORRUPTION"] as const) {
    fake.failure = new CronosError(code, "the engine's words: größer");
    await assert.rejects(events.publish(hello), (error) => {
      assert.ok(isCronosError(error, code));
      assert.equal(error.message, "the engine's words: größer");
      return true;
    });
  }
});

test("createRemoteEventsApi().publishBatch returns counts, and throws if the whole batch is rejected", async (t) => {
  const { events, fake } = await remote(t);
  const code = "INVALID_ARGUMENT";
  const wrong = JSON.parse('{"topic": "t", "id": "b", "at": "soon", "payload": "x"}');
  const receipt = await events.publishBatch([hello, wrong, hello, { ...hello, id: "" }]);
  assert.deepEqual(receipt, {
    published: 1,
    duplicates: 1,
    errors: [
      { index: 1, code, message: "Event at must be an integer of Unix milliseconds: got soon" },
      { index: 3, code, message: "Event id must have 1 to 128 characters: got 0" },
    ],
    firstOffset: 0,
    lastOffset: 0,
  });
  fake.failure = new CronosError("INVALID_ARGUMENT", "too many events");
  await assert.rejects(events.publishBatch([hello]), /too many events/);
});

test("createRemoteEventsApi().createGroup returns the same results as the engine", async (t) => {
  const { events, fake } = await remote(t);
  const group = await events.createGroup("g", "orders");
  assert.deepEqual(group, await fake.createGroup("g", "orders"));
});

test("createRemoteEventsApi().createGroup does not search all topics for the group", async (t) => {
  const { events, fake } = await remote(t);
  const getGroup = t.mock.method(fake, "getGroup");
  await events.createGroup("g", "orders");
  assert.equal(getGroup.mock.callCount(), 0);
});

test("createRemoteEventsApi().getGroup finds nothing without a name", async (t) => {
  const { events } = await remote(t);
  assert.deepEqual(await events.getGroup(""), []);
});

test("createRemoteEventsApi().replay yields events, can be left early, and propagates errors", async (t) => {
  const { events, fake } = await remote(t);
  for (let id = 0; id < 500; id++) await fake.publish({ ...hello, id: `${id}` });
  const offsets: number[] = [];
  for await (const event of events.replay({ topic: "t", speed: 2 })) offsets.push(event.offset);
  assert.deepEqual(offsets, [...Array(500).keys()]);
  assert.deepEqual(fake.lastOptions["replay"], { topic: "t", speed: 2 });
  for await (const event of events.replay({ topic: "t", partition: 0 })) {
    assert.equal(event.id, "0");
    break;
  }
  assert.deepEqual(fake.lastOptions["replay"], { topic: "t", partition: 0 });
  fake.replay = () => {
    throw new CronosError("CORRUPTION", "Read block 7: wrong checksum");
  };
  const broken = async (): Promise<void> => {
    for await (const _ of events.replay({ topic: "t" }));
  };
  await assert.rejects(broken(), (error) => isCronosError(error, "CORRUPTION"));
});
