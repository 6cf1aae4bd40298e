/** The data that requests work on. It is written and read through the library and RESP. */
import { must } from "../../src/base/assert.ts";
import { hashSlotOfKey } from "../../src/base/crc16.ts";
import { isCronosError } from "../../src/base/errors.ts";
import type { Database } from "../../src/engine/library/database-api.ts";
import type { EventDelivery } from "../../src/engine/events/events-api.ts";
import { ShardAdminService } from "../../src/sharding/shard-admin-service.ts";
import type { Dataset, Layout } from "./case.ts";
import { connectResp } from "./clients/resp.ts";
import { START_TIME } from "./world/process-clock.ts";
import type { World } from "./world/world.ts";
import { pushToMapList } from "../../src/base/maps.ts";

type Facts = Awaited<ReturnType<Dataset["read"]>>;

const undivided: readonly Layout[] = ["one shard", "three shards"];
const namespace = "global";

/** No event with this due time fires during a run. */
export const LATER = START_TIME + 86_400_000;
/** Makes a value large enough for a size limit to fall between two writes. */
export const padding = "p".repeat(700);

export function numbers(count: number, from = 0): number[] {
  return Array.from({ length: count }, (_, at) => from + at);
}

/** Makes an operator's change, and waits until nothing moves any more. */
export async function change(
  world: World,
  wanted: Parameters<ShardAdminService["change"]>[0],
): Promise<void> {
  const control = new ShardAdminService({ shards: world.meta.shards });
  await control.change(wanted);
  await world.stepper.sleep(100);
  while ((await control.status()).isMoving) await world.stepper.sleep(100);
}

function moveAllSlots(world: World): Promise<void> {
  return change(world, { kind: "move slots", slots: [0, 16_383], shard: world.random.below(3) });
}

function orAbsent<T>(read: Promise<T>): Promise<T | undefined> {
  return read.catch((error: unknown) => {
    if (isCronosError(error, "NOT_FOUND")) return undefined;
    throw error;
  });
}

/** The hash tags {a}, {b} and {c} are on three different shards. */
export const keys: Dataset = {
  name: "keys",
  layouts: undivided,
  async create(world, layout) {
    for (const [shard, tag] of layout === "one shard" ? [] : ["a", "b", "c"].entries()) {
      const slot = hashSlotOfKey(Buffer.from(tag));
      await change(world, { kind: "move slots", slots: [slot, slot], shard });
    }
    const api = world.db.keys;
    for (const key of ["{a}n", "{b}n", "{c}n"]) await api.set(key, 10);
    await api.set("{c}expiring", 1, { ex: 86_400 });
    await api.hash.set("{c}hash", { x: 1, y: 2 });
    await api.list.push("{c}list", "x", "y", "x", "z", padding);
    await api.sets.add("{c}set", "x", "y", padding);
    await api.sorted.addMany(
      "{c}sorted",
      numbers(4).map((n) => ({ member: `m${n}`, score: n })),
    );
  },
  async read(world) {
    const client = await connectResp(world, 0);
    const names = (await client.call("KEYS *")) as string[];
    const values = await client.pipeline(...names.map((name) => `DUMP ${name}`));
    const ttls = await client.pipeline(...names.map((name) => `TTL ${name}`));
    return names.toSorted().map((name) => {
      const at = names.indexOf(name);
      return [`key ${name}`, { value: values[at], expires: ttls[at] !== "-1" }];
    });
  },
  move: moveAllSlots,
};

export const orderedMap: Dataset = {
  name: "ordered map",
  layouts: undivided,
  async create({ db }) {
    for (const key of ["x", "y", "z"]) await db.zmap().set(key, "1");
  },
  async read({ db }) {
    const entries = await db.zmap().range({});
    return entries.map(({ key, value }) => [`entry ${String(key)}`, value.toString("hex")]);
  },
  move: moveAllSlots,
};

export const namespaces: Dataset = {
  name: "namespaces",
  layouts: undivided,
  async create({ db }) {
    for (const name of ["shop", "removed"]) {
      await db.namespaces.create(name);
      for (const key of ["a", "b", "c"]) await db.namespace(name).keys.set(key, 1);
    }
    await db.namespaces.remove("removed");
  },
  async read({ db }) {
    const facts: Facts = [];
    for (const name of ["shop", "removed", "new", "new.child"]) {
      const count = db.namespace(name).keys.exists("a", "b", "c");
      facts.push([`namespace ${name}`, await count.catch(String)]);
      const size = db.namespaces.getCache(name).then(({ maxBytes }) => maxBytes, String);
      facts.push([`cache ${name}`, await size]);
    }
    return facts;
  },
  move: moveAllSlots,
};

