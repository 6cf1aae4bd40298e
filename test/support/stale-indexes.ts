/** Makes indexes look as if they were built by a version with different collation folding rules. */
import { asBuffer } from "../../src/base/as-buffer.ts";
import { readDocument } from "../../src/bson/read.ts";
import type { BsonDocument, BsonValue } from "../../src/bson/types.ts";
import { encodeDocument } from "../../src/bson/write.ts";
import type { Session } from "../../src/engine/sessions/session.ts";
import { BucketCatalog, dropIndexEntries } from "../../src/models/documents/catalog.ts";
import {
  explicitIndexesOf,
  isCollatedIdIndex,
} from "../../src/models/documents/collated-id-index.ts";
import {
  bucketDefinitionRange,
  indexEntryPrefix,
  ROW_PREFIX_BYTES,
  rowRangeOfPrefix,
} from "../../src/models/documents/rows.ts";
import type { Transaction } from "../../src/shard/transaction.ts";

/** Makes every index with a collation stale, and applies `changes` to its stored definition. */
export async function makeIndexesStale(
  session: Session,
  changes: Readonly<Record<string, BsonValue>> = {},
): Promise<void> {
  session.write((tx) => {
    const { start, end } = bucketDefinitionRange();
    for (const [row, value] of Array.from(tx.range(start, end))) {
      const bucket = readDocument(asBuffer(value));
      const indexes = (bucket.get("indexes") as readonly BsonDocument[]).map((index) => {
        const stored = index.get("collation") as BsonDocument | undefined;
        if (stored === undefined) return index;
        spoilEntries(tx, index.get("id") as number);
        const collation = new Map([...stored, ["folding", "another version"]]);
        return new Map([...index, ["collation", collation], ...Object.entries(changes)]);
      });
      tx.put(row, encodeDocument(new Map([...bucket, ["indexes", indexes]])));
    }
  });
  await session.settled();
}

/** Removes the index on collated ids from every bucket, as release 0.2.0 created them. */
export function removeCollatedIdIndexes(tx: Transaction): void {
  const catalog = new BucketCatalog();
  for (const bucket of Array.from(catalog.list(tx))) {
    for (const { id } of bucket.indexes.filter(isCollatedIdIndex)) dropIndexEntries(tx, id);
    catalog.save(tx, { ...bucket, indexes: explicitIndexesOf(bucket) });
  }
}

/** Alters the keys of an index's entries so that string lookups no longer find them. */
function spoilEntries(tx: Transaction, indexId: number): void {
  const { start, end } = rowRangeOfPrefix(indexEntryPrefix(indexId));
  for (const [row, value] of Array.from(tx.range(start, end))) {
    tx.delete(row);
    tx.put(
      `${row.slice(0, ROW_PREFIX_BYTES + 1)}?${row.slice(ROW_PREFIX_BYTES + 1)}`,
      Buffer.from(value),
    );
  }
}
