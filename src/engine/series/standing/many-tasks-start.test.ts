/** A start and the reports visit thousands of continuous queries in slices. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedNode } from "../../../../test/support/simulated-node.ts";
import { until } from "../../../../test/support/until.ts";
import { parseQuery } from "../../../influxql/parse.ts";
import { CatalogObjectStore } from "../../../models/series/catalog/catalog-objects.ts";
import type { Engine } from "../../engine.ts";
import { localQueryCaller } from "../results/query-caller.ts";
import { SeriesWriteFeed } from "../results/series-feed.ts";
import { showStandingQueries } from "../show/show-server.ts";
import { ContinuousQueryRegistry } from "./continuous-query-registry.ts";
import { SeriesTaskManager } from "./series-task-manager.ts";

/** This is more than one slice handles under a clock that stands still. */
const COUNT = 3000;

async function ask(engine: Engine, text: string): Promise<void> {
  const rest = { database: "db", policy: "", isReadOnly: false, chunkRows: 1000 };
  const request = { statements: parseQuery(text), text, asker: localQueryCaller, ...rest };
  for await (const _ of engine.queries.run(request));
}

/** Stores the queries without starting them, which would visit all earlier ones for each. */
async function storeQueries(engine: Engine, copies: boolean): Promise<void> {
  await ask(engine, "CREATE DATABASE db");
  const { catalog, continuousQueries } = engine.seriesModels;
  const { id: databaseId } = catalog.requireDatabase("db");
  const { shard } = engine.shardParts.series;
  const [fields, groups] = copies ? ["v", "*"] : ["sum(v)", "time(1000d)"];
  const now = String(BigInt(engine.clock.now()) * 1_000_000n);
  const progress = { ran: now, done: now, seen: shard.durableIndex, ...(copies && { copies }) };
  await shard.execute((tx) => {
    for (let n = 0; n < COUNT; n++) {
      const select = `SELECT ${fields} INTO db.autogen.to${n} FROM db.autogen.from${n} GROUP BY ${groups}`;
      const text = `CREATE CONTINUOUS QUERY q${n} ON db BEGIN ${select} END`;
      continuousQueries.put(tx, { databaseId, name: `q${n}`, content: { text, ...progress } });
    }
  });
}

for (const copies of [false, true]) {
  test(`a start prepares many queries ${copies ? "without" : "with"} GROUP BY time in slices`, async (t) => {
    const node = new SimulatedNode(1);
    const first = await node.open();
    await storeQueries(first, copies);
    await first.seriesWrites.write({ database: "db", lines: Buffer.from(`from${COUNT - 1} v=1`) });
    await first.close();
    const rebuilds = t.mock.method(CatalogObjectStore.prototype, "rebuild").mock;
    const plans = t.mock.method(ContinuousQueryRegistry.prototype, "plan").mock;
    const readers = t.mock.method(SeriesWriteFeed.prototype, "read").mock;
    const catchUps = t.mock.method(SeriesWriteFeed.prototype, "records").mock;
    const { start } = SeriesTaskManager.prototype;
    const prepared = () => plans.callCount() + readers.callCount();
    let preparedAtOnce = COUNT;
    t.mock.method(SeriesTaskManager.prototype, "start", function (this: SeriesTaskManager) {
      start.call(this);
      preparedAtOnce = prepared();
    });
    const engine = await node.open();
    t.after(() => engine.close());
    assert.ok(preparedAtOnce < COUNT, `${preparedAtOnce} queries in one step`);
    await until(() => prepared() >= COUNT);
    const { catalog } = engine.seriesModels;
    const target = () => catalog.measurement(catalog.requireDatabase("db"), `to${COUNT - 1}`);
    if (copies) await until(target);
    assert.equal(rebuilds.callCount(), 0);
    assert.ok(catchUps.callCount() <= 1, `${catchUps.callCount()} separate readers of the log`);
  });
}

test("SHOW STANDING QUERIES and the statistics pause between reports", async (t) => {
  const engine = await new SimulatedNode(1).open();
  t.after(() => engine.close());
  await storeQueries(engine, true);
  const checks = t.mock.method(engine.seriesWork.users, "refusal").mock;
  showStandingQueries(engine.seriesWork.eachReport())[Symbol.iterator]().next();
  const statistics = engine.seriesWork.statistics();
  assert.ok(checks.callCount() < COUNT, `${checks.callCount()} reports in one step`);
  assert.equal((await statistics).standingQueriesFailing, 0);
});