export function newDocuments(count: number, from = 1_000) {
  const rest = count < 10 ? { padding } : {};
  return numbers(count, from).map((id) => ({ _id: id, k: id, n: 0, ...rest }));
}

/** The bucket "docs". Requests may also create the bucket "other". */
function bucketOf(count: number): Dataset {
  const moveBucket = { kind: "move bucket", namespace, bucket: "docs" } as const;
  return {
    name: `${count} documents`,
    layouts: [...undivided, "divided", "divided by key"],
    async create(world, layout) {
      await world.db.bucket("docs").insertMany(newDocuments(count, 0));
      if (count < 10) await world.db.bucket("docs").createIndex({ n: 1 });
      if (layout === "one shard") return;
      const key = new Map([[layout === "divided" ? "_id" : "k", 1]]);
      const place = layout === "three shards" ? { shard: 2 } : { key };
      await change(world, { ...moveBucket, ...place });
    },
    async read(world) {
      const client = await connectResp(world, 0);
      const listed = (await client.call("BUCKET.LIST")) as string[];
      const facts: Facts = listed.map((name) => [`bucket ${name}`, 1]);
      for (const name of new Set(["docs", ...listed])) {
        facts.push(...(await bucketFacts(world.db, name).catch(failedRead(`read of ${name}`))));
      }
      return facts;
    },
    move: (world) => change(world, { ...moveBucket, shard: world.random.below(2) }),
  };
}

/** A removed bucket and a view refuse some reads, and that is their state. */
function failedRead(fact: string): (error: unknown) => Facts {
  return (error) => [[fact, String(error)]];
}

async function bucketFacts(db: Database, name: string): Promise<Facts> {
  const bucket = db.bucket(name);
  const facts: Facts = [];
  for (const index of await bucket.listIndexes()) facts.push([`index ${name} ${index.name}`, 1]);
  for (const document of await bucket.find().toArray()) {
    facts.push([`document ${name} ${String(document["_id"])}`, document]);
  }
  return facts;
}

export const documents = bucketOf(6);
/** Enough for a scan to pause, even on a third of them. */
export const manyDocuments = bucketOf(450);

/** The position after the marker with which a new log begins. */
const FIRST_TOKEN = "00000000000100";

/** A watched bucket whose change history is on shard 2. Its changes are facts too. */
export const watchedDocuments: Dataset = {
  name: "watched documents",
  layouts: ["three shards", "divided"],
  async create(world, layout) {
    await documents.create(world, layout);
    await moveHistory(world, 2);
  },
  async read(world) {
    // Only a read of documents waits for a transaction that is in doubt.
    const stored = await documents.read(world);
    const feed = await openFeed(world, FIRST_TOKEN);
    // After an outage, outboxes deliver the changes of acknowledged writes at their next attempt.
    await world.stepper.sleep(500);
    const changes = await feed.next(100, 0).finally(() => feed.close());
    const kinds = new Map<string, string[]>();
    for (const { id, kind } of changes) pushToMapList(kinds, `changes of ${String(id)}`, kind);
    return [...stored, ...kinds];
  },
  move: (world) => moveHistory(world, world.random.below(2)),
};

async function openFeed({ meta: { engine } }: World, after?: string) {
  return engine.documents.openFeed(engine.openSession().context, { bucket: "docs", after });
}

/** The balancer is off, so the home is pretended. A change of the catalog makes the history follow. */
async function moveHistory(world: World, shard: number): Promise<void> {
  const { shards, engine } = world.meta;
  const { histories } = engine.documents.shardParts.parts.changes;
  shards.loadBalancer.homeOf = () => shard;
  if (histories.isEmpty) (await openFeed(world)).close();
  else await change(world, { kind: "move bucket", namespace, bucket: "docs", shard });
  while (histories.of(namespace)?.shard !== shard) await world.stepper.sleep(100);
}

export const removedBucket: Dataset = {
  ...documents,
  name: "removed bucket",
  async create(world, layout) {
    await documents.create(world, layout);
    await (await connectResp(world, 0)).call("BUCKET.REMOVE docs");
  },
};

export const topic = "jobs";
export const group = "workers";

export function newEvents(count: number) {
  return numbers(count).map((n) => ({ topic, id: `new${n}`, at: LATER, payload: padding }));
}

function smallEvents(count: number, prefix: string) {
  return numbers(count).map((n) => ({ topic, id: `${prefix}${n}`, at: LATER, payload: "s" }));
}

export async function takeDelivery(db: Database, from = topic): Promise<EventDelivery> {
  const subscription = db.events.subscribe({ topic: from, group, credits: 1 });
  return must((await subscription[Symbol.asyncIterator]().next()).value as EventDelivery);
}

