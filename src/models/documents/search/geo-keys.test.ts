import assert from "node:assert/strict";
import { test } from "node:test";
import { documentsDatabase, hasMongoCode } from "../../../../test/support/documents-database.ts";
import { documentOf } from "../../../../test/support/documents-fixture.ts";
import { islandRings, polygon } from "../../../../test/support/large-shapes.ts";
import { cpuWorkMeter } from "../../../base/work-meter.ts";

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
