/** The kinds of heavy work of the lateness benchmark, with their sizes at scale 1. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Redis } from "ioredis";
import type { Db } from "mongodb";
import { must } from "../../src/base/assert.ts";
import { defineJob } from "../../src/index.ts";
import type { Database } from "../../src/index.ts";

/** The connections of one client. With Redis as the server, only `redis` may be used. */
export interface HeavyClient {
  readonly redis: Redis;
  readonly mongo: Db;
  readonly db: Pick<Database, "jobs" | "events" | "transact">;
  readonly http: string;
  /** Scales a size. */
  readonly sized: (size: number) => number;
}

export interface HeavyWork {
  readonly name: string;
  readonly isRedis?: true;
  prepare?(client: HeavyClient): Promise<unknown>;
  /** `id` is different in each call. */
  run(client: HeavyClient, id: string): Promise<unknown>;
}

function listOf<T>(length: number, item: (n: number) => T): T[] {
  return Array.from({ length }, (_, n) => item(n));
}

async function inPages(count: number, write: (numbers: number[]) => Promise<unknown>) {
  for (let from = 0; from < count; from += 2000)
    await write(listOf(Math.min(2000, count - from), (n) => from + n));
}

function insertOrders({ mongo, sized }: HeavyClient): Promise<void> {
  const order = (n: number) => ({ n, shop: n % 1000, total: n % 97, note: `order ${n}` });
  return inPages(sized(50_000), (page) => mongo.collection("orders").insertMany(page.map(order)));
}

async function request(url: string, init: RequestInit = {}): Promise<void> {
  const response = await fetch(url, init);
  const body = await response.arrayBuffer();
  if (!response.ok) throw new Error(`${url}: ${Buffer.from(body).toString()}`);
}

function writePoints({ http, sized }: HeavyClient, name: string): Promise<void> {
  const lines = listOf(sized(200_000), (n) => `${name},host=h${n % 100} v=${n % 89} ${n}000000000`);
  return request(`http://${http}/write?db=m`, { method: "POST", body: lines.join("\n") });
}

const query = ({ http }: HeavyClient, text: string) =>
  request(`http://${http}/query?db=m&q=${encodeURIComponent(text)}`, { method: "POST" });

const fillKeys = ({ redis, sized }: HeavyClient) =>
  inPages(sized(300_000), (page) => redis.mset(page.flatMap((n) => [`key:${n}`, "value"])));

let dumpedSet: Buffer | undefined;

/** Each query reads every point of `cpu`, but only the last one has results. */
async function createStandingQueries(client: HeavyClient): Promise<void> {
  const create = (name: string, condition: string): string =>
    `CREATE CONTINUOUS QUERY ${name} ON m BEGIN SELECT v INTO ${name} FROM cpu WHERE ${condition} GROUP BY * END`;
  await query(client, "CREATE DATABASE m");
  for (let n = 0; n < client.sized(2000); n++) await query(client, create(`q${n}`, `v < -${n}`));
  await query(client, create("copies", "v > 0"));
}

async function wakeStandingQueries({ http }: HeavyClient, id: string): Promise<void> {
  await request(`http://${http}/write?db=m`, { method: "POST", body: `cpu,id=${id} v=1` });
  const text = encodeURIComponent(`SELECT v FROM copies WHERE id = '${id}'`);
  const isCopied = async (): Promise<boolean> =>
    (await (await fetch(`http://${http}/query?db=m&q=${text}`)).text()).includes("values");
  while (!(await isCopied())) await sleep(50);
}

