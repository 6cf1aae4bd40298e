import assert from "node:assert/strict";
import { test } from "node:test";
import { evalLua } from "../../../test/support/run-lua.ts";

const wide = "local t = {} for i = 1, 15 do t = {t, t, t, t, t} end";

test("every kind of work meets a limit, which pcall and xpcall do not catch", () => {
  const cases = [
    ["steps", "while true do end"],
    ["steps", "for i = 1, 0, 0 do end"],
    ["steps", "local function f() return f() end f()"],
    ["steps", "string.find(('a'):rep(40), ('a*'):rep(20) .. 'b')"],
    ["steps", "string.find(('a'):rep(1e5), ('a'):rep(1e4) .. 'b', 1, true)"],
    ["steps", "table.insert({}, -2^31, 1)"],
    ["steps", "loadstring(('a() '):rep(1e4))"],
    ["steps", `${wide} cmsgpack.pack(t)`],
    ["memoryBytes", `${wide} cjson.encode(t)`],
    ["memoryBytes", "string.rep('abc', 2^30)"],
    ["memoryBytes", "local s = 'a' while true do s = s .. s end"],
    ["memoryBytes", "local t while true do t = {t} end"],
    ["depth", "local function f() f() end f()"],
    ["depth", "tostring(setmetatable({}, {__tostring = tostring}))"],
    ["stack", "string.find('', ('a?'):rep(5e4))"],
    ["stack", "cmsgpack.unpack(('\\145'):rep(1e5))"],
  ] as const;
  for (const [limit, body] of cases) {
    const source = `xpcall(function() pcall(function() ${body} end) end, type)`;
    const limits = limit === "memoryBytes" ? { memoryBytes: 1e6 } : { steps: 5e5 };
    assert.throws(() => evalLua(source, limits), { limit }, body);
  }
});

test("a run ends at its deadline", () => {
  let now = 0;
  const processorMs = (): number => (now += 400);
  assert.throws(() => evalLua("while true do end", { processorMs }), { limit: "timeMs" });
});

test("collected garbage does not count as memory, and a caught error restores the call depth", () => {
  const appending = "local s = '' for i = 1, 5000 do s = s .. 'a' end return #s";
  assert.equal(evalLua(appending, { memoryBytes: 1e6, heapBytes: () => 0 }), 5_000);
  assert.equal(evalLua("for i = 1, 300 do pcall(function() error() end) end return 1"), 1);
});
