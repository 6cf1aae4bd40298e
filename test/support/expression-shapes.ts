/** Generates random aggregation expressions. Most are well typed, so that they get evaluated. */
import * as fc from "fast-check";
import { BsonDate } from "../../src/bson/types.ts";
import type { BsonValue } from "../../src/bson/types.ts";
import { bsonValues } from "./bson-values.ts";

/**
 * The operator signatures. Each line starts with the result kind, followed by operators with their
 * argument kinds. "name:kind" is a named parameter, and "…" means any number of arguments.
 */
const shapes = `
number $abs number | $ceil number | $floor number | $exp number | $ln number | $log10 number
number $sqrt number | $sin number | $cos number | $tan number | $asin number | $acos number
number $atan number | $sinh number | $cosh number | $tanh number | $asinh number | $acosh number
number $atanh number | $degreesToRadians number | $radiansToDegrees number | $atan2 number number
number $add number … | $multiply number … | $subtract number number | $divide number number
number $mod number number | $pow number number | $log number number | $round number small
number $trunc number small | $bitAnd small … | $bitOr small … | $bitXor small … | $bitNot small
number $sum array | $avg array | $stdDevPop array | $stdDevSamp array | $cmp any any
number $size array | $indexOfArray array any small | $strLenCP text | $strLenBytes text
number $indexOfCP text text small | $indexOfBytes text text | $strcasecmp text text
number $year date | $month date | $dayOfMonth date | $dayOfWeek date | $dayOfYear date | $week date
number $hour date | $minute date | $second date | $millisecond date | $isoWeek date
number $isoWeekYear date | $isoDayOfWeek date | $toInt any | $toLong any | $toDouble any
number $toDecimal any | $binarySize text | $bsonSize object | $subtract date date
number $dateDiff startDate:date endDate:date unit:unit timezone:zone
number $median input:array method:method | $tsSecond any | $tsIncrement any
text $concat text … | $toLower text | $toUpper text | $toString any | $type any
text $substrCP text small small | $substrBytes text small small | $substr text small small
text $trim input:text chars:text | $ltrim input:text | $rtrim input:text chars:text
text $replaceOne input:text find:text replacement:text
text $replaceAll input:text find:text replacement:text | $dateToString date:date timezone:zone
text $dateToString date:date format:format
date $add date number | $subtract date number | $toDate any | $dateFromString dateString:text
date $dateAdd startDate:date unit:unit amount:small timezone:zone
date $dateSubtract startDate:date unit:unit amount:small
date $dateTrunc date:date unit:unit binSize:small timezone:zone
date $dateFromParts year:small month:small day:small hour:small timezone:zone
truth $and any … | $or any … | $not any | $eq any any | $ne any any | $lt any any | $gt any any
truth $lte any any | $gte any any | $in any array | $isArray any | $isNumber any
truth $setEquals array array | $setIsSubset array array | $allElementsTrue array
truth $anyElementTrue array | $regexMatch input:text regex:text | $toBool any
array $concatArrays array … | $reverseArray array | $slice array small | $split text text
array $range small small | $map input:array in:any | $filter input:array cond:any
array $setUnion array array | $setIntersection array array | $setDifference array array
array $objectToArray object | $sortArray input:array sortBy:order | $zip inputs:arrays
array $firstN n:small input:array | $lastN n:small input:array | $minN n:small input:array
array $maxN n:small input:array | $regexFindAll input:text regex:text
array $percentile input:array p:shares method:method
object $mergeObjects object … | $arrayToObject array | $setField field:name input:object value:any
object $unsetField field:name input:object | $dateToParts date:date
object $regexFind input:text regex:text
any $cond any any any | $ifNull any any | $arrayElemAt array small | $first array | $last array
any $reduce input:array initialValue:any in:any | $getField field:name input:object | $min array
any $max array | $convert input:any to:type onError:any | $let vars:variables in:any | $literal any
any $switch branches:branches default:any
`;

const units = "year quarter month week day hour minute second millisecond".split(" ");

