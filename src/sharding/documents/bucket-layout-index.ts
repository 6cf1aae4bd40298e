/**
 * Groups the buckets that this shard knows by their layout, so that routing and moves need not read
 * all definitions. There are only a few layouts, however many buckets exist.
 *
 * Invariant: once loaded, it matches the definitions at the tip. catalog-replicator.ts reports their
 * changes, and resets it after lost writes.
 */
import { asBuffer } from "../../base/as-buffer.ts";
import type { Key } from "../../base/key.ts";
import { getOrCreate } from "../../base/maps.ts";
import { readField } from "../../bson/read.ts";
import type { Binary, BsonDocument } from "../../bson/types.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import type { Bucket } from "../../models/documents/bucket.ts";
import { decodePlacement, placementOf } from "../../models/documents/placement.ts";
import { bucketDefinitionRange, parseBucketDefinitionKey } from "../../models/documents/rows.ts";
import type { ReadView } from "../../store/base-tree.ts";

export type BucketName = Pick<Bucket, "namespaceId" | "name">;

export interface BucketLayout {
  readonly shards: readonly number[];
  readonly isDivided: boolean;
  readonly isMoving: boolean;
}

export interface IndexedBucket extends BucketName {
  /** The UUID in hexadecimal, which a rename or a move does not change. */
  readonly uuid: string;
  readonly layout: BucketLayout;
}

interface Group {
  readonly layout: BucketLayout;
  /** The buckets by namespace id and name. Empty maps and groups are removed. */
  readonly namespaces: Map<number, Map<string, IndexedBucket>>;
}

export class BucketLayoutIndex {
  readonly #tip: ReadView;
  readonly #groups = new Map<string, Group>();
  readonly #byUuid = new Map<string, IndexedBucket>();
  #isLoaded = false;

  constructor(tip: ReadView) {
    this.#tip = tip;
  }

  /** Whether some bucket has documents outside of the meta shard, or is moving. */
  get hasRemote(): boolean {
    return this.#loadedGroups().some(({ layout: { shards, isMoving } }) => {
      return isMoving || shards.some((shard) => shard !== META_SHARD);
    });
  }

  /** Returns the shards that have documents of the namespace. */
  shardsOf(namespaceId: number): ReadonlySet<number> {
    const groups = this.#loadedGroups().filter(({ namespaces }) => namespaces.has(namespaceId));
    return new Set(groups.flatMap(({ layout }) => layout.shards));
  }

  /** Yields the buckets with a wanted layout. `isChosen` is called once for each of its namespaces. */
  *select(
    isWanted: (layout: BucketLayout) => boolean,
    isChosen: (namespaceId: number, layout: BucketLayout) => boolean = () => true,
  ): Iterable<IndexedBucket> {
    for (const { layout, namespaces } of this.#loadedGroups()) {
      if (!isWanted(layout)) continue;
      for (const [id, buckets] of namespaces) if (isChosen(id, layout)) yield* buckets.values();
    }
  }

  /** The iteration may be paused. A bucket that changes meanwhile goes to its end. */
  all(): Iterable<IndexedBucket> {
    this.#loadedGroups();
    return this.#byUuid.values();
  }

  find(uuid: string): IndexedBucket | undefined {
    this.#loadedGroups();
    return this.#byUuid.get(uuid);
  }

  /** Records the new row of a definition, or its deletion. Repeating a call changes nothing. */
  update(key: Key, row: Uint8Array | undefined): void {
    if (!this.#isLoaded) return;
    const name = parseBucketDefinitionKey(key);
    this.#remove(name);
    if (row !== undefined) this.#add(name, asBuffer(row));
  }

  reset(): void {
    this.#isLoaded = false;
  }

  #loadedGroups(): Group[] {
    if (!this.#isLoaded) {
      this.#groups.clear();
      this.#byUuid.clear();
      const { start, end } = bucketDefinitionRange();
      for (const [key, row] of this.#tip.range(start, end))
        this.#add(parseBucketDefinitionKey(key), asBuffer(row));
      this.#isLoaded = true;
    }
    return [...this.#groups.values()];
  }

  #add({ namespaceId, name }: BucketName, row: Buffer): void {
    const stored = readField(row, "placement") as BsonDocument | undefined;
    const { shards, key, move } = placementOf({ placement: stored && decodePlacement(stored) });
    const own = { shards, isDivided: key !== undefined, isMoving: move !== undefined };
    const { layout, namespaces } = getOrCreate(this.#groups, Object.values(own).join(" "), () => {
      return { layout: own, namespaces: new Map() };
    });
    const uuid = (readField(row, "uuid") as Binary).bytes.toString("hex");
    const bucket = { namespaceId, name, uuid, layout };
    getOrCreate(namespaces, namespaceId, () => new Map()).set(name, bucket);
    this.#byUuid.set(uuid, bucket);
  }

  #remove({ namespaceId, name }: BucketName): void {
    for (const [id, { namespaces }] of this.#groups) {
      const buckets = namespaces.get(namespaceId);
      const bucket = buckets?.get(name);
      if (buckets === undefined || bucket === undefined) continue;
      // A rename may have reported the bucket's new name first.
      if (this.#byUuid.get(bucket.uuid) === bucket) this.#byUuid.delete(bucket.uuid);
      buckets.delete(name);
      if (buckets.size === 0) namespaces.delete(namespaceId);
      if (namespaces.size === 0) this.#groups.delete(id);
    }
  }
}
