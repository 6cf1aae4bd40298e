/** Sends large requests with real clients to listeners that share one allowance. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { MongoClient } from "mongodb";
import { GrpcCaller } from "../support/grpc-caller.ts";
import { liveMemory } from "../support/live-memory.ts";
import { memoryEngine } from "../support/memory-engine.ts";
import { RespConnection } from "../support/resp-connection.ts";
import { testOnEachTransport } from "../support/transports.ts";
import { until } from "../support/until.ts";
import { assertLargeRequestWaits, LARGE_BYTES } from "../support/used-up-allowance.ts";
import { connect } from "../../src/client/connect.ts";
import { RealClock } from "../../src/ports/real-clock.ts";
import { SimulatedClock } from "../../src/ports/simulated-clock.ts";
import { ClientRegistry } from "../../src/protocols/clients.ts";
import { listenGrpc } from "../../src/protocols/grpc/listen.ts";
import { mongoCommands } from "../../src/protocols/mongo/commands.ts";
import { listenMongo } from "../../src/protocols/mongo/listen.ts";
import { commandTable } from "../../src/protocols/resp/commands.ts";
import { listenResp } from "../../src/protocols/resp/listen.ts";

async function listenerOptions(t: TestContext) {
  const clock = new RealClock();
  const { engine } = await memoryEngine(clock);
  t.after(() => engine.close());
  const clients = new ClientRegistry(new SimulatedClock());
  const process = { memoryBytes: () => 0, onFault: assert.ifError };
  return { engine, clock, clients, host: "127.0.0.1", port: 0, ...process };
}

test("a large RESP command waits for the allowance, except in a transaction", async (t) => {
  const options = await listenerOptions(t);
  const { allowance } = options.clients;
  const listener = await listenResp({ ...options, table: commandTable, nodeName: "a" });
  t.after(() => listener.close());
  const small = await RespConnection.open(listener.port);
  const large = await RespConnection.open(listener.port);
  const set = async (bytes: number): Promise<void> => {
    const client = bytes === LARGE_BYTES ? large : small;
    await client.check(["SET", "k", "x".repeat(bytes)], "+OK\r\n");
  };
  await assertLargeRequestWaits(allowance, set);
  allowance.begin({ resume() {}, disconnect() {} }).receive(2 ** 30);
  await large.check("BEGIN", "+OK\r\n");
  await set(LARGE_BYTES);
  await large.check("COMMIT", "+OK\r\n");
  large.ask("GET k", "GET k", "GET k", "PING");
  await large.skip(3 * (`$${LARGE_BYTES}\r\n`.length + LARGE_BYTES + 2));
  await large.expect("+PONG\r\n");
  for (const client of [small, large]) client.close();
});

test("the commands from MULTI to EXEC wait for the allowance as one request", async (t) => {
  const options = await listenerOptions(t);
  const listener = await listenResp({ ...options, table: commandTable, nodeName: "a" });
  t.after(() => listener.close());
  await assertLargeRequestWaits(options.clients.allowance, async (bytes) => {
    const client = await RespConnection.open(listener.port);
    const count = Math.ceil(bytes / 1000);
    client.ask("MULTI", ...Array.from({ length: count }, () => `SET k ${"x".repeat(990)}`), "EXEC");
    await client.expect(
      `+OK\r\n${"+QUEUED\r\n".repeat(count)}*${count}\r\n${"+OK\r\n".repeat(count)}`,
    );
    client.close();
  });
});

test("a MULTI that has arrived behind a waiting command also waits for the allowance", async (t) => {
  const options = await listenerOptions(t);
  const listener = await listenResp({ ...options, table: commandTable, nodeName: "a" });
  t.after(() => listener.close());
  await assertLargeRequestWaits(options.clients.allowance, async (bytes) => {
    const client = await RespConnection.open(listener.port);
    const count = Math.ceil(bytes / 1500);
    const sets = Array.from({ length: count }, () => `SET k ${"x".repeat(990)}`);
    client.ask("BLPOP empty 0.1", "MULTI", ...sets, "EXEC");
    await client.expect(
      `*-1\r\n+OK\r\n${"+QUEUED\r\n".repeat(count)}*${count}\r\n${"+OK\r\n".repeat(count)}`,
    );
    client.close();
  });
});

test("a large MULTI whose EXEC waits does not count as a stalled sender", async (t) => {
  const options = await listenerOptions(t);
  const listener = await listenResp({ ...options, table: commandTable, nodeName: "a" });
  const admin = await RespConnection.open(listener.port);
  const client = await RespConnection.open(listener.port);
  t.after(() => {
    for (const each of [admin, client]) each.close();
    return listener.close();
  });
  const begin = t.mock.method(options.clients.allowance, "begin");
  await client.check("MULTI", "+OK\r\n");
  await client.check(["SET", "k", "x".repeat(LARGE_BYTES)], "+QUEUED\r\n");
  await admin.check("CLIENT PAUSE 60000 WRITE", "+OK\r\n");
  const request = begin.mock.calls.at(-1)?.result;
  assert.equal(request?.isComplete, false);
  client.ask("EXEC");
  await until(() => request?.isComplete === true).finally(() => admin.ask("CLIENT UNPAUSE"));
  await client.expect("*1\r\n+OK\r\n");
});

testOnEachTransport("a large gRPC reply counts until it is sent", async (t) => {
  const options = await listenerOptions(t);
  const { allowance } = options.clients;
  const listener = await listenGrpc({ ...options, address: "127.0.0.1:0" });
  const db = await connect(listener.address);
  t.after(() => db.close().then(() => listener.close()));
  await db.keys.set("k", "x".repeat(LARGE_BYTES));
  const setUnread = t.mock.method(allowance, "setUnread");
  await db.keys.get("k");
  assert.ok(setUnread.mock.calls.some(({ arguments: [, bytes] }) => bytes > LARGE_BYTES));
  await until(() => allowance.bytes === 0);
});

test("a large MongoDB message waits for the allowance", async (t) => {
  const options = await listenerOptions(t);
  const listener = await listenMongo({ ...options, commands: mongoCommands });
  t.after(() => listener.close());
  const client = new MongoClient(`mongodb://127.0.0.1:${listener.port}/?directConnection=true`);
  const collection = client.db("a").collection("b");
  const insert = (bytes: number) => collection.insertOne({ text: "x".repeat(bytes) });
  await assertLargeRequestWaits(options.clients.allowance, insert).finally(() => client.close());
});

testOnEachTransport(
  "a large gRPC message waits for the allowance, in a call and in an exchange",
  async (t) => {
    const options = await listenerOptions(t);
    const { allowance } = options.clients;
    const listener = await listenGrpc({ ...options, address: "127.0.0.1:0" });
    const caller = new GrpcCaller(listener.address);
    const [small, large] = await Promise.all([
      connect(listener.address),
      connect(listener.address),
    ]);
    t.after(async () => {
      caller.close();
      await Promise.all([small.close(), large.close()]);
      await listener.close();
    });
    await assertLargeRequestWaits(allowance, (bytes) => {
      const event = {
        topic: "t",
        messageId: `id${bytes}`,
        payload: Buffer.alloc(bytes),
        scheduleTs: 1,
      };
      return caller.call("EventService", "Publish", { event });
    });
    await assertLargeRequestWaits(allowance, (bytes) =>
      (bytes === LARGE_BYTES ? large : small).keys.set("k", "x".repeat(bytes)),
    );
  },
);

testOnEachTransport("the large messages of a transaction wait while memory is short", async (t) => {
  const options = await listenerOptions(t);
  const { allowance } = options.clients;
  t.mock.getter(allowance, "mustUrgentWait", () => true);
  const listener = await listenGrpc({ ...options, address: "127.0.0.1:0" });
  const [small, large] = await Promise.all([connect(listener.address), connect(listener.address)]);
  t.after(() => Promise.all([small.close(), large.close()]).then(() => listener.close()));
  await assertLargeRequestWaits(allowance, (bytes) => {
    const db = bytes === LARGE_BYTES ? large : small;
    return db.transact((tx) => tx.keys().set(`k${bytes}`, "x".repeat(bytes)));
  });
});

testOnEachTransport(
  "a client with a transaction or a worker never waits, and an answered step is released",
  async (t) => {
    const options = await listenerOptions(t);
    const { allowance } = options.clients;
    const listener = await listenGrpc({ ...options, address: "127.0.0.1:0" });
    const db = await connect(listener.address);
    t.after(() => db.close().then(() => listener.close()));
    const heldBytes = 2 ** 30;
    allowance.begin({ resume() {}, disconnect() {} }).receive(heldBytes);
    const large = "x".repeat(LARGE_BYTES);
    await db.transact(async (tx) => {
      await tx.keys().set("a", large);
      assert.equal((await tx.keys().get("a"))?.length, LARGE_BYTES);
      assert.equal(allowance.bytes, heldBytes);
    });
    const handled: string[] = [];
    db.events.work({ topic: "t", from: "earliest" }, ({ id }) => void handled.push(id));
    await db.events.publish({ topic: "t", id: "e", in: 0, payload: "x" });
    await until(() => handled.length > 0);
    await db.keys.set("b", large);
  },
);

testOnEachTransport(
  "the large messages of a transaction share one place, until it ends",
  async (t) => {
    const options = await listenerOptions(t);
    const begin = t.mock.method(options.clients.allowance, "begin");
    const listener = await listenGrpc({ ...options, address: "127.0.0.1:0" });
    const db = await connect(listener.address);
    t.after(() => db.close().then(() => listener.close()));
    const write = (error?: Error) =>
      db.transact(async (tx) => {
        await tx.keys().set("a", "x".repeat(LARGE_BYTES));
        await tx.keys().get("small");
        await tx.keys().set("b", "x".repeat(LARGE_BYTES));
        if (error !== undefined) throw error;
      });
    await write();
    await assert.rejects(write(new Error("rolled back")), /rolled back/);
    await write();
    assert.deepEqual(
      begin.mock.calls.map(({ result }) => result?.place),
      [1, 1, 2, 2, 3, 3],
    );
  },
);

test("an open transaction does not keep the arguments of an answered request", async (t) => {
  const options = await listenerOptions(t);
  const listener = await listenGrpc({ ...options, address: "127.0.0.1:0" });
  const db = await connect(listener.address);
  t.after(() => db.close().then(() => listener.close()));
  const bytes = 12 * LARGE_BYTES;
  const value = Buffer.alloc(bytes, "x").toString();
  await db.transact(async (tx) => {
    const before = await liveMemory();
    await tx.keys().set("a", value);
    const grown = (await liveMemory()).heap - before.heap;
    assert.ok(grown < bytes / 2, `the heap has grown by ${grown} bytes`);
  });
});

/** Fills the share of unread replies until `free` is called. */
function fillReplyShare(t: TestContext, { allowance }: ClientRegistry) {
  const reader = { disconnect() {} };
  allowance.setUnread(reader, 2 ** 30);
  const reserve = t.mock.method(allowance, "reserveReply");
  return {
    dropped: () => reserve.mock.calls.filter(({ result }) => result !== undefined).length,
    free: () => allowance.setUnread(reader, 0),
  };
}

