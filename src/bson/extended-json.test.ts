import assert from "node:assert/strict";
import { test } from "node:test";
import { parseDecimal } from "./decimal-text.ts";
import {
  parseExtendedDocument,
  parseExtendedJson,
  printExtendedJson,
  printExtendedValue,
} from "./extended-json.ts";
import {
  Binary,
  BsonDate,
  BsonRegex,
  BsonSymbol,
  Code,
  DbPointer,
  Double,
  maxKey,
  minKey,
  ObjectId,
  Timestamp,
  undefinedValue,
} from "./types.ts";
import type { BsonValue } from "./types.ts";
import { encodeDocument } from "./write.ts";

const hex = "6a13b1f0c2d4e5f6a7b8c9d0";
const id = new ObjectId(hex);
const uuid = Buffer.from("c8edabc3f7384ca3b68dab92a91478a3", "hex");
const decimal = parseDecimal("1.20") as BsonValue;

/** Each case has a value, its relaxed text, and its canonical text if that differs. */
const values: readonly (readonly [BsonValue, string, string?])[] = [
  [null, "null"],
  [true, "true"],
  ['é\n"\\', '"é\\n\\"\\\\"'],
  [5, "5", '{"$numberInt":"5"}'],
  [-(2 ** 31), "-2147483648", '{"$numberInt":"-2147483648"}'],
  [2n ** 31n, "2147483648", '{"$numberLong":"2147483648"}'],
  [-(2n ** 63n), "-9223372036854775808", '{"$numberLong":"-9223372036854775808"}'],
  [new Double(5), "5.0", '{"$numberDouble":"5.0"}'],
  [-0, "-0.0", '{"$numberDouble":"-0.0"}'],
  [0.1, "0.1", '{"$numberDouble":"0.1"}'],
  [2 ** 70, "1.1805916207174113e+21", '{"$numberDouble":"1.1805916207174113e+21"}'],
  [Number.NaN, '{"$numberDouble":"NaN"}'],
  [Number.NEGATIVE_INFINITY, '{"$numberDouble":"-Infinity"}'],
  [decimal, '{"$numberDecimal":"1.20"}'],
  [id, `{"$oid":"${hex}"}`],
  [
    new BsonDate(1_706_702_400_000),
    '{"$date":"2024-01-31T12:00:00Z"}',
    '{"$date":{"$numberLong":"1706702400000"}}',
  ],
  [
    new BsonDate(1_706_702_400_050),
    '{"$date":"2024-01-31T12:00:00.050Z"}',
    '{"$date":{"$numberLong":"1706702400050"}}',
  ],
  [new BsonDate(-1), '{"$date":{"$numberLong":"-1"}}'],
  [new BsonDate(253_402_300_800_000), '{"$date":{"$numberLong":"253402300800000"}}'],
  [new Binary(4, uuid), `{"$binary":{"base64":"${uuid.toString("base64")}","subType":"04"}}`],
  [new Timestamp(2 ** 32 - 1, 1), '{"$timestamp":{"t":4294967295,"i":1}}'],
  [new BsonRegex("^a", "im"), '{"$regularExpression":{"pattern":"^a","options":"im"}}'],
  [new Code("f()"), '{"$code":"f()"}'],
  [new Code("f()", new Map([["a", 1]])), '{"$code":"f()","$scope":{"a":1}}'],
  [new BsonSymbol("s"), '{"$symbol":"s"}'],
  [new DbPointer("c", id), `{"$dbPointer":{"$ref":"c","$id":{"$oid":"${hex}"}}}`],
  [minKey, '{"$minKey":1}'],
  [maxKey, '{"$maxKey":1}'],
  [undefinedValue, '{"$undefined":true}'],
  [[], "[]"],
  [new Map(), "{}"],
];

test("every BSON type has the expected Extended JSON form", () => {
  for (const [value, relaxed, canonical = relaxed] of values) {
    assert.equal(printExtendedValue(value), relaxed);
    assert.deepEqual(parseExtendedJson(relaxed), value, relaxed);
    if (value instanceof Code && value.scope !== undefined) continue;
    assert.equal(printExtendedValue(value, { isCanonical: true }), canonical);
    assert.deepEqual(parseExtendedJson(canonical), value, canonical);
  }
});

test("parseExtendedJson() leaves $regex as an operator in a query, except in arrays", () => {
  const operator = '{"$regex":"^a","$options":"i"}';
  const filter = parseExtendedDocument(`{"a":${operator},"b":[${operator}]}`, { isQuery: true });
  assert.deepEqual(
    filter.get("a"),
    new Map([
      ["$regex", "^a"],
      ["$options", "i"],
    ]),
  );
  assert.deepEqual(filter.get("b"), [new BsonRegex("^a", "i")]);
});

test("printExtendedJson() optionally writes spaces and a bare _id", () => {
  const inner = new Map<string, BsonValue>([["_id", id]]);
  const document = new Map<string, BsonValue>([
    ["_id", id],
    ["one", "two"],
    ["x", [1, inner]],
  ]);
  assert.equal(
    printExtendedJson(encodeDocument(document), { isSpaced: true, hasBareId: true }),
    `{"_id": "${hex}", "one": "two", "x": [1, {"_id": {"$oid": "${hex}"}}]}`,
  );
  assert.equal(printExtendedJson(inner), `{"_id":{"$oid":"${hex}"}}`);
});

test("parseExtendedDocument() requires an object", () => {
  assert.throws(() => parseExtendedDocument("[]", { what: "Filter" }), {
    code: "INVALID_ARGUMENT",
    message: 'Filter must be an object, such as {"name": "Ann"}: it is another value',
  });
});
