/** Quotas apply to the background work that is overdue when a database starts. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { EngineFixture } from "../../../test/support/engine-fixture.ts";
import { must } from "../../base/assert.ts";
import { RUNS_PER_TURN } from "../../models/events/schedules/schedule-runner.ts";

const kb = "x".repeat(1_000);

test("an overdue schedule is rejected in a full namespace of many rows", async (t) => {
  const fixture = await EngineFixture.start(t);
  const team = () => fixture.engine.namespace("team");
  await fixture.engine.namespaces.create("team");
  const schedule = { topic: "t", name: "s", cron: "* * * * * *", payload: kb };
  await team().events.schedule({ ...schedule, missed: "fire-all" });
  await Promise.all(Array.from({ length: 5_000 }, (_, n) => team().keys.set(`k${n}`, kb)));
  await fixture.engine.limits.set({ kind: "namespaces", name: "team" }, { storageBytes: 4e6 });
  await fixture.restart(5_000);
  await fixture.advance(2_000);
  assert.equal((await team().events.listSchedules("t"))[0]?.runs, 0);
  assert.ok((fixture.engine.limits.list()[0]?.refused ?? 0) > 0);
});

test("a full namespace accepts the declaration of a schedule whose run waits for its turn", async (t) => {
  const fixture = await EngineFixture.start(t);
  await fixture.engine.namespaces.create("team");
  const { events } = fixture.engine.namespace("team");
  const declareAll = () =>
    Promise.all(
      Array.from({ length: RUNS_PER_TURN.count + 1 }, (_, n) =>
        events.schedule({ topic: "t", name: `s${n}`, cron: "* * * * *", payload: "x" }),
      ),
    );
  const [first] = await declareAll();
  await fixture.engine.limits.set({ kind: "namespaces", name: "team" }, { storageBytes: 1 });
  let declared: Promise<unknown> | undefined;
  const dueInMs = (first?.nextAt ?? 0) - fixture.clock.now();
  await fixture.advance(dueInMs - 1);
  fixture.clock.after(1, () => (declared = declareAll()));
  await fixture.advance(1);
  await must(declared);
});

const continuous = (select: string) => `CREATE CONTINUOUS QUERY q ON free BEGIN ${select} END`;

for (const [writer, statement] of Object.entries({
  "grouping query": continuous("SELECT sum(v) AS v INTO full..copy FROM m GROUP BY time(1s)"),
  "copying query": continuous("SELECT v INTO full..copy FROM m"),
  binding: 'CREATE BINDING b ON full FROM TOPIC "t" INTO copy',
})) {
  test(`a ${writer} that waits for quota still waits after a restart`, async (t) => {
    const fixture = await EngineFixture.start(t);
    const full = { kind: "databases", name: "full" } as const;
    const query = (text: string) => fixture.engine.series("full").query(text);
    const write = (database: string, line: string) => {
      return fixture.engine.seriesWrites.write({ database, lines: Buffer.from(line) });
    };
    const copied = async () => (await query("SELECT v FROM copy"))[0]?.rows.length ?? 0;
    await query("CREATE DATABASE full; CREATE DATABASE free");
    await write("full", `filler v="${kb}"`);
    await fixture.engine.limits.set(full, { storageBytes: 1 });
    await query(statement);
    await fixture.advance(3_000);
    await write("free", "m v=1");
    await fixture.events.publish({ topic: "t", id: "e", in: 0, payload: '{"v":1}' });
    await fixture.advance(3_000);
    assert.equal(await copied(), 0, "before the restart");

    await fixture.restart(5_000);
    await fixture.advance(3_000);
    assert.equal(await copied(), 0, "after the restart");
    await fixture.engine.limits.remove(full);
    await fixture.advance(11_000);
    assert.equal(await copied(), 1);
  });
}
