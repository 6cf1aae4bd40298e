/**
 * Finds a row's namespace, and through it the quotas that the row counts towards. The row keys of
 * keys and ordered maps contain the namespace id. Those of documents contain a bucket or index id.
 */
import { asBuffer } from "../../base/as-buffer.ts";
import { readKeyU32 } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import { decodeBucket, encodeBucket } from "../../models/documents/bucket.ts";
import { bucketIdTable } from "../../models/documents/bucket-id-table.ts";
import { explicitIndexesOf } from "../../models/documents/collated-id-index.ts";
import {
  bindingRowPrefix,
  bucketDefinitionRange,
  changeLogRange,
  historyChangePrefix,
  documentRowPrefix,
  indexEntryPrefix,
  parseBucketDefinitionKey,
  vectorRowPrefix,
} from "../../models/documents/rows.ts";
import { keysModelPrefix, rowPrefixByKind } from "../../models/keys/rows.ts";
import {
  numberedDatabasePath,
  namespaceAndDatabaseIds,
} from "../../models/namespaces/databases.ts";
import {
  namespaceNameFromKey,
  childNamespacesRange,
  decodeNamespace,
  ROOT_PARENT_ID,
} from "../../models/namespaces/rows.ts";
import { ZMapKeyspace } from "../../models/zmap/rows.ts";
import type { Shard } from "../../shard/shard.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { readShardIdentity } from "../layout/rows.ts";
import type { NamespacesService } from "../keys/namespaces-service.ts";
import {
  consumerRowPrefixes,
  decodeTopicRowKey,
  globalTopicRowPrefix,
  homeBatchRowPrefix,
  jobBatchRowPrefix,
  meteredTopicRowPrefixes,
  namespacedTopicPrefix,
} from "../../models/events/topics/rows.ts";
import { topicRefNamespaceId } from "../../models/events/messages/topic-ref.ts";
import type { RowShare } from "./shared-rows.ts";
import type { EventsModel } from "../../models/events/events-model.ts";

/**
 *   data                       keys, ordered maps and bindings
 *   document, entry            documents and their index entries
 *   consumer                   groups and webhooks, under a topic id
 *   work                       results, retries, schedules, runs and the like, under a topic id
 *   batch, change              see shared-rows.ts
 *   bucket                     definitions, with validators and the pipelines of views
 *   topic, namespace           small definitions, which are not counted but decide who owns other rows
 */
export type QuotaRowKind =
  | "data"
  | "document"
  | "entry"
  | "consumer"
  | "work"
  | "batch"
  | "change"
  | "bucket"
  | "topic"
  | "namespace";

const ID_BYTES = 4;
const withoutId = (head: Key): Key => head.slice(0, -ID_BYTES);
const zmapPrefix = withoutId(new ZMapKeyspace(0).start);
const kinds: ReadonlyMap<Key, QuotaRowKind> = new Map<Key, QuotaRowKind>([
  [rowPrefixByKind.header, "data"],
  [rowPrefixByKind.field, "data"],
  [rowPrefixByKind.element, "data"],
  [bindingRowPrefix, "data"],
  [withoutId(documentRowPrefix(0)), "document"],
  [withoutId(indexEntryPrefix(0)), "entry"],
  [withoutId(vectorRowPrefix(0)), "entry"],
  ...consumerRowPrefixes.map((prefix) => [prefix, "consumer"] as const),
  ...meteredTopicRowPrefixes.map((prefix) => [prefix, "work"] as const),
  [jobBatchRowPrefix, "batch"],
  [homeBatchRowPrefix, "batch"],
  [changeLogRange.start, "change"],
  [historyChangePrefix, "change"],
  [globalTopicRowPrefix, "topic"],
  [namespacedTopicPrefix, "topic"],
  [bucketDefinitionRange().start, "bucket"],
  [withoutId(childNamespacesRange(0).start), "namespace"],
]);

/** Classifies a row by its key. Returns undefined for rows that quotas ignore. */
export function kindOfRow(key: Key): QuotaRowKind | undefined {
  return key.startsWith(zmapPrefix) ? "data" : kinds.get(key.slice(0, 2));
}

/** Returns the bucket's id followed by its indexes' ids, given the bucket's definition row. */
export function bucketAndIndexIds(key: Key, value: Uint8Array): readonly number[] {
  const { namespaceId, name } = parseBucketDefinitionKey(key);
  const { id, indexes } = decodeBucket(asBuffer(value), namespaceId, name);
  return [id, ...indexes.map((index) => index.id)];
}

/** Works like bucketAndIndexIds(), but omits the index on collated ids. */
export function explicitBucketAndIndexIds(key: Key, value: Uint8Array): readonly number[] {
  const { namespaceId, name } = parseBucketDefinitionKey(key);
  const bucket = decodeBucket(asBuffer(value), namespaceId, name);
  return [bucket.id, ...explicitIndexesOf(bucket).map((index) => index.id)];
}