export const heavyWork: readonly HeavyWork[] = [
  { name: "nothing", isRedis: true, run: () => sleep(100) },
  {
    name: "aggregations",
    prepare: insertOrders,
    run: ({ mongo }) => {
      const $group = { _id: "$shop", total: { $sum: "$total" } };
      const report = () => mongo.collection("orders").aggregate([{ $group }]).toArray();
      return Promise.all(listOf(3, report));
    },
  },
  {
    name: "bulkWrite",
    run: ({ mongo, sized }, id) => {
      const upsert = (n: number) => {
        return { updateOne: { filter: { _id: n }, update: { $set: { n } }, upsert: true } };
      };
      const collection = mongo.collection<{ _id: number }>(`bulk-${id}`);
      return collection.bulkWrite(listOf(sized(30_000), upsert), { ordered: false });
    },
  },
  {
    name: "updateMany",
    prepare: insertOrders,
    run: ({ mongo }) => mongo.collection("orders").updateMany({}, { $inc: { total: 1 } }),
  },
  {
    name: "createIndex",
    prepare: insertOrders,
    run: async ({ mongo }, id) => {
      const orders = mongo.collection("orders");
      await orders.dropIndex(await orders.createIndex({ note: 1, [`f${id}`]: 1 }));
    },
  },
  { name: "KEYS", isRedis: true, prepare: fillKeys, run: ({ redis }) => redis.keys("*7777*") },
  {
    name: "ZUNIONSTORE",
    isRedis: true,
    prepare: async ({ redis, sized }) => {
      for (const key of ["a", "b"]) {
        const add = (page: number[]) => redis.zadd(key, ...page.flatMap((n) => [n, key + n]));
        await inPages(sized(100_000), add);
      }
    },
    run: ({ redis }, id) => redis.zunionstore(`union-${id}`, 2, "a", "b"),
  },
  {
    name: "RESTORE",
    isRedis: true,
    prepare: async ({ redis, sized }) => {
      await inPages(sized(1_000_000), (page) => redis.sadd("set", page));
      dumpedSet = await redis.dumpBuffer("set");
    },
    run: ({ redis }, id) => redis.restore(`set-${id}`, 0, must(dumpedSet)),
  },
  {
    name: "MSET and DEL",
    isRedis: true,
    run: async ({ redis, sized }, id) => {
      const keys = listOf(sized(200_000), (n) => `${id}:${n}`);
      await redis.mset(keys.flatMap((key) => [key, "value"]));
      await redis.del(keys);
    },
  },
  {
    name: "large values",
    isRedis: true,
    run: ({ redis, sized }) => {
      const value = Buffer.alloc(sized(1_000_000), "x");
      return Promise.all(listOf(30, (n) => redis.set(`large:${n}`, value)));
    },
  },
  {
    name: "expiry",
    isRedis: true,
    run: async ({ redis, sized }, id) => {
      const at = Date.now() + 1500;
      await inPages(sized(30_000), (page) => {
        return redis.pipeline(page.map((n) => ["set", `${id}:${n}`, "x", "PXAT", at])).exec();
      });
      await sleep(Math.max(0, at - Date.now()) + 500);
    },
  },
  {
    name: "jobs.batch",
    run: ({ db, sized }, id) => {
      const child = defineJob<number>("child");
      const children = listOf(sized(100_000), (n) => child.call(n));
      // oxlint-disable-next-line unicorn/no-thenable -- it is not a function
      return db.jobs.batch(id, children, { then: defineJob<string>("join").call(id) });
    },
  },
  {
    name: "long commit",
    run: ({ db, sized }, id) =>
      db.transact(async ({ events }) => {
        const event = (topic: string, name: string) => ({
          topic,
          id: `${id}-${name}`,
          payload: "1",
        });
        for (let n = 0; n < sized(3000); n++) {
          const children = listOf(3, (k) => event("child", `${n}-${k}`));
          await events.startBatch({ id: `${id}-${n}`, children, join: event("join", String(n)) });
        }
      }),
  },
  {
    name: "ingest",
    prepare: (client) => query(client, "CREATE DATABASE m"),
    run: (client, id) => writePoints(client, `m${id}`),
  },
  {
    name: "series queries",
    prepare: (client) => query(client, "CREATE DATABASE m").then(() => writePoints(client, "cpu")),
    run: (client) => query(client, "SELECT percentile(v, 90), stddev(v) FROM cpu GROUP BY host"),
  },
  {
    name: "PromQL",
    prepare: (client) => query(client, "CREATE DATABASE m").then(() => writePoints(client, "cpu")),
    run: ({ http, sized }) => {
      const text = encodeURIComponent("sum(quantile_over_time(0.9, cpu_v[1h]))");
      const range = `start=0&end=${sized(200_000)}&step=200`;
      return request(`http://${http}/prometheus/m/api/v1/query_range?query=${text}&${range}`);
    },
  },
  { name: "standing queries", prepare: createStandingQueries, run: wakeStandingQueries },
  {
    name: "backup",
    prepare: fillKeys,
    run: ({ http }) => request(`http://${http}/api/v1/backup`),
  },
  {
    name: "console",
    prepare: ({ db, sized }) => {
      const event = (n: number) => ({ topic: `t${n % sized(4000)}`, id: `e${n}`, payload: "x" });
      return inPages(sized(40_000), (page) => db.events.publishBatch(page.map(event)));
    },
    run: async ({ http }) => {
      for (const path of ["topics", "groups", "stats"])
        await request(`http://${http}/api/v1/${path}`);
    },
  },
];
