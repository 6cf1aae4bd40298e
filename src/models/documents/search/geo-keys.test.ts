import assert from "node:assert/strict";
import { test } from "node:test";
import { documentsDatabase, hasMongoCode } from "../../../../test/support/documents-database.ts";
import { documentOf, encodeObject } from "../../../../test/support/documents-fixture.ts";
import {
  coastlineRing,
  islandRings,
  multiPolygon,
  polygon,
  starRing,
} from "../../../../test/support/large-shapes.ts";
import { cpuWorkMeter } from "../../../base/work-meter.ts";
import { UNYIELDING_WORK_UNITS_MAX } from "../../../mql/pauses.ts";
import { CompiledIndexRules } from "../bucket-rules.ts";
import type { Index } from "../bucket.ts";

const square = (size: number) => {
  return {
    type: "Polygon",
    coordinates: [
      [
        [0, 0],
        [size, 0],
        [size, size],
        [0, size],
        [0, 0],
      ],
    ],
  };
};

test("a point finds the larger shapes around it, in each geo field of an index", async () => {
  const { engine, documents, session, insert, find } = await documentsDatabase();
  const key = documentOf({ from: "2dsphere", to: "2dsphere" });
  await documents.createIndexes(session.context, "b", [{ key }]);
  await insert({ _id: 1, from: square(40), to: [9, 9] }, { _id: 2, to: square(1e-6) });
  const at = (x: number) => {
    return { $geoIntersects: { $geometry: { type: "Point", coordinates: [x, x] } } };
  };
  const counts = [{ from: at(9) }, { to: at(9) }, { to: at(5e-7) }, { to: at(8) }];
  const found = await Promise.all(counts.map((filter) => find(filter)));
  assert.deepEqual(
    found.map(({ length }) => length),
    [1, 1, 1, 0],
  );
  await engine.close();
});

test("creating a geo index fails if a document has an invalid geometry", async () => {
  const { engine, documents, session, insert } = await documentsDatabase();
  await insert({ at: "nowhere" });
  const index = { key: documentOf({ at: "2dsphere" }) };
  await assert.rejects(
    async () => documents.createIndexes(session.context, "b", [index]),
    hasMongoCode(16755),
  );
  assert.deepEqual(documents.listIndexes(session.context, "b"), []);
  await engine.close();
});

test("a document with many shapes is indexed with little work, and found", async () => {
  const { engine, documents, session, insert, find } = await documentsDatabase();
  await documents.createIndexes(session.context, "b", [{ key: documentOf({ at: "2dsphere" }) }]);
  const rings = islandRings(500);
  const before = cpuWorkMeter.done;
  await insert({ at: rings.map((ring) => polygon(ring)) });
  assert.ok(cpuWorkMeter.done - before < 2_000_000, `${cpuWorkMeter.done - before} units`);
  const $geometry = { type: "Point", coordinates: rings.at(-1)?.[0] };
  assert.equal((await find({ at: { $geoIntersects: { $geometry } } })).length, 1);
  await engine.close();
});

function rulesOf(key: Record<string, string>): CompiledIndexRules {
  return new CompiledIndexRules({ key: documentOf(key), fields: [] } as unknown as Index);
}

function prepareInShortSteps(rules: CompiledIndexRules, document: Buffer): void {
  const steps = rules.prepare(undefined, document);
  for (let isDone = false; !isDone;) {
    // The work of others during a pause must not count against the limit of the validation.
    const before = (cpuWorkMeter.done += 1_000_000);
    isDone = steps.next().done === true;
    assert.ok(cpuWorkMeter.done - before < 2 * UNYIELDING_WORK_UNITS_MAX);
  }
}

test("large shapes are validated and indexed in short steps, before their write", () => {
  const ring = coastlineRing(30_000);
  const cases = [
    [{ at: "2dsphere" }, polygon(ring)],
    [{ at: "2dsphere" }, multiPolygon(islandRings(2_000))],
    [{ at: "2dsphere" }, polygon(coastlineRing(100), ...islandRings(2_000))],
    [{ "at.place": "2dsphere" }, ring.map((place) => ({ place }))],
    [{ at: "2d" }, ring],
  ] as const;
  for (const [key, at] of cases) {
    const [rules, document] = [rulesOf(key), encodeObject({ at })];
    prepareInShortSteps(rules, document);
    const before = cpuWorkMeter.done;
    rules.search?.check(document);
    const { keys } = rules.keysOf(document);
    assert.ok(cpuWorkMeter.done - before < 100);
    assert.deepEqual(keys, rulesOf(key).keysOf(document).keys);
  }
});

test("a shape that was found invalid in steps is rejected by its write", () => {
  const cases = [
    [coastlineRing(20_000).with(19_000, [0, 40]), /edges cross/],
    [starRing(20_000), /more than \d+ steps to validate/],
  ] as const;
  for (const [ring, message] of cases) {
    const [rules, document] = [rulesOf({ at: "2dsphere" }), encodeObject({ at: polygon(ring) })];
    prepareInShortSteps(rules, document);
    assert.throws(() => rules.search?.check(document), message);
  }
});
