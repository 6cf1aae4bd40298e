import assert from "node:assert/strict";
import { test } from "node:test";
import { documentOf } from "../../../../test/support/documents-fixture.ts";
import { openPlannerFixture } from "../../../../test/support/planned-bucket.ts";
import { finishSteps } from "../../../base/steps.ts";
import { countCpuWork, cpuWorkMeter } from "../../../base/work-meter.ts";
import { parseFilter } from "../../../mql/filter/parse-filter.ts";
import { makeCollation } from "../../../mql/make-collation.ts";
import { choosePlan } from "./choose-plan.ts";
import { keyRangesOf, prepareKeyRanges, toDescendingRanges } from "./key-ranges.ts";
import { preparedSourcesOf, prepareSources } from "./prepared-sources.ts";

const branches = Array.from({ length: 100 }, (_, n) => ({ a: n, b: n }));
const newFilter = () => parseFilter(documentOf({ $or: branches }));

test("a prepared filter gets the usual plan, whatever runs during the pauses", async (t) => {
  const { bucket } = await openPlannerFixture(t, [{ a: 1 }], [{ a: 1 }]);
  const inputs = { bucket, sort: undefined, collation: undefined };
  const filter = newFilter();
  for (const _ of prepareSources(filter, inputs)) countCpuWork(10_000_000);
  const { read } = choosePlan({ ...inputs, filter });
  assert.equal(read, preparedSourcesOf(filter, inputs)?.[0]);
  assert.deepEqual(read, choosePlan({ ...inputs, filter: newFilter() }).read);
});

test("prepared sources do not apply to another definition, sort or collation", async (t) => {
  const { bucket } = await openPlannerFixture(t, [{ a: 1 }], [{ a: 1 }]);
  const inputs = { bucket, sort: [{ path: "a", isDescending: false }], collation: undefined };
  const filter = newFilter();
  finishSteps(prepareSources(filter, inputs));
  assert.notEqual(preparedSourcesOf(filter, inputs), undefined);
  for (const change of [
    { bucket: { ...bucket, indexes: [] } },
    { sort: undefined },
    { sort: [{ path: "a", isDescending: true }] },
    { collation: makeCollation(documentOf({ locale: "en" })) },
  ])
    assert.equal(preparedSourcesOf(filter, { ...inputs, ...change }), undefined);
});

test("the sources of an $expr are prepared unless it uses a variable", async (t) => {
  const { bucket } = await openPlannerFixture(t, [{ a: 1 }], [{ a: 1 }]);
  const inputs = { bucket, sort: undefined, collation: undefined };
  const isPrepared = (operand: unknown): boolean => {
    const filter = parseFilter(
      documentOf({ $or: [...branches, { $expr: { $eq: ["$a", operand] } }] }),
    );
    finishSteps(prepareSources(filter, inputs));
    return preparedSourcesOf(filter, inputs) !== undefined;
  };
  assert.deepEqual([1, { $toLong: "$$NOW" }, "$$given"].map(isPrepared), [true, false, false]);
});

const values = Array.from({ length: 3_000 }, (_, n) => (n * 7_919) % 3_001);
const nestedLists = {
  $nin: { a: { $nin: values } },
  "$in or null": { $or: [{ a: { $in: values } }, { a: null }] },
  "$nin or a range": { $or: [{ a: { $nin: values } }, { a: { $lt: 5 } }] },
};

for (const [name, fields] of Object.entries(nestedLists)) {
  test(`prepareKeyRanges() leaves no work for a nested list: ${name}`, () => {
    const field = { isScalar: true };
    const node = parseFilter(documentOf(fields));
    finishSteps(prepareKeyRanges(node, field, true));
    const { done } = cpuWorkMeter;
    const descending = () => toDescendingRanges(keyRangesOf(node, field) ?? assert.fail());
    assert.ok(descending() === descending());
    assert.equal(cpuWorkMeter.done, done);
    const unprepared = keyRangesOf(parseFilter(documentOf(fields)), field) ?? assert.fail();
    assert.deepEqual(descending(), toDescendingRanges(unprepared));
  });
}
