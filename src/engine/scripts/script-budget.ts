/**
 * The limits of one call of a script. A limit that the user has set is fixed. The others grow with
 * the number of distinct stored rows that the script has read: work on much data earns the time
 * that it needs, and an endless loop runs out of new rows.
 */
import { getHeapStatistics } from "node:v8";
import type { Key } from "../../base/key.ts";
import type { ScriptLimits } from "../../lua/runtime/meter.ts";
import type { OperationObserver } from "../../shard/transaction.ts";
import type { EngineSettings } from "../common/settings.ts";

const BASE_STEPS = 200_000_000;
const BASE_MEMORY_BYTES = 128 * 1024 * 1024;
const BASE_TIME_MS = 5_000;
/** For this many rows, a script gets the base limits once more. */
const ROWS_PER_BASE = 25_000;
const FACTOR_MAX = 12;
/** The first rows earn nothing, so that an ordinary script does not pay for remembering them. */
const IGNORED_READS = 100;

/** The memory that a script can earn. It leaves heap for the commit and for the database itself. */
export const SCRIPT_MEMORY_BYTES_MAX = Math.min(
  1024 * 1024 * 1024,
  Math.floor(getHeapStatistics().heap_size_limit / 3),
);

export class ScriptBudget implements ScriptLimits, OperationObserver {
  /** The processor time of the call's earlier runs. A script over several shards has many. */
  spentMs = 0;
  /** The number of distinct stored rows that the script has read. */
  rows = 0;
  readonly #settings: EngineSettings;
  #reads = 0;
  /** Holds hashes, because row keys can be long. */
  #seen: Set<number> | undefined;

  constructor(settings: EngineSettings) {
    this.#settings = settings;
  }

  get factor(): number {
    return Math.min(FACTOR_MAX, 1 + this.rows / ROWS_PER_BASE);
  }

  get steps(): number {
    return this.#settings.scriptStepsMax || Math.round(BASE_STEPS * this.factor);
  }

  get memoryBytes(): number {
    const earned = Math.min(Math.round(BASE_MEMORY_BYTES * this.factor), SCRIPT_MEMORY_BYTES_MAX);
    return this.#settings.scriptMemoryBytes || Math.max(BASE_MEMORY_BYTES, earned);
  }

  get depth(): number {
    return this.#settings.scriptDepthMax;
  }

  /** The processor time for all runs together. */
  get totalMs(): number {
    return this.#settings.scriptTimeoutMs || Math.round(BASE_TIME_MS * this.factor);
  }

  get timeMs(): number {
    return this.totalMs - this.spentMs;
  }

  found(row: Key): void {
    if (++this.#reads <= IGNORED_READS || this.factor === FACTOR_MAX) return;
    this.rows = (this.#seen ??= new Set()).add(hashOf(row)).size;
  }
}

/** FNV-1a, shortened to an integer that V8 stores without allocating. */
function hashOf(row: Key): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < row.length; at++) hash = Math.imul(hash ^ row.charCodeAt(at), 0x01000193);
  return hash >> 1;
}
