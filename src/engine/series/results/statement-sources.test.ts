import assert from "node:assert/strict";
import { test } from "node:test";
import { openSeriesFixture } from "../../../../test/support/series-fixture.ts";
import type { SelectStatement } from "../../../influxql/ast.ts";
import { parseQuery } from "../../../influxql/parse.ts";
import { createReadsMeasurementPredicate } from "./statement-sources.ts";

function select(text: string): SelectStatement {
  const [statement] = parseQuery(text);
  assert.ok(statement?.kind === "select");
  return statement;
}

const place = { database: "db", policy: "" };

test("createReadsMeasurementPredicate handles names, patterns, subqueries and joins", async () => {
  const { models, a } = await openSeriesFixture();
  const reads = (text: string): boolean => {
    return createReadsMeasurementPredicate(
      select(text),
      place,
      models.catalog,
    )(a.policyId, a.measurementId);
  };
  assert.equal(reads("SELECT v FROM cpu"), true);
  assert.equal(reads("SELECT v FROM mem"), false);
  assert.equal(reads("SELECT v FROM /^c/"), true);
  assert.equal(reads("SELECT v FROM db.autogen.cpu"), true);
  assert.equal(reads("SELECT v FROM (SELECT v FROM cpu), mem"), true);
  assert.equal(reads("SELECT v FROM mem JOIN cpu"), true);
  assert.throws(() => reads("SELECT v FROM nodb..cpu"), /database not found: nodb/);
  assert.throws(() => reads("SELECT v FROM db.x.cpu"), /retention policy not found: x/);
});

test("createReadsMeasurementPredicate notices new measurements and dropped databases", async () => {
  const { shard, models, a } = await openSeriesFixture();
  const { catalog } = models;
  const reads = createReadsMeasurementPredicate(select("SELECT v FROM /./"), place, catalog);
  const made = await shard.execute((tx) => {
    return catalog.ensureMeasurement(tx, catalog.requireDatabase("db"), "mem");
  });
  assert.equal(reads(a.policyId, made.id), true);
  assert.equal(reads(a.policyId + 1, made.id), false);
  await shard.execute((tx) => catalog.dropDatabase(tx, "db"));
  assert.equal(reads(a.policyId, made.id), false);
});
