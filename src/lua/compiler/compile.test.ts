import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { languageCases, withPrintedResults } from "../../../test/support/lua-cases.ts";
import { evalLua } from "../../../test/support/run-lua.ts";
import { ScriptLimitExceeded } from "../runtime/meter.ts";
import { LuaError } from "../runtime/state.ts";

test("compileLuaChunk() follows Lua 5.1", () => {
  for (const [source, shown] of languageCases)
    assert.equal(evalLua(withPrintedResults(source)), shown, source);
});

test("compileLuaChunk() shares a function between runs only if no script can observe it", () => {
  const sources = [
    "local function f(n) if n == 0 then return 1 end return n * f(n - 1) end return f(4) == 24",
    "local function f() return 1 end local function g() return f() end f = math.max; " +
      "return not pcall(function() g() end)",
    "local m = math.max local function f() return m(1, 2) end m = math.min return f() == 1",
    "local m = math local function f() return m.max(1, 2) end local m = nil return f() == 2",
    "local t = {} for i = 1, 2 do local function f() f() end t[i] = f end return t[1] ~= t[2]",
    "local s = 0 for i = 1, 2 do local function f() return i end s = s + f() end return s == 3",
    "local function f() f = function() return true end end f() return f()",
    "local function f() return 1 end local function g() return f() end " +
      "local function f() return 2 end return f() + g() == 3",
  ];
  for (const source of sources) assert.equal(evalLua(source), true, source);
});

test("compileLuaChunk() rejects source that is nested too deeply", () => {
  for (const expression of ["(".repeat(30_000), `1${"+1".repeat(2_000)}`]) {
    const value = "user_script:1: chunk has too many syntax levels";
    assert.throws(() => evalLua(`return ${expression}`), { value });
  }
});

test("compileLuaChunk() runs damaged source or throws a Lua error", () => {
  const sources = fc.constantFrom(...languageCases.map(([source]) => source));
  const insertions = fc.string({ maxLength: 2 });
  fc.assert(
    fc.property(sources, fc.nat(80), fc.nat(4), insertions, (source, at, removed, inserted) => {
      try {
        evalLua(source.slice(0, at) + inserted + source.slice(at + removed), { steps: 20_000 });
      } catch (error) {
        assert.ok(error instanceof LuaError || error instanceof ScriptLimitExceeded, String(error));
      }
    }),
    { numRuns: 1_000 },
  );
});
