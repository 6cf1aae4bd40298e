/**
 * Checks that idle clients keep no memtable, record buffer, snapshot or request in memory. Each
 * client works with large values beside a memtable of its own, which is then flushed.
 */
import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { Agent, request } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { connect, defineJob, defineWorkflow } from "../../src/index.ts";
import type { Database } from "../../src/index.ts";
import { createLibraryDatabase } from "../../src/jobs/with-jobs.ts";
import { openWithListeners } from "../../src/server/open-listening.ts";
import { liveMemory } from "../support/live-memory.ts";
import { bson, MongoSocket } from "../support/mongo-fixture.ts";
import { RespConnection } from "../support/resp-connection.ts";

const CLIENTS = 2;
const ROUNDS_MAX = 3;
const LARGE_BYTES = 900_000;
const large = (): string => Buffer.alloc(LARGE_BYTES, "x").toString("latin1");

const directory = await mkdtemp(join(tmpdir(), "cronosdb-idle-"));
const listen = { http: ":0", grpc: ":0", resp: ":0", mongo: ":0" };
const { engine, addresses } = await openWithListeners(directory, { listen });
const library = createLibraryDatabase(engine);
const portOf = (address: string | undefined): number => Number(address?.split(":").at(-1));
after(async () => {
  await library.close();
  await rm(directory, { recursive: true });
});

/** Uses the database, and returns the object that then stays idle. */
type IdleClient = (name: string) => Promise<object>;

const ofDatabase: Readonly<Record<string, (db: Database, name: string) => Promise<object>>> = {
  async "a namespace handle"(db, name) {
    await db.namespaces.create(name);
    const namespace = db.namespace(name);
    await namespace.zmap.set("key", large());
    await namespace.bucket("documents").insert({ _id: 1, text: large() });
    await namespace.bucket("documents").findOne({});
    await namespace.keys.set("key", large());
    await namespace.bucket("documents").insert({ _id: 2 });
    return namespace;
  },
  async "a finished transaction"(db, name) {
    const kept: object[] = [];
    await db.transact(async (tx) => {
      kept.push(tx);
      await tx.keys().get("ballast");
      await tx.keys().set("key", large());
      await tx.bucket(name).insert({ _id: 1, text: large() });
      await tx.events.publish({ topic: name, id: name, payload: large() });
    });
    return kept;
  },
  async "a finished cursor"(db, name) {
    await db.bucket(name).insertMany([{ text: large() }, { text: "" }]);
    const cursor = db
      .bucket(name)
      .find({ text: { $ne: "y" } })
      [Symbol.asyncIterator]();
    await cursor.next();
    await cursor.next();
    assert.equal((await cursor.next()).done, true);
    return cursor;
  },
  async "a watch"(db, name) {
    const changes = db.bucket(name).watch();
    await changes.opened;
    await db.bucket(name).insert({ text: large() });
    await changes.next();
    changes.next().catch(() => {});
    return { close: () => changes.return?.() };
  },
  async "a subscription"(db, topic) {
    await db.events.publish({ topic, id: topic, payload: large() });
    const subscription = db.events.subscribe({ topic, group: "group" });
    const iterator = subscription[Symbol.asyncIterator]();
    await (await iterator.next()).value?.ack();
    iterator.next().catch(() => {});
    return subscription;
  },
  async "a worker of jobs"(db, name) {
    const job = defineJob<string, string>(name);
    const worker = db.jobs.work(job, {}, (text) => text);
    await (await db.jobs.add(job, large())).result();
    return worker;
  },
  async "a worker of workflows"(db, name) {
    const workflow = defineWorkflow(name, (flow, text: string) => flow.step("copy", () => text));
    const worker = db.workflows.work(workflow);
    await (await db.workflows.start(workflow, "run", large())).result();
    return worker;
  },
};

async function respClient(...commands: readonly (readonly string[])[]): Promise<object> {
  const connection = await RespConnection.open(portOf(addresses.resp));
  connection.ask(...commands);
  await connection.skip(1);
  connection.ask("PING");
  await connection.match(/pong.*$/is);
  return connection;
}

