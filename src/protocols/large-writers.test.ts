/** Tests that a small write overtakes the large requests of other clients while the log is behind. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { serveHttpDocuments } from "../../test/support/http-documents.ts";
import type { DocumentRequestOptions } from "../../test/support/http-documents.ts";
import { memoryEngine } from "../../test/support/memory-engine.ts";
import { bson, mongoFixture } from "../../test/support/mongo-fixture.ts";
import { respFixture } from "../../test/support/resp-fixture.ts";
import { serveEngine } from "../../test/support/served-engine.ts";
import type { ServedEngine } from "../../test/support/served-engine.ts";
import { until } from "../../test/support/until.ts";
import type { Engine } from "../engine/engine.ts";

function overHttp(requestOf: (_id: string, value: string) => [string, DocumentRequestOptions]) {
  return async (t: TestContext) => {
    const { engine, log } = await memoryEngine();
    const { fetchPath, close } = await serveHttpDocuments(engine);
    t.after(close);
    const write = async (_id: string, value: string): Promise<boolean> => {
      const [path, options] = requestOf(_id, value);
      return (await fetchPath(`buckets/c/${path}`, options)).ok;
    };
    await write("first", "");
    return { log, engine, write };
  };
}

function overGrpc(run: (db: ServedEngine["one"], key: string, value: string) => Promise<unknown>) {
  return async (t: TestContext) => {
    const { engine, log, one, other } = await serveEngine(t);
    const write = (key: string, value: string): Promise<boolean> => {
      return run(key === "large" ? one : other, key, value).then(() => true);
    };
    await write("first", "");
    return { log, engine, write };
  };
}

const protocols = {
  async RESP(t: TestContext) {
    const fixture = await respFixture();
    t.after(() => fixture.close());
    const write = async (key: string, value: string): Promise<boolean> => {
      const connection = await fixture.connect();
      connection.ask(["PUT", key, value]);
      return (await connection.line()) === "+OK";
    };
    return { log: fixture.log, engine: fixture.server.engine as Engine, write };
  },
  async MongoDB(t: TestContext) {
    const fixture = await mongoFixture();
    t.after(() => fixture.close());
    const write = async (_id: string, value: string): Promise<boolean> => {
      const reply = await fixture.connect().ask({ insert: "c", documents: [bson({ _id, value })] });
      return reply?.["n"] === 1;
    };
    await write("first", "");
    return { log: fixture.log, engine: fixture.engine, write };
  },
  "HTTP, one document": overHttp((_id, value) => ["documents", { body: { _id, value } }]),
  "HTTP, a list": overHttp((_id, value) => ["documents", { body: [{ _id, value }] }]),
  "HTTP, PUT": overHttp((_id, value) => [`documents/${_id}`, { method: "PUT", body: { value } }]),
  "HTTP, update": overHttp((_id, value) => {
    return ["update", { body: { filter: { _id }, update: { $set: { value } }, upsert: true } }];
  }),
  "gRPC, a key": overGrpc((db, key, value) => db.keys.set(key, value)),
  "gRPC, a document": overGrpc((db, _id, value) => db.bucket("c").insert({ _id, value })),
};

for (const [name, start] of Object.entries(protocols)) {
  test(`a large request waits for the log, and a small one overtakes it: ${name}`, async (t) => {
    const { log, engine, write } = await start(t);
    const { shard } = engine.shardParts;
    log.hold();
    shard.run((tx) => tx.put("backlog", Buffer.alloc(9 * 2 ** 20)));
    const { written } = shard;
    const checks = t.mock.method(shard, "backpressure").mock;
    const large = write("large", "x".repeat(100_000));
    await until(() => checks.callCount() > 0);
    const writtenBeforeSmall = shard.written - written;
    const small = write("small", "x");
    await until(() => shard.written - written > writtenBeforeSmall);
    log.release();
    assert.deepEqual([writtenBeforeSmall, await small, await large], [0, true, true]);
  });
}

test("the later calls of a gRPC client do not overtake its large write", async (t) => {
  const { engine, log, one, other } = await serveEngine(t);
  const { shard } = engine.shardParts;
  log.hold();
  shard.run((tx) => tx.put("backlog", Buffer.alloc(9 * 2 ** 20)));
  const { written, lastStorageWait } = shard;
  const calls = [
    one.keys.set("key", "x".repeat(100_000)),
    one.keys.set("key", "small"),
    one.keys.get("key"),
  ];
  await until(() => shard.lastStorageWait !== lastStorageWait);
  const overtaking = other.keys.set("other", "x");
  await until(() => shard.written > written);
  log.release();
  const [, , read] = await Promise.all([...calls, overtaking]);
  assert.deepEqual([String(read), String(await other.keys.get("key"))], ["small", "small"]);
});
