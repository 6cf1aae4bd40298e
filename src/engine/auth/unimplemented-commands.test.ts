import assert from "node:assert/strict";
import { test } from "node:test";
import { isNoOpRule } from "./unimplemented-commands.ts";

test("isNoOpRule() recognizes commands that only Redis has", () => {
  const absent = ["-debug", "+debug|object", "+script|debug", "-memory|malloc-stats"];
  const others = ["-@geo", "-get", "+@all", "-nothing", "+@read", "-acl", "-acl|list"];
  assert.deepEqual([...absent, ...others].filter(isNoOpRule), absent);
});
