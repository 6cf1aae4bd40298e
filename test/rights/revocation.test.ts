/** Whatever outlives a request ends when its user loses the permission, and only then. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import type { TestContext } from "node:test";
import { Redis } from "ioredis";
import { MongoClient } from "mongodb";
import { connect } from "../../src/client/connect.ts";
import { collectItems } from "../support/library-database.ts";
import { ServerProcess } from "../support/server-process.ts";
import { until } from "../support/until.ts";

const directory = await mkdtemp(join(tmpdir(), "cronosdb-revocation-"));
const server = await ServerProcess.start(directory, ["--mongo-addr", "127.0.0.1:0"]);
const { grpc, resp, mongo } = server.ready;
const admin = await connect(String(grpc));
const acl = new Redis(`redis://${resp}`);
after(async () => {
  acl.disconnect();
  await admin.close();
  await server.stop("SIGKILL");
  await rm(directory, { recursive: true });
});

const denied = { code: "PERMISSION_DENIED" };
// A query must still be running at the revocation. Its stream buffers up to about 32 MB.
for (const first of [0, 300]) {
  const text = "x".repeat(100_000);
  const large = Array.from({ length: 300 }, (_, n) => ({ _id: first + n, text }));
  await admin.bucket("large").insertMany(large);
}
let users = 0;

/** Creates a user. Topics and buckets that start with its name are its own. */
async function createUser(t: TestContext, ...rules: readonly string[]) {
  const name = `u${users++}`;
  const change = (...words: readonly string[]) => acl.call("ACL", "SETUSER", name, ...words);
  await change("on", ">p", "+@all", `~${name}*`, "~large", "~spare", ...rules);
  const login = `${name}:p@`;
  return {
    name,
    change,
    loseSpare: () => change("resetkeys", `~${name}*`, "~large"),
    loseAll: () => change("resetkeys", "~spare"),
    /** Resolves when the server has a call, request or command of the user with this name. */
    isRunning: (command: string) =>
      until(async () => {
        const clients = String(await acl.call("CLIENT", "LIST")).split("\n");
        return clients.some((line) => line.includes(`user=${name} `) && line.includes(command));
      }),
    async library() {
      const db = await connect(String(grpc), { username: name, password: "p" });
      t.after(() => db.close());
      return db;
    },
    redis() {
      const client = new Redis(`redis://${login}${resp}`, { retryStrategy: null });
      t.after(() => client.disconnect());
      return client;
    },
    mongo() {
      const client = new MongoClient(`mongodb://${login}${mongo}/?directConnection=true`);
      t.after(() => client.close());
      return client.db("global");
    },
  };
}

async function finishJob(topic: string): Promise<void> {
  const worker = admin.events.work({ topic, from: "earliest", storeResults: true }, () => "secret");
  await admin.events.result(topic, "e", { waitMs: 10_000 });
  await worker.close();
}

test("a MongoDB cursor needs the permissions of every collection of its pipeline", async (t) => {
  const user = await createUser(t);
  const own = user.mongo().collection(user.name);
  await own.insertMany([{ a: 1 }, { a: 2 }, { a: 3 }]);
  const $lookup = { from: "spare", pipeline: [], as: "spare" };
  const plain = own.find({}, { batchSize: 1 });
  const joined = own.aggregate([{ $lookup }], { batchSize: 1 });
  await Promise.all([plain.next(), joined.next()]);
  await user.loseSpare();
  await assert.rejects(joined.next(), { code: 13 });
  assert.equal((await plain.next())?.["a"], 2);
  await user.loseAll();
  await assert.rejects(plain.next(), { code: 13 });
});

for (const rule of ["-@write", "resetkeys", "resetnamespaces", "+ping"]) {
  test(`an open MongoDB transaction commits only if no permission is lost: ${rule}`, async (t) => {
    const user = await createUser(t);
    const db = user.mongo();
    const session = db.client.startSession();
    session.startTransaction();
    await db.collection(user.name).insertOne({}, { session });
    await user.change(rule);
    const isKept = rule.startsWith("+");
    if (isKept) await session.commitTransaction();
    else await assert.rejects(session.commitTransaction(), { codeName: "NoSuchTransaction" });
    assert.equal(await admin.bucket(user.name).count(), Number(isKept));
  });
}

test("a waiting MongoDB change stream delivers nothing after a revocation", async (t) => {
  const user = await createUser(t);
  await admin.bucket(user.name).insert({ _id: 0 });
  const stream = user.mongo().collection(user.name).watch([], { maxAwaitTimeMS: 60_000 });
  const refused = assert.rejects(stream.next(), { code: 13 });
  await user.isRunning("cmd=getMore");
  await user.loseAll();
  await admin.bucket(user.name).insert({ _id: 1 });
  await refused;
});

test("the library's waits and queries end when their permission is revoked", async (t) => {
  const user = await createUser(t);
  const db = await user.library();
  await admin.events.publish({ topic: user.name, id: "e", payload: "x" });
  const waits = [
    db.events.result(user.name, "e", { waitMs: 60_000 }),
    db.keys.list.take(user.name, { waitMs: 60_000 }),
  ].map((wait) => assert.rejects(wait, denied));
  const documents = db.bucket("large").find()[Symbol.asyncIterator]();
  await documents.next();
  await user.loseSpare();
  await documents.next();
  await user.loseAll();
  await Promise.all(waits);
  await assert.rejects(collectItems({ [Symbol.asyncIterator]: () => documents }), denied);
});

test("a waiting result is hidden once its user may no longer see payloads", async (t) => {
  const user = await createUser(t);
  await admin.events.publish({ topic: user.name, id: "e", payload: "x" });
  const waiting = (await user.library()).events.result(user.name, "e", { waitMs: 60_000 });
  await user.isRunning("cmd=Call");
  await user.change("-@payloads");
  await finishJob(user.name);
  assert.equal((await waiting)?.result, "(hidden)");
});

for (const command of ["EVENT.RESULT", "WORKFLOW.READ"]) {
  test(`a blocked ${command} is refused when it wakes after a revocation`, async (t) => {
    const user = await createUser(t);
    await admin.events.publish({ topic: user.name, id: "e", payload: "x" });
    const refused = assert.rejects(
      user.redis().call(command, user.name, "e", "BLOCK", 0),
      /NOPERM/,
    );
    await user.isRunning(command.toLowerCase());
    await user.loseAll();
    await finishJob(user.name);
    await refused;
  });
}

test("MONITOR ends when it is no longer allowed", async (t) => {
  const user = await createUser(t);
  const monitor = await user.redis().monitor();
  t.after(() => monitor.disconnect());
  const closed = once(monitor, "close");
  await user.change("-monitor");
  await closed;
});

test("an HTTP export is cut off by a revocation", async (t) => {
  const user = await createUser(t);
  const authorization = `Basic ${Buffer.from(`${user.name}:p`).toString("base64")}`;
  const url = server.url("/api/v1/buckets/large/documents?format=ndjson");
  const response = await fetch(url, { headers: { authorization } });
  assert.equal(response.status, 200);
  await user.loseAll();
  await assert.rejects(response.text(), /terminated/);
});
