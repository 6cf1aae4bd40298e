import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { printExtendedValue } from "../../bson/extended-json.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import { encodeDocument } from "../../bson/write.ts";
import {
  runStagesSeparately,
  runPipeline,
  pipelineSourcesOf,
  testContext,
} from "../../../test/support/pipeline-cases.ts";

const names = fc.constantFrom("a", "b", "c", "d");
const paths = fc.oneof(names, names, fc.constantFrom("a.b", "b.c", "c.0", "d.a"));
const numbers = fc.integer({ min: 0, max: 3 });

const values: fc.Arbitrary<BsonValue> = fc.oneof(
  { weight: 3, arbitrary: numbers },
  fc.constantFrom<BsonValue>(null, "x", "y", 2.5, 1n, true),
  fc.array(fc.oneof(numbers, fc.dictionary(names, numbers).map(mapOf)), { maxLength: 3 }),
  fc.dictionary(names, numbers).map(mapOf),
);

const documents = fc
  .array(fc.dictionary(names, values), { maxLength: 12 })
  .map((all) => all.map((each, at) => mapOf({ _id: at, ...each })));

function mapOf(fields: Readonly<Record<string, BsonValue>>): BsonDocument {
  return new Map(Object.entries(fields));
}

function stage(name: string, argument: BsonValue): BsonDocument {
  return new Map([[name, argument]]);
}

const conditions: fc.Arbitrary<BsonDocument> = fc.oneof(
  fc.tuple(paths, values).map(([path, value]) => mapOf({ [path]: value })),
  fc
    .tuple(paths, fc.constantFrom("$gt", "$lte", "$ne", "$eq"), numbers)
    .map(([path, operator, value]) => mapOf({ [path]: mapOf({ [operator]: value }) })),
  fc.tuple(paths, fc.boolean()).map(([path, is]) => mapOf({ [path]: mapOf({ $exists: is }) })),
  fc
    .tuple(names, numbers)
    .map(([name, value]) => mapOf({ $expr: mapOf({ $eq: [`$${name}`, value] }) })),
);

const filters: fc.Arbitrary<BsonDocument> = fc.oneof(
  { weight: 3, arbitrary: conditions },
  fc.array(conditions, { minLength: 1, maxLength: 3 }).map((all) => mapOf({ $and: all })),
  fc.array(conditions, { minLength: 1, maxLength: 3 }).map((all) => mapOf({ $or: all })),
  fc.tuple(names, names, numbers).map(([a, b, value]) => mapOf({ [a]: value, [b]: value })),
);

const sorts = fc.tuple(names, fc.constantFrom(1, -1)).map(([name, way]) => mapOf({ [name]: way }));

const stages: fc.Arbitrary<BsonDocument> = fc.oneof(
  { weight: 6, arbitrary: filters.map((filter) => stage("$match", filter)) },
  { weight: 2, arbitrary: sorts.map((sort) => stage("$sort", sort)) },
  fc.integer({ min: 1, max: 8 }).map((count) => stage("$limit", count)),
  fc.integer({ min: 0, max: 3 }).map((count) => stage("$skip", count)),
  fc.tuple(names, names).map(([a, b]) => stage("$project", mapOf({ [a]: 1, [b]: 1 }))),
  fc.tuple(names, names).map(([a, b]) => stage("$project", mapOf({ [a]: `$${b}` }))),
  fc.tuple(names, fc.boolean()).map(([a, id]) => stage("$project", mapOf({ [a]: 0, _id: id }))),
  paths.map((path) => stage("$unset", path)),
  fc.tuple(paths, names).map(([path, name]) => stage("$set", mapOf({ [path]: `$${name}` }))),
  fc.tuple(names, fc.boolean(), fc.option(names)).map(([name, keeps, index]) => {
    const options = { path: `$${name}`, preserveNullAndEmptyArrays: keeps };
    return stage(
      "$unwind",
      mapOf(index === null ? options : { ...options, includeArrayIndex: index }),
    );
  }),
  fc.tuple(names, names, names).map(([localField, foreignField, as]) => {
    return stage("$lookup", mapOf({ from: "other", localField, foreignField, as }));
  }),
  names.map((name) => {
    return stage(
      "$group",
      mapOf({ _id: `$${name}`, a: mapOf({ $sum: "$a" }), b: mapOf({ $push: "$b" }) }),
    );
  }),
);

const other = `[{"_id":1,"a":1,"b":[1,2]},{"_id":2,"a":null,"c":{"b":1}},{"_id":3,"b":3,
  "c":[{"b":2}]}]`;

test("a pipeline gives the same results as running its stages one at a time", () => {
  const run = { sources: pipelineSourcesOf({ other }), context: testContext };
  fc.assert(
    fc.property(documents, fc.array(stages, { minLength: 1, maxLength: 6 }), (given, pipeline) => {
      const whole = runPipeline(pipeline, given.map(encodeDocument), run);
      const apart = runStagesSeparately(pipeline, given, run);
      assert.equal(printed(whole), printed(apart));
    }),
    { numRuns: 2_000 },
  );
});

function printed(all: readonly BsonDocument[]): string {
  return all.map((each) => printExtendedValue(each, { isCanonical: true })).join("\n");
}