async function mongoClient(name: string): Promise<object> {
  const socket = new MongoSocket(portOf(addresses.mongo));
  const client = bson({ application: bson({ name }), driver: bson({ name, version: "1" }) });
  await socket.ask({ hello: 1, client });
  const documents = [bson({ text: large() })];
  assert.equal((await socket.ask({ insert: name, documents }))?.["n"], 1);
  await socket.ask({ find: name });
  await socket.ask({ insert: name, documents: [bson({})] });
  return socket;
}

const clients: Readonly<Record<string, IdleClient>> = {
  "a RESP connection": (name) =>
    respClient(["SET", "key", large()], ["CLIENT", "SETNAME", name], ["GET", "key"]),
  "a RESP connection after MULTI": () =>
    respClient(["WATCH", "key"], ["MULTI"], ["SET", "key", large()], ["EXEC"], ["WATCH", "other"]),
  "a RESP connection after a transaction": () =>
    respClient(["BEGIN"], ["SET", "key", large()], ["COMMIT"]),
  "a RESP subscriber": (name) => respClient(["SET", "key", large()], ["SUBSCRIBE", name]),
  async "a RESP connection whose last request was large"() {
    const connection = await RespConnection.open(portOf(addresses.resp));
    await connection.check(["SET", "key", large()], "+OK\r\n");
    return connection;
  },
  "a MongoDB connection": mongoClient,
  async "a MongoDB cursor before its first batch"(name) {
    const socket = new MongoSocket(portOf(addresses.mongo));
    await socket.ask({ insert: name, documents: [bson({ a: 1 }), bson({ a: 2 })] });
    await socket.ask({ find: name, filter: bson({ a: bson({ $gt: 0 }) }), batchSize: 0 });
    return socket;
  },
  "an HTTP connection": (name) => {
    const agent = new Agent({ keepAlive: true });
    const url = `http://127.0.0.1:${portOf(addresses.http)}/api/v1/topics/${name}/events`;
    const headers = { "content-type": "application/json" };
    return new Promise((resolve) => {
      request(url, { agent, method: "POST", headers }, (response) => {
        assert.ok(Number(response.statusCode) < 300, `Status ${response.statusCode}`);
        response.resume().on("end", () => resolve({ close: () => agent.destroy() }));
      }).end(JSON.stringify({ id: name, at: 1, payload: large() }));
    });
  },
  ...Object.fromEntries(
    Object.entries(ofDatabase).flatMap(([kind, use]): [string, IdleClient][] => [
      [`${kind} of the library`, (name) => use(library, name)],
      [
        `${kind} over gRPC`,
        async (name) => {
          const remote = await connect(String(addresses.grpc));
          return { idle: await use(remote, name), close: () => remote.close() };
        },
      ],
    ]),
  ),
};

let names = 0;

async function addIdleClient(client: IdleClient): Promise<object> {
  await library.keys.set("ballast", large());
  const idle = await client(`client_with_a_long_name_${++names}`);
  await engine.shardParts.shard.flush();
  return idle;
}

async function liveBytes(): Promise<number> {
  // Replace the last values that the shard has handled, and the buffer that it writes to.
  await library.keys.set("ballast", large() + large());
  await library.keys.set("ballast", "");
  await engine.shardParts.shard.flush();
  const { heap, buffers } = await liveMemory();
  return heap + buffers;
}

for (const [kind, client] of Object.entries(clients)) {
  test(`${kind} keeps no large buffer while it is idle`, async (t) => {
    // The first client also loads and compiles code.
    const idle = [await addIdleClient(client)];
    t.after(async () => {
      for (const each of idle) await (each as { close?: () => unknown }).close?.();
    });
    // A leak shows in every round, whereas a shared buffer grows only once.
    let bytes = Number.POSITIVE_INFINITY;
    for (let round = 0; round < ROUNDS_MAX && bytes >= LARGE_BYTES / 2; round++) {
      const before = await liveBytes();
      for (let count = 0; count < CLIENTS; count++) idle.push(await addIdleClient(client));
      bytes = Math.round(((await liveBytes()) - before) / CLIENTS);
    }
    assert.ok(bytes < LARGE_BYTES / 2, `Each client keeps ${bytes} bytes`);
  });
}
