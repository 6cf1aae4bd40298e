/** A sample of the interruption test by seed, or the points that INTERRUPT selects. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { operationsByName } from "../../src/engine/operations/table.ts";
import { SeededRandom } from "../../src/ports/seeded-random.ts";
import { testSeed } from "../support/torture.ts";
import { interruptions } from "./interruptions.ts";
import { scenarios } from "./scenarios.ts";
import { sweep, sweepSelected } from "./sweep.ts";

const selector = process.env["INTERRUPT"];
const random = new SeededRandom(testSeed);

function oneOf<T>(items: readonly T[]): T[] {
  return items.length === 0 ? [] : [must(items[random.below(items.length)])];
}

test("every writing row of the table of operations has a case", () => {
  const covered = new Set(scenarios.flatMap(({ testCase }) => testCase.rows ?? []));
  // A row whose writes() takes the arguments writes for some of them.
  const writing = [...operationsByName].filter(([, { writes }]) => writes.length > 0 || writes([]));
  assert.deepEqual(covered, new Set([...writing.map(([name]) => name), "series.write"]));
});

test("scenarios have different names", () => {
  assert.equal(new Set(scenarios.map(({ name }) => name)).size, scenarios.length);
});

test("an interrupted request is stored once or not at all, as its reply says", async (t) => {
  if (selector !== undefined) {
    await sweepSelected(t, selector);
    return;
  }
  // Every kind of interruption applies to the first group.
  const groups = [/^grpc .* in a transaction\/(?!one)/, /^resp /, /^mongo /, /^http /, /^library /];
  const chosen = groups.flatMap((names) => oneOf(scenarios.filter(({ name }) => names.test(name))));
  const counts = await sweep(t, chosen, oneOf);
  assert.deepEqual(
    interruptions.filter(({ name }) => !(name in counts)),
    [],
  );
});
