/** Tests how each protocol reports limits and quotas to clients. The limits use a frozen clock. */
import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { request } from "node:http";
import type { IncomingMessage } from "node:http";
import { test } from "node:test";
import { status } from "@grpc/grpc-js";
import type { ServiceError } from "@grpc/grpc-js";
import { MongoClient } from "mongodb";
import type { MongoServerError } from "mongodb";
import { connect } from "../../src/client/connect.ts";
import type { LimitReport } from "../../src/engine/limits/limits.ts";
import { GrpcCaller, nextStreamMessage } from "../support/grpc-caller.ts";
import { startLimitsTestServer } from "../support/limited-server.ts";
import { until } from "../support/until.ts";

const tooMany = "Limit of user default exceeded: at most 2 requests a second; retry after";
const refused = { code: "LIMIT_EXCEEDED" };

function events(count: number, from = 0) {
  return Array.from({ length: count }, (_, n) => ({ id: `e${from + n}`, payload: "x" }));
}

test("RESP: commands are refused, except for setup, teardown and acknowledgements", async (t) => {
  const { resp, limit, time, ready, report } = await startLimitsTestServer(t);
  const client = await resp();
  await limit("users/default", { requestsPerSecond: 2 });
  client.ask("SET a 1", "SET a 2", "SET a 3");
  assert.deepEqual(await client.lines(3), ["+OK", "+OK", `-BUSY ${tooMany} 500 ms`]);
  client.ask("PING", "NAMESPACE USE global", "WATCH a", "UNWATCH", "EVENT.ACK none");
  assert.doesNotMatch((await client.lines(5)).join(), /Limit/);
  await (await resp(ready.admin)).check("ACL WHOAMI", "$7\r\ndefault\r\n");
  time.ms += 500;
  await client.check("GET a", "$1\r\n2\r\n");
  assert.equal(report("requestsPerSecond").refused, 1);
});

test("RESP: a transaction of any size passes or is refused as a whole", async (t) => {
  const { resp, limit, time } = await startLimitsTestServer(t);
  const client = await resp();
  await limit("users/default", { requestsPerSecond: 2 });
  const five = Array.from({ length: 5 }, () => "INCR n");
  const lastOf = async (commands: readonly string[], lines = commands.length) => {
    client.ask(...commands);
    return (await client.lines(lines)).at(-1);
  };
  assert.equal(await lastOf(["MULTI", ...five, "EXEC"], 12), ":5");
  const aborted = `-EXECABORT Transaction discarded because of: ${tooMany} 2000 ms`;
  assert.equal(await lastOf(["MULTI", ...five, "EXEC"]), aborted);
  assert.equal(await lastOf(["BEGIN", "INCR n"]), `-BUSY ${tooMany} 2000 ms`);
  time.ms += 2_000;
  assert.equal(await lastOf(["INCR n", "COMMIT"]), `-BUSY ${tooMany} 2000 ms`);
  time.ms += 2_000;
  assert.equal(await lastOf(["BEGIN", ...five, "COMMIT"]), "+OK");
  time.ms += 9_000;
  await client.check("GET n", "$2\r\n10\r\n");
});

test("RESP: an exceeded quota is an OOM error and fails the whole MULTI", async (t) => {
  const { resp, limit } = await startLimitsTestServer(t);
  const client = await resp();
  await limit("namespaces/global", { pendingEvents: 1, storageBytes: 500 });
  const publish = (id: string): string => `EVENT.PUBLISH t ${id} IN 3600000 x`;
  client.ask("MULTI", "SET order 1", publish("a"), publish("b"), "EXEC", "EXISTS order");
  const [exec = "", exists] = (await client.lines(6)).slice(4);
  assert.match(exec, /^-OOM Limit of namespace global exceeded: at most 1 pending events/);
  assert.equal(exists, ":0");
  client.ask("BEGIN", `SET big ${"x".repeat(500)}`, "COMMIT");
  assert.match((await client.lines(3)).join(), /^\+OK,\+OK,-OOM .*500 bytes.* after 10000 ms$/);
});

