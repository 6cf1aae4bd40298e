/** Quotas also apply to the server's background writes. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { memoryEngine } from "../../../test/support/memory-engine.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";

const kb = "x".repeat(1_000);
const team = { kind: "namespaces", name: "team" } as const;
const full = { kind: "databases", name: "full" } as const;

async function setUp(t: TestContext) {
  const clock = new SimulatedClock();
  const warnings: string[] = [];
  const { engine } = await memoryEngine(clock, (message) => warnings.push(message));
  t.after(() => engine.close());
  await engine.namespaces.create("team");
  const limit = () => engine.limits.list()[0] ?? assert.fail();
  const refusals = () => warnings.filter((each) => each.includes("Limit of"));
  return { engine, clock, limit, refusals, events: engine.namespace("team").events };
}

/** The database "full" is over its quota, and "free" has none. */
async function withDatabases(t: TestContext) {
  const world = await setUp(t);
  const { engine, clock } = world;
  const query = (text: string) => engine.series("full").query(text);
  const write = (database: string, line: string) => {
    return engine.seriesWrites.write({ database, lines: Buffer.from(line) });
  };
  await query("CREATE DATABASE full; CREATE DATABASE free");
  await write("full", `filler v="${kb}"`);
  await engine.limits.set(full, { storageBytes: 100 });
  await clock.advance(2_000);
  const copied = async () => (await query("SELECT v FROM copy"))[0]?.rows.length ?? 0;
  const problem = () => engine.seriesWork.reports()[0]?.error;
  return { ...world, query, write, copied, problem };
}

test("a schedule's runs stop at the quota, are recorded, and continue later", async (t) => {
  const { engine, clock, limit, refusals, events } = await setUp(t);
  await engine.limits.set(team, { storageBytes: 4_000 });
  await events.schedule({ topic: "t", name: "s", cron: "* * * * * *", payload: kb });
  await clock.advance(5_000);
  assert.deepEqual([limit().used <= 4_000, limit().refused], [true, 3]);
  assert.deepEqual(refusals(), [
    "Schedule s of t did not run: Limit of namespace team exceeded: " +
      "at most 4000 bytes of storage; retry after 10000 ms",
  ]);
  await engine.limits.remove(team);
  await clock.advance(1_000);
  const query = { from: clock.now() - 60_000, to: clock.now() + 1 };
  const { schedules } = await engine.monitors.of("team").runs(query);
  const outcomes = schedules[0]?.runs.map(({ outcome }) => outcome);
  assert.deepEqual(outcomes, ["ran", "ran", "refused", "refused", "refused", "ran"]);
  assert.equal((await events.listSchedules("t"))[0]?.runs, 3);
});

for (const [kind, select] of [
  ["groups", "SELECT sum(v) AS v INTO full..copy FROM m GROUP BY time(1s)"],
  ["copies", "SELECT v INTO full..copy FROM m"],
]) {
  test(`a continuous query that ${kind} waits for quota, and then catches up`, async (t) => {
    const { engine, clock, limit, refusals, query, write, copied, problem } =
      await withDatabases(t);
    await query(`CREATE CONTINUOUS QUERY q ON free BEGIN ${select} END`);
    await clock.advance(2_000);
    await write("free", "m v=1");
    await clock.advance(30_000);
    assert.deepEqual([await copied(), refusals().length], [0, 1]);
    assert.match(problem() ?? "", /Limit of database full exceeded/);
    assert.ok(limit().refused >= 3 && limit().refused <= 31, String(limit().refused));
    await engine.limits.remove(full);
    await clock.advance(11_000);
    assert.deepEqual([await copied(), problem()], [1, undefined]);
  });
}

test("a binding that writes points waits for quota, and loses no event", async (t) => {
  const { engine, clock, limit, refusals, query, copied, problem } = await withDatabases(t);
  await engine.events.configureTopic("t", { maxAttempts: 1 });
  await query('CREATE BINDING b ON full FROM TOPIC "t" INTO copy');
  const event = (n: number) => ({ topic: "t", id: `e${n}`, in: 0, payload: `{"v":${n}}` });
  await engine.events.publishBatch(Array.from({ length: 50 }, (_, n) => event(n)));
  await clock.advance(35_000);
  assert.deepEqual([await copied(), refusals().length, limit().refused], [0, 1, 4]);
  assert.match(problem() ?? "", /^waits: Limit of database full exceeded/);
  await engine.limits.remove(full);
  await clock.advance(11_000);
  assert.deepEqual([await copied(), problem()], [50, undefined]);
});

test("a binding that writes documents does not spin while its namespace is full", async (t) => {
  const { engine, clock, limit, refusals, events } = await setUp(t);
  await events.configureTopic("t", { maxAttempts: 1 });
  const event = (n: number) => ({ topic: "t", id: `e${n}`, in: 1, payload: `{"_id":${n}}` });
  const session = engine.openSession();
  session.useNamespace("team");
  engine.documentBindings.put(session.context, { name: "b", bucket: "b", topic: "t" });
  await events.publishBatch(Array.from({ length: 100 }, (_, n) => event(n)));
  await engine.limits.set(team, { storageBytes: 1 });
  await clock.advance(3_000);
  assert.ok(limit().refused > 0 && limit().refused <= 31, String(limit().refused));
  assert.equal(refusals().length, 1);
  await engine.limits.remove(team);
  await clock.advance(2_000);
  assert.equal(await engine.namespace("team").bucket("b").count(), 100);
});

test("a quota does not reject a redrive", async (t) => {
  const { engine, events } = await setUp(t);
  await events.configureTopic("t", { maxAttempts: 1 });
  await events.publish({ topic: "t", id: "a", in: 0, payload: kb });
  for await (const event of events.subscribe({ topic: "t", group: "g" })) {
    await event.nack("no");
    break;
  }
  await engine.limits.set(team, { storageBytes: 1, pendingEvents: 1 });
  assert.equal(await events.redriveDeadLetters({ topic: "t" }), 1);
  const [pending, storage] = engine.limits.list();
  assert.deepEqual([pending?.used, pending?.refused, storage?.refused], [0, 0, 0]);
});
