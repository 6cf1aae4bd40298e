import assert from "node:assert/strict";
import { test } from "node:test";
import { describeUpdate } from "../../../test/support/apply-update.ts";

test("pipelines report the difference, unless it is larger than the document", () => {
  const long = "x".repeat(200);
  const document = `{"_id":1,"long":"${long}","a":[1,2,3],"b":{"c":1,"long":"${long}"}}`;
  const cases = {
    '[{"$set":{"b.c":2,"d":1}},{"$unset":"a"}]': '{"d":1,"b.c":2} -a',
    '[{"$set":{"a":{"$slice":["$a",1]}}}]': '{"a":[1]}',
    '[{"$set":{"b":{"$literal":{"c":5}}}}]': '{"b":{"c":5}}',
    '[{"$set":{"a":{"$concatArrays":["$a",[4]]}}}]': '{"a.3":4}',
    '[{"$replaceWith":{"x":1}}]': "replaced",
  };
  for (const [update, answer] of Object.entries(cases)) {
    assert.equal(describeUpdate(document, update), answer);
  }
  const array = `{"_id":1,"a":["${long}",2,3]}`;
  assert.equal(describeUpdate(array, '[{"$set":{"a":{"$slice":["$a",1]}}}]'), "{} <a:1");
});
