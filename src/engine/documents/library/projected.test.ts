/** The compiler checks the projected types, and the tests check that the values match them. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { openLibrary } from "../../../../test/support/library-database.ts";
import type { BucketApi, FindOptions } from "./bucket-api.ts";
import type { Projection, Stored } from "./document-types.ts";
import type { Projected } from "./projected.ts";

interface Shop {
  _id: number;
  name: string;
  place: number[];
  items: { sku: string; price: number }[];
}

type Same<A, B> = [A, keyof A] extends [B, keyof B] ? ([B] extends [A] ? unknown : never) : never;

/** Compiles only if the actual and the expected document have exactly the same type. */
function same<A, B>(found: A | undefined, wanted: B & Same<A, B>): void {
  assert.deepEqual(found, wanted);
}

const shop: Shop = { _id: 1, name: "Blue bikes", place: [10, 59], items: [{ sku: "a", price: 2 }] };

test("Projected has the fields of a projection, and accepts its result", async (t) => {
  const db = await openLibrary(t);
  const shops = db.bucket<Shop>("shops");
  await shops.insert(shop);
  const { _id, name, place, items } = shop;
  const find = <const P extends Projection<Shop>>(
    projection: P,
  ): Promise<Projected<Shop, P> | undefined> => shops.findOne({}, { projection });
  same(await find({ name: 1 }), { _id, name });
  same(await find({ _id: true }), { _id });
  same(await find({ _id: 0 }), { name, place, items });
  same(await find({ _id: 0, "items.sku": 1 }), { items: [{ sku: "a" }] });
  same(await find({ place: 0, "items.sku": 0 }), { _id, name, items: [{ price: 2 }] });
  same(await find({ count: { $size: "$items" } }), { _id, count: 1 as unknown });
  same(await find({ items: { $slice: 1 } }), shop);
  const deleted: Pick<Shop, "name"> | undefined = await db.transact((tx) => {
    return tx.bucket<Shop>("shops").findOneAndDelete({}, { projection: { name: 1, _id: 0 } });
  });
  same(deleted, { name });
});

test("the result of a projection can still be used as a whole document", async (t) => {
  const shops = (await openLibrary(t)).bucket<Shop>("shops");
  await shops.insert(shop);
  let found = await shops.findOne({}, { projection: { name: 1 } });
  assert.equal(found?.place?.length, undefined);
  found = await shops.findOne({});
  assert.deepEqual(found, shop);
  const nested = await shops.find({}, { projection: { "items.sku": 1 } }).toArray();
  const prices = (nested satisfies Shop[]).flatMap(({ items }) => items.map(({ price }) => price));
  assert.deepEqual(prices, [undefined]);
  const first = <T extends object>(from: BucketApi<T>): Promise<Stored<T> | undefined> => {
    return from.findOne(undefined, { projection: { _id: 1 } });
  };
  assert.deepEqual(await first(shops), { _id: 1 });
});

test("a projection that is not known exactly gives the whole type", async (t) => {
  const shops = (await openLibrary(t)).bucket<Shop>("shops");
  await shops.insert(shop);
  const widened = { other: 0 };
  const declared: Projection<Shop> = {};
  same(await shops.findOne({}, { projection: widened }), shop);
  same(await shops.findOne({}, { projection: declared }), shop);
  const all = <T extends object>(from: BucketApi<T>, options: FindOptions<T>) => {
    return from.find(undefined, options).toArray() satisfies Promise<Stored<T>[]>;
  };
  same((await all(shops, { projection: declared }))[0], shop);
});

test("text and geospatial indexes and operators need no casts", async (t) => {
  const shops = (await openLibrary(t)).bucket<Shop>("shops");
  await shops.insert(shop);
  await shops.createIndex({ name: "text" }, { weights: { name: 5 }, default_language: "english" });
  await shops.createIndex({ place: "2dsphere" });
  assert.deepEqual((await shops.listIndexes())[0]?.weights, { name: 5 });
  const score = { $meta: "textScore" };
  const options = { projection: { name: 1, score }, sort: { score } } as const;
  const best = await shops.findOne({ $text: { $search: "bike" } }, options);
  assert.ok(best !== undefined && best.score > 1);
  const $geometry = { type: "Point", coordinates: [10, 59] };
  same(await shops.findOne({ place: { $near: { $geometry, $maxDistance: 10 } } }), shop);
  assert.equal(await shops.count({ place: { $geoWithin: { $centerSphere: [[0, 0], 0.1] } } }), 0);
});