/** A topic with pending events, dead letters, and the event "due" that waits for a consumer. */
export const events: Dataset = {
  name: "events",
  layouts: [...undivided, "divided"],
  async create(world, layout) {
    const api = world.db.events;
    await api.configureTopic(topic, { partitions: 3 });
    await api.createGroup(group, topic);
    await api.publishBatch(numbers(3).map((n) => ({ topic, id: `dead${n}`, in: 0, payload: "d" })));
    let deadCount = 0;
    for await (const delivery of api.subscribe({ topic, group })) {
      await delivery.nack("failed", { final: true });
      if (++deadCount === 3) break;
    }
    // They are small, because a step of a change relies on the real size limit being above 256 kB.
    await api.publishBatch(smallEvents(4, "pending"));
    await api.publish({ topic, id: "due", in: 0, payload: "d" });
    if (layout === "one shard") return;
    const moveTopic = { kind: "move topic", namespace, topic } as const;
    await change(world, { ...moveTopic, shard: 2 });
    if (layout === "three shards") return;
    for (const shard of [0, 1]) await change(world, { ...moveTopic, shard, partitions: [shard] });
  },
  async read({ db }) {
    const facts: Facts = [];
    for (const { topic: name, paused, maxAttempts } of await db.events.listTopics()) {
      // The first publish creates a topic in an operation of its own, so only settings count.
      if (name === topic) facts.push([`topic ${name}`, { paused, maxAttempts }]);
      facts.push(...(await topicFacts(db, name)));
    }
    for (const batch of (await db.events.listBatches()).items)
      facts.push([`batch ${batch.id}`, batch]);
    return facts;
  },
  move: (world) => {
    return change(world, { kind: "move topic", namespace, topic, shard: world.random.below(2) });
  },
};

async function topicFacts({ events: api }: Database, name: string): Promise<Facts> {
  const facts: Facts = [];
  const query = { topic: name, limit: 1_000 };
  const { items, next: after } = await api.listPending(query);
  const rest = after === undefined ? [] : (await api.listPending({ ...query, after })).items;
  for (const { id, at } of [...items, ...rest]) {
    // The time of a schedule's next occurrence is a fact of the schedule.
    if (at >= LATER) facts.push([`pending event ${name} ${id}`, at]);
  }
  for await (const { id, at, payload } of api.replay({ topic: name })) {
    // A manual run of a schedule has its time in its id.
    const isRun = Buffer.from(payload).toString() === "run";
    if (at < LATER) facts.push([`fired event ${name} ${isRun ? "run" : id}`, 1]);
  }
  for (const { id } of (await api.listDeadLetters({ topic: name })).items) {
    facts.push([`dead letter ${id}`, 1]);
  }
  for (const { group: groupName, paused, limits } of await api.listGroups(name)) {
    facts.push([`group ${groupName}`, { paused, limits }]);
  }
  for (const { name: schedule, cron, paused } of await api.listSchedules(name)) {
    facts.push([`schedule ${schedule}`, { cron, paused }]);
  }
  const due = await orAbsent(api.result(name, "due"));
  if (due === undefined) return facts;
  // Whether an unfinished event is running or waiting depends on its consumer's connection.
  const isFinished = due.state === "acknowledged" || due.state === "dead";
  return [...facts, ["event due", [isFinished && due.state, due.progress, due.result]]];
}

/** More events than one operation changes. */
export const manyEvents: Dataset = {
  ...events,
  name: "many events",
  layouts: undivided,
  async create(world, layout) {
    await events.create(world, layout);
    await world.db.events.publishBatch(smallEvents(1_600, "new"));
  },
};

export const yearly = { topic, name: "yearly", cron: "0 0 1 7 *", payload: "run" };

/** A topic that has a schedule cannot be divided. */
export const scheduledEvents: Dataset = {
  ...events,
  name: "scheduled events",
  layouts: undivided,
  async create(world, layout) {
    await events.create(world, layout);
    await world.db.events.schedule(yearly);
  },
};

/** The points have no time, so writing them twice stores two points of each series. */
export const newPoints = numbers(6)
  .map((n) => `load,host=h${n} v=1,p="${padding}"`)
  .join("\n");

export const series: Dataset = {
  name: "series",
  layouts: undivided,
  async create({ db }) {
    await db.series("metrics").createDatabase();
    await db.series("metrics").write("load,host=h0 v=1\nload,host=h1 v=1\nload,host=h2 v=1");
  },
  async read({ db }) {
    const results = await db.series("metrics").query("SELECT v FROM load GROUP BY host");
    return results.map(({ tags, rows }) => [`points of ${tags["host"]}`, rows.length]);
  },
  move: moveAllSlots,
};
