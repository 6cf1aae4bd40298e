import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { languageCases, showing } from "../../../test/support/lua-cases.ts";
import { lua } from "../../../test/support/run-lua.ts";
import { LimitExceeded } from "../runtime/meter.ts";
import { LuaError } from "../runtime/state.ts";

test("compile() follows Lua 5.1", () => {
  for (const [source, shown] of languageCases) assert.equal(lua(showing(source)), shown, source);
});

test("compile() rejects source that is nested too deeply", () => {
  for (const expression of ["(".repeat(30_000), `1${"+1".repeat(2_000)}`]) {
    const value = "user_script:1: chunk has too many syntax levels";
    assert.throws(() => lua(`return ${expression}`), { value });
  }
});

test("compile() runs damaged source or throws a Lua error", () => {
  const sources = fc.constantFrom(...languageCases.map(([source]) => source));
  const insertions = fc.string({ maxLength: 2 });
  fc.assert(
    fc.property(sources, fc.nat(80), fc.nat(4), insertions, (source, at, removed, inserted) => {
      try {
        lua(source.slice(0, at) + inserted + source.slice(at + removed), { steps: 20_000 });
      } catch (error) {
        assert.ok(error instanceof LuaError || error instanceof LimitExceeded, String(error));
      }
    }),
    { numRuns: 1_000 },
  );
});
