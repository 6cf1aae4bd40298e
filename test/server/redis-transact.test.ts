/**
 * Tests transact() with ioredis and node-redis while connections are cut at random requests and
 * replies. Every transaction must be applied exactly once.
 */
import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { Redis } from "ioredis";
import { createClient } from "redis";
import { connect, transact } from "../../src/index.ts";
import { SeededRandom } from "../../src/ports/seeded-random.ts";
import { ServerProcess } from "../support/server-process.ts";
import { TcpRelay } from "../support/tcp-relay.ts";
import { seeds } from "../support/torture.ts";

const accounts = ["a", "b", "c", "d", "e"] as const;
const credit = 1_000;
const workers = 6;
const transfersOfWorker = 15;
/** On average, the connection is cut at one in this many requests and replies. */
const cutEvery = 20;

interface Transfer {
  readonly id: string;
  readonly from: string;
  readonly to: string;
  readonly amount: number;
}

async function serve(t: TestContext): Promise<TcpRelay> {
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-transact-"));
  const server = await ServerProcess.start(directory);
  t.after(async () => {
    await server.stop();
    await rm(directory, { recursive: true });
  });
  return TcpRelay.to(t, server.ready.resp ?? "");
}

/** Connects an ioredis client to the relay. */
function ioredis(t: TestContext, relay: TcpRelay): Redis {
  const [host = "", port = ""] = relay.address.split(":");
  const redis = new Redis(Number(port), host);
  redis.on("error", () => {});
  t.after(() => redis.disconnect());
  return redis;
}

/** Connects a node-redis client to the relay. */
async function nodeRedis(t: TestContext, relay: TcpRelay) {
  const client = createClient({ url: `redis://${relay.address}` });
  client.on("error", () => {});
  t.after(() => client.destroy());
  return client.connect();
}

function randomTransfer(random: SeededRandom, id: string): Transfer {
  const from = random.below(accounts.length);
  const to = (from + 1 + random.below(accounts.length - 1)) % accounts.length;
  return { id, from: `${accounts[from]}`, to: `${accounts[to]}`, amount: 1 + random.below(20) };
}

/** Runs transfers from several workers while connections are cut, and returns the transfers. */
async function transferAll(
  relay: TcpRelay,
  seed: number,
  transfer: (each: Transfer) => Promise<void>,
): Promise<Transfer[]> {
  const random = new SeededRandom(seed);
  const cuts = new SeededRandom(seed + 1);
  let cutCount = 0;
  relay.cutWhen(() => {
    const isCut = cuts.below(cutEvery) === 0;
    if (isCut) cutCount++;
    return isCut;
  });
  const work = Array.from({ length: workers }, (_, worker) => {
    return Array.from({ length: transfersOfWorker }, (__, n) => {
      return randomTransfer(random, `${worker}-${n}`);
    });
  });
  await Promise.all(
    work.map(async (transfers) => {
      for (const each of transfers) await transfer(each);
    }),
  );
  relay.cutWhen(() => false);
  assert.ok(cutCount > workers, `Only ${cutCount} connections were cut`);
  return work.flat();
}

/** Checks the account balances, and that each transfer was applied once. */
async function checkAll(
  transfers: readonly Transfer[],
  get: (key: string) => Promise<string | null>,
): Promise<void> {
  for (const account of accounts) {
    const changes = transfers.map(({ from, to, amount }) => {
      return (to === account ? amount : 0) - (from === account ? amount : 0);
    });
    const expected = changes.reduce((sum, change) => sum + change, credit);
    assert.equal(Number(await get(account)), expected, account);
  }
  for (const { id } of transfers) assert.equal(await get(`done:${id}`), "1", id);
}

for (const seed of seeds(2)) {
  test(`transact() with ioredis commits exactly once while connections are cut: ${seed}`, async (t) => {
    const relay = await serve(t);
    const redis = ioredis(t, relay);
    for (const account of accounts) await redis.set(account, credit);
    const transfers = await transferAll(relay, seed, ({ id, from, to, amount }) => {
      return transact(redis, async (tx) => {
        const left = Number(await tx.get(from)) - amount;
        await tx.set(from, left);
        await tx.incrby(to, amount);
        await tx.incr(`done:${id}`);
      });
    });
    await checkAll(transfers, (key) => redis.get(key));
  });

  test(`transact() with node-redis commits exactly once while connections are cut: ${seed}`, async (t) => {
    const relay = await serve(t);
    const client = await nodeRedis(t, relay);
    for (const account of accounts) await client.set(account, credit);
    const transfers = await transferAll(relay, seed, ({ id, from, to, amount }) => {
      return transact(client, async (tx) => {
        const left = Number(await tx.get(from)) - amount;
        await tx.set(from, left);
        await tx.incrBy(to, amount);
        await tx.incr(`done:${id}`);
      });
    });
    await checkAll(transfers, (key) => client.get(key));
  });
}

test("COMMIT TOKEN and transact() recognize a commit from before a kill", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-transact-"));
  const first = await ServerProcess.start(directory);
  const relay = await TcpRelay.to(t, first.ready.resp ?? "");
  const redis = ioredis(t, relay);
  await redis
    .pipeline([
      ["call", "BEGIN"],
      ["set", "a", "1"],
    ])
    .exec();
  assert.equal(await redis.call("COMMIT", "TOKEN", "t"), "OK");
  let runs = 0;
  let second: ServerProcess | undefined;
  await transact(redis, async (tx) => {
    await tx.incr("a");
    if (++runs > 1) return;
    const restarted = first.stop("SIGKILL").then(() => ServerProcess.start(directory));
    relay.moveTo(restarted.then(({ ready }) => ready.resp ?? ""));
    second = await restarted;
  });
  t.after(async () => {
    await second?.stop();
    await rm(directory, { recursive: true });
  });
  assert.equal(await redis.get("a"), "2");
  assert.equal(await redis.call("COMMIT", "TOKEN", "t"), "OK");
  await assert.rejects(redis.call("COMMIT", "TOKEN", "other"), /^ReplyError: NOT_COMMITTED /);
});

test("a remote transaction commits once across a server restart", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-transact-"));
  const first = await ServerProcess.start(directory);
  const relay = await TcpRelay.to(t, first.ready.grpc ?? "");
  const remote = await connect(relay.address);
  let second: ServerProcess | undefined;
  t.after(async () => {
    await remote.close();
    await second?.stop();
    await rm(directory, { recursive: true });
  });
  await remote.transact(async (tx) => {
    await tx.keys().increment("a");
    if (second !== undefined) return;
    const restarted = first.stop().then(() => ServerProcess.start(directory));
    relay.moveTo(restarted.then(({ ready }) => ready.grpc ?? ""));
    second = await restarted;
  });
  assert.equal(String(await remote.keys.get("a")), "1");
});
