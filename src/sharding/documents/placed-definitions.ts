/**
 * Holds the bucket definitions that the meta shard sends to other shards. They are grouped by
 * namespace, so that dropping all buckets of a namespace visits none of them.
 */
import type { Key } from "../../base/key.ts";
import { getOrCreate } from "../../base/maps.ts";
import { namespaceIdOfDefinitionKey } from "../../models/documents/rows.ts";

export class PlacedDefinitions {
  /** Empty maps are removed. */
  readonly #namespaces = new Map<number, Map<Key, Uint8Array>>();

  get isEmpty(): boolean {
    return this.#namespaces.size === 0;
  }

  get(key: Key): Uint8Array | undefined {
    return this.#namespaces.get(namespaceIdOfDefinitionKey(key))?.get(key);
  }

  /** Deletes the definition if `row` is undefined. */
  set(key: Key, row: Uint8Array | undefined): void {
    const id = namespaceIdOfDefinitionKey(key);
    const rows = getOrCreate(this.#namespaces, id, () => new Map<Key, Uint8Array>());
    if (row === undefined) rows.delete(key);
    else rows.set(key, row);
    if (rows.size === 0) this.#namespaces.delete(id);
  }

  keysIn(namespaceId: number): Iterable<Key> {
    return this.#namespaces.get(namespaceId)?.keys() ?? [];
  }

  /** Returns whether the namespace had definitions. */
  deleteNamespace(namespaceId: number): boolean {
    // A paused iteration must not continue with the deleted rows.
    this.#namespaces.get(namespaceId)?.clear();
    return this.#namespaces.delete(namespaceId);
  }

  /** The iteration may be paused. It can miss the definitions that are added meanwhile. */
  *[Symbol.iterator](): Iterator<readonly [Key, Uint8Array]> {
    for (const rows of this.#namespaces.values()) yield* rows;
  }
}
