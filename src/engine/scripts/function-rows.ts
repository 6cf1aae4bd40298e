/**
 * The stored libraries of functions. Like loaded scripts, they are copied to all shards.
 *
 *   row key                               value
 *   "Plfl" + library                      JSON of LibraryRow
 *   "Plfn" + function in lower case       JSON of FunctionRow
 *   "Plfs" + library                      the source
 */
import { must } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import { keyAfterPrefix, keyFromBytes, keyToBytes } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { SOURCE_BYTES_MAX } from "../../lua/compiler/parse.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { FUNCTION_NAME_BYTES_MAX } from "./function-library.ts";
import type { LuaFunctionInfo, LuaFunctionLibrary } from "./function-library.ts";
import { sha1Hex } from "./redis-library.ts";
import { loadedScriptsPrefix } from "./script-rows.ts";
import { invalidScriptError } from "./script.ts";

/** The limits for all libraries combined. */
export const totalLuaLibraryLimits = {
  libraries: 1_000,
  functions: 10_000,
  bytes: SOURCE_BYTES_MAX,
};

const prefix: Key = `${loadedScriptsPrefix}f`;
const libraryPrefix = `${prefix}l`;
const functionPrefix = `${prefix}n`;
const sourcePrefix = `${prefix}s`;

export interface LibraryRow {
  readonly name: string;
  /** The combined size of the source and the function descriptions. */
  readonly bytes: number;
  readonly functions: readonly LuaFunctionInfo[];
}

export interface FunctionRow extends Pick<LuaFunctionInfo, "name" | "flags"> {
  readonly library: string;
  /** The SHA-1 of the library's source. */
  readonly sha: string;
}

/**
 * APPEND keeps all stored libraries, REPLACE overwrites those of the same name, and FLUSH deletes
 * all.
 */
export type LibraryLoadPolicy = "APPEND" | "REPLACE" | "FLUSH";

export function findFunction(view: ReadView, name: string): FunctionRow | undefined {
  return rowNamed(view, functionPrefix, name.toLowerCase()) as FunctionRow | undefined;
}

export function listLibraries(view: ReadView): LibraryRow[] {
  const rows = view.range(libraryPrefix, keyAfterPrefix(libraryPrefix));
  return Array.from(rows, ([, value]) => JSON.parse(keyFromBytes(value)) as LibraryRow);
}

export function readLibrarySource(view: ReadView, name: string): string {
  return keyFromBytes(must(view.get(sourcePrefix + name)));
}

/**
 * Stores libraries. Throws INVALID_ARGUMENT if a name is taken, and TOO_LARGE if a limit is
 * exceeded.
 */
export function storeLibraries(
  tx: Transaction,
  libraries: readonly LuaFunctionLibrary[],
  policy: LibraryLoadPolicy,
): void {
  if (policy === "FLUSH") deleteAllLibraries(tx);
  if (policy === "REPLACE") for (const { name } of libraries) deleteLibrary(tx, name);
  const all = [...listLibraries(tx), ...libraries.map(rowOf)];
  checkLibraryLimit("libraries", all.length);
  checkLibraryLimit(
    "functions",
    all.reduce((sum, { functions }) => sum + functions.length, 0),
  );
  checkLibraryLimit(
    "bytes",
    all.reduce((sum, { bytes }) => sum + bytes, 0),
  );
  for (const library of libraries) addLibrary(tx, library);
}

/** Deletes a library and its functions. Returns whether the library existed. */
export function deleteLibrary(tx: Transaction, name: string): boolean {
  const row = rowNamed(tx, libraryPrefix, name) as LibraryRow | undefined;
  if (row === undefined) return false;
  for (const each of row.functions) tx.delete(functionPrefix + each.name.toLowerCase());
  tx.delete(libraryPrefix + name);
  tx.delete(sourcePrefix + name);
  return true;
}

export function deleteAllLibraries(tx: Transaction): void {
  for (const { name } of listLibraries(tx)) deleteLibrary(tx, name);
}

export function checkLibraryLimit(unit: keyof typeof totalLuaLibraryLimits, total: number): void {
  if (total <= totalLuaLibraryLimits[unit]) return;
  const expected = `expected at most ${totalLuaLibraryLimits[unit]} in the database`;
  throw new CronosError("TOO_LARGE", `Cannot store ${total} ${unit} of Lua code: ${expected}`);
}

function addLibrary(tx: Transaction, added: LuaFunctionLibrary): void {
  const { name: library, source, functions } = added;
  if (tx.get(libraryPrefix + library))
    throw invalidScriptError(`Library '${library}' already exists`);
  const sha = sha1Hex(source);
  for (const { name, flags } of functions) {
    if (findFunction(tx, name)) throw invalidScriptError(`Function ${name} already exists`);
    const row: FunctionRow = { name, flags, library, sha };
    tx.put(functionPrefix + name.toLowerCase(), keyToBytes(JSON.stringify(row)));
  }
  tx.put(libraryPrefix + library, keyToBytes(JSON.stringify(rowOf(added))));
  tx.put(sourcePrefix + library, keyToBytes(source));
}

function rowOf({ name, source, functions }: LuaFunctionLibrary): LibraryRow {
  const described = functions.reduce((sum, { description = "" }) => sum + description.length, 0);
  return { name, bytes: source.length + described, functions };
}

function rowNamed(view: ReadView, kind: Key, name: string): unknown {
  const value = name.length > FUNCTION_NAME_BYTES_MAX ? undefined : view.get(kind + name);
  return value && JSON.parse(keyFromBytes(value));
}
