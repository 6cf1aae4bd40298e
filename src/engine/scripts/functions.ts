/** The functions of a shard: loads libraries, and finds a function as a script that can be run. */
import type { Closure } from "../../lua/runtime/values.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { Session } from "../sessions/session.ts";
import { compileLibrary, entryPoint, parseLibrary } from "./function-library.ts";
import {
  checkTotal,
  findFunction,
  libraryLimits,
  librarySource,
  listLibraries,
  storeLibraries,
} from "./function-rows.ts";
import type { FunctionRow, LibraryRow, LoadPolicy } from "./function-rows.ts";
import type { Script } from "./script.ts";

export interface FunctionsParts {
  /** The newest rows. */
  rows(session: Session): ReadView;
  /** Runs Lua within the limits of scripts. */
  limited<T>(work: () => T): T;
}

interface Compiled {
  readonly source: string;
  readonly topLevel: Closure;
}

export class Functions {
  readonly #parts: FunctionsParts;
  /** By SHA-1, so an entry is never stale, whoever changes the rows or rolls them back. */
  readonly #cache = new Map<string, Compiled>();
  #cachedBytes = 0;

  constructor(parts: FunctionsParts) {
    this.#parts = parts;
  }

  /** Stores all libraries or none, and returns their names. With shards: on the meta shard. */
  load(session: Session, sources: readonly string[], policy: LoadPolicy): string[] {
    checkTotal(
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

  /** Of a library that list() has returned. */
  source(session: Session, library: string): string {
    return librarySource(this.#parts.rows(session), library);
  }

  find(session: Session, name: string): Script | undefined {
    const rows = this.#parts.rows(session);
    const row = findFunction(rows, name);
    if (row === undefined) return undefined;
    const { sha, flags, name: functionName } = row;
    const { source, topLevel } = this.#cache.get(sha) ?? this.#compile(rows, row);
    return { sha, source, flags, functionName, main: entryPoint(topLevel, name) };
  }

  #compile(rows: ReadView, { library, sha }: FunctionRow): Compiled {
    const source = librarySource(rows, library);
    const compiled = { source, topLevel: this.#parts.limited(() => compileLibrary(source)) };
    this.#cachedBytes += source.length;
    // All stored libraries fit, so a full cache contains removed ones.
    if (this.#cachedBytes > libraryLimits.bytes || this.#cache.size >= libraryLimits.libraries) {
      this.#cache.clear();
      this.#cachedBytes = source.length;
    }
    this.#cache.set(sha, compiled);
    return compiled;
  }
}
