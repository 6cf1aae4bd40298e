/**
 * Compiles, caches, stores and runs a shard's Lua scripts. It is independent of any protocol: the
 * caller provides the commands. See docs/design/scripts.md for the design.
 */
import { getHeapStatistics } from "node:v8";
import { CronosError, isCronosError } from "../../base/errors.ts";
import { SOURCE_BYTES_MAX } from "../../lua/compiler/parse.ts";
import { ScriptLimitExceeded } from "../../lua/runtime/meter.ts";
import type { TimeAndHeapGauges } from "../../lua/runtime/meter.ts";
import { runLua } from "../../lua/runtime/state.ts";
import type { Value } from "../../lua/runtime/values.ts";
import { signalBusy } from "../../ports/busy-signal.ts";
import type { Clock } from "../../ports/clock.ts";
import type { MemoryPressure } from "../../ports/memory-gauge.ts";
import { ProcessorStopwatch } from "../../ports/processor-stopwatch.ts";
import type { Random } from "../../ports/random.ts";
import { isInternalError } from "../../shard/operation.ts";
import type { Shard } from "../../shard/shard.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { WarningThrottle } from "../common/warning-throttle.ts";
import type { EngineSettings } from "../common/settings.ts";
import type { Session } from "../sessions/session.ts";
import { LuaFunctionService } from "./functions.ts";
import { currentRedisLuaState, sha1Hex } from "./redis-library.ts";
import type { ScriptCommandExecutor } from "./redis-library.ts";
import { ScriptBudget } from "./script-budget.ts";
import {
  evalScriptStore,
  deleteAllScripts,
  readScriptCacheGeneration,
  loadedScriptStore,
  storedScriptSource,
} from "./script-rows.ts";
import { callScript, compileScript } from "./script.ts";
import type { CompiledLuaScript } from "./script.ts";

const CACHED_SCRIPTS_MAX = 1_000;
const SHA_LENGTH = 40;
const BUSY_SIGNAL_MS = 1_000;

export interface LuaScriptServiceDependencies {
  readonly clock: Clock;
  readonly random: Random;
  readonly settings: EngineSettings;
  readonly pressure?: MemoryPressure | undefined;
  readonly warn: (message: string) => void;
}

/** A request to run a script. Keys and arguments are binary strings. */
export interface ScriptCallRequest {
  /** The name of the calling command, such as EVAL. */
  readonly name: string;
  readonly script: CompiledLuaScript;
  readonly keys: readonly string[];
  readonly args: readonly string[];
  readonly isReadOnly: boolean;
}

export interface ScriptRunOptions<T> extends Pick<ScriptCallRequest, "script" | "keys" | "args"> {
  readonly host: ScriptCommandExecutor;
  /** The random seed, itself random by default. The same seed and replies reproduce a run. */
  readonly seed?: number;
  /**
   * Converts the result. It runs under the script's limits, because tables can be shared or cyclic.
   */
  readonly convert: (result: Value, version: 2 | 3) => T;
}

interface Cached {
  readonly script: CompiledLuaScript;
  /** The value of `#added` when this entry last moved to the end of the LRU order. */
  usedAt: number;
  isShared: boolean;
  isStored: boolean;
}