/** Literals and references of each kind. The field paths refer to `expressionDocuments`. */
const leaves: Readonly<Record<string, fc.Arbitrary<BsonValue>>> = {
  number: fc.constantFrom<BsonValue>("$number", "$$this", 0, 1, -7, 2.5, 0.1, 10n, 1e300),
  small: fc.constantFrom<BsonValue>(0, 1, 2, -1, 3, "$number"),
  text: fc.constantFrom("$text", "a", "", "B é", "\u{1f600}x", "2024-02-29T12:00:00Z", "$$value"),
  date: fc.constantFrom<BsonValue>("$date", "$$NOW", new BsonDate(1_709_210_096_789)),
  array: fc.constantFrom<BsonValue>("$array", "$array.a", [], [3, 1, "x", null, 2], "$$value"),
  object: fc.constantFrom<BsonValue>("$object", "$$ROOT", new Map([["a", 1]]), "$$this"),
  any: fc.constantFrom<BsonValue>("$nope", "$any", "$$this", "$$value", null, true, 5, "x"),
  truth: fc.constantFrom<BsonValue>(true, false, "$any"),
  unit: fc.constantFrom(...units),
  zone: fc.constantFrom("UTC", "Europe/Berlin", "+05:30", "America/New_York"),
  format: fc.constantFrom("%Y-%m-%d %H:%M:%S.%L %z %Z", "%G-%V-%u %j %w %U %b %B %%"),
  method: fc.constantFrom("approximate", "continuous"),
  order: fc.constantFrom<BsonValue>(1, -1, new Map([["a", 1]])),
  shares: fc.constant([0, 0.5, 0.9]),
  name: fc.constantFrom("a", "x.y"),
  type: fc.constantFrom("int", "long", "double", "decimal", "string", "bool", "date", "objectId"),
};

interface Shape {
  readonly name: string;
  readonly kinds: readonly string[];
}

const shapesByKind = new Map<string, Shape[]>();
for (const line of shapes.trim().split("\n")) {
  const space = line.indexOf(" ");
  for (const part of line.slice(space).split("|")) {
    const [name = "", ...kinds] = part.trim().split(" ");
    const kind = line.slice(0, space);
    shapesByKind.set(kind, [...(shapesByKind.get(kind) ?? []), { name, kinds }]);
  }
}

const DEPTH_MAX = 4;
const known = new Map<string, fc.Arbitrary<BsonValue>>();

/** Generates expressions that usually evaluate to the given kind. */
export function randomExpressions(kind = "any", depth = 0): fc.Arbitrary<BsonValue> {
  const key = `${kind} ${depth}`;
  const made = known.get(key) ?? makeExpressions(kind, depth);
  known.set(key, made);
  return made;
}

function makeExpressions(kind: string, depth: number): fc.Arbitrary<BsonValue> {
  const inner = (other: string) => randomExpressions(other, depth + 1);
  if (kind === "arrays") return fc.array(inner("array"), { minLength: 1, maxLength: 3 });
  if (kind === "variables") return inner("any").map((value) => new Map([["value", value]]));
  if (kind === "branches") {
    return fc.tuple(inner("truth"), inner("any")).map(([test, then]) => {
      return [
        new Map([
          ["case", test],
          ["then", then],
        ]),
      ];
    });
  }
  const leaf = leaves[kind] ?? bsonValues();
  const own = kind === "any" ? [...shapesByKind.values()].flat() : (shapesByKind.get(kind) ?? []);
  if (depth === DEPTH_MAX || own.length === 0) return leaf;
  const calls = fc.constantFrom(...own).chain((shape) => callsOf(shape, inner));
  return fc.oneof(
    { arbitrary: leaf, weight: 6 },
    { arbitrary: bsonValues(), weight: 1 },
    { arbitrary: calls, weight: depth === 0 ? 100 : 8 },
  );
}

function callsOf(
  { name, kinds }: Shape,
  inner: (kind: string) => fc.Arbitrary<BsonValue>,
): fc.Arbitrary<BsonValue> {
  if (kinds[0]?.includes(":") === true) {
    const parts = kinds.map((each) => each.split(":") as [string, string]);
    return fc.tuple(...parts.map(([, kind]) => inner(kind))).map((values) => {
      return new Map([[name, new Map(parts.map(([part], at) => [part, values[at] ?? null]))]]);
    });
  }
  const isOpen = kinds.at(-1) === "…";
  const fixed = isOpen ? kinds.slice(0, -1) : kinds;
  const values = isOpen
    ? fc.array(inner(fixed[0] as string), { maxLength: 4 })
    : fc.tuple(...fixed.map(inner));
  return values.map((operands) => new Map([[name, operands]]));
}

/** Generates documents with one field of each kind. */
export const expressionDocuments: fc.Arbitrary<ReadonlyMap<string, BsonValue>> = fc
  .record({
    number: fc.oneof(fc.integer({ min: -5, max: 50 }), fc.double({ noInteger: true })),
    text: fc.string({ unit: "grapheme", maxLength: 8 }),
    date: fc.integer({ min: -1e13, max: 1e13 }).map((ms) => new BsonDate(ms)),
    array: fc.array(bsonValues(), { maxLength: 5 }),
    object: fc.dictionary(fc.constantFrom("a", "b", "c"), bsonValues()).map((fields) => {
      return new Map(Object.entries(fields));
    }),
    any: bsonValues(),
  })
  .map((fields) => new Map<string, BsonValue>(Object.entries(fields)));
