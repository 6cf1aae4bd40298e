/** Tests how clients behave during failovers between real server processes. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { Redis } from "ioredis";
import { createClient } from "redis";
import { connect, transact } from "../../src/index.ts";
import type { RedisClient, RemoteDatabase } from "../../src/index.ts";
import { scenarioPause } from "../support/scenario-pause.ts";
import { RotatingServers } from "../support/rotating-servers.ts";
import { SharedFailovers } from "../support/shared-failovers.ts";
import type { Failover } from "../support/shared-failovers.ts";
import { TcpRelay } from "../support/tcp-relay.ts";
import { until } from "../support/until.ts";

/** The signal of each failover. Cases with unread streams only take part in the first two. */
const signals = ["SIGKILL", "SIGKILL", "SIGTERM", "SIGKILL", "SIGTERM"] as const;

/** The retry period, which exceeds the startup time of any server. */
const retryMs = 300_000;
const patience = { retryMs, timeoutMs: retryMs };

interface Cluster {
  readonly turns: RotatingServers;
  readonly failover: Failover;
}

/** The test cases. They run concurrently, so each has its own topic, bucket or key. */
const cases = new Map<string, (t: TestContext, cluster: Cluster) => Promise<void>>();

/** Publishes and handles events throughout all failovers. */
async function workThrough(db: RemoteDatabase, topic: string, failover: Failover): Promise<void> {
  const handled = new Set<string>();
  const failed: unknown[] = [];
  const onFailure = (error: unknown): void => void failed.push(error);
  db.events.work({ topic, concurrency: 4, onFailure }, async ({ id }) => {
    await scenarioPause(5);
    handled.add(id);
  });
  const published: string[] = [];
  const publishAndRead = async (): Promise<void> => {
    const id = `e${published.length}`;
    await db.events.publish({ topic, id, at: 1, payload: "p" });
    published.push(id);
    assert.equal((await db.events.get(topic, id))?.id, id);
    await scenarioPause(5);
  };
  for (const _ of signals) await underLoad(failover, [publishAndRead], () => handled.size);
  await publishAndRead();
  await until(() => handled.size >= published.length);
  assert.deepEqual([...handled].toSorted(), published.toSorted());
  assert.deepEqual(failed, []);
}

/**
 * Goes through one failover while repeating each of `steps`. The load starts once all cases are
 * ready, and the server is stopped once `progress` has increased.
 */
async function underLoad(
  failover: Failover,
  steps: readonly (() => Promise<void>)[],
  progress: () => number,
): Promise<void> {
  const state = { isOver: false };
  let loops: Promise<unknown> | undefined;
  const before = (): Promise<unknown> => {
    const enough = progress() + 10;
    loops = Promise.all(
      steps.map(async (step) => {
        while (!state.isOver) await step();
      }),
    );
    return Promise.race([loops, until(() => progress() >= enough)]);
  };
  await failover({ before }).finally(() => (state.isOver = true));
  await loops;
}

cases.set("workers, publishing and reads go on", async (t, { turns, failover }) => {
  const warnings: string[] = [];
  const note = ({ message }: Error): void => void warnings.push(message);
  process.on("warning", note);
  t.after(() => process.off("warning", note));
  // No other case uses this host name, so it identifies this client's warnings.
  const addresses = turns.addresses.map((address) => address.replace("127.0.0.1", "localhost"));
  await using db = await connect(addresses, patience);
  await workThrough(db, "direct", failover);
  const own = warnings.filter((text) => text.includes("localhost:"));
  const kinds = own.map((text) => text.replace(/localhost:\d+/, "A").slice(0, 20));
  assert.deepEqual([...new Set(kinds)], ["Connection to A lost", "Connected to A again"]);
});

cases.set("they go on when all nodes forward to the leader", async (t, { turns, failover }) => {
  const nodes = await Promise.all([1, 2, 3].map(() => TcpRelay.to(t, turns.address)));
  await using db = await connect(
    nodes.map(({ address }) => address),
    patience,
  );
  // While there is no leader, a node accepts connections and then resets them.
  await workThrough(db, "forwarded", async (steps) => {
    const result = await failover(steps);
    for (const node of nodes) node.moveTo(Promise.resolve(turns.address));
    return result;
  });
});

cases.set("a subscription without a group goes on behind its last event", async (_t, cluster) => {
  await using db = await connect(cluster.turns.addresses, patience);
  const topic = "private";
  // The loop keeps an event while it waits for a failover.
  await db.events.configureTopic(topic, { ackTimeoutMs: 3_600_000 });
  const ids: string[] = [];
  const publish = async (count: number): Promise<void> => {
    const more = Array.from({ length: count }, (_, n) => `e${ids.length + n}`);
    ids.push(...more);
    await db.events.publishBatch(more.map((id) => ({ topic, id, at: 1, payload: "p" })));
  };
  await publish(100);
  const seen: string[] = [];
  for await (const event of db.events.subscribe({ topic })) {
    seen.push(event.id);
    // Most events are in flight to the loop when a server stops.
    if (seen.length === 20 || seen.length === 140) {
      await cluster.failover({ meanwhile: () => event.ack() });
      await publish(60);
    } else await event.ack();
    if (seen.length === 220) break;
  }
  assert.deepEqual(seen.toSorted(), ids.toSorted());
});

const replayed = { topic: "replayed", count: 1_000 };

/**
 * Publishes the events to replay. It runs first so that it does not compete with the other loads.
 */
