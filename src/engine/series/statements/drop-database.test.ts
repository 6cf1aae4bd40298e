/** Tests DROP DATABASE with many measurements, beside those of another database. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { openQueryFixture } from "../../../../test/support/query-fixture.ts";
import { CronosError } from "../../../base/errors.ts";
import { Catalog } from "../../../models/series/catalog/catalog.ts";
import { SeriesIndex } from "../../../models/series/index/series-index.ts";
import { executeDdl } from "./define.ts";

const COUNT = 4_000;

async function openTwoDatabases() {
  const fixture = await openQueryFixture();
  const { ask, write, writes, models, shard } = fixture;
  await ask("CREATE DATABASE other");
  for (const half of ["a", "b"]) {
    await writes.write({ database: "other", lines: Buffer.from(`${half},h=a v=1 0`) });
    await write(Array.from({ length: COUNT / 2 }, (_, n) => `${half}${n},h=a v=1 0`).join("\n"));
  }
  /** Returns the number of measurements, after comparing the memory with the rows. */
  const countMeasurements = (): number => {
    const [catalog, index] = [new Catalog(shard.tip), new SeriesIndex(shard.tip)];
    let count = 0;
    for (let id = 1; id <= COUNT + 2; id++) {
      const name = catalog.measurementById(id)?.name;
      assert.equal(models.catalog.measurementById(id)?.name, name);
      const series = name === undefined ? 0 : 1;
      assert.deepEqual([models.index.seriesCount(id), index.seriesCount(id)], [series, series]);
      count += series;
    }
    const listed = models.catalog.databases.flatMap((it) => [...models.catalog.measurements(it)]);
    assert.equal(listed.length, count);
    return count;
  };
  const context = { models, database: "db", user: undefined, now: 0n, record: shard.nextIndex };
  const drop = (then = (): void => {}): Promise<void> =>
    shard.execute((tx) => {
      executeDdl(tx, { kind: "drop database", name: "db" }, context);
      then();
    });
  return { ...fixture, countMeasurements, drop };
}

test("DROP DATABASE does not remove its measurements from memory one by one", async (t) => {
  const { drop, countMeasurements, ask } = await openTwoDatabases();
  const deletes = t.mock.method(Map.prototype, "delete").mock;
  await drop(() => deletes.restore());
  assert.ok(deletes.callCount() < COUNT / 2, `${deletes.callCount()} deletes`);
  assert.equal(countMeasurements(), 2);
  assert.match(await ask("SELECT v FROM other.././"), /"a".*\[0,1\].*"b".*\[0,1\]/);
});

test("a DROP DATABASE that is undone or lost leaves all measurements", async () => {
  const { drop, countMeasurements, log, ask, models } = await openTwoDatabases();
  // Sealing would report the lost write too, which the fixture does not allow.
  await models.storage.close();
  const failure = new CronosError("IO", "Disk broke");
  const fail = (): never => {
    throw failure;
  };
  await assert.rejects(drop(fail), failure);
  assert.equal(countMeasurements(), COUNT + 2);
  log.failNext(failure);
  await assert.rejects(drop());
  assert.equal(countMeasurements(), COUNT + 2);
  assert.match(await ask("SELECT v FROM b1999"), /\[0,1\]/);
});