test("connections are counted across protocols, including those opened before the limit", async (t) => {
  const { resp, limit, ask, report, ready, atEnd } = await startLimitsTestServer(t);
  const first = await resp();
  await first.check("PING", "+PONG\r\n");
  await limit("users/default", { connections: 1 });
  const second = await resp();
  second.ask("AUTH default any", "GET a");
  for (const line of await second.lines(2)) assert.match(line, /^-BUSY .* 1 connections/);
  assert.equal((await ask("GET /api/v1/topics")).status, 429);
  first.close();
  await until(() => report("connections").used === 0);

  const db = await connect(String(ready.grpc));
  atEnd(() => db.close());
  const subscription = db.events.subscribe({ topic: "t", group: "g" });
  await Promise.all(events(5).map((event) => db.events.publish({ ...event, topic: "t", in: 0 })));
  for await (const event of subscription) {
    assert.equal((await ask("GET /api/v1/topics")).status, 429);
    await event.ack();
    break;
  }
  await until(() => report("connections").used === 0);
  assert.equal((await ask("GET /api/v1/topics")).status, 200);
  await until(() => report("connections").used === 0);
  await second.check("GET a", "$-1\r\n");
});

test("HTTP: 429 with Retry-After, but never for limits, health and acknowledgements", async (t) => {
  const { ask, limit, time } = await startLimitsTestServer(t);
  await limit("users/default", { requestsPerSecond: 2, eventsPerSecond: 10 });
  const batch = (from: number) => {
    const body = { events: events(49, from).map((event) => ({ ...event, delayMs: 0 })) };
    return ask("POST /api/v1/topics/t/events/batch", { body });
  };
  assert.equal((await batch(0)).status, 200);
  const second = await batch(100);
  assert.deepEqual([second.status, second.headers.get("retry-after")], [429, "4"]);
  assert.deepEqual(((await second.json()) as { error: { details: object } }).error.details, {
    kind: "users",
    name: "default",
    limit: "eventsPerSecond",
    max: 10,
    retryAfterMs: 4_000,
  });
  for (const command of [
    ["PUBLISH", "a", "b"],
    [
      ["INCR", "n"],
      ["INCR", "n"],
    ],
  ]) {
    const response = await ask("POST /api/v1/command", { body: { command } });
    assert.deepEqual([response.status, response.headers.get("retry-after")], [429, "1"]);
  }
  const free = "/health /health/ready /ping /openapi.json /api/v1/limits /api/v1/server";
  for (const path of free.split(" ")) assert.ok((await ask(`GET ${path}`)).ok, path);
  assert.notEqual((await ask("POST /api/v1/deliveries/none/ack")).status, 429);
  const metrics = await (await ask("GET /metrics")).text();
  assert.match(metrics, /^cronosdb_limit_refusals_total{kind="users",limit="requestsPer\w+"} 2$/m);
  assert.match(metrics, /^cronosdb_limit_used_ratio_max{kind="users",limit="eventsPer\w+"} 4.9$/m);
  time.ms += 4_000;
  assert.equal((await batch(100)).status, 200);
  assert.deepEqual(await (await ask("DELETE /api/v1/limits/users/default")).json(), {
    deleted: true,
  });
  assert.equal((await batch(200)).status, 200);
});

test("HTTP: bodies without a length count, and lines are read more slowly", async (t) => {
  const { limit, ready, report, time } = await startLimitsTestServer(t);
  await limit("namespaces/global", { bytesPerSecond: 10_000 });
  const document = `{"text":"${"x".repeat(5_100)}"}\n`;
  const post = async (type: string, parts: readonly string[]): Promise<number | undefined> => {
    const url = `http://${ready.http}/api/v1/buckets/b/documents`;
    const sent = request(url, { method: "POST", headers: { "content-type": type }, agent: false });
    for (const part of parts) sent.write(part);
    const [response] = (await once(sent.end(), "response")) as [IncomingMessage];
    await once(response.resume(), "end");
    return response.statusCode;
  };
  assert.equal(await post("application/json", [document]), 201);
  assert.ok(report("bytesPerSecond").used > 5_100);
  time.ms += 5_000;
  assert.equal(await post("application/x-ndjson", [document, document]), 201);
  assert.equal(await post("application/json", [document]), 429);
});

