/**
 * Manages a shard's Lua functions: loads libraries, and looks up a function as a runnable script.
 */
import type { Closure } from "../../lua/runtime/values.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { Session } from "../sessions/session.ts";
import { compileLibrary, createFunctionEntryPoint, parseLibrary } from "./function-library.ts";
import {
  checkLibraryLimit,
  findFunction,
  totalLuaLibraryLimits,
  readLibrarySource,
  listLibraries,
  storeLibraries,
} from "./function-rows.ts";
import type { FunctionRow, LibraryRow, LibraryLoadPolicy } from "./function-rows.ts";
import type { CompiledLuaScript } from "./script.ts";

export interface LuaFunctionServiceDependencies {
  /** Returns the newest state, including the session's running operation. */
  rows(session: Session): ReadView;
  /** Runs Lua within the limits of scripts. */
  limited<T>(work: () => T): T;
}

interface Compiled {
  readonly source: string;
  readonly topLevel: Closure;
}

export class LuaFunctionService {
  readonly #deps: LuaFunctionServiceDependencies;
  /**
   * Compiled libraries are keyed by SHA-1, so an entry never goes stale on a change or rollback.
   */
  readonly #cache = new Map<string, Compiled>();
  #cachedBytes = 0;

  constructor(deps: LuaFunctionServiceDependencies) {
    this.#deps = deps;
  }

  /** Stores the libraries atomically and returns their names. It must run on the meta shard. */
  load(session: Session, sources: readonly string[], policy: LibraryLoadPolicy): string[] {
    checkLibraryLimit(
      "bytes",
      sources.reduce((sum, source) => sum + source.length, 0),
    );
    const libraries = this.#deps.limited(() => sources.map(parseLibrary));
    session.writeApart((tx) => storeLibraries(tx, libraries, policy));
    return libraries.map(({ name }) => name);
  }

  list(session: Session): LibraryRow[] {
    return listLibraries(this.#deps.rows(session));
  }

  /** Returns the source of a library, which must exist. */
  source(session: Session, library: string): string {
    return readLibrarySource(this.#deps.rows(session), library);
  }

  find(session: Session, name: string): CompiledLuaScript | undefined {
    const rows = this.#deps.rows(session);
    const row = findFunction(rows, name);
    if (row === undefined) return undefined;
    const { sha, flags, name: functionName } = row;
    const { source, topLevel } = this.#cache.get(sha) ?? this.#compile(rows, row);
    return { sha, source, flags, functionName, main: createFunctionEntryPoint(topLevel, name) };
  }

  #compile(rows: ReadView, { library, sha }: FunctionRow): Compiled {
    const source = readLibrarySource(rows, library);
    const compiled = { source, topLevel: this.#deps.limited(() => compileLibrary(source)) };
    this.#cachedBytes += source.length;
    // Clear the cache when it overflows. All stored libraries fit in it, so it must contain deleted
    // ones.
    if (
      this.#cachedBytes > totalLuaLibraryLimits.bytes ||
      this.#cache.size >= totalLuaLibraryLimits.libraries
    ) {
      this.#cache.clear();
      this.#cachedBytes = source.length;
    }
    this.#cache.set(sha, compiled);
    return compiled;
  }
}
