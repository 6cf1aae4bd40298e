/**
 * Finds _ids that occur on more than one shard of a divided bucket. Release 0.2.0 accepted such
 * duplicates if the shard key was not _id. A shard that loses acknowledged writes can also cause
 * them.
 */
import { must } from "../../base/assert.ts";
import type { Key } from "../../base/key.ts";
import { readField } from "../../bson/read.ts";
import { formatValueForError } from "../../mql/format-value-for-error.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { finishSteps } from "../../base/steps.ts";
import { forEachNamespace } from "../namespaces/paths-by-id.ts";
import { readDocumentByIdKey } from "./bucket-writer.ts";
import type { Bucket } from "./bucket.ts";
import { BucketCatalog } from "./catalog.ts";
import { isDividedByNonIdKey, placementOf } from "./placement.ts";
import { documentRowPrefix, ROW_PREFIX_BYTES, rowRangeOfPrefix } from "./rows.ts";

export interface DuplicateId {
  readonly namespace: string;
  readonly bucket: Bucket;
  readonly idKey: Key;
  /** The _id as it is shown in messages. */
  readonly id: string;
  /** The shards that have a document with this _id, in ascending order. */
  readonly shards: readonly number[];
}

export function findDuplicateIds(viewOf: (shard: number) => ReadView): DuplicateId[] {
  const paths = new Map<number, string>();
  finishSteps(forEachNamespace(viewOf(0), (id, path) => paths.set(id, path)));
  return bucketsDividedByNonIdKey(viewOf(0)).flatMap((bucket) => {
    const namespace = paths.get(bucket.namespaceId) ?? String(bucket.namespaceId);
    return Array.from(sharedIdKeys(bucket, viewOf), ([idKey, shards]) => {
      const document = must(readDocumentByIdKey(viewOf(must(shards[0])), bucket.id, idKey));
      return { namespace, bucket, idKey, id: formatDocumentId(document), shards };
    });
  });
}

export function bucketsDividedByNonIdKey(meta: ReadView): Bucket[] {
  return [...new BucketCatalog().list(meta)].filter(isDividedByNonIdKey);
}

export function formatDocumentId(document: Buffer): string {
  return formatValueForError(readField(document, "_id") ?? null);
}

/**
 * Yields the id keys that occur on several shards. It merges the shards' sorted keys, so memory use
 * does not grow with the bucket.
 */
function* sharedIdKeys(
  bucket: Bucket,
  viewOf: (shard: number) => ReadView,
): Iterable<[idKey: Key, shards: number[]]> {
  const parts = placementOf(bucket).shards.map((shard) => {
    const rest = idKeysIn(viewOf(shard), bucket);
    return { shard, rest, idKey: rest.next().value };
  });
  for (;;) {
    const [lowest] = parts.flatMap(({ idKey }) => idKey ?? []).sort();
    if (lowest === undefined) return;
    const holders = parts.filter(({ idKey }) => idKey === lowest);
    if (holders.length > 1) yield [lowest, holders.map(({ shard }) => shard)];
    for (const part of holders) part.idKey = part.rest.next().value;
  }
}

function* idKeysIn(view: ReadView, bucket: Bucket): Generator<Key, undefined> {
  const { start, end } = rowRangeOfPrefix(documentRowPrefix(bucket.id));
  for (const [row] of view.range(start, end)) yield row.slice(ROW_PREFIX_BYTES);
}
