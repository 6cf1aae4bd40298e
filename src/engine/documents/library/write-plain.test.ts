import assert from "node:assert/strict";
import { test } from "node:test";
import { Binary, BsonDate, BsonRegex } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import { encodeDocument } from "../../../bson/write.ts";
import { Decimal128, ObjectId } from "./values.ts";
import { encodeArgumentsAsBson } from "./write-plain.ts";

const id = new ObjectId("0123456789abcdef01234567");
const bytes = Buffer.from([1, 2]);

function mapOf(...fields: readonly (readonly [string, BsonValue])[]): BsonDocument {
  return new Map(fields);
}

class Order {
  readonly total = 5;
  get half(): number {
    return this.total / 2;
  }
}

test("encodeArgumentsAsBson() chooses a BSON type for each value", () => {
  const cases: readonly (readonly [value: unknown, expected: BsonValue])[] = [
    [5, 5],
    [-0, -0],
    [2 ** 31, 2 ** 31],
    [5n, 5n],
    ["ä", "ä"],
    [null, null],
    [new Date(5), new BsonDate(5)],
    [bytes, new Binary(0, bytes)],
    [new Uint8Array([0, 1, 2]).subarray(1), new Binary(0, bytes)],
    [/^a/gi, new BsonRegex("^a", "i")],
    [id, id],
    [new Decimal128("12.50"), new Decimal128("12.50")],
    [
      [1, undefined, [2]],
      [1, null, [2]],
    ],
    [{ b: "1", a: undefined, c: { d: 2 } }, mapOf(["b", "1"], ["c", mapOf(["d", 2])])],
    [Object.create(null), new Map()],
    [JSON.parse('{"__proto__":{"a":1}}'), mapOf(["__proto__", mapOf(["a", 1])])],
    [
      new Map([
        ["b", [{ c: 1 }]],
        ["1", []],
      ]),
      mapOf(["b", [mapOf(["c", 1])]], ["1", []]),
    ],
    [new Order(), mapOf(["total", 5])],
  ];
  for (const [value, expected] of cases) {
    const wanted = encodeDocument(mapOf(["value", expected]));
    assert.deepEqual(encodeArgumentsAsBson("f()", { value }), wanted, String(expected));
  }
});

test("encodeArgumentsAsBson() omits undefined fields, and rejects them in conditions", () => {
  const fields = { a: undefined };
  const left = { document: fields, update: { $set: fields }, options: undefined };
  const wanted = mapOf(["document", mapOf()], ["update", mapOf(["$set", mapOf()])]);
  assert.deepEqual(encodeArgumentsAsBson("f()", left), encodeDocument(wanted));
  const cases: readonly (readonly [args: object, place: string])[] = [
    [{ filter: fields }, "filter.a"],
    [{ filter: { $or: [{ b: 1 }, fields] } }, "filter.$or[1].a"],
    [{ filter: { a: { $in: [undefined] } } }, "filter.a.$in[0]"],
    [{ pipeline: [{ $match: fields }] }, "pipeline[0].$match.a"],
    [{ update: { $pull: { items: fields } } }, "update.$pull.items.a"],
    [{ options: { arrayFilters: [fields] } }, "options.arrayFilters[0].a"],
  ];
  for (const [args, place] of cases) {
    const isRight = ({ message }: Error): boolean => {
      return message.startsWith(`Invalid f() ${place} undefined: expected a value`);
    };
    assert.throws(() => encodeArgumentsAsBson("f()", args), isRight, place);
  }
  // The failed calls have left no state in the shared writer.
  assert.deepEqual(encodeArgumentsAsBson("f()", { a: 1 }), encodeDocument(mapOf(["a", 1])));
});

test("encodeArgumentsAsBson() is reentrant from the getters of a document", () => {
  const document = {
    a: 1,
    get b(): number {
      return encodeArgumentsAsBson("g()", { c: "x".repeat(1_000) }).length;
    },
  };
  const length = encodeArgumentsAsBson("g()", { c: "x".repeat(1_000) }).length;
  const wanted = encodeDocument(mapOf(["a", 1], ["b", length]));
  assert.deepEqual(encodeArgumentsAsBson("f()", document), wanted);
});

test("encodeArgumentsAsBson() rejects values that are nested too deeply", () => {
  let deep: object = {};
  for (let level = 0; level < 250; level++) deep = { deep };
  assert.throws(() => encodeArgumentsAsBson("f()", { deep }), /expected at most 200 levels$/);
});
