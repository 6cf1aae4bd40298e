/** Finds the shards that have documents of a namespace, on which its transactions begin. */
import { getOrCreate } from "../../base/maps.ts";
import type { BucketCatalog } from "../../models/documents/catalog.ts";
import { placementOf } from "../../models/documents/placement.ts";
import type { ReadView } from "../../store/base-tree.ts";

const CACHED_NAMESPACES_MAX = 10_000;

export function createNamespaceShardLookup(
  catalog: BucketCatalog,
  tip: ReadView,
): (namespaceId: number) => ReadonlySet<number> {
  const known = new Map<number, ReadonlySet<number>>();
  let revision = catalog.revision;
  return (namespaceId) => {
    if (revision !== catalog.revision || known.size >= CACHED_NAMESPACES_MAX) known.clear();
    revision = catalog.revision;
    return getOrCreate(known, namespaceId, () => {
      const buckets = [...catalog.list(tip, namespaceId)];
      return new Set(buckets.flatMap((bucket) => placementOf(bucket).shards));
    });
  };
}