test("time series: keys and databases are limited over HTTP, gRPC and UDP", async (t) => {
  const { engine, ask, limit, time, ready, atEnd, report } = await startLimitsTestServer(t);
  await engine.series("udp").query("CREATE DATABASE udp");
  const key = await engine.seriesKeys.create({ name: "s", database: "udp", access: "WRITE" });
  await limit("keys/udp%2Fs", { pointsPerSecond: 1 });
  await limit("databases/udp", { bytesPerSecond: 100 });
  await limit("users/default", { connections: 9 });
  engine.users.requirePassword("secret");
  const headers = { authorization: `Token ${key}` };
  const write = () => ask("POST /write?db=udp", { headers, body: "m v=1 1\n\nm v=1 2\nm v=1 3" });
  assert.equal((await write()).status, 204);
  const second = await write();
  assert.deepEqual(
    [second.status, second.headers.get("retry-after"), await second.json()],
    [
      429,
      "3",
      { error: "Limit of API key udp/s exceeded: at most 1 points a second; retry after 3000 ms" },
    ],
  );
  const caller = new GrpcCaller(String(ready.grpc), headers);
  atEnd(() => caller.close());
  const points = { database: "udp", lines: Buffer.from("m v=1") };
  await assert.rejects(caller.call("DataService", "WriteSeries", points), /API key udp\/s/);
  const { limits } = (await (await ask("GET /api/v1/limits", { headers })).json()) as {
    limits: LimitReport[];
  };
  assert.deepEqual(
    limits.map(({ name, used }) => [name, used]),
    [
      ["udp/s", 3],
      ["udp", 24],
    ],
  );

  time.ms += 5_000;
  const socket = createSocket("udp4");
  atEnd(() => socket.close());
  const port = Number(ready.udp?.split(":").at(-1));
  for (let n = 0; n < 3; n++) socket.send(`m v="${"x".repeat(200)}"`, port, "127.0.0.1");
  await until(() => report("bytesPerSecond").refused === 2);
  const metrics = await (await ask("GET /metrics")).text();
  assert.match(metrics, /^cronosdb_udp_datagrams_dropped_total 2$/m);
});

test("gRPC: RESOURCE_EXHAUSTED has a retry time, and streams get it in a receipt", async (t) => {
  const { limit, ready, atEnd, time } = await startLimitsTestServer(t);
  const caller = new GrpcCaller(String(ready.grpc));
  atEnd(() => caller.close());
  const stream = caller.stream("EventService", "PublishStream");
  atEnd(() => stream.on("error", () => {}).cancel());
  const event = { topic: "t", message_id: "one", schedule_ts: 1, payload: Buffer.from("x") };
  const send = async (id: number) => {
    const list = events(3, id).map((each) => ({ ...event, message_id: each.id }));
    stream.write({ request_id: id, events: list });
    const { receipts } = await nextStreamMessage(stream);
    const [receipt] = receipts as Record<string, unknown>[];
    return [receipt?.["published_count"], receipt?.["error_code"], receipt?.["retry_after_ms"]];
  };
  assert.deepEqual(await send(10), [3, "", 0]);
  await limit("namespaces/global", { eventsPerSecond: 1 });
  assert.deepEqual(await send(20), [3, "", 0]);
  assert.deepEqual(await send(30), [0, "LIMIT_EXCEEDED", 3_000]);
  await assert.rejects(caller.call("EventService", "Publish", { event }), (error: ServiceError) => {
    assert.equal(error.code, status.RESOURCE_EXHAUSTED);
    assert.deepEqual(error.metadata.get("cronos-retry-after-ms"), ["3000"]);
    return true;
  });
  time.ms += 3_000;
  assert.deepEqual(await send(30), [3, "", 0]);
});

test("connect() throws LIMIT_EXCEEDED with retryAfterMs, whatever was called", async (t) => {
  const { limit, ready, atEnd, time, engine, report } = await startLimitsTestServer(t);
  await engine.namespaces.create("team");
  const db = await connect(String(ready.grpc));
  atEnd(() => db.close());
  await limit("users/default", { requestsPerSecond: 1 });
  await limit("namespaces/team", { bytesPerSecond: 1_000_000, storageBytes: 10 });
  const transact = () =>
    db.transact(async (tx) => {
      for (const key of "abc") await tx.keys().set(key, "1");
    });
  await transact();
  const calls: readonly (() => Promise<unknown>)[] = [
    transact,
    () => db.keys.get("a"),
    () => db.events.listTopics(),
    () => db.events.publish({ topic: "t", id: "a", in: 0, payload: "" }),
    () => db.bucket("b").find({}).toArray(),
    () => db.series("d").query("SHOW DATABASES"),
  ];
  for (const call of calls) {
    await assert.rejects(call(), { ...refused, retryAfterMs: 3_000 }, String(call));
  }
  time.ms += 3_000;
  const setting = db.namespace("team").keys.set("k", "x".repeat(700));
  await assert.rejects(setting, { ...refused, retryAfterMs: 10_000 });
  assert.ok(report("bytesPerSecond").used > 700);
});

