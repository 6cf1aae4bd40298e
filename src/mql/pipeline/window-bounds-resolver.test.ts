import assert from "node:assert/strict";
import { test } from "node:test";
import { parseExtendedJson } from "../../bson/extended-json.ts";
import type { BsonArray } from "../../bson/types.ts";
import { mongoCodeOf } from "../mql-error.ts";
import { testContext } from "../../../test/support/pipeline-cases.ts";
import { compileWindowBounds } from "./window-bounds-resolver.ts";

const context = {
  ...testContext,
  compileInner: () => assert.fail("windows have no pipelines"),
};
const place = { sortBy: [{ path: "t", isDescending: false }], context };

function windows(window: string, sortValues: string): string {
  const values = parseExtendedJson(sortValues) as BsonArray;
  const windowOf = compileWindowBounds(parseExtendedJson(window), place)(values, values.length);
  return values.map((_, at) => windowOf(at).join("-")).join(" ");
}

test("compileWindowBounds() computes the window of each document", () => {
  const cases = [
    [`{}`, `[1,2,3]`, "0-3 0-3 0-3"],
    [`{"documents":[-1,0]}`, `[1,2,3]`, "0-1 0-2 1-3"],
    [`{"documents":["current","unbounded"]}`, `[1,2,3]`, "0-3 1-3 2-3"],
    [`{"documents":[-5,-4]}`, `[1,2,3]`, "0-0 0-0 0-0"],
    [`{"documents":[1,1]}`, `[1,2,3]`, "1-2 2-3 3-3"],
    [`{"range":[-1,1]}`, `[1,2,2,5]`, "0-3 0-3 0-3 3-4"],
    [`{"range":["current","current"]}`, `[1,2,2,5]`, "0-1 1-3 1-3 3-4"],
    [`{"range":["unbounded",-1]}`, `[1,2,2,5]`, "0-0 0-1 0-1 0-3"],
    [`{"range":[0.5,1]}`, `[1,1.5,2]`, "1-3 2-3 3-3"],
  ] as const;
  for (const [window, values, expected] of cases) {
    assert.equal(windows(window, values), expected, window);
  }
});

test("compileWindowBounds() rejects invalid windows", () => {
  const cases = [
    [`1`, 9],
    [`{"documents":[0,1],"range":[0,1]}`, 9],
    [`{"documents":[0,1],"unit":"day"}`, 9],
    [`{"documents":[0]}`, 9],
    [`{"documents":[0,1.5]}`, 9],
    [`{"documents":["x",1]}`, 9],
    [`{"documents":[1,0]}`, 5339900],
    [`{"range":["$a",1]}`, 9],
    [`{"range":[0,1.5],"unit":"day"}`, 9],
  ] as const;
  for (const [window, code] of cases) {
    assert.throws(
      () => windows(window, "[]"),
      (error) => mongoCodeOf(error) === code,
      window,
    );
  }
});