export class LuaScriptService {
  /** Sends a source to remember() on the other shards. It is set only with several shards. */
  share: ((source: string) => void) | undefined;
  /** Runs that take longer than this are logged. 0 disables the log. */
  slowMs = 5_000;
  readonly functions = new LuaFunctionService({
    rows: (session) => this.#rows(session),
    limited: (work) => {
      return this.#limited(0, () => {
        currentRedisLuaState().warn = this.#warn;
        return work();
      });
    },
  });
  readonly #shard: Shard;
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #stopwatch: ProcessorStopwatch;
  readonly #gauges: TimeAndHeapGauges;
  readonly #warnings: WarningThrottle;
  readonly #warn: (message: string) => void;
  /** The compiled scripts by SHA-1, least recently used first. */
  readonly #cache = new Map<string, Cached>();
  #settings: EngineSettings;
  /** When the running script began, or last signalled that it is busy. */
  #signalledAt = 0;
  #cachedBytes = 0;
  #added = 0;
  #generation = 0;
  /** The most recently compiled script, kept to avoid hashing its source twice for one EVAL. */
  #lastCompiled: CompiledLuaScript | undefined;

  constructor(shard: Shard, deps: LuaScriptServiceDependencies) {
    const warnings = new WarningThrottle(deps);
    this.#warnings = warnings;
    this.#shard = shard;
    this.#random = deps.random;
    this.#clock = deps.clock;
    this.#settings = deps.settings;
    this.#gauges = {
      processorMs: () => this.#readTime(),
      heapBytes,
      wouldExhaust: (bytes) => deps.pressure?.wouldExhaust?.(bytes) === true,
    };
    this.#stopwatch = new ProcessorStopwatch(deps.clock);
    this.#warn = (message) => warnings.warn("log", `A script logged ${JSON.stringify(message)}`);
  }

  changeSettings(settings: EngineSettings): void {
    this.#settings = settings;
  }

  /** Returns the limits for a new call. */
  newBudget(): ScriptBudget {
    return new ScriptBudget(this.#settings);
  }

  /** How many scripts are compiled, and the size of their sources. */
  get cached(): { readonly count: number; readonly bytes: number } {
    this.#rows();
    return { count: this.#cache.size, bytes: this.#cachedBytes };
  }

  /** Returns the cached or newly compiled script. Throws INVALID_ARGUMENT or TOO_LARGE. */
  compile(session: Session, source: string): CompiledLuaScript {
    this.#rows(session);
    return this.#compiled(source).script;
  }

  /** Looks up a script by its lower-case SHA-1, first in the cache and then in storage. */
  find(session: Session, sha: string): CompiledLuaScript | undefined {
    const rows = this.#rows(session);
    const cached = this.#use(sha);
    if (cached !== undefined || sha.length !== SHA_LENGTH) return cached?.script;
    const source = storedScriptSource(rows, sha);
    return source === undefined ? undefined : this.#compiled(source).script;
  }

  has(session: Session, sha: string): boolean {
    const rows = this.#rows(session);
    if (sha.length !== SHA_LENGTH) return false;
    return this.#cache.has(sha) || storedScriptSource(rows, sha) !== undefined;
  }

  /**
   * Shares a valid source with all shards, and stores it if the shard can write now. Call it
   * outside any operation, so that the script stays known even if its transaction is rolled back.
   */
  remember(source: string, { isShared = false } = {}): void {
    try {
      this.#rows();
      const cached = this.#compiled(source);
      if (!isShared && !cached.isShared) this.share?.(source);
      cached.isShared = true;
      if (cached.isStored || this.#shard.backpressure() !== undefined) return;
      this.#shard.run((tx) => evalScriptStore.add(tx, cached.script.sha, source));
      cached.isStored = true;
    } catch (error) {
      if (!isCronosError(error) || isInternalError(error)) throw error;
    }
  }

  /** Compiles a script and stores it durably. It must run on the meta shard. */
  load(session: Session, source: string): CompiledLuaScript {
    const script = this.compile(session, source);
    try {
      session.writeApart((tx) => loadedScriptStore.add(tx, script.sha, source));
    } catch (error) {
      // Carry on if the script cannot be stored: it is cached, and running it may be what frees
      // disk space.
      if (!isCronosError(error, "DISK_FULL") && !isCronosError(error, "READ_ONLY")) throw error;
    }
    return script;
  }

  flush(session: Session): void {
    session.writeApart(deleteAllScripts);
  }

  /**
   * Runs a script atomically. A Lua error is returned as a result; an exception rolls the script
   * back.
   */
  run<T>(session: Session, run: ScriptRunOptions<T>): T {
    const budget = this.newBudget();
    return session.asScript(() => this.call(run, budget), budget);
  }

  /** Like run(), for a host that makes the commands atomic, and counts their rows, itself. */
  call<T>(run: ScriptRunOptions<T>, budget: ScriptBudget): T {
    const { script, keys, args, host, convert, seed = this.#random.below(2 ** 31) } = run;
    const work = (): T => {
      const redis = currentRedisLuaState();
      redis.host = host;
      redis.warn = this.#warn;
      return convert(this.#timed(script, keys, args), redis.version);
    };
    return this.#limited(seed, work, budget);
  }

  #limited<T>(seed: number, work: () => T, budget = this.newBudget()): T {
    this.#signalledAt = this.#clock.monotonic();
    const since = this.#stopwatch.read(this.#signalledAt);
    try {
      return runLua({ limits: budget, gauges: this.#gauges, seed }, work);
    } catch (error) {
      throw error instanceof ScriptLimitExceeded ? limitError(error, budget) : error;
    } finally {
      budget.spentMs += this.#stopwatch.read() - since;
    }
  }

  /** A running script reads the time regularly, which shows that the process is not hung. */
  #readTime(): number {
    const now = this.#clock.monotonic();
    if (now - this.#signalledAt >= BUSY_SIGNAL_MS) {
      this.#signalledAt = now;
      signalBusy();
    }
    return this.#stopwatch.read(now);
  }

  #timed(script: CompiledLuaScript, keys: readonly string[], args: readonly string[]): Value {
    const since = this.#clock.monotonic();
    try {
      return callScript(script, keys, args);
    } finally {
      const ms = Math.ceil(this.#clock.monotonic() - since);
      if (this.slowMs > 0 && ms > this.slowMs) {
        const text = `Script ${script.functionName ?? script.sha} blocked its shard for ${ms} ms`;
        this.#warnings.warn("slow", `${text}: busy-reply-threshold is ${this.slowMs} ms`);
      }
    }
  }

  /**
   * Returns the newest state. Clears the cache if it shows a SCRIPT FLUSH, possibly from another
   * shard.
   */
  #rows(session?: Session): ReadView {
    const isInOperation = session?.isAtomic === true && session.transaction === undefined;
    const rows = isInOperation ? session.view() : this.#shard.tip;
    const generation = readScriptCacheGeneration(rows);
    if (generation !== this.#generation) {
      this.#generation = generation;
      this.#cache.clear();
      this.#cachedBytes = 0;
    }
    return rows;
  }

  #use(sha: string): Cached | undefined {
    const cached = this.#cache.get(sha);
    if (cached === undefined || cached.usedAt === this.#added) return cached;
    cached.usedAt = this.#added;
    this.#cache.delete(sha);
    this.#cache.set(sha, cached);
    return cached;
  }

  #compiled(source: string): Cached {
    if (source.length > SOURCE_BYTES_MAX) {
      const text = `Script has ${source.length} bytes: expected at most ${SOURCE_BYTES_MAX}`;
      throw new CronosError("TOO_LARGE", text);
    }
    const sha = this.#lastCompiled?.source === source ? this.#lastCompiled.sha : sha1Hex(source);
    const cached = this.#use(sha) ?? this.#add(this.#limited(0, () => compileScript(source, sha)));
    this.#lastCompiled = cached.script;
    return cached;
  }

  #add(script: CompiledLuaScript): Cached {
    this.#cachedBytes += script.source.length;
    for (const [sha, oldest] of this.#cache) {
      if (this.#cache.size < CACHED_SCRIPTS_MAX && this.#cachedBytes <= SOURCE_BYTES_MAX) break;
      this.#cache.delete(sha);
      this.#cachedBytes -= oldest.script.source.length;
    }
    const cached = { script, usedAt: ++this.#added, isShared: false, isStored: false };
    this.#cache.set(script.sha, cached);
    return cached;
  }
}

function heapBytes(): number {
  const heap = getHeapStatistics();
  return heap.used_heap_size + heap.external_memory;
}

function limitError({ limit }: ScriptLimitExceeded, limits: ScriptBudget): CronosError {
  const reasons = {
    steps: `it took more than ${limits.steps} steps (--script-max-steps)`,
    memoryBytes: `it needed more than ${limits.memoryBytes} bytes (--script-max-memory)`,
    depth: `it nested more than ${limits.depth} calls (--script-max-depth)`,
    timeMs: `it used more than ${limits.totalMs} ms of processor time (--script-timeout)`,
    system: "the database is about to run out of memory",
    stack: "its calls, patterns or data are nested too deeply for the stack",
  };
  const message = `Script was stopped and rolled back: ${reasons[limit]}`;
  return new CronosError("TOO_LARGE", message, { details: { limit } });
}
