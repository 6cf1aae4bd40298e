import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { Cluster, Redis } from "ioredis";
import { createClient } from "redis";
import { respDatabase } from "../../test/support/resp-database.ts";
import { until } from "../../test/support/until.ts";
import { CONCURRENT_TRANSACTIONS_MAX } from "./redis-connection-pool.ts";
import { transact } from "./redis-transact.ts";

async function connect(t: TestContext): Promise<Redis> {
  const database = await respDatabase();
  const redis = new Redis(database.port);
  t.after(async () => {
    redis.disconnect();
    await database.close();
  });
  return redis;
}

async function clientCount(redis: Redis): Promise<number> {
  return String(await redis.client("LIST"))
    .trim()
    .split("\n").length;
}

test("transact() applies all writes, and returns the function's result", async (t) => {
  const redis = await connect(t);
  const seen = await transact(redis, async (tx) => {
    await tx.set("a", "1");
    assert.equal(await redis.get("a"), null);
    return tx.get("a");
  });
  assert.equal(seen, "1");
  assert.equal(await redis.get("a"), "1");
});

test("transact() rethrows the function's error, and applies no writes", async (t) => {
  const redis = await connect(t);
  const refusal = new Error("Ann has not enough");
  let runs = 0;
  const refused = transact(redis, async (tx) => {
    runs++;
    await tx.set("a", "1");
    throw refusal;
  });
  await assert.rejects(refused, (error) => error === refusal);
  const wrong = transact(redis, async (tx) => {
    await tx.set("a", "text");
    await tx.incr("a");
  });
  await assert.rejects(wrong, /ERR value is not an integer/);
  assert.equal(runs, 1);
  assert.equal(await redis.get("a"), null);
});

test("transact() retries after a conflict, up to the attempt limit", async (t) => {
  const redis = await connect(t);
  let runs = 0;
  const run = async (tx: Redis): Promise<void> => {
    const before = Number(await tx.get("a"));
    if (++runs < 3) await redis.incr("a");
    await tx.set("a", before + 10);
  };
  await transact(redis, run);
  assert.equal(runs, 3);
  assert.equal(await redis.get("a"), "12");
  runs = 0;
  await assert.rejects(transact(redis, run, { tries: 2 }), /^ReplyError: NOT_COMMITTED /);
  assert.equal(runs, 2);
  await assert.rejects(transact(redis, run, { tries: 0 }), /must be an integer, 1 or more: 0/);
});

test("transact() runs the function again when its connection is lost", async (t) => {
  const redis = await connect(t);
  let runs = 0;
  await transact(redis, async (tx) => {
    await tx.incr("a");
    if (++runs === 1) await redis.client("KILL", "ID", await tx.client("ID"));
    // This also holds for a function that ignores the lost connection.
    await tx.incr("b").catch(() => {});
  });
  assert.equal(runs, 2);
  assert.deepEqual(await redis.mget("a", "b"), ["1", "1"]);
});

test("transact() begins in the namespace global", async (t) => {
  const redis = await connect(t);
  await redis.call("NAMESPACE", "CREATE", "shop");
  await transact(redis, async (tx) => {
    await tx.call("NAMESPACE", "USE", "shop");
    await tx.set("a", "shop");
  });
  await transact(redis, (tx) => tx.set("a", "global"));
  assert.equal(await redis.get("a"), "global");
});

test("transact() refuses a function that leaves MULTI open", async (t) => {
  const redis = await connect(t);
  const open = transact(redis, async (tx) => {
    await tx.multi({ pipeline: false });
    await tx.set("a", "1");
  });
  await assert.rejects(open, /must end its MULTI with EXEC/);
  assert.equal(await redis.get("a"), null);
});