/** The size of a bucket's definition without the indexes and the state that the server maintains. */
export function bucketSettingsBytes(key: Key, value: Uint8Array): number {
  const { namespaceId, name } = parseBucketDefinitionKey(key);
  const bucket = decodeBucket(asBuffer(value), namespaceId, name);
  const state = { indexes: [], isRemoved: false, hasLongIds: false, placement: undefined };
  return encodeBucket({ ...bucket, ...state }).length;
}

/** Every shard has the definitions of all buckets, so only those of the meta shard count. */
export function countsBucketDefinitions(view: ReadView): boolean {
  return (readShardIdentity(view)?.shard ?? META_SHARD) === META_SHARD;
}

export interface QuotaOwnerCacheDependencies {
  readonly shard: Pick<Shard, "idIndexes">;
  readonly namespaces: Pick<NamespacesService, "pathOf">;
  readonly model?: Pick<EventsModel, "catalog">;
}

/**
 * Caches the owners of rows: the namespaces whose quotas they count towards. Replace it when a
 * namespace is moved or removed, or when quotas change.
 */
export class QuotaOwnerCache<Owner> {
  /** False if the owners are only caches and quotas of pending events. */
  hasStorageQuotas = true;
  readonly #deps: QuotaOwnerCacheDependencies;
  readonly #ownersAt: (path: string) => readonly Owner[];
  readonly #ownersOfKeys: ReadonlyMap<number, Owner> | undefined;
  readonly #namespaces = new Map<number, { path?: string; owners: readonly Owner[] }>();
  /** The namespace ids of the buckets and indexes that the running operation defines. */
  readonly #notedBuckets = new Map<number, number>();

  /** `ownersOfKeys` has the owners that count only the keys of one namespace, by its id. */
  constructor(
    deps: QuotaOwnerCacheDependencies,
    ownersAt: (path: string) => readonly Owner[],
    ownersOfKeys?: ReadonlyMap<number, Owner>,
  ) {
    this.#ownersOfKeys = ownersOfKeys;
    this.#deps = deps;
    this.#ownersAt = ownersAt;
  }

  ofNamespace(id: number): readonly Owner[] {
    return this.#namespace(id).owners;
  }

  ofShare([namespace]: RowShare): readonly Owner[] {
    return typeof namespace === "number" ? this.ofNamespace(namespace) : this.#ownersAt(namespace);
  }

  /** Returns the namespaces whose quotas the row counts towards. The row must not be a shared one. */
  ofRow(key: Key, kind: QuotaRowKind): readonly Owner[] {
    if (kind === "topic") return this.ofNamespace(topicRefNamespaceId(decodeTopicRowKey(key)));
    const id = readKeyU32(key, key.startsWith(zmapPrefix) ? zmapPrefix.length : 2);
    if (kind === "work" || kind === "consumer") {
      const topic = this.#deps.model?.catalog.byId(id);
      return topic === undefined ? [] : this.ofNamespace(topic.namespaceId);
    }
    const ofKeys = key.startsWith(keysModelPrefix) ? this.#ownersOfKeys?.get(id) : undefined;
    if (ofKeys !== undefined) return [...this.ofNamespace(id), ofKeys];
    const isInBucket = kind === "document" || kind === "entry";
    const namespaceId = isInBucket ? this.#namespaceOfBucket(id) : id;
    return namespaceId === undefined ? [] : this.ofNamespace(namespaceId);
  }

  /** Registers a namespace that an operation is writing, since it may write into it next. */
  noteNamespace(key: Key, value: Uint8Array): readonly Owner[] {
    const parentId = readKeyU32(key, 2);
    const parent = parentId === ROOT_PARENT_ID ? undefined : this.#namespace(parentId).path;
    const path =
      parent === undefined ? namespaceNameFromKey(key) : `${parent}.${namespaceNameFromKey(key)}`;
    for (const [database, id] of namespaceAndDatabaseIds(decodeNamespace(value).id).entries()) {
      const own = numberedDatabasePath(path, database);
      this.#namespaces.set(id, { path: own, owners: this.#ownersAt(own) });
    }
    return this.#ownersAt(path);
  }

  /** Registers a bucket that an operation is writing, since it may write into it next. */
  noteBucket(key: Key, ids: readonly number[]): void {
    for (const id of ids) this.#notedBuckets.set(id, readKeyU32(key, 2));
  }

  /** Forgets the calls of noteBucket(). Call this only between operations. */
  forgetNotedBuckets(): void {
    if (this.#notedBuckets.size > 0) this.#notedBuckets.clear();
  }

  #namespace(id: number): { path?: string; owners: readonly Owner[] } {
    let known = this.#namespaces.get(id);
    if (known === undefined) {
      const path = this.#deps.namespaces.pathOf(id);
      known = path === undefined ? { owners: [] } : { path, owners: this.#ownersAt(path) };
      this.#namespaces.set(id, known);
    }
    return known;
  }

  #namespaceOfBucket(id: number): number | undefined {
    const noted = this.#notedBuckets.get(id);
    if (noted !== undefined) return noted;
    const key = this.#deps.shard.idIndexes.of(bucketIdTable).keyOf(id);
    return key === undefined ? undefined : readKeyU32(key, 2);
  }
}
