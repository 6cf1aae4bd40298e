import assert from "node:assert/strict";
import { test } from "node:test";
import { EngineFixture, T0 } from "../../../test/support/engine-fixture.ts";

const monitorOf = ({ engine }: EngineFixture) => engine.monitors.of("global");
const every = { topic: "t", cron: "@every 10s", startAt: T0 + 10_000, payload: "x" };

async function pass(db: EngineFixture, seconds: number): Promise<void> {
  for (let left = seconds; left > 0; left -= 5) await db.advance(5000);
}

test("runs are reported as ran, late, missed, skipped or planned, also after a kill", async (t) => {
  const db = await EngineFixture.start(t);
  await db.events.schedule({ ...every, name: "a" });
  await db.events.schedule({ ...every, name: "b", missed: "skip" });
  await db.events.schedule({ ...every, name: "c", overlap: "skip" });
  await pass(db, 15);
  await db.kill(30_000);
  await pass(db, 10);
  const { id } = await db.events.runSchedule("t", "b");
  const { schedules } = await monitorOf(db).runs({ from: T0, to: T0 + 65_000 });
  const told = schedules.map(({ runs }) => {
    return runs.map(({ at, outcome }) => `${Math.round((at - T0) / 1000)} ${outcome}`).join(", ");
  });
  assert.deepEqual(told, [
    "10 ran, 20 missed, 30 missed, 40 late, 50 ran, 60 planned",
    "10 ran, 20 missed, 30 missed, 40 missed, 50 ran, 55 ran, 60 planned",
    "10 ran, 20 missed, 30 missed, 40 skipped, 50 skipped, 60 planned",
  ]);
  assert.equal(schedules[1]?.runs[5]?.id, id);
  for (const run of schedules.flatMap(({ runs }) => runs)) {
    const event = run.id === undefined ? undefined : await db.events.get("t", run.id);
    assert.equal(event?.createdAt, run.publishedAt);
  }
  const last = (await monitorOf(db).schedules({})).schedules.map(({ lastRun }) => lastRun?.outcome);
  assert.deepEqual(last, ["ran", "ran", "skipped"]);
});

test("of many runs, the ones nearest to now are returned", async (t) => {
  const db = await EngineFixture.start(t);
  await db.events.schedule({ ...every, name: "a" });
  await db.kill(100_000_000);
  await pass(db, 5);
  const runsIn = async (ms: number) => {
    return (await monitorOf(db).runs({ from: db.now - ms, to: db.now + ms })).schedules[0];
  };
  const { runs = [], isCut } = (await runsIn(86_400_000)) ?? {};
  const ends = [runs.at(0), runs.at(-1)].map((run) => (run?.at ?? 0) - db.now);
  assert.deepEqual([runs.length, isCut, ends], [200, true, [-995_000, 995_000]]);
  assert.equal((await runsIn(60_000))?.isCut, false);
});

test("pages of schedules are in order, have each once, and know their total", async (t) => {
  const db = await EngineFixture.start(t);
  const names = Array.from({ length: 23 }, (_, at) => `${at % 2 ? "Mail" : "b"} n${(at * 7) % 23}`);
  for (const [topic = "", name = ""] of names.map((each) => each.split(" "))) {
    await db.events.schedule({ ...every, topic, name });
  }
  for (const search of ["", "mail", "N1", "none"]) {
    const wanted = names.filter((name) => name.toLowerCase().includes(search.toLowerCase())).sort();
    const found: string[] = [];
    let after: string | undefined;
    do {
      const page = await monitorOf(db).schedules({ search, limit: 3, after });
      assert.equal(page.total, wanted.length);
      found.push(...page.schedules.map(({ topic, name }) => `${topic} ${name}`));
      after = page.next;
    } while (after !== undefined);
    assert.deepEqual(found, wanted);
  }
  await assert.rejects(monitorOf(db).schedules({ after: "x" }), { code: "INVALID_ARGUMENT" });
});
