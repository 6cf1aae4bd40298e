/**
 * Declarations must be idempotent, because each worker process repeats them when it starts.
 *
 * Each case includes a kill and a restart, and runs twice: with a single declaration, and with the
 * declaration repeated at every step. Both runs must have the same results.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import type { GroupLimits, ScheduleInput } from "../../src/engine/events/events-api.ts";
import { EngineFixture } from "../support/engine-fixture.ts";
import type { Inbox } from "../support/engine-fixture.ts";

const STEPS = 8;
/** The step length does not divide any of the periods below. */
const STEP_MS = 7300;

interface Case {
  declare(db: EngineFixture): Promise<unknown>;
  /** Exercises the declared object and returns its observable state. */
  use(db: EngineFixture, step: number): Promise<unknown>;
  /** A subset of the result that use() must return in the last step. */
  readonly last: object;
}

async function run(t: TestContext, made: Case, { isRepeated }: { readonly isRepeated: boolean }) {
  const db = await EngineFixture.start(t, { topic: { ackTimeoutMs: 3_600_000 } });
  const seen: unknown[] = [];
  for (let step = 0; step < STEPS; step++) {
    if (step === 3) await db.kill(STEP_MS);
    if (step === 5) await db.restart(10 * STEP_MS);
    if (step === 0 || isRepeated) await Promise.all([made.declare(db), made.declare(db)]);
    await db.advance(STEP_MS);
    seen.push(await made.use(db, step));
  }
  await db.stop();
  return seen;
}

function topicCase(): Case {
  return {
    declare: (db) => db.events.configureTopic("mail", { partitions: 3, maxAttempts: 7 }),
    async use(db, step) {
      if (step === 1) await db.events.pauseTopic("mail", true);
      if (step === 2) await db.events.configureTopic("mail", { retryBackoffMs: 5 });
      const more = { topic: "mail", priority: step % 2 };
      const receipt = await db.publish(`e${step % 4}`, db.now + 86_400_000, more);
      const info = (await db.events.listTopics()).find(({ topic }) => topic === "mail");
      return { ...info, ...receipt };
    },
    last: { paused: true, retryBackoffMs: 5, pending: 4, duplicate: true },
  };
}

function groupCase(): Case {
  return {
    declare: (db) => db.events.createGroup("g", "t"),
    async use(db, step) {
      if (step === 6) await db.events.pauseGroup("g", "t", true);
      await db.publish(`e${step}`);
      const inbox = await db.subscribe({ from: "latest" });
      const { ids } = inbox;
      await inbox.ackAll();
      await inbox.close();
      const [{ paused, lag } = {}] = await db.events.getGroup("g");
      return { ids, paused, lag: lag?.get(0) };
    },
    last: { ids: [], paused: true, lag: 2 },
  };
}

/** Twelve events of two keys wait, and one is acknowledged in each step. */
function limitsCase(limits: GroupLimits, last: object): () => Case {
  return () => {
    let consumer: { readonly inbox: Inbox; readonly engine: unknown } | undefined;
    return {
      declare: (db) => db.events.limitGroup("g", "t", structuredClone(limits)),
      async use(db, step) {
        const events = Array.from({ length: step === 0 ? 12 : 0 }, (_, n) => {
          return db.event(`e${n}`, db.now, { meta: { k: n < 9 ? "ann" : "bob" } });
        });
        if (events.length > 0) await db.events.publishBatch(events);
        const { engine } = db;
        if (consumer?.engine !== engine) consumer = { inbox: await db.subscribe(), engine };
        const { inbox } = consumer;
        const inWork = inbox.ids;
        if (inWork.length > 0) await inbox.ack(inbox.received.shift());
        return { inWork, count: inWork.length };
      },
      last,
    };
  };
}

function scheduleCase(input: Partial<ScheduleInput>, last: object, pausedAt = STEPS): () => Case {
  const schedule = { topic: "t", name: "s", cron: "@every 10s", payload: "p", ...input };
  return () => ({
    declare: (db) => db.events.schedule(schedule),
    async use(db, step) {
      if (step === pausedAt) await db.events.pauseSchedule("t", "s", true);
      const [{ runs, nextAt, paused } = {}] = await db.events.listSchedules("t");
      const ids: string[] = [];
      for await (const { id } of db.events.replay({ topic: "t" })) ids.push(id);
      return { runs, nextAt, paused, ids };
    },
    last,
  });
}

