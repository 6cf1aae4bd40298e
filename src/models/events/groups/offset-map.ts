/**
 * A map keyed by event offset. It is split into chunks, because a Map holds at most 2^24 entries.
 */
const CHUNK_OFFSETS = 2 ** 20;

export class OffsetMap<Value> {
  /** Created on first use, because each group has two mostly empty maps for each partition. */
  #chunks: Map<number, Map<number, Value>> | undefined;

  get size(): number {
    let size = 0;
    for (const chunk of this.#chunks?.values() ?? []) size += chunk.size;
    return size;
  }

  get(offset: number): Value | undefined {
    return this.#chunks?.get(chunkOf(offset))?.get(offset);
  }

  set(offset: number, value: Value): void {
    this.#chunks ??= new Map();
    const chunk = this.#chunks.get(chunkOf(offset));
    if (chunk === undefined) this.#chunks.set(chunkOf(offset), new Map([[offset, value]]));
    else chunk.set(offset, value);
  }

  delete(offset: number): void {
    const chunk = this.#chunks?.get(chunkOf(offset));
    chunk?.delete(offset);
    if (chunk?.size === 0) this.#chunks?.delete(chunkOf(offset));
  }

  *offsets(): Generator<number> {
    for (const chunk of this.#chunks?.values() ?? []) yield* chunk.keys();
  }

  clear(): void {
    this.#chunks?.clear();
  }
}

function chunkOf(offset: number): number {
  return Math.floor(offset / CHUNK_OFFSETS);
}
