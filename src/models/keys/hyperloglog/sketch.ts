/**
 * The registers of a HyperLogLog, in the string format of Redis:
 *
 *   header   "HYLL", 0 dense or 1 sparse, 3 unused bytes, cached count u64 (top bit: it is stale)
 *   dense    6 bits per register, lowest bit first
 *   sparse   runs; each number is one less than it means
 *              00nnnnnn, 01nnnnnn nnnnnnnn   n empty registers
 *              1vvvvvnn                      n registers with the value v
 */
import { StepMeter } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import { KeyCommandError } from "../key-error.ts";
import {
  estimateCardinality,
  REGISTER_INDEX_BITS,
  HASH_RANK_BITS,
  REGISTER_COUNT,
} from "./estimate.ts";
import { HASH_STEP_BYTES, murmur64, murmur64InSteps } from "./murmur64.ts";
import type { Uint64Halves } from "./murmur64.ts";

const HEADER_BYTES = 16;
const DENSE_BYTES = (REGISTER_COUNT * 6) / 8;
/** Redis' default for hll-sparse-max-bytes. */
const SPARSE_BYTES_MAX = 3000;
const SPARSE_RANK_MAX = 32;
const SEED = 0xadc83b19;

export class HyperLogLogSketch {
  /**
   * The registers: a buffer in the dense encoding, or a sorted array with `index << 6 | rank` for
   * each nonzero register.
   */
  #registers: Buffer | number[] = [];

  /** Throws unless the string is a HyperLogLog. */
  constructor(value?: Buffer) {
    if (value === undefined) return;
    const body = value.subarray(HEADER_BYTES);
    const isKnown = value[4] === 1 || (value[4] === 0 && body.length === DENSE_BYTES);
    if (value.length < HEADER_BYTES || value.toString("latin1", 0, 4) !== "HYLL" || !isKnown) {
      throw new KeyCommandError("WRONGTYPE Key is not a valid HyperLogLog string value.");
    }
    this.#registers = value[4] === 0 ? Buffer.from(body) : decodeRuns(body);
  }

  /** Adds an element. Returns whether a register has changed. */
  add(element: Uint8Array): boolean {
    return this.#addHash(murmur64(element, SEED));
  }

  /** Works like add(), for any number of elements of any size. */
  *addAll(elements: readonly Uint8Array[]): Steps<boolean> {
    const meter = new StepMeter();
    let hasChanged = false;
    for (const element of elements) {
      const isRaised =
        element.length > HASH_STEP_BYTES
          ? this.#addHash(yield* murmur64InSteps(element, SEED))
          : this.add(element);
      hasChanged ||= isRaised;
      if (meter.add(element.length)) yield;
    }
    return hasChanged;
  }