test("MongoDB: rates and quotas have its codes, and a cursor can be read to its end", async (t) => {
  const { limit, ready, atEnd, time, engine } = await startLimitsTestServer(t);
  await engine.namespaces.create("team");
  const client = await new MongoClient(`mongodb://${ready.mongo}/`).connect();
  atEnd(() => client.close());
  const orders = client.db("team").collection("orders");
  await orders.insertMany(events(6));
  await limit("namespaces/team", { requestsPerSecond: 1, storageBytes: 300 });
  assert.equal((await orders.find({}, { batchSize: 2 }).toArray()).length, 6);
  const rateError = (error: MongoServerError): boolean => {
    assert.match(error.message, /^Limit of namespace team exceeded: .* retry after \d+ ms$/);
    return error.code === 462 && error.hasErrorLabel("RetryableError");
  };
  await assert.rejects(orders.countDocuments(), rateError);
  const insert = { name: "insertOne", namespace: "team.orders", document: {} } as const;
  await assert.rejects(client.bulkWrite([insert]), ({ cause }: Error) => {
    return rateError(cause as MongoServerError);
  });
  await client.db("team").command({ ping: 1 });
  const text = "x".repeat(300);
  const adding = [
    () => orders.insertOne({ text }),
    () => client.db("team").collection("new").insertOne({ text }),
    () => orders.aggregate([{ $out: "copy" }]).toArray(),
  ];
  for (const add of adding) {
    time.ms += 9_000;
    await assert.rejects(add(), { code: 12501 }, String(add));
  }
  time.ms += 9_000;
  await client.withSession((session) =>
    session.withTransaction(async () => {
      for (const { id } of events(6)) await orders.deleteOne({ id }, { session });
    }),
  );
  time.ms += 9_000;
  assert.equal(await orders.countDocuments(), 0);
});

test("MongoDB: a login over the limit fails, and a refused transaction is retried", async (t) => {
  const { limit, ready, atEnd, time, resp } = await startLimitsTestServer(t);
  await (await resp()).check("ACL SETUSER ann on >pw +@all ~*", "+OK\r\n");
  await limit("users/ann", { connections: 1, requestsPerSecond: 1 });
  const open = (): MongoClient => {
    const client = new MongoClient(`mongodb://ann:pw@${ready.mongo}/global`, { maxPoolSize: 1 });
    atEnd(() => client.close());
    return client;
  };
  const client = await open().connect();
  await assert.rejects(open().connect(), /Limit of user ann exceeded: at most 1 connections/);
  const orders = client.db().collection("orders");
  await orders.insertOne({});
  let runs = 0;
  await client.withSession((session) =>
    session.withTransaction(async () => {
      if (++runs === 2) time.ms += 1_000;
      for (const each of events(3)) await orders.insertOne(each, { session });
    }),
  );
  time.ms += 9_000;
  assert.deepEqual([runs, await orders.countDocuments()], [2, 4]);
});

test("a refused worker starts once there is capacity, and can acknowledge over the limit", async (t) => {
  const { limit, ready, atEnd, time, engine, report } = await startLimitsTestServer(t);
  await engine.events.publishBatch(events(5).map((event) => ({ ...event, topic: "t", in: 0 })));
  const db = await connect(String(ready.grpc));
  atEnd(() => db.close());
  await limit("users/default", { requestsPerSecond: 1 });
  await db.keys.get("a");
  const handled: string[] = [];
  const worker = db.events.work({ topic: "t", group: "g" }, async ({ id }) => {
    handled.push(id);
  });
  await until(() => report("requestsPerSecond").refused > 0);
  time.ms += 1_000;
  await until(() => handled.length === 5);
  await worker.close();
  const [group] = await engine.events.getGroup("g");
  assert.deepEqual(new Set(group?.lag.values()), new Set([0]));
});
