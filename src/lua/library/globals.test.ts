import assert from "node:assert/strict";
import { test } from "node:test";
import { libraryCases, withPrintedResults } from "../../../test/support/lua-cases.ts";
import { evalLua } from "../../../test/support/run-lua.ts";
import { Table } from "../runtime/values.ts";

test("the libraries work as those of Redis do", () => {
  for (const [source, shown] of libraryCases)
    assert.equal(evalLua(withPrintedResults(source)), shown, source);
});

test("every table that runs share is read-only", () => {
  const found = new Set([evalLua("return _G"), evalLua("return getmetatable('')")]);
  for (const value of found) {
    if (!(value instanceof Table)) continue;
    assert.ok(value.isReadOnly);
    found.add(value.metatable);
    for (const key of value.keys()) found.add(value.get(key));
  }
  assert.ok(found.size > 100);
});

test("a run does not depend on earlier runs", () => {
  const source = "return math.random(), tostring({}), cjson.encode({z = 1 / 3, a = 2})";
  const first = evalLua(source);
  evalLua("math.randomseed(5) tostring({}) cjson.encode_number_precision(2)");
  assert.deepEqual(evalLua(source), first);
});