test("a large RESP read waits for unread replies, while other commands continue", async (t) => {
  const options = await listenerOptions(t);
  const listener = await listenResp({ ...options, table: commandTable, nodeName: "a" });
  t.after(() => listener.close());
  const open = () => RespConnection.open(listener.port);
  const [other, getter, ranger] = await Promise.all([open(), open(), open()]);
  const value = "x".repeat(LARGE_BYTES);
  const bulk = `$${LARGE_BYTES}\r\n${value}\r\n`;
  const items = Array.from({ length: 20_000 }, () => "y".repeat(20));
  await other.check(["MSET", "k", value, "once", value], "+OK\r\n");
  await other.check(["RPUSH", "list", ...items], ":20000\r\n");
  const { dropped, free } = fillReplyShare(t, options.clients);
  getter.ask("INCR n", "GET k", "INCR n");
  ranger.ask("PING", "LRANGE list 0 -1", "PING");
  await getter.expect(":1\r\n");
  await ranger.expect("+PONG\r\n");
  await until(() => dropped() === 2);
  await other.check("GET n", "$1\r\n1\r\n");
  await other.check("GETDEL once", bulk);
  other.ask("BEGIN", "GET k", "COMMIT");
  await other.expect(`+OK\r\n${bulk}+OK\r\n`);
  assert.equal(getter.received + ranger.received, "");
  free();
  await getter.expect(`${bulk}:2\r\n`);
  await ranger.expect(`*20000\r\n${items.map((item) => `$20\r\n${item}\r\n`).join("")}+PONG\r\n`);
  assert.equal(dropped(), 2);
  for (const client of [other, getter, ranger]) client.close();
});

test("a large MongoDB read waits for unread replies, and leaves no cursor behind", async (t) => {
  const options = await listenerOptions(t);
  const listener = await listenMongo({ ...options, commands: mongoCommands });
  const client = new MongoClient(`mongodb://127.0.0.1:${listener.port}/?directConnection=true`);
  t.after(() => client.close().then(() => listener.close()));
  const collection = client.db("a").collection("b");
  await collection.insertMany([1, 2].map((n) => ({ n, text: "x".repeat(LARGE_BYTES) })));
  const { dropped, free } = fillReplyShare(t, options.clients);
  const add = t.mock.method(listener.server.cursors, "add");
  const found = collection.find({}, { batchSize: 1 }).toArray();
  await until(() => dropped() === 1);
  const id = add.mock.calls[0]?.result?.id;
  assert.ok(id !== undefined && !listener.server.cursors.end(id), "the cursor is closed");
  assert.equal((await collection.findOneAndUpdate({ n: 1 }, { $inc: { n: 2 } }))?.["n"], 1);
  free();
  assert.deepEqual(
    (await found).map(({ n }) => n),
    [3, 2],
  );
});
