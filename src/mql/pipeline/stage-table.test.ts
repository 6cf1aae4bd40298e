import assert from "node:assert/strict";
import { test } from "node:test";
import { stageDefinitions } from "./stage-table.ts";

test("stageDefinitions marks the stages that must come first or last", () => {
  const named = (kind: string) => {
    return [...stageDefinitions]
      .filter(([, rule]) => rule.kind === kind)
      .map(([name]) => name)
      .sort();
  };
  assert.deepEqual(named("end"), ["$merge", "$out"]);
  assert.deepEqual(named("start"), [
    "$changeStream",
    "$collStats",
    "$currentOp",
    "$documents",
    "$geoNear",
    "$indexStats",
    "$listLocalSessions",
    "$listSearchIndexes",
    "$listSessions",
    "$planCacheStats",
    "$vectorSearch",
  ]);
  assert.equal(named("stage").length, 25);
});