async function publishForReplay({ addresses }: RotatingServers): Promise<void> {
  await using db = await connect(addresses, patience);
  const { topic, count } = replayed;
  const payload = "x".repeat(40_000);
  for (let first = 0; first < count; first += 100) {
    const events = Array.from({ length: 100 }, (_, n) => {
      const number = first + n;
      return { topic, id: `e${number}`, at: 1 + (number % 7), payload };
    });
    await db.events.publishBatch(events);
  }
}

cases.set("a replay goes on behind its last event", async (_t, { turns, failover }) => {
  await using db = await connect(turns.addresses, patience);
  const { topic, count } = replayed;
  const seen: string[] = [];
  for await (const { id } of db.events.replay({ topic })) {
    seen.push(id);
    // The client buffers about 8 MB, and 20 MB follow each of these events: both streams break.
    if (seen.length === 10 || seen.length === 500) await failover();
  }
  assert.equal(new Set(seen).size, count);
  assert.equal(seen.length, count);
});

cases.set("a watch of documents goes on behind its last change", async (_t, cluster) => {
  await using db = await connect(cluster.turns.addresses, patience);
  const bucket = db.bucket<{ readonly _id: number }>("b");
  const changes = bucket.watch();
  await changes.opened;
  for (let last = 2; last <= 2 * signals.length; last += 2) {
    await bucket.insertMany([{ _id: last - 1 }, { _id: last }]);
    assert.equal((await changes.next()).value?.id, last - 1);
    const meanwhile = () => Promise.all([bucket.find().toArray(), changes.next()]);
    const [found, next] = (await cluster.failover({ meanwhile })) ?? [];
    assert.equal(found?.length, last);
    assert.equal(next?.value?.id, last);
  }
  await changes.return?.();
});

cases.set("zmap.watch() goes on, and sees what changed meanwhile", async (_t, cluster) => {
  await using db = await connect(cluster.turns.addresses, patience);
  const zmap = db.zmap();
  let isChanged = false;
  const quiet = zmap.watch("quiet").then(() => (isChanged = true));
  for (const round of signals.keys()) {
    const changed = zmap.watch("busy");
    await zmap.get("busy");
    const set = () =>
      zmap.set("busy", String(round)).then(
        () => true,
        () => false,
      );
    await cluster.failover({ meanwhile: () => until(set) });
    await changed;
  }
  assert.equal(isChanged, false);
  await zmap.set("quiet", "over");
  await quiet;
});

cases.set("a stream of time series goes on, also before its first item", async (_t, cluster) => {
  await using db = await connect(cluster.turns.addresses, patience);
  const series = db.series("streamed");
  await series.createDatabase();
  const stream = await series.stream<{ time: number; v: number }>("SELECT v FROM m");
  for (let v = 1; v <= signals.length; v++) {
    await cluster.failover();
    // The stream is opened again only when it is read, so it has to catch up.
    await until(() =>
      series.write(`m v=${v} ${v}000000`).then(
        () => true,
        () => false,
      ),
    );
    const { value } = await stream.next();
    assert.deepEqual(value?.kind === "rows" ? value.rows : value, [{ time: v, v }]);
  }
  await stream.return?.();
});

cases.set("transactions are applied once each", async (_t, { turns, failover }) => {
  await using db = await connect(turns.addresses, patience);
  let done = 0;
  const count = async (): Promise<void> => {
    await db.transact(async (tx) => void (await tx.keys().increment("count")), { retryMs });
    done++;
  };
  for (const _ of signals) await underLoad(failover, [count, count, count], () => done);
  assert.equal(String(await db.keys.get("count")), String(done));
});

/** An ioredis and a node-redis client, each configured with only the first server. */
const redisClients = {
  ioredis: (address: string) => new Redis(`redis://${address}`, { lazyConnect: true }),
  "node-redis": (address: string) => createClient({ url: `redis://${address}` }),
} as const;

for (const [name, clientOf] of Object.entries(redisClients)) {
  cases.set(`transact() goes to the new server: ${name}`, async (_t, { turns, failover }) => {
    const addresses = turns.respAddresses;
    const client = clientOf(addresses[0] ?? "") as RedisClient;
    const count = (): Promise<void> => {
      const run = async (tx: RedisClient): Promise<void> => {
        if ("call" in tx) await tx.call("INCR", [name]);
        else await tx.sendCommand(["INCR", name]);
      };
      return transact(client, run, { addresses, retryMs });
    };
    await count();
    for (const _ of signals) await failover({ meanwhile: () => Promise.all([count(), count()]) });
    await using db = await connect(turns.addresses, patience);
    assert.equal(String(await db.keys.get(name)), String(1 + 2 * signals.length));
  });
}

cases.set("connect() waits for the server that is about to take over", async (_t, cluster) => {
  const { turns, failover } = cluster;
  const meanwhile = () => connect(turns.addresses.join(","), patience);
  await using db = await failover({ meanwhile });
  await (db ?? assert.fail()).keys.set("k", "v");
  const refused = connect(turns.addresses.slice(0, 1).concat("127.0.0.1:1"), { timeoutMs: 300 });
  await assert.rejects(refused, /Connect to 127\.0\.0\.1:\d+, 127\.0\.0\.1:1: no server answers/);
});

test("when another server takes over", { concurrency: true }, async (t) => {
  const turns = await RotatingServers.start(t, 3);
  await publishForReplay(turns);
  const failovers = new SharedFailovers(turns, signals);
  await Promise.all(
    [...cases].map(([name, run]) => {
      return t.test(name, (each) => failovers.join((failover) => run(each, { turns, failover })));
    }),
  );
});