/** Each post stays in flight for a step, so a restarted webhook would send it twice. */
function webhookCase(): Case {
  const posted: string[] = [];
  const secrets = new Set<string | undefined>();
  let engine: unknown;
  const start = (db: EngineFixture): void => {
    if (engine === db.engine) return;
    engine = db.engine;
    db.engine.webhooks.start({
      refusalOf: () => undefined,
      async post({ body }) {
        posted.push(`${JSON.parse(body.toString()).id} at ${db.now}`);
        await new Promise<void>((resolve) => db.clock.after(STEP_MS - 100, resolve));
        return { status: 204, text: "", retryAfter: undefined };
      },
    });
  };
  const caller = { namespace: "global", account: undefined };
  return {
    async declare(db) {
      start(db);
      const request = { url: "https://a.example/hook", concurrency: 1 };
      const { secret } = await db.engine.webhooks.put(caller, { topic: "t", group: "g" }, request);
      if (secret !== undefined) secrets.add(secret);
    },
    async use(db, step) {
      start(db);
      if (step === 0 || step === 6) await db.publishRange(step, step + 2);
      // No post is in flight when the database is killed or closed.
      if (step === 2 || step === 7) await db.advance(2 * STEP_MS);
      await db.waitForIdle();
      const webhooks = await db.engine.webhooks.list(caller);
      return { posted: [...posted], posts: posted.length, secrets: secrets.size, webhooks };
    },
    last: { posts: 4, secrets: 1 },
  };
}

function indexCase(): Case {
  return {
    async declare({ engine }) {
      const bucket = engine.bucket("users");
      await bucket.createIndex({ mail: 1 }, { unique: true });
      await bucket.createIndex({ seen: 1 }, { expireAfterSeconds: 3600 });
      await bucket.createIndex({ a: 1, b: -1 }, { partialFilterExpression: { a: { $gt: 1 } } });
      await bucket.createIndex({ name: 1 }, { name: "n", collation: { locale: "de" } });
      await bucket.createIndex({ about: 1 }, { sparse: true });
    },
    async use({ engine }, step) {
      const bucket = engine.bucket("users");
      await bucket.insert({ _id: step, mail: `m${step % 5}`, about: "tea" }).catch(() => undefined);
      const found = await bucket.count({ about: "tea" });
      return { found, indexes: await bucket.listIndexes() };
    },
    last: { found: 5 },
  };
}

function seriesCase(): Case {
  const statements = [
    "CREATE DATABASE db WITH DURATION 30d NAME raw",
    "CREATE RETENTION POLICY year ON db DURATION 52w REPLICATION 1",
    "CREATE CONTINUOUS QUERY sums ON db BEGIN " +
      "SELECT sum(n) INTO year.sums FROM m GROUP BY time(10s) END",
    "CREATE CONTINUOUS QUERY copies ON db BEGIN SELECT n INTO year.copies FROM m END",
    "CREATE BINDING b ON db FROM TOPIC t INTO m",
  ];
  return {
    declare: ({ engine }) => engine.series("db").query(statements.join(";")),
    async use(db, step) {
      await db.publish(`e${step}`, db.now, { payload: '{"n":1}' });
      await db.advance(2000);
      const series = db.engine.series("db");
      const rowsOf = async (text: string) => (await series.query(text)).flatMap(({ rows }) => rows);
      return {
        points: (await rowsOf("SELECT n FROM m")).length,
        copies: (await rowsOf("SELECT n FROM year.copies")).length,
        sums: await rowsOf("SELECT * FROM year.sums"),
        definitions: await rowsOf("SHOW RETENTION POLICIES; SHOW BINDINGS"),
      };
    },
    last: { points: STEPS, copies: STEPS },
  };
}

const daily = { events: 7, perMs: 86_400_000 };
const cases: Readonly<Record<string, () => Case>> = {
  "a topic": topicCase,
  "a group": groupCase,
  "a concurrency": limitsCase({ concurrency: 2 }, { count: 2 }),
  "a concurrency per key": limitsCase({ perKey: { tag: "k", concurrency: 1 } }, { count: 1 }),
  "a rate": limitsCase({ concurrency: 1, rate: daily }, { count: 0 }),
  "a rate per key": limitsCase({ perKey: { tag: "k", rate: daily } }, { count: 0 }),
  "a schedule with an interval": scheduleCase({ missed: "fire-all" }, { runs: 13 }),
  "a schedule with jitter": scheduleCase({ missed: "fire-all", jitterMs: 3000 }, { runs: 13 }),
  "a schedule that fires once for missed runs": scheduleCase({}, { paused: false }),
  "a schedule by the calendar": scheduleCase({ cron: "* * * * *", timeZone: "Asia/Tokyo" }, {}),
  "a paused schedule": scheduleCase({}, { runs: 1, paused: true, nextAt: undefined }, 1),
  "a webhook": webhookCase,
  indexes: indexCase,
  "policies, continuous queries and bindings": seriesCase,
};

for (const [name, makeCase] of Object.entries(cases)) {
  test(`declaring ${name} again changes nothing`, async (t) => {
    const once = await run(t, makeCase(), { isRepeated: false });
    const last = once.at(-1) as object;
    assert.deepEqual(last, { ...last, ...makeCase().last });
    assert.deepEqual(await run(t, makeCase(), { isRepeated: true }), once);
  });
}
