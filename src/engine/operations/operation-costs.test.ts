import assert from "node:assert/strict";
import { test } from "node:test";
import { operationNamesByCost } from "./operation-costs.ts";
import { operationsByName } from "./table.ts";

test("every operation is either bounded or sliced", () => {
  const marked = [...operationNamesByCost.bounded, ...operationNamesByCost.sliced];
  assert.deepEqual(marked.toSorted(), [...operationsByName.keys()].toSorted());
});