test("transact() reuses connections until the client is closed", async (t) => {
  const redis = await connect(t);
  const keys = Array.from({ length: 3 * CONCURRENT_TRANSACTIONS_MAX }, (_, n) => `key:${n}`);
  await Promise.all(keys.map((key) => transact(redis, (tx) => tx.set(key, "1"))));
  const open = await clientCount(redis);
  assert.ok(open > 1 && open <= 1 + CONCURRENT_TRANSACTIONS_MAX, `${open} connections`);
  await transact(redis, (tx) => tx.set("a", "1"));
  assert.equal(await clientCount(redis), open);
  const other = redis.duplicate();
  t.after(() => other.disconnect());
  await redis.quit();
  await until(async () => (await clientCount(other)) <= 1);
});

test("transact() retries when a later command discovers the lost connection", async (t) => {
  const redis = await connect(t);
  for (let round = 0; round < 10; round++) {
    let runs = 0;
    await transact(redis, async (tx) => {
      await tx.incr("a");
      if (++runs === 1) await redis.client("KILL", "ID", await tx.client("ID"));
      await tx.incr("b");
    });
    assert.equal(runs, 2);
  }
  assert.deepEqual(await redis.mget("a", "b"), ["10", "10"]);
});

test("transact() leaks no state from one transaction to the next", async (t) => {
  const redis = await connect(t);
  await transact(redis, (tx) => tx.watch("stock"));
  await redis.set("stock", 5);
  const left = await transact(redis, (tx) => tx.multi().decr("stock").exec());
  assert.deepEqual(left, [[null, 4]]);
});

test("transact() does not let the function end the transaction", async (t) => {
  const redis = await connect(t);
  const refused = /Transaction function must not call (COMMIT|quit)/;
  await assert.rejects(
    transact(redis, (tx) => tx.call("COMMIT")),
    refused,
  );
  await assert.rejects(
    transact(redis, (tx) => tx.quit()),
    refused,
  );
  const nested = transact(redis, (tx) => transact(tx, () => redis.get("a")));
  await assert.rejects(nested, /Transactions cannot be nested/);
  const half = transact(redis, async (tx) => {
    await tx.incr("bob");
    void tx.hset("bob", "f", 1);
  });
  await assert.rejects(half, /WRONGTYPE/);
  assert.equal(await redis.get("bob"), null);
});

test("transact() reports a wrong password and an unsupported client", async (t) => {
  const redis = await connect(t);
  const port = redis.options.port ?? 0;
  const wrong = new Redis({ port, username: "x", password: "x", lazyConnect: true });
  wrong.on("error", () => {});
  await assert.rejects(
    transact(wrong, (tx) => tx.get("a")),
    /WRONGPASS/,
  );
  const cluster = new Cluster([{ port }], { lazyConnect: true });
  const used = transact(cluster, async () => 1);
  await assert.rejects(used, /ioredis or node-redis client for a single server/);
});

test("transact() rejects an invalid address", async (t) => {
  const redis = await connect(t);
  for (const addresses of [["redis://a:5484"], ["a"], [""]]) {
    const refused = transact(redis, async () => {}, { addresses });
    await assert.rejects(refused, { code: "INVALID_ARGUMENT", message: /"host:port".*: got / });
  }
});

test("transact() uses the numbered database of its client", async (t) => {
  const redis = await connect(t);
  const port = Number(redis.options.port);
  await transact(new Redis({ port, db: 1, lazyConnect: true }), (tx) => tx.set("k", "1"));
  await transact(createClient({ url: `redis://127.0.0.1:${port}/2` }), (tx) => tx.set("k", "2"));
  await transact(redis, (tx) => tx.select(4));
  await transact(redis, (tx) => tx.set("k", "0"));
  await redis.select(3);
  await transact(redis, (tx) => tx.set("k", "3"));
  const missing = new Redis({ port, db: 16, lazyConnect: true });
  await assert.rejects(
    transact(missing, (tx) => tx.set("k", "16")),
    /DB index is out of range/,
  );
  for (const [database, value] of ["0", "1", "2", "3", null].entries()) {
    await redis.select(database);
    assert.equal(await redis.get("k"), value);
  }
});
