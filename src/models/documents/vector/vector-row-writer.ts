/** Maintains the rows of a vector index: one for each document that has a vector. */
import type { Key } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { Index } from "../bucket.ts";
import { vectorRowPrefix } from "../rows.ts";
import { isVectorFieldUnchanged, vectorIndexDefinitionOf, extractVector } from "./vector-index.ts";
import type { VectorIndexDefinition } from "./vector-index.ts";

/** A change to a vector row. `vector` is undefined if the document now has no vector. */
export interface VectorChange {
  readonly indexId: number;
  readonly idKey: Key;
  readonly vector: Float32Array | undefined;
}

export class VectorRowWriter {
  readonly indexId: number;
  readonly #definition: VectorIndexDefinition;

  private constructor(indexId: number, definition: VectorIndexDefinition) {
    this.indexId = indexId;
    this.#definition = definition;
  }

  /** Returns an instance for each vector index whose build has not failed. */
  static of(indexes: readonly Index[]): readonly VectorRowWriter[] {
    return indexes.flatMap((index) => {
      const definition = vectorIndexDefinitionOf(index);
      const isKept = definition !== undefined && index.state !== "failed";
      return isKept ? [new VectorRowWriter(index.id, definition)] : [];
    });
  }

  /**
   * Updates the vector row for a document write. `before` is undefined for an insert, and `after`
   * for a delete. Returns the change, or undefined if the field is unchanged.
   */
  change(
    tx: Transaction,
    idKey: Key,
    { before, after }: { readonly before: Buffer | undefined; readonly after: Buffer | undefined },
  ): VectorChange | undefined {
    const isSame = before !== undefined && after !== undefined;
    if (isSame && isVectorFieldUnchanged(before, after, this.#definition)) return undefined;
    const vector = after && extractVector(after, this.#definition);
    const row = vectorRowPrefix(this.indexId) + idKey;
    if (vector !== undefined) tx.put(row, new Uint8Array(vector.buffer));
    else if (before !== undefined) tx.delete(row);
    return { indexId: this.indexId, idKey, vector };
  }
}
