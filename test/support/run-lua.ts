/** Runs Lua source without a database. */
import { compileLuaChunk } from "../../src/lua/compiler/compile.ts";
import { createGlobals } from "../../src/lua/library/globals.ts";
import { callLuaValue } from "../../src/lua/runtime/calls.ts";
import { scriptUsage } from "../../src/lua/runtime/meter.ts";
import type { TimeAndHeapGauges, ScriptLimits } from "../../src/lua/runtime/meter.ts";
import { runLua } from "../../src/lua/runtime/state.ts";
import type { CallResults } from "../../src/lua/runtime/values.ts";

const globals = createGlobals({});

/** Runs a script. With the default gauges, no time passes and no memory is ever freed. */
export function evalLua(
  source: string,
  options: Partial<ScriptLimits & TimeAndHeapGauges> = {},
): CallResults {
  const limits = { steps: 1e8, memoryBytes: 1e8, depth: 200, timeMs: 1_000, ...options };
  const gauges = { processorMs: () => 0, heapBytes: () => scriptUsage.allocatedBytes, ...options };
  return runLua({ limits, gauges, seed: 1 }, () => {
    return callLuaValue(compileLuaChunk(source, "user_script", globals), []);
  });
}
