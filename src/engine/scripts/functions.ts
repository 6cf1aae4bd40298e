/**
 * Manages a shard's Lua functions: loads libraries, and looks up a function as a runnable script.
 */
import type { Closure } from "../../lua/runtime/values.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { Session } from "../sessions/session.ts";
import { compileLibrary, functionEntryPoint, parseLibrary } from "./function-library.ts";
import {
  checkLibraryLimit,
  findFunction,
  libraryLimits,
  librarySource,
  listLibraries,
  storeLibraries,
} from "./function-rows.ts";
import type { FunctionRow, LibraryRow, LoadPolicy } from "./function-rows.ts";
import type { Script } from "./script.ts";

export interface LuaFunctionsDependencies {
  /** Returns the newest state, including the session's running operation. */
  rows(session: Session): ReadView;
  /** Runs Lua within the limits of scripts. */
  limited<T>(work: () => T): T;
}

interface Compiled {
  readonly source: string;
  readonly topLevel: Closure;
}

export class LuaFunctions {
  readonly #parts: LuaFunctionsDependencies;
  /**
   * Compiled libraries are keyed by SHA-1, so an entry never goes stale on a change or rollback.
   */
  readonly #cache = new Map<string, Compiled>();
  #cachedBytes = 0;

  constructor(parts: LuaFunctionsDependencies) {
    this.#parts = parts;
  }

  /** Stores the libraries atomically and returns their names. It must run on the meta shard. */
  load(session: Session, sources: readonly string[], policy: LoadPolicy): string[] {
    checkLibraryLimit(
      "bytes",
      sources.reduce((sum, source) => sum + source.length, 0),
    );
    const libraries = this.#parts.limited(() => sources.map(parseLibrary));
    session.writeApart((tx) => storeLibraries(tx, libraries, policy));
    return libraries.map(({ name }) => name);
  }

  list(session: Session): LibraryRow[] {
    return listLibraries(this.#parts.rows(session));
  }

  /** Returns the source of a library, which must exist. */
  source(session: Session, library: string): string {
    return librarySource(this.#parts.rows(session), library);
  }

  find(session: Session, name: string): Script | undefined {
    const rows = this.#parts.rows(session);
    const row = findFunction(rows, name);
    if (row === undefined) return undefined;
    const { sha, flags, name: functionName } = row;
    const { source, topLevel } = this.#cache.get(sha) ?? this.#compile(rows, row);
    return { sha, source, flags, functionName, main: functionEntryPoint(topLevel, name) };
  }

  #compile(rows: ReadView, { library, sha }: FunctionRow): Compiled {
    const source = librarySource(rows, library);
    const compiled = { source, topLevel: this.#parts.limited(() => compileLibrary(source)) };
    this.#cachedBytes += source.length;
    // Clear the cache when it overflows. All stored libraries fit in it, so it must contain deleted
    // ones.
    if (this.#cachedBytes > libraryLimits.bytes || this.#cache.size >= libraryLimits.libraries) {
      this.#cache.clear();
      this.#cachedBytes = source.length;
    }
    this.#cache.set(sha, compiled);
    return compiled;
  }
}
