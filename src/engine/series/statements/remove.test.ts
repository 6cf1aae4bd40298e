import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { openQueryFixture, testQueryResults } from "../../../../test/support/query-fixture.ts";
import type { QueryFixture } from "../../../../test/support/query-fixture.ts";
import { must } from "../../../base/assert.ts";
import { WriteDraft } from "../../../shard/write-draft.ts";
import { withCallOrder } from "../../library/ordered-database.ts";
import { open } from "../../open/open.ts";
import { SERIES_LISTED_AT_ONCE_MAX } from "./remove.ts";

const lines = ["m,h=a v=1 1", "m,h=b v=2 1", "n,h=a v=3 1", "o v=4 1"].join("\n");
const keys = (...all: readonly string[]): string =>
  `"series":[{"columns":["key"],"values":[${all.map((key) => `["${key}"]`).join(",")}]}]`;

testQueryResults("deletes", lines, [
  ["DROP SERIES FROM m WHERE h = 'a'", ""],
  ["SHOW SERIES", keys("m,h=b", "n,h=a", "o")],
  ["SELECT v FROM m", '"series":[{"name":"m","columns":["time","v"],"values":[[1,2]]}]'],
  ["DELETE WHERE h = 'a'", ""],
  ["SHOW SERIES", keys("m,h=b", "o")],
  [
    "DROP SERIES FROM m WHERE v > 1",
    '"error":"shard 1: fields not supported in WHERE clause during deletion"',
  ],
  [
    "DROP SERIES FROM m WHERE time > 1",
    `"error":"DROP SERIES doesn't support time in WHERE clause"`,
  ],
  ["DROP MEASUREMENT o", ""],
  ["DROP MEASUREMENT o", ""],
  ["SHOW MEASUREMENTS", '"series":[{"name":"measurements","columns":["name"],"values":[["m"]]}]'],
  ["DROP SHARD 99", ""],
  ["SELECT v FROM o", '"messages":[{"level":"info","text":"there is no measurement o"}]'],
]);

for (const isDisturbed of [false, true]) {
  test(`DROP SERIES drafts the tag blocks of many series, disturbed: ${isDisturbed}`, async (t) => {
    const many = Array.from({ length: 3_000 }, (_, n) => `m,dc=d${n % 10},h=h${n} v=1 1`);
    const { ask, shard, write } = await openQueryFixture(many.join("\n"));
    const build = shard.drafts.build.bind(shard.drafts);
    t.mock.method(shard.drafts, "build", async (steps: Parameters<typeof build>[0]) => {
      const drafted = await build(steps);
      if (isDisturbed) await ask("DROP SERIES FROM m WHERE h = 'h2' OR h = 'h11'");
      return drafted;
    });
    const applied = t.mock.method(WriteDraft.prototype, "applyTo");
    assert.doesNotMatch(await ask("DROP SERIES FROM m WHERE dc = 'd1'"), /error/);
    assert.deepEqual(
      applied.mock.calls.map(({ result }) => result),
      [!isDisturbed],
    );
    const left = isDisturbed ? 2_699 : 2_700;
    const listed = async () => (await ask("SHOW SERIES")).match(/m,dc=/g)?.length;
    assert.equal(await listed(), left);
    assert.match(await ask("SELECT count(v) FROM m"), new RegExp(`,${left}]`));
    await write(many.join("\n"));
    assert.equal(await listed(), 3_000);
  });
}

/** Runs `disturb` once, after the next listing of a measurement's series has been read. */
function afterListing(t: TestContext, { models }: QueryFixture, disturb: () => void): void {
  const seriesOf = models.index.seriesOf.bind(models.index);
  const { mock } = t.mock.method(models.index, "seriesOf");
  mock.mockImplementationOnce(function* listAndDisturb(view, measurementId) {
    const ids = yield* seriesOf(view, measurementId);
    disturb();
    return ids;
  });
}

function createSeries({ shard, models }: QueryFixture, name: string, host: string): number {
  const { catalog, index } = models;
  const { id } = must(catalog.measurement(catalog.requireDatabase("db"), name));
  return shard.run((tx) => {
    const series = index.lookUp(tx, id, [["h", host]]);
    assert.ok(typeof series !== "number");
    const seriesId = index.create(tx, series);
    index.flush(tx);
    return seriesId;
  });
}

