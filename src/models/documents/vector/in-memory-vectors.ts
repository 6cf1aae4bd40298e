/**
 * Keeps the vectors of an index contiguously in memory, where comparing them takes a tenth of the
 * time needed to read their rows.
 *
 * Blocks are copy-on-write. A search iterates over the result of blocks() and sees a consistent
 * snapshot, however long it takes.
 */
import type { Key } from "../../../base/key.ts";

const BLOCK_VECTORS = 256;
const FLOAT_BYTES = 4;

export interface VectorBlock {
  /** The vectors of the block, stored back to back. */
  readonly vectors: Float32Array;
  /** The id key of each vector, or undefined for a free position. */
  readonly idKeys: readonly (Key | undefined)[];
}

interface OwnBlock extends VectorBlock {
  readonly idKeys: (Key | undefined)[];
  /** The generation in which the block was created. Older blocks may be in use by a search. */
  readonly generation: number;
}

export class InMemoryVectors {
  readonly #dimensions: number;
  readonly #blocks: OwnBlock[] = [];
  readonly #slotsById = new Map<Key, number>();
  readonly #free: number[] = [];
  #generation = 0;

  constructor(dimensions: number) {
    this.#dimensions = dimensions;
  }

  get bytes(): number {
    return this.#blocks.length * BLOCK_VECTORS * this.#dimensions * FLOAT_BYTES;
  }

  /** Returns a snapshot of the vectors. */
  blocks(): readonly VectorBlock[] {
    this.#generation++;
    return [...this.#blocks];
  }

  set(idKey: Key, vector: Float32Array): void {
    let vectorSlot = this.#slotsById.get(idKey);
    if (vectorSlot === undefined) {
      if (this.#free.length === 0) this.#grow();
      vectorSlot = this.#free.pop() as number;
      this.#slotsById.set(idKey, vectorSlot);
    }
    const at = vectorSlot % BLOCK_VECTORS;
    const block = this.#writable(Math.floor(vectorSlot / BLOCK_VECTORS));
    block.vectors.set(vector, at * this.#dimensions);
    block.idKeys[at] = idKey;
  }

  delete(idKey: Key): void {
    const vectorSlot = this.#slotsById.get(idKey);
    if (vectorSlot === undefined) return;
    this.#slotsById.delete(idKey);
    this.#free.push(vectorSlot);
    this.#writable(Math.floor(vectorSlot / BLOCK_VECTORS)).idKeys[vectorSlot % BLOCK_VECTORS] =
      undefined;
  }

  #grow(): void {
    const first = this.#blocks.length * BLOCK_VECTORS;
    this.#blocks.push({
      vectors: new Float32Array(BLOCK_VECTORS * this.#dimensions),
      idKeys: Array.from({ length: BLOCK_VECTORS }, () => undefined),
      generation: this.#generation,
    });
    for (let at = BLOCK_VECTORS - 1; at >= 0; at--) this.#free.push(first + at);
  }

  /** Returns a block for writing. It is copied first if a search may be reading it. */
  #writable(index: number): OwnBlock {
    const block = this.#blocks[index] as OwnBlock;
    if (block.generation === this.#generation) return block;
    const { vectors, idKeys } = block;
    const generation = this.#generation;
    const copy = { vectors: vectors.slice(), idKeys: idKeys.slice(), generation };
    this.#blocks[index] = copy;
    return copy;
  }
}