  #addHash({ high, low }: Uint64Halves): boolean {
    const rest = low >>> REGISTER_INDEX_BITS;
    let zeros = HASH_RANK_BITS;
    if (rest !== 0) zeros = trailingZeros(rest);
    else if (high !== 0) zeros = 32 - REGISTER_INDEX_BITS + trailingZeros(high);
    return this.#raise(low & (REGISTER_COUNT - 1), zeros + 1);
  }

  merge(other: HyperLogLogSketch): void {
    if (!Array.isArray(other.#registers)) this.#dense();
    other.#forEach((index, rank) => this.#raise(index, rank));
  }

  count(): number {
    const histogram = new Uint32Array(64);
    this.#forEach((_index, rank) => (histogram[rank] as number)++);
    histogram[0] = REGISTER_COUNT - histogram.reduce((sum, count) => sum + count);
    return Math.min(estimateCardinality(histogram), Number.MAX_SAFE_INTEGER);
  }

  encode(): Buffer {
    const runs = Array.isArray(this.#registers) ? encodeRuns(this.#registers) : undefined;
    const isSparse = runs !== undefined && HEADER_BYTES + runs.length <= SPARSE_BYTES_MAX;
    const body = isSparse ? runs : this.#dense();
    const value = Buffer.allocUnsafe(HEADER_BYTES + body.length).fill(0, 0, HEADER_BYTES);
    value.write("HYLL", "latin1");
    value[4] = isSparse ? 1 : 0;
    value[HEADER_BYTES - 1] = 0x80;
    value.set(body, HEADER_BYTES);
    return value;
  }

  /** Visits each nonzero register. */
  #forEach(visit: (index: number, rank: number) => void): void {
    const registers = this.#registers;
    if (Array.isArray(registers)) return registers.forEach((each) => visit(each >> 6, each & 63));
    for (let index = 0; index < REGISTER_COUNT; index++) {
      const rank = denseRank(registers, index);
      if (rank > 0) visit(index, rank);
    }
  }

  #raise(index: number, rank: number): boolean {
    const registers = this.#registers;
    if (Array.isArray(registers) && rank <= SPARSE_RANK_MAX) {
      return raiseSparse(registers, index, rank);
    }
    return raiseDense(this.#dense(), index, rank);
  }

  #dense(): Buffer {
    if (!Array.isArray(this.#registers)) return this.#registers;
    const bytes = Buffer.alloc(DENSE_BYTES);
    this.#forEach((index, rank) => raiseDense(bytes, index, rank));
    return (this.#registers = bytes);
  }
}

function trailingZeros(word: number): number {
  return 31 - Math.clz32(word & -word);
}

/** Reads a 6-bit register from the dense encoding, in which three bytes hold four registers. */
function denseRank(bytes: Buffer, index: number): number {
  return (bytes.readUIntLE((index >> 2) * 3, 3) >> ((index & 3) * 6)) & 63;
}

function raiseDense(bytes: Buffer, index: number, rank: number): boolean {
  const growth = rank - denseRank(bytes, index);
  if (growth <= 0) return false;
  const at = (index >> 2) * 3;
  bytes.writeUIntLE(bytes.readUIntLE(at, 3) + (growth << ((index & 3) * 6)), at, 3);
  return true;
}

function raiseSparse(registers: number[], index: number, rank: number): boolean {
  let low = 0;
  let high = registers.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((registers[middle] as number) >> 6 < index) low = middle + 1;
    else high = middle;
  }
  const [found = -1, raised] = [registers[low], (index << 6) | rank];
  if (found >> 6 !== index) registers.splice(low, 0, raised);
  else if (found < raised) registers[low] = raised;
  else return false;
  return true;
}

function decodeRuns(runs: Buffer): number[] {
  const registers: number[] = [];
  let index = 0;
  for (let at = 0; at < runs.length && index <= REGISTER_COUNT; at++) {
    const code = runs[at] as number;
    if (code < 0x40) index += code + 1;
    else if (code < 0x80) index += ((code & 0x3f) << 8) + (runs[++at] ?? REGISTER_COUNT) + 1;
    else {
      const rank = ((code >> 2) & 31) + 1;
      for (let left = code & 3; left >= 0; left--) registers.push((index++ << 6) | rank);
    }
  }
  if (index !== REGISTER_COUNT)
    throw new KeyCommandError("INVALIDOBJ Corrupted HLL object detected");
  return registers;
}

function encodeRuns(registers: readonly number[]): number[] {
  const runs: number[] = [];
  let next = 0;
  const skipTo = (index: number): void => {
    const gap = index - next - 1;
    if (gap >= 64) runs.push(0x40 | (gap >> 8), gap & 0xff);
    else if (gap >= 0) runs.push(gap);
  };
  for (let at = 0; at < registers.length;) {
    const first = registers[at] as number;
    let count = 1;
    while (count < 4 && registers[at + count] === first + (count << 6)) count++;
    skipTo(first >> 6);
    runs.push(0x80 | (((first & 63) - 1) << 2) | (count - 1));
    next = (first >> 6) + count;
    at += count;
  }
  skipTo(REGISTER_COUNT);
  return runs;
}
