import assert from "node:assert/strict";
import { test } from "node:test";
import { openQueryFixture } from "../../../../test/support/query-fixture.ts";
import { must } from "../../../base/assert.ts";
import { parseCondition } from "../../../influxql/parse.ts";
import { finishSteps } from "../../../base/steps.ts";
import { findMatchingSeriesIdsPausable, mentionsTime } from "./match-series.ts";

const lines = ["m,h=a v=1 1", "m,h=b,r=eu v=1 1", "m,r=us v=1 1", "m v=1 1"].join("\n");

const cases: readonly (readonly [string, readonly number[]])[] = [
  ["h = 'a'", [1]],
  ["'a' = h", [1]],
  ["h != 'a'", [2, 3, 4]],
  ["h = ''", [3, 4]],
  ["h =~ /[ab]/", [1, 2]],
  ["h !~ /b/ AND r = ''", [1, 4]],
  ["h = 'a' OR (r = 'us')", [1, 3]],
  ["h IN ('a', 'b')", [1, 2]],
  ["h NOT IN ('a', 'b')", [3, 4]],
  ["NOT r = 'eu'", [1, 3, 4]],
  ["_name = 'm' AND h =~ /./", [1, 2]],
  ["_name = 'x'", []],
  ["nosuch != 'x'", [1, 2, 3, 4]],
];

test("findMatchingSeriesIds() finds exactly the series for which a condition holds", async () => {
  const { models, shard } = await openQueryFixture(lines);
  const measurement = must(models.catalog.measurement(models.catalog.requireDatabase("db"), "m"));
  const place = { index: models.index, view: shard.tip, measurement };
  for (const [text, ids] of cases) {
    assert.deepEqual([...findMatchingSeriesIds(parseCondition(text), place)], ids, text);
  }
  const steps = findMatchingSeriesIdsPausable(parseCondition("h IN ('a', 'b') OR r = 'us'"), place);
  assert.equal([...steps].length, 3, "It can pause between the lookups");
  const strict = { ...place, needsTag: true };
  assert.deepEqual([...findMatchingSeriesIds(parseCondition("h != 'a'"), strict)], [2]);
  for (const text of ["v > 3", "h = 3", "h < 'a'", "h"]) {
    const message = "invalid tag comparison operator";
    assert.throws(() => findMatchingSeriesIds(parseCondition(text), place), { message }, text);
  }
});

test("mentionsTime() finds time anywhere", () => {
  assert.ok(mentionsTime(parseCondition("a = 1 AND (TIME > 5)")));
  assert.ok(!mentionsTime(parseCondition("a = 'time'")));
});

function findMatchingSeriesIds(...args: Parameters<typeof findMatchingSeriesIdsPausable>) {
  return finishSteps(findMatchingSeriesIdsPausable(...args));
}
