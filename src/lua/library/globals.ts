/** The global variables: everything that a script can reach. All of it is read-only. */
import { compileLuaChunk } from "../compiler/compile.ts";
import { callFromLibrary, protectedCall } from "../runtime/calls.ts";
import { truncateAtNul, coerceToLuaString } from "../runtime/numbers.ts";
import { libraryCallError, LuaError, luaRunState } from "../runtime/state.ts";
import { firstResult, readOnlyTable } from "../runtime/values.ts";
import type { CallResults, Table, Value } from "../runtime/values.ts";
import { functionArgument, stringArgument } from "./arguments.ts";
import type { Arguments } from "./arguments.ts";
import { baseFunctions } from "./base.ts";
import { bitFunctions } from "./bit.ts";
import { createCjsonModule } from "./cjson.ts";
import { cmsgpackFunctions } from "./cmsgpack.ts";
import { mathFunctions } from "./math.ts";
import { stringFunctions } from "./string.ts";
import { structFunctions } from "./struct.ts";
import { tableFunctions } from "./table.ts";
import { TextBuilder } from "./text-builder.ts";

/** How much of a chunk's name or source an error message shows. */
const NAME_BYTES_MAX = 59;
const QUOTED_BYTES_MAX = 43;

const libraries = {
  string: readOnlyTable(stringFunctions),
  table: readOnlyTable(tableFunctions),
  math: readOnlyTable({ ...mathFunctions, pi: Math.PI, huge: Infinity }),
  bit: readOnlyTable(bitFunctions),
  struct: readOnlyTable(structFunctions),
  cjson: readOnlyTable(createCjsonModule()),
  cmsgpack: readOnlyTable(cmsgpackFunctions),
};

/** Creates the globals table from the standard libraries and the host's variables. */
export function createGlobals(hostGlobals: Readonly<Record<string, Value>>): Table {
  luaRunState.stringMetatable ??= readOnlyTable({ __index: libraries.string });
  const load = (read: () => string, name: string): CallResults => {
    const outcome = protectedCall(() => compileLuaChunk(read(), chunkName(name), globals));
    return outcome instanceof LuaError ? [undefined, outcome.value] : outcome;
  };
  const globals: Table = createStrictVariableTable({
    ...baseFunctions,
    ...libraries,
    loadstring: (args) => {
      const source = stringArgument(args, 0);
      return load(() => source, stringArgument(args, 1, source));
    },
    load: (args) => {
      const reader = functionArgument(args, 0);
      return load(() => readPieces(reader), stringArgument(args, 1, "=(load)"));
    },
    _VERSION: "Lua 5.1",
    ...hostGlobals,
  });
  return globals.set("_G", globals);
}

/** Returns a read-only table of variables, in which reading an unknown name is an error. */
export function createStrictVariableTable(fields: Readonly<Record<string, Value>>): Table {
  const table = readOnlyTable(fields);
  table.metatable = readOnlyTable({ __index: unknownGlobal });
  return table;
}

function unknownGlobal(args: Arguments): never {
  const name = truncateAtNul(stringArgument(args, 1));
  throw libraryCallError(`Script attempted to access nonexistent global variable '${name}'`);
}

function chunkName(name: string): string {
  if (name.startsWith("=") || name.startsWith("@")) return name.slice(1, 1 + NAME_BYTES_MAX);
  const [shown] = name.slice(0, QUOTED_BYTES_MAX).split(/[\n\r]/);
  return `[string "${shown}${shown === name ? "" : "..."}"]`;
}

function readPieces(reader: Value): string {
  const source = new TextBuilder();
  for (;;) {
    const piece = coerceToLuaString(firstResult(callFromLibrary(reader, [])) ?? "");
    if (piece === undefined) throw libraryCallError("reader function must return a string");
    if (piece === "") return source.finish();
    source.add(piece);
  }
}
