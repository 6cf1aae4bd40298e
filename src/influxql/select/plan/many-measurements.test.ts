/** Tests that a SELECT on many measurements is planned in slices, and sees one state of the catalog. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { openQueryFixture } from "../../../../test/support/query-fixture.ts";
import { nextTick } from "../../../../test/support/test-shard.ts";
import { listResultGroups } from "../../analyze-select.ts";
import { executeSelect } from "../../execute-select.ts";
import { SelectExecution } from "../run/run-select.ts";

for (const query of ["SELECT v FROM /m/", "SELECT sum(v) FROM (SELECT v FROM /m/)"]) {
  test(`${query} pauses between the lookups of its measurements`, async (t) => {
    const lines = Array.from({ length: 100 }, (_, n) => `m${n},h=a v=1 0`).join("\n");
    // Each lookup takes a millisecond.
    const lookups = (): number => tagKeys.mock.callCount() + seriesOf.mock.callCount();
    const pausedAt = [0];
    const pause = async (): Promise<void> => void pausedAt.push(lookups());
    const { ask, models } = await openQueryFixture(lines, (statement, context) => {
      return executeSelect(statement, { ...context, clock: lookups, pause });
    });
    const tagKeys = t.mock.method(models.index, "tagKeys");
    const seriesOf = t.mock.method(models.index, "seriesOf");
    assert.match(await ask(query), /m99/);
    assert.equal(lookups(), 200);
    assert.ok(pausedAt.every((at, n) => (pausedAt[n + 1] ?? 200) - at <= 10));
  });
}

const COUNT = 400;
const manyLines = Array.from({ length: COUNT }, (_, n) => `m${n},h=a v=1 0`).join("\n");

for (const [query, onlyListsGroups] of [
  ["SELECT count(v) FROM /m/", false],
  ["SELECT count(v) FROM merge(/m/)", false],
  ["SELECT count(v) FROM /m/", true],
] as const) {
  const caller = onlyListsGroups ? "listResultGroups()" : "executeSelect()";
  test(`${caller} pauses while it matches names and plans ${query}`, async (t) => {
    // Each test of a name and each lookup takes a millisecond.
    let work = 0;
    const pausedAt = [0];
    const pause = async (): Promise<void> => void pausedAt.push(work);
    const { ask } = await openQueryFixture(manyLines, async function* (statement, given) {
      const { data } = given;
      const names = data.measurementNames.bind(data);
      const measurement = data.measurement.bind(data);
      t.mock.method(data, "measurementNames", (id: number, matches: (name: string) => boolean) => {
        return names(id, (name) => ++work > 0 && matches(name));
      });
      t.mock.method(data, "measurement", (...args: Parameters<typeof measurement>) => {
        work++;
        return measurement(...args);
      });
      const context = { ...given, clock: () => work, pause };
      if (onlyListsGroups) assert.equal((await listResultGroups(statement, context)).length, COUNT);
      else yield* executeSelect(statement, context);
    });
    assert.doesNotMatch(await ask(query), /error/);
    assert.ok(work >= 2 * COUNT);
    assert.ok(pausedAt.every((at, n) => (pausedAt[n + 1] ?? work) - at <= 300));
  });
}

for (const change of [
  "DROP DATABASE db",
  "DROP MEASUREMENT m399",
  "ALTER MEASUREMENT m399 RENAME TO m",
  "ALTER MEASUREMENT m0 RENAME TO other; ALTER MEASUREMENT m399 RENAME TO m0",
]) {
  test(`a SELECT returns the measurements from before ${change} in its first pause`, async () => {
    let before = "";
    let changed: string | undefined;
    let now = 0;
    const pause = async (): Promise<void> => {
      if (before !== "") changed ??= await ask(change);
    };
    const { ask } = await openQueryFixture(manyLines, (statement, context) => {
      return executeSelect(statement, { ...context, clock: () => (now += 10), pause });
    });
    before = await ask("SELECT count(v) FROM /m/");
    assert.equal(await ask("SELECT count(v) FROM /m/"), before);
    assert.doesNotMatch(changed ?? "error", /error/);
  });
}

test("the groups of a SELECT do not visit all of its inputs", async (t) => {
  const { ask } = await openQueryFixture(manyLines);
  let visits = 0;
  const { planGroups } = SelectExecution.prototype;
  t.mock.method(SelectExecution.prototype, "planGroups", function (this: SelectExecution) {
    for (const input of this.plan.inputs) {
      const { kind } = input;
      Object.defineProperty(input, "kind", { get: () => ++visits && kind });
    }
    return planGroups.call(this);
  });
  assert.match(await ask("SELECT count(v) FROM /m/"), /m399/);
  assert.ok(visits <= 10 * COUNT, `${visits} visits`);
});

for (const statement of [
  "EXPLAIN SELECT v FROM /m/",
  "CREATE CONTINUOUS QUERY q ON db BEGIN SELECT sum(v) INTO x FROM /m/ GROUP BY time(1h) END",
]) {
  test(`${statement} pauses between the lookups of its measurements`, async (t) => {
    const { ask, models, clock } = await openQueryFixture(manyLines);
    // Each lookup takes a millisecond.
    const lookups = [
      t.mock.method(models.index, "tagKeys").mock,
      t.mock.method(models.index, "seriesOf").mock,
    ];
    const work = (): number => lookups.reduce((sum, mock) => sum + mock.callCount(), 0);
    t.mock.method(clock, "monotonic", work);
    const state = { isDone: false };
    const asked = ask(statement).finally(() => (state.isDone = true));
    for (let seen = 0; !state.isDone; seen = work()) {
      await nextTick();
      assert.ok(work() - seen <= COUNT / 4, `${work() - seen} lookups in one turn`);
    }
    assert.doesNotMatch(await asked, /error/);
    assert.ok(work() >= COUNT);
  });
}

for (const [query, change] of [
  ["SELECT count(v) FROM /m/, x", "ALTER MEASUREMENT x RENAME TO m"],
  ["SELECT count(v) FROM /m/, y", "ALTER MEASUREMENT m0 RENAME TO y"],
  ["SELECT count(v) FROM /m/, kept././", "ALTER MEASUREMENT x RENAME TO y"],
  ["SELECT count(v) FROM merge(/m/)", "ALTER RETENTION POLICY kept ON db DEFAULT"],
  ["SELECT count(v) FROM merge(/m/)", "DROP DATABASE db"],
] as const) {
  test(`all sources of ${query} are from before ${change} in its first pause`, async () => {
    let before = "";
    let changed: string | undefined;
    let now = 0;
    const pause = async (): Promise<void> => {
      if (before !== "") changed ??= await ask(change);
    };
    const { ask } = await openQueryFixture(`${manyLines}\nx v=1 0`, (statement, context) => {
      return executeSelect(statement, { ...context, clock: () => (now += 10), pause });
    });
    await ask("CREATE RETENTION POLICY kept ON db DURATION INF REPLICATION 1");
    await ask("SELECT v INTO kept.x FROM x");
    before = await ask(query);
    assert.doesNotMatch(before, /error/);
    assert.equal(await ask(query), before);
    assert.doesNotMatch(changed ?? "error", /error/);
  });
}

test("a definition that is stored succeeds if its query is killed during the warnings", async (t) => {
  const { ask, models, clock, queries } = await openQueryFixture(manyLines);
  const { tagKeys } = models.index;
  const lookups = t.mock.method(models.index, "tagKeys", (...args: Parameters<typeof tagKeys>) => {
    queries.registry.killAll();
    return tagKeys.apply(models.index, args);
  }).mock;
  t.mock.method(clock, "monotonic", () => lookups.callCount());
  const select = "SELECT sum(v) INTO x FROM /m/ GROUP BY time(1h)";
  const answer = await ask(`CREATE CONTINUOUS QUERY q ON db BEGIN ${select} END`);
  assert.equal(models.continuousQueries.list().length, 1);
  assert.doesNotMatch(answer, /error/);
  assert.ok(lookups.callCount() > 0 && lookups.callCount() < COUNT);
});
