/**
 * A blocked Bloom filter over the keys of a run, so that looking up an absent key rarely reads the
 * run's tree. Each key sets a few bits in one 64-byte block. Blocks are stored in checksummed pages
 * of 63 blocks, which are read on demand.
 *
 * The filter uses about 10 bits per key, which gives 1 to 2% false positives.
 */
import { crc32 } from "node:zlib";
import type { Key } from "../../base/key.ts";
import { mixBits } from "../../base/mix-bits.ts";

const blockBytes = 64;
const blockBits = 8 * blockBytes;
const bitsPerKey = 10;
const bitsSet = 6;
const blocksPerPage = 63;
const checksumBytes = 4;

/** The size of a full filter page. */
const filterPageBytes = blocksPerPage * blockBytes + checksumBytes;

/** Returns a 32-bit hash that is well distributed even for keys that differ in one byte. */
export function hashKey(key: Key): number {
  let hash = 0x811c9dc5;
  for (let i = 0; i < key.length; i++) hash = Math.imul(hash ^ key.charCodeAt(i), 0x01000193);
  return mixBits(hash);
}

/** Returns the index of the filter block for a key's hash. */
export function filterBlockIndex(hash: number, blocks: number): number {
  return Math.floor((hash * blocks) / 0x100000000);
}

/**
 * Returns the file location of the page that contains `block`. `offset` is the start of the filter.
 */
export function locateFilterPage(
  block: number,
  { offset, blocks }: { readonly offset: number; readonly blocks: number },
): { readonly offset: number; readonly length: number; readonly blockAt: number } {
  const page = Math.floor(block / blocksPerPage);
  const first = page * blocksPerPage;
  const count = Math.min(blocksPerPage, blocks - first);
  return {
    offset: offset + page * filterPageBytes,
    length: count * blockBytes + checksumBytes,
    blockAt: (block - first) * blockBytes,
  };
}

/**
 * Returns whether the run may contain the key with this hash, according to the block at `blockAt`.
 */
export function filterBlockMayContain(page: Uint8Array, blockAt: number, hash: number): boolean {
  // Rehash, so that the bit positions are independent of the choice of block.
  let bits = mixBits(hash ^ 0x9e3779b9);
  for (let i = 0; i < bitsSet; i++) {
    const bit = bits % blockBits;
    if (((page[blockAt + (bit >>> 3)] as number) & (1 << (bit & 7))) === 0) return false;
    bits = mixBits(bits + i + 1);
  }
  return true;
}

/** Returns whether the checksum of a filter page matches. */
export function isFilterPageIntact(page: Buffer, fileOffset: number): boolean {
  const end = page.length - checksumBytes;
  return crc32(page.subarray(0, end), fileOffset >>> 0) === page.readUInt32LE(end);
}

/** Hashes are collected in arrays of this length until the number of keys is known. */
const hashesPerArray = 16 * 1024;

/** Collects the hashes of a run's keys and builds its Bloom filter. */
export class BloomFilterBuilder {
  readonly #full: Uint32Array[] = [];
  #last = new Uint32Array(hashesPerArray);
  #lastCount = 0;

  add(key: Key): void {
    if (this.#lastCount === hashesPerArray) {
      this.#full.push(this.#last);
      this.#last = new Uint32Array(hashesPerArray);
      this.#lastCount = 0;
    }
    this.#last[this.#lastCount++] = hashKey(key);
  }

  /** How many blocks the filter has. */
  get blocks(): number {
    const keys = this.#full.length * hashesPerArray + this.#lastCount;
    return Math.ceil((keys * bitsPerKey) / blockBits);
  }

  /**
   * Sets the filter's bits, at about 15 ns per key. It yields the bit array after each batch of
   * keys, so that the caller can let the event loop run. The array is complete after the last
   * batch.
   */
  *fill(): IterableIterator<Uint8Array> {
    const { blocks } = this;
    const bits = new Uint8Array(blocks * blockBytes);
    for (const hashes of [...this.#full, this.#last.subarray(0, this.#lastCount)]) {
      for (const hash of hashes) setBits(bits, filterBlockIndex(hash, blocks) * blockBytes, hash);
      yield bits;
    }
  }
}

/** Encodes the filter page that starts with block `first` and will be stored at `fileOffset`. */
export function encodeFilterPage(bits: Uint8Array, first: number, fileOffset: number): Buffer {
  const content = bits.subarray(first * blockBytes, (first + blocksPerPage) * blockBytes);
  const page = Buffer.allocUnsafe(content.length + checksumBytes);
  page.set(content, 0);
  page.writeUInt32LE(crc32(content, fileOffset >>> 0), content.length);
  return page;
}

/** Returns the index of the first block of each filter page. */
export function firstBlocksOfFilterPages(blocks: number): number[] {
  return Array.from({ length: Math.ceil(blocks / blocksPerPage) }, (_, n) => n * blocksPerPage);
}

function setBits(into: Uint8Array, blockAt: number, hash: number): void {
  let bits = mixBits(hash ^ 0x9e3779b9);
  for (let i = 0; i < bitsSet; i++) {
    const bit = bits % blockBits;
    const at = blockAt + (bit >>> 3);
    into[at] = (into[at] as number) | (1 << (bit & 7));
    bits = mixBits(bits + i + 1);
  }
}
