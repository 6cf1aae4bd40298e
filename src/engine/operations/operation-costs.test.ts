import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { operationNamesByCost } from "./operation-costs.ts";
import { operationsByName } from "./table.ts";

test("every operation has exactly one cost", () => {
  const marked = Object.values(operationNamesByCost).flat();
  assert.deepEqual(marked.toSorted(), [...operationsByName.keys()].toSorted());
});

test("the design names every operation that is neither bounded nor sliced", () => {
  const page = new URL("../../../../docs/design/scheduler.md", import.meta.url);
  const design = readFileSync(page, "utf8");
  const missing = operationNamesByCost.unsliced.filter((name) => !design.includes(`\`${name}\``));
  assert.deepEqual(missing, []);
});
