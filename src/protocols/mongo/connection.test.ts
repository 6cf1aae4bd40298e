/** Tests a connection with raw messages, including some that no driver would send. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { bson, mongoFixture, opMsg } from "../../../test/support/mongo-fixture.ts";
import { until } from "../../../test/support/until.ts";
import { readDocument } from "../../bson/read.ts";
import { encodeDocument } from "../../bson/write.ts";
import { schedulerOf } from "../../ports/scheduler.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { crc32c } from "./wire/crc32c.ts";

/** The header of a message, its flags and the kind of its section. */
const BODY_AT = 21;

const ping = Buffer.concat([Buffer.from([0]), encodeDocument(bson({ ping: 1, $db: "test" }))]);

test("MongoConnection replies in order, however the input is split", async (t) => {
  const fixture = await mongoFixture();
  t.after(() => fixture.close());
  const socket = fixture.connect();
  const messages = Buffer.concat([
    opMsg({ insert: "c", documents: [bson({ _id: 1 })], $db: "test" }),
    opMsg({ count: "c", $db: "test" }),
    opMsg({ ping: 1, $db: "test" }),
  ]);
  for (let at = 0; at < messages.length; at += 7) {
    socket.send(messages.subarray(at, at + 7));
    if (at % 70 === 0) await new Promise(setImmediate);
  }
  const lengths = [await socket.message(), await socket.message(), await socket.message()];
  assert.ok(lengths.every((message) => message !== undefined && message.readInt32LE(8) === 7));
  assert.equal((await socket.ask({ count: "c" }))?.["n"], 1);
  socket.close();
});

test("MongoConnection does not reply to a message with the moreToCome flag", async (t) => {
  const fixture = await mongoFixture();
  t.after(() => fixture.close());
  const socket = fixture.connect();
  socket.send(opMsg({ insert: "c", documents: [bson({ _id: 1 })], $db: "test" }, 2));
  assert.equal((await socket.ask({ count: "c" }))?.["n"], 1);
  socket.close();
});

test("an unacknowledged write is visible to the next command on another database", async (t) => {
  const fixture = await mongoFixture();
  t.after(() => fixture.close());
  const socket = fixture.connect();
  const ops = [bson({ insert: 0, document: bson({ _id: 1 }) })];
  const write = opMsg({ bulkWrite: 1, ops, nsInfo: [bson({ ns: "test.c" })], $db: "admin" }, 2);
  socket.send(Buffer.concat([write, opMsg({ count: "c", $db: "test" })]));
  const answer = await socket.message();
  assert.equal(answer && readDocument(answer, BODY_AT).get("n"), 1);
  socket.close();
});

test("MongoConnection verifies checksums, and closes on a malformed message", async (t) => {
  const fixture = await mongoFixture();
  t.after(() => fixture.close());
  const summed = Buffer.concat([opMsg(ping, 1), Buffer.alloc(4)]);
  summed.writeInt32LE(summed.length, 0);
  summed.writeUInt32LE(crc32c(summed.subarray(0, -4)), summed.length - 4);
  const wrong = Buffer.from(summed);
  wrong[wrong.length - 1] = (wrong.at(-1) ?? 0) ^ 1;
  const cases: Readonly<Record<string, readonly [message: Buffer, isAnswered: boolean]>> = {
    "a right checksum": [summed, true],
    "a wrong checksum": [wrong, false],
    "an optional flag": [opMsg(ping, 1 << 16), true],
    "an unknown flag that is required": [opMsg(ping, 4), false],
    "an unknown section": [opMsg(Buffer.concat([ping, Buffer.from([9])])), false],
    "two commands": [opMsg(Buffer.concat([ping, ping])), false],
    "no command": [opMsg(Buffer.alloc(0)), false],
    HTTP: [Buffer.from("GET / HTTP/1.1\r\nhost: localhost\r\n\r\n"), false],
  };
  for (const [name, [message, isAnswered]] of Object.entries(cases)) {
    const socket = fixture.connect();
    socket.send(message);
    assert.equal((await socket.message()) !== undefined, isAnswered, name);
    socket.close();
  }
  assert.deepEqual(fixture.faults, []);
});

test("a reply waits until the data it reports is durable", async (t) => {
  const fixture = await mongoFixture();
  t.after(() => fixture.close());
  const socket = fixture.connect();
  const other = fixture.connect();
  await socket.ask({ insert: "c", documents: [bson({ _id: 1 })] });
  await other.ask({ count: "c" });
  fixture.log.hold();
  let isAnswered = false;
  const answer = socket.ask({ insert: "c", documents: [bson({ _id: 2 })] });
  void answer.then(() => (isAnswered = true));
  assert.equal((await other.ask({ count: "c" }))?.["n"], 1);
  assert.equal(isAnswered, false);
  fixture.log.release();
  assert.equal((await answer)?.["n"], 1);
  socket.close();
  other.close();
});

test("listenMongo() closes connections over the limit, and sends pending replies before it closes", async () => {
  const fixture = await mongoFixture({ clientsMax: 1 });
  const socket = fixture.connect();
  assert.equal((await socket.ask({ ping: 1 }))?.["ok"] !== undefined, true);
  const more = fixture.connect();
  assert.equal(await more.message(), undefined);
  fixture.log.hold();
  const answer = socket.ask({ insert: "c", documents: [bson({ _id: 1 })] });
  await until(() => fixture.log.waiting > 0);
  const closed = fixture.close();
  assert.equal((await answer)?.["n"], 1);
  await closed;
});

test("the wait for the thread counts toward the maxTimeMS of a write", async (t) => {
  const clock = new SimulatedClock();
  const fixture = await mongoFixture({ clock });
  t.after(() => fixture.close());
  const socket = fixture.connect();
  const scheduler = schedulerOf(clock);
  const admissions = t.mock.method(scheduler, "admit").mock;
  const all = bson({});
  const commands = [
    ["findAndModify", { findAndModify: "c", remove: true }],
    ["update", { update: "c", updates: [bson({ q: all, u: all })] }],
    ["delete", { delete: "c", deletes: [bson({ q: all, limit: 1 })] }],
  ] as const;
  for (const [at, [name, command]] of commands.entries()) {
    const writes = t.mock.method(fixture.engine.documents, name).mock;
    scheduler.holdRequests(true);
    const answer = socket.ask({ ...command, maxTimeMS: 60_000 });
    await until(() => admissions.callCount() > at);
    await clock.advance(150);
    scheduler.holdRequests(false);
    assert.equal(Number((await answer)?.["code"] ?? 0), 0);
    assert.equal(writes.calls[0]?.arguments[1]?.maxTimeMs, 59_850, name);
  }
  socket.close();
});