test("DROP MEASUREMENT also drops series that are created while it lists them", async (t) => {
  const fixture = await openQueryFixture(lines);
  t.mock.method(fixture.models.index, "seriesCount", () => SERIES_LISTED_AT_ONCE_MAX + 1);
  let created = 0;
  afterListing(t, fixture, () => (created = createSeries(fixture, "m", "new")));
  const { mock } = t.mock.method(fixture.models.points, "drop");
  assert.equal(await fixture.ask("DROP MEASUREMENT m"), "");
  const dropped = mock.calls.flatMap((call) => [...(call.arguments[1].seriesIds ?? [])]);
  assert.deepEqual(dropped, [1, 2, created]);
  assert.equal(await fixture.ask("SHOW SERIES"), keys("n,h=a", "o"));
});

test("DROP MEASUREMENT keeps the client's next write, even if it is not awaited", async (t) => {
  const engine = await open(":memory:");
  t.after(() => engine.close());
  const series = withCallOrder(engine).series("db");
  await series.createDatabase();
  await series.write("m v=1 1");
  await Promise.all([series.query("DROP MEASUREMENT m"), series.write("m v=2 2")]);
  const [found] = await series.query("SELECT v FROM m");
  assert.deepEqual(
    found?.rows.map((row) => row["v"]),
    [2],
  );
});

test("DROP SERIES keeps a measurement that gets a series while all others are listed", async (t) => {
  const fixture = await openQueryFixture(lines);
  afterListing(t, fixture, () => createSeries(fixture, "m", "new"));
  assert.equal(await fixture.ask("DROP SERIES FROM m"), "");
  assert.equal(await fixture.ask("SHOW SERIES FROM m"), keys("m,h=new"));
});

test("two DROP SERIES that together remove all series also remove the measurement", async () => {
  const { ask } = await openQueryFixture(lines);
  await Promise.all(["a", "b"].map((host) => ask(`DROP SERIES FROM m WHERE h = '${host}'`)));
  assert.equal(await ask("SHOW MEASUREMENTS WITH MEASUREMENT = m"), "");
});

test("a write between two batches of DROP SERIES keeps only the series of the first", async (t) => {
  const many = Array.from({ length: 4_098 }, (_, n) => `m,h=h${n} v=1 1`);
  const { ask, shard, models, write } = await openQueryFixture(many.join("\n"));
  const remove = models.index.removeDraftedSeries.bind(models.index);
  let written: Promise<void> | undefined;
  t.mock.method(models.index, "removeDraftedSeries", (...given: Parameters<typeof remove>) => {
    written ??= Promise.resolve().then(() => write("m,h=h0 v=2 2\nm,h=h4096 v=2 2"));
    return remove(...given);
  });
  assert.equal(await ask("DROP SERIES FROM m WHERE h != 'h4097'"), "");
  await written;
  await models.points.seal();
  await shard.tipDurable();
  assert.equal(await ask("SHOW SERIES"), keys("m,h=h0", "m,h=h4097"));
  assert.match(await ask("SELECT v FROM m WHERE h = 'h0'"), /"values":\[\[2,2\]\]/);
});

test("an interrupted DROP SERIES leaves the remaining series complete, and writable", async (t) => {
  const many = Array.from({ length: 4_098 }, (_, n) => `m,h=h${n} v=1 1`);
  const { ask, models, write } = await openQueryFixture(many.join("\n"));
  const kill = async (): Promise<string> => {
    const [, id] = must((await ask("SHOW QUERIES")).match(/\[(\d+),"DROP/) ?? undefined);
    return ask(`KILL QUERY ${id}`);
  };
  const remove = models.index.removeDraftedSeries.bind(models.index);
  t.mock.method(models.index, "removeDraftedSeries", (...given: Parameters<typeof remove>) => {
    void Promise.resolve().then(kill);
    return remove(...given);
  });
  assert.match(
    await ask("DROP SERIES FROM m WHERE h != 'h4097'"),
    /"error":.*applied only in part/,
  );
  await write("m,h=h4096 v=2 2");
  await models.points.seal();
  assert.equal(await ask("SHOW SERIES"), keys("m,h=h4096", "m,h=h4097"));
  assert.match(await ask("SELECT v FROM m WHERE h = 'h4096'"), /"values":\[\[1,1\],\[2,2\]\]/);
});
