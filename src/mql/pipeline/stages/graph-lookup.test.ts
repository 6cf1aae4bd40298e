import { test } from "node:test";
import { checkPipelineCases } from "../../../../test/support/pipeline-cases.ts";

const collections = {
  staff: `[{"_id":1,"name":"a","boss":"b"},{"_id":2,"name":"b","boss":["c","d"]},
    {"_id":3,"name":"c","boss":"a"},{"_id":4,"name":"d","boss":null},{"_id":5,"boss":"x"},
    {"_id":6,"name":null,"boss":"x"}]`,
};

function search(more: string): string {
  const always = `"from":"staff","connectFromField":"boss","connectToField":"name","as":"r"`;
  return `[{"$graphLookup":{${always}${more}}},{"$project":{"r":"$r._id"}}]`;
}

test("$graphLookup follows connections", () => {
  checkPipelineCases(
    [
      [search(`,"startWith":"$s"`), `[{"_id":1,"s":"a"}]`, `[{"_id":1,"r":[1,2,3,4,6]}]`],
      [search(`,"startWith":"$s"`), `[{"_id":1,"s":["d","z"]}]`, `[{"_id":1,"r":[4,6]}]`],
      [search(`,"startWith":"$s"`), `[{"_id":1}]`, `[{"_id":1,"r":[]}]`],
      [search(`,"startWith":"$s","maxDepth":1`), `[{"_id":1,"s":"a"}]`, `[{"_id":1,"r":[1,2]}]`],
      [
        search(`,"startWith":"$s","restrictSearchWithMatch":{"_id":{"$ne":3}}`),
        `[{"_id":1,"s":"a"}]`,
        `[{"_id":1,"r":[1,2,4,6]}]`,
      ],
      [
        `[{"$graphLookup":{"from":"staff","startWith":"a","connectFromField":"boss",
          "connectToField":"name","as":"r","depthField":"d.n","maxDepth":0}}]`,
        `[{"_id":1}]`,
        `[{"_id":1,"r":[{"_id":1,"name":"a","boss":"b","d":{"n":{"$numberLong":"0"}}}]}]`,
      ],
    ],
    { collections },
  );
});

test("$graphLookup refuses wrong arguments", () => {
  checkPipelineCases([
    [search(`,"startWith":1,"x":1`), "[]", "40104 Unknown argument to $graphLookup: x"],
    [
      search(`,"startWith":1,"maxDepth":"a"`),
      "[]",
      "40100 maxDepth must be numeric, found type: string",
    ],
    [
      search(`,"startWith":1,"maxDepth":-1`),
      "[]",
      "40101 maxDepth requires a nonnegative argument, found: -1",
    ],
    [
      search(""),
      "[]",
      "40105 $graphLookup requires 'from', 'as', 'startWith', 'connectFromField', and " +
        "'connectToField' to be specified.",
    ],
  ]);
});
