/**
 * Writes and checks text and geo indexes from a version that stored no entries for them. Today
 * these indexes would reject some of the documents. The data must never change; see contents.ts.
 */
import assert from "node:assert/strict";
import type { Engine } from "../../src/engine/engine.ts";
import { drainCursor, documentOf, encodeObject } from "../support/documents-fixture.ts";

const bucket = "shops";
const SHOPS = 600;

const point = (x: number, y: number) => ({ type: "Point", coordinates: [x, y] });
const bowTie = [
  [50, 50],
  [52, 52],
  [52, 50],
  [50, 52],
  [50, 50],
];

export async function writeSearches(engine: Engine): Promise<void> {
  const session = engine.openSession();
  const shops = Array.from({ length: SHOPS }, (_, _id) => {
    return { _id, name: `bakery number${_id}`, at: point(_id / 100, 1), flat: [_id / 100, 1] };
  });
  const odd = [
    { _id: "crossed", name: "bow tie", at: { type: "Polygon", coordinates: [bowTie] } },
    { _id: "nowhere", name: "lost", at: "somewhere", flat: [500, 1] },
    { _id: "german", name: "Häuser", language: "german" },
  ];
  await engine.documents.insert(session.context, {
    bucket,
    documents: [...shops, ...odd].map(encodeObject),
  });
  await engine.documents.createIndexes(session.context, bucket, [
    { key: documentOf({ name: "text" }) },
    { key: documentOf({ at: "2dsphere" }) },
    { key: documentOf({ flat: "2d" }), isUnique: true },
  ]);
}

/** Checks the search results, which must be correct both during and after the index builds. */
export async function checkSearches(engine: Engine): Promise<void> {
  const { documents } = engine;
  const session = engine.openSession();
  const ids = async (filter: Record<string, unknown>, limit?: number): Promise<unknown[]> => {
    const request = { bucket, filter: documentOf(filter), limit };
    const found = await drainCursor(await documents.find(session.context, request));
    return found.map((each) => (each as { readonly _id: unknown })._id);
  };
  assert.deepEqual(await ids({ $text: { $search: "number599" } }), [599]);
  assert.deepEqual(await ids({ $text: { $search: "Haus", $language: "de" } }), ["german"]);
  const $near = { $geometry: point(5.001, 1) };
  assert.deepEqual(await ids({ at: { $near } }, 3), [500, 501, 499]);
  assert.deepEqual(await ids({ flat: { $near: [499, 1] } }, 2), ["nowhere", 599]);
  const $geoWithin = {
    $box: [
      [400, 0],
      [600, 2],
    ],
  };
  assert.deepEqual(await ids({ flat: { $geoWithin } }), ["nowhere"]);
  assert.deepEqual(await ids({ at: { $geoIntersects: { $geometry: point(50.1, 51) } } }), [
    "crossed",
  ]);
  const update = documentOf({ $inc: { visits: 1 } });
  const request = { bucket, filter: documentOf({}), update, isMulti: true };
  const { modified } = await documents.update(session.context, request);
  assert.equal(modified, SHOPS + 3);
}
