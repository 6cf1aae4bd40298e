/**
 * Chooses the keys that a cache evicts. Each key has a rank, such as the time of its last use. The
 * sweep goes round the keys in their stored order, and chooses those whose rank was among the lowest
 * fifth of the previous round. That reads about five keys per eviction, as Redis does with its
 * default `maxmemory-samples`.
 *
 * The fifth is measured in the bytes that the sweep reads. If it were a fifth of the keys, a round
 * could read many large new values only to evict a few small old ones.
 *
 * Redis compares random keys, which an ordered tree cannot pick. Comparing neighbours instead would
 * evict from a prefix whose keys are all in use.
 */
import type { Key } from "../../base/key.ts";
import { keyNameFromHeader } from "../../models/keys/header.ts";
import type { Keyspace } from "../../models/keys/rows.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { TombstoneLimitedScan } from "../../store/tombstone-limited-scan.ts";

export const DEFAULT_KEYS_PER_EVICTION = 5;
/** A higher setting has no further effect, which bounds the cost of an eviction. */
const KEYS_PER_EVICTION_MAX = 16;
const SAMPLES_MAX = 256;
/** The most that one step reads. */
const STEP = { rows: 256, bytes: 1024 * 1024 };
/** After this many rounds in which every key was used again in time, any key is chosen. */
const EMPTY_ROUNDS_MAX = 3;

export interface SweptKey {
  readonly key: Key;
  readonly row: Uint8Array;
}

export interface SweepVisitor {
  /** The sweep chooses about one in this many keys. */
  readonly keysPerEviction: number;
  /** Returns undefined for a key that must not be evicted. */
  rank(key: SweptKey): number | undefined;
  /** Returns whether more keys are wanted. */
  choose(key: SweptKey): boolean;
}

export class EvictionSweep {
  /** The number of rounds that have ended since a key was last evicted. */
  emptyRounds = 0;
  readonly #space: Keyspace;
  #next: Key;
  #rankMax = 0;
  /** The rank of every `#stride`th byte that this round has kept. */
  #samples: number[] = [];
  #stride = 1;
  #bytesToSample = 0;

  constructor(space: Keyspace) {
    this.#space = space;
    this.#next = space.headers;
  }

  /** Visits the next few keys. */
  step(view: ReadView, visitor: SweepVisitor): void {
    const { headers, headersEnd } = this.#space;
    const rankMax = this.emptyRounds > EMPTY_ROUNDS_MAX ? Infinity : this.#rankMax;
    let rows = 0;
    let bytes = 0;
    const scan = new TombstoneLimitedScan(this.#next, headersEnd);
    for (const [name, row] of scan.rows(view)) {
      this.#next = `${name}\0`;
      const rowBytes = name.length + row.length;
      bytes += rowBytes;
      const key = { key: keyNameFromHeader(name.slice(headers.length), row), row };
      const rank = visitor.rank(key);
      if (rank !== undefined && rank > rankMax) this.#sample(rank, rowBytes);
      else if (rank !== undefined && !visitor.choose(key)) return;
      if (++rows >= STEP.rows || bytes >= STEP.bytes) return;
    }
    if (scan.next !== undefined) this.#next = scan.next;
    else this.#endRound(Math.min(visitor.keysPerEviction, KEYS_PER_EVICTION_MAX));
  }

  #sample(rank: number, bytes: number): void {
    this.#bytesToSample -= bytes;
    while (this.#bytesToSample < 0) {
      this.#bytesToSample += this.#stride;
      if (this.#samples.push(rank) < SAMPLES_MAX) continue;
      this.#samples = this.#samples.filter((_, at) => at % 2 === 0);
      this.#stride *= 2;
    }
  }

  #endRound(keysPerEviction: number): void {
    const sorted = this.#samples.sort((a, b) => a - b);
    this.#rankMax = sorted[Math.floor((sorted.length - 1) / keysPerEviction)] ?? 0;
    this.#next = this.#space.headers;
    this.#samples = [];
    this.#stride = 1;
    this.#bytesToSample = 0;
    this.emptyRounds++;
  }
}
