/** A transaction stays in its namespace, even if another one takes the name between two attempts. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { CronosError } from "../../src/base/errors.ts";
import type { RemoteTransaction } from "../../src/engine/library/async-transaction-api.ts";
import type { Database } from "../../src/engine/library/database-api.ts";
import { GrpcCaller, nextStreamMessage } from "../support/grpc-caller.ts";
import { serveDatabase } from "../support/grpc-database.ts";
import { openLibrary } from "../support/library-database.ts";
import { SimulatedShards } from "../support/simulated-shards.ts";

const databases = {
  embedded: openLibrary,
  remote: async (t: TestContext) => (await serveDatabase(t)).remote,
};

const writes = {
  key: (tx) => tx.keys().set("w", 1),
  document: (tx) => tx.bucket("w").insertOne({}),
  event: (tx) => tx.events.publish({ topic: "w", id: "w", payload: "1" }),
} satisfies Record<string, (tx: RemoteTransaction) => Promise<unknown>>;

async function replace({ namespaces }: Pick<Database, "namespaces">): Promise<void> {
  await namespaces.move("a", "former");
  await namespaces.create("a");
}

for (const [kind, open] of Object.entries(databases)) {
  for (const [what, write] of Object.entries(writes)) {
    for (const attemptOfMove of [1, 2]) {
      test(`${kind}: a move in attempt ${attemptOfMove} writes no ${what} into the new namespace`, async (t) => {
        const db = await open(t);
        await db.namespaces.create("a");
        const tenant = db.namespace("a");
        let attempts = 0;
        const done = tenant.transact(async (tx) => {
          if (++attempts === 1) {
            await tx.keys().get("k");
            await write(tx);
            await tenant.keys.set("k", "conflict");
          }
          if (attempts === attemptOfMove) await replace(db);
          if (attempts > 1) await write(tx);
        });
        await assert.rejects(done, { code: "NOT_FOUND" });
        const stored = [
          tenant.keys.get("w"),
          tenant.bucket("w").count(),
          tenant.events.get("w", "w"),
        ];
        assert.deepEqual(await Promise.all(stored), [undefined, 0, undefined]);
      });
    }
  }

  test(`${kind}: a retry is refused again after the function has caught the refusal`, async (t) => {
    const db = await open(t);
    await db.namespaces.create("a");
    let attempts = 0;
    const done = db.transact(async (tx) => {
      if (++attempts > 1) return tx.keys("a").set("w", 1);
      await tx.keys("a").get("k");
      await replace(db);
      await assert.rejects(tx.keys("a").get("k"), { code: "NOT_FOUND" });
      throw new CronosError("CONFLICT", "Try again");
    });
    await assert.rejects(done, { code: "NOT_FOUND" });
    assert.equal(await db.namespace("a").keys.get("w"), undefined);
  });

  test(`${kind}: the next transaction uses the namespace that has taken the name`, async (t) => {
    const db = await open(t);
    await db.namespaces.create("a");
    const count = () => db.namespace("a").transact(async (tx) => tx.keys().increment("n", 1n));
    await count();
    await replace(db);
    assert.equal(await count(), 1n);
  });
}

test("several shards: a retry writes nothing into the new namespace", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const engine = all.engine(0);
  await all.until(engine.namespaces.create("a"));
  const key = all.keyOn(1);
  let attempts = 0;
  const done = engine.transactAsync(async (tx) => {
    if (++attempts === 2) await replace(engine);
    await tx.keys("a").get(key);
    if (attempts === 1) await engine.namespace("a").keys.set(key, "conflict");
    await tx.keys("a").set(key, 1);
  });
  await assert.rejects(all.until(done), { code: "NOT_FOUND" });
  assert.equal(await all.until(engine.namespace("a").keys.get(key)), undefined);
});

test("another gRPC client can use the new namespace on a stream after a rollback", async (t) => {
  const { remote, address } = await serveDatabase(t);
  await remote.namespaces.create("a");
  const caller = new GrpcCaller(address);
  t.after(() => caller.close());
  const stream = caller.stream("DataService", "Transact");
  const answers: unknown[] = [];
  for (const isReplaced of [false, true]) {
    if (isReplaced) await replace(remote);
    const read = { operation: "keys.get", namespace: "a", arguments: [{ text: "k" }] };
    for (const request of [{ operation: "begin" }, read, { operation: "rollback" }]) {
      stream.write(request);
      answers.push(await nextStreamMessage(stream));
    }
  }
  await once(stream.end().resume(), "end");
  assert.deepEqual(answers.slice(3), answers.slice(0, 3));
  assert.doesNotMatch(JSON.stringify(answers), /"code"/);
});
