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
const EARNING_ROWS_MAX = (FACTOR_MAX - 1) * ROWS_PER_BASE;
/** The first rows earn nothing, so that an ordinary script does not pay for remembering them. */
const IGNORED_READS = 100;
/** Twice as many bits as the rows that earn the most keep the estimate within 1 %. */
const BITMAP_BITS_LOG = 19;
const BITMAP_BITS = 1 << BITMAP_BITS_LOG;

/** The memory that a script can earn. It leaves heap for the commit and for the database itself. */
export const SCRIPT_MEMORY_BYTES_MAX = Math.min(
  1024 * 1024 * 1024,
  Math.floor(getHeapStatistics().heap_size_limit / 3),
);

export class ScriptBudget implements ScriptLimits, OperationObserver {
  /** The processor time of the call's earlier runs. A script over several shards has many. */
  spentMs = 0;
  /** An estimate of the number of distinct stored rows that the script has read. */
  rows = 0;
  readonly #settings: EngineSettings;
  #reads = 0;
  /** Has a bit for the hash of each row. Adding to a set would cost a third as much as a scan. */
  #seen: Uint8Array | undefined;
  #clearBits = BITMAP_BITS;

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
    if (++this.#reads <= IGNORED_READS || this.rows >= EARNING_ROWS_MAX) return;
    const seen = (this.#seen ??= new Uint8Array(BITMAP_BITS / 8));
    const bit = hashOf(row) >>> (32 - BITMAP_BITS_LOG);
    const before = seen[bit >> 3] as number;
    const after = before | (1 << (bit & 7));
    if (after === before) return;
    seen[bit >> 3] = after;
    // A new row finds a clear bit only with this probability, so it stands for the others too.
    this.rows += BITMAP_BITS / this.#clearBits--;
  }
}

/** A multiplicative hash over pairs of bytes, whose upper bits are evenly distributed. */
function hashOf(row: Key): number {
  const { length } = row;
  let hash = length % 2 === 0 ? 0x811c9dc5 | 0 : row.charCodeAt(0);
  for (let at = length % 2; at < length; at += 2) {
    hash = Math.imul(hash ^ (row.charCodeAt(at) | (row.charCodeAt(at + 1) << 8)), 0x9e3779b1);
    hash ^= hash >>> 15;
  }
  return Math.imul(hash, 0x85ebca6b);
}
