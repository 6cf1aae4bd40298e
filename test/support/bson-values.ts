/** Generators of random values of every BSON type. Many of the values are nearly equal. */
import * as fc from "fast-check";
import { codePoints } from "./code-points.ts";
import { packDecimal128 } from "../../src/bson/decimal.ts";
import {
  Binary,
  BsonDate,
  BsonRegex,
  BsonSymbol,
  Code,
  DbPointer,
  toBsonDouble,
  maxKey,
  minKey,
  ObjectId,
  Timestamp,
  undefinedValue,
} from "../../src/bson/types.ts";
import type { BsonDocument, BsonValue } from "../../src/bson/types.ts";

const texts = fc.oneof(
  fc.constantFrom("", "a", "b", "ab", "a\0", "a\0b", "B", "é", "\u{1f600}", "\uffee", "10", "2"),
  fc.string({ unit: codePoints, maxLength: 5 }),
);
/** Generates field names, which cannot contain a zero byte. */
export const fieldNames: fc.Arbitrary<string> = texts.map((text) => text.replaceAll("\0", "0"));

const decimals = fc
  .tuple(fc.boolean(), fc.bigInt(0n, 10n ** 34n - 1n), fc.integer({ min: -6176, max: 6111 }))
  .map(([isNegative, coefficient, exponent]) => {
    return packDecimal128({ kind: "finite", isNegative, coefficient, exponent });
  });
const smallDecimals = fc
  .tuple(fc.boolean(), fc.bigInt(0n, 1_000n), fc.integer({ min: -3, max: 17 }))
  .map(([isNegative, coefficient, exponent]) => {
    return packDecimal128({ kind: "finite", isNegative, coefficient, exponent });
  });
const specialDecimals = fc.constantFrom(
  packDecimal128({ kind: "nan" }),
  packDecimal128({ kind: "infinity", isNegative: false }),
  packDecimal128({ kind: "infinity", isNegative: true }),
);

const numbers = fc.oneof(
  fc.integer({ min: -3, max: 3 }),
  fc.integer(),
  fc.integer({ min: -3, max: 3 }).map(toBsonDouble),
  fc.double().map(toBsonDouble),
  fc.constantFrom(0.1, 0.5, -0.1, 2 ** 53, -(2 ** 53), 1e300, -0, Number.NaN).map(toBsonDouble),
  fc.bigInt(-3n, 3n),
  fc.bigInt(2n ** 53n - 3n, 2n ** 53n + 3n),
  fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n),
  decimals,
  smallDecimals,
  specialDecimals,
);

const hex = "0123456789abcdef".split("");
const objectIds = fc
  .array(fc.constantFrom(...hex), { minLength: 24, maxLength: 24 })
  .map((digits) => new ObjectId(digits.join("")));
const smallUnsigned = fc.oneof(fc.integer({ min: 0, max: 2 }), fc.constant(0xffffffff));

const scalars: fc.Arbitrary<BsonValue> = fc.oneof(
  { arbitrary: numbers, weight: 6 },
  { arbitrary: texts, weight: 3 },
  fc.constantFrom<BsonValue>(null, true, false, minKey, maxKey, undefinedValue),
  objectIds,
  fc.integer({ min: -8.64e15, max: 8.64e15 }).map((ms) => new BsonDate(ms)),
  fc.tuple(smallUnsigned, smallUnsigned).map(([t, i]) => new Timestamp(t, i)),
  fc
    .tuple(fc.constantFrom(0, 2, 4, 128), fc.uint8Array({ maxLength: 3 }))
    .map(([subtype, bytes]) => new Binary(subtype, Buffer.from(bytes))),
  fieldNames.map((pattern) => new BsonRegex(pattern, "i")),
  texts.map((text) => new BsonSymbol(text)),
  texts.map((text) => new Code(text)),
  fc.tuple(texts, objectIds).map(([name, id]) => new DbPointer(name, id)),
);

function nested(depth: number): fc.Arbitrary<BsonValue> {
  if (depth === 0) return scalars;
  const inner = nested(depth - 1);
  return fc.oneof(
    { arbitrary: scalars, weight: 3 },
    fc.array(inner, { maxLength: 3 }),
    documentsOf(inner),
    fc.tuple(texts, documentsOf(inner)).map(([code, scope]) => new Code(code, scope)),
  );
}

function documentsOf(inner: fc.Arbitrary<BsonValue>): fc.Arbitrary<BsonDocument> {
  return fc.array(fc.tuple(fieldNames, inner), { maxLength: 3 }).map((fields) => new Map(fields));
}

/** Generates values of all types, nested up to `depth` levels. */
export function bsonValues(depth = 2): fc.Arbitrary<BsonValue> {
  return nested(depth);
}

/** Generates documents with values of all types, nested up to `depth` levels. */
export function bsonDocuments(depth = 2): fc.Arbitrary<BsonDocument> {
  return documentsOf(nested(depth - 1));
}
