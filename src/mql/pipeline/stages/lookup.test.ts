import { test } from "node:test";
import { checkPipelineCases } from "../../../../test/support/pipeline-cases.ts";

const collections = {
  other: `[{"_id":10,"k":5,"n":{"m":1}},{"_id":11,"k":[6,7]},{"_id":12,"k":7},{"_id":13},
    {"_id":14,"k":null,"n":[{"m":1},{"m":2}]}]`,
};

test("$lookup joins by fields", () => {
  checkPipelineCases(
    [
      [
        `[{"$lookup":{"from":"other","localField":"r","foreignField":"k","as":"j"}},
          {"$project":{"j":"$j._id"}}]`,
        `[{"_id":1,"r":5},{"_id":2,"r":[5,6]},{"_id":3,"r":7},{"_id":4},{"_id":5,"r":null},
          {"_id":6,"r":[]},{"_id":7,"r":8},{"_id":8,"r":[5,null]}]`,
        `[{"_id":1,"j":[10]},{"_id":2,"j":[10,11]},{"_id":3,"j":[11,12]},{"_id":4,"j":[13,14]},
          {"_id":5,"j":[13,14]},{"_id":6,"j":[13,14]},{"_id":7,"j":[]},{"_id":8,"j":[10,13,14]}]`,
      ],
      [
        `[{"$lookup":{"from":"other","localField":"a.b","foreignField":"n.m","as":"x.j"}},
          {"$project":{"j":"$x.j._id"}}]`,
        `[{"_id":1,"a":{"b":2}},{"_id":2,"a":[{"b":1},{"b":2}]},{"_id":3,"x":5,"a":{"b":1}}]`,
        `[{"_id":1,"j":[14]},{"_id":2,"j":[10,14]},{"_id":3,"j":[10,14]}]`,
      ],
      [
        `[{"$lookup":{"from":"none","localField":"a","foreignField":"b","as":"a"}}]`,
        `[{"_id":1,"a":2,"b":3}]`,
        `[{"_id":1,"a":[],"b":3}]`,
      ],
    ],
    { collections },
  );
});

test("$lookup runs a pipeline", () => {
  checkPipelineCases(
    [
      [
        `[{"$lookup":{"from":"other","let":{"m":"$m"},"as":"j",
          "pipeline":[{"$match":{"$expr":{"$eq":["$k","$$m"]}}},{"$project":{"k":1}}]}}]`,
        `[{"_id":1,"m":5},{"_id":2,"m":7},{"_id":3,"m":null}]`,
        `[{"_id":1,"m":5,"j":[{"_id":10,"k":5}]},{"_id":2,"m":7,"j":[{"_id":12,"k":7}]},
          {"_id":3,"m":null,"j":[{"_id":14,"k":null}]}]`,
      ],
      [
        `[{"$lookup":{"from":"other","as":"j","localField":"m","foreignField":"k",
          "let":{"i":"$_id"},"pipeline":[{"$project":{"_id":1,"i":"$$i"}},{"$limit":1}]}}]`,
        `[{"_id":1,"m":7},{"_id":2,"m":[5,7]}]`,
        `[{"_id":1,"m":7,"j":[{"_id":11,"i":1}]},{"_id":2,"m":[5,7],"j":[{"_id":10,"i":2}]}]`,
      ],
      [
        `[{"$lookup":{"from":"other","as":"j","pipeline":[{"$count":"n"}]}}]`,
        `[{"_id":1},{"_id":2}]`,
        `[{"_id":1,"j":[{"n":5}]},{"_id":2,"j":[{"n":5}]}]`,
      ],
      [
        `[{"$lookup":{"as":"j","localField":"m","foreignField":"k",
          "pipeline":[{"$documents":[{"k":1,"v":2},{"k":3,"v":4}]},{"$project":{"v":1}}]}}]`,
        `[{"_id":1,"m":3}]`,
        `[{"_id":1,"m":3,"j":[{"v":4}]}]`,
      ],
      [
        `[{"$lookup":{"from":"other","let":{"a":"$_id"},"as":"j","pipeline":[{"$limit":1},
          {"$lookup":{"from":"other","let":{"b":"$_id"},"as":"i","pipeline":[{"$limit":2},
            {"$project":{"_id":0,"c":["$$a","$$b","$_id"]}}]}},{"$project":{"i":1}}]}}]`,
        `[{"_id":1},{"_id":2}]`,
        `[{"_id":1,"j":[{"_id":10,"i":[{"c":[1,10,10]},{"c":[1,10,11]}]}]},
          {"_id":2,"j":[{"_id":10,"i":[{"c":[2,10,10]},{"c":[2,10,11]}]}]}]`,
      ],
    ],
    { collections },
  );
});

test("$lookup refuses wrong arguments", () => {
  const cases = [
    [`1`, "the $lookup stage specification must be an object, but found int"],
    [`{"from":"a","as":""}`, "must specify 'as' field for a $lookup"],
    [`{"from":5,"as":"b"}`, "$lookup 'from' field must be a string, but found int"],
    [`{"from":"a","as":"b","x":"c"}`, "unknown argument to $lookup: x"],
    [`{"as":"b"}`, "must specify 'pipeline' when 'from' is empty"],
    [
      `{"from":"a","as":"b","localField":"c"}`,
      "$lookup requires either 'pipeline' or both 'localField' and 'foreignField' to be specified",
    ],
    [
      `{"from":"a","as":"b","localField":"c","pipeline":[]}`,
      "$lookup requires both or neither of 'localField' and 'foreignField' to be specified",
    ],
    [
      `{"from":"a","as":"b","localField":"c","foreignField":"d","let":{}}`,
      "$lookup with a 'let' argument must also specify 'pipeline'",
    ],
    [
      `{"as":"b","pipeline":[{"$limit":1}]}`,
      "$lookup stage without explicit collection must have a pipeline with $documents as first " +
        "stage",
    ],
  ];
  checkPipelineCases(
    cases.map(([argument, text]) => [`[{"$lookup":${argument}}]`, "[]", `9 ${text}`]),
  );
});
