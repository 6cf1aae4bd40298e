/**
 * Groups the buckets that this shard knows by their layout, so that routing and moves need not read
 * all definitions. There are only a few layouts, however many buckets exist.
 *
 * It is loaded in steps while the process starts. A use before the last step loads the rest at once.
 *
 * Invariant: it matches the definitions at the tip. catalog-replicator.ts reports their changes,
 * and the shard reports lost writes.
 */
import { asBuffer } from "../../base/as-buffer.ts";
import type { Key } from "../../base/key.ts";
import { getOrCreate } from "../../base/maps.ts";
import type { Steps } from "../../base/steps.ts";
import { readField } from "../../bson/read.ts";
import type { Binary } from "../../bson/types.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import type { Bucket } from "../../models/documents/bucket.ts";
import { placementOf } from "../../models/documents/placement.ts";
import { bucketDefinitionRange, parseBucketDefinitionKey } from "../../models/documents/rows.ts";
import type { DerivedState } from "../../shard/shard-options.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { readStoredPlacement } from "./stored-placement.ts";

export const LOADED_DEFINITIONS_PER_STEP = 128;

const definitions = bucketDefinitionRange();

export type BucketName = Pick<Bucket, "namespaceId" | "name">;

export interface BucketLayout {
  readonly shards: readonly number[];
  readonly isDivided: boolean;
  readonly isMoving: boolean;
  /** Whether the bucket is assigned to shards. Otherwise only the meta shard knows it. */
  readonly isPlaced: boolean;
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

type LoadListener = (key: Key, row: Uint8Array) => void;

export class BucketLayoutIndex implements DerivedState {
  readonly #tip: ReadView;
  readonly #onLoaded: LoadListener;
  readonly #groups = new Map<string, Group>();
  readonly #byUuid = new Map<string, IndexedBucket>();
  /** The keys of the definitions whose writes were lost, until the rebuild. */
  readonly #lost = new Set<Key>();
  /** The key at which loading continues, or undefined when it is complete. */
  #loadFrom: Key | undefined = definitions.start;

  /** `onLoaded` gets each stored definition once, before the first update() takes effect. */
  constructor(tip: ReadView, onLoaded: LoadListener) {
    this.#tip = tip;
    this.#onLoaded = onLoaded;
  }

  /** Loads the definitions, unless `isCancelled` returns true before a step. */
  *load(isCancelled: () => boolean): Steps<void> {
    while (!isCancelled() && this.#loadStep()) yield;
  }

  finishLoading(): void {
    while (this.#loadStep());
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

  /** Returns the layouts of the buckets of a namespace, or of the one that is called `name`. */
  layoutsIn(namespaceId: number, name?: string): BucketLayout[] {
    return this.#loadedGroups().flatMap(({ layout, namespaces }) => {
      const buckets = namespaces.get(namespaceId);
      return buckets !== undefined && (name === undefined || buckets.has(name)) ? [layout] : [];
    });
  }

  /** Returns each layout that some bucket has. */
  allLayouts(): BucketLayout[] {
    return this.#loadedGroups().map(({ layout }) => layout);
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
    this.finishLoading();
    return this.#byUuid.values();
  }

  find(uuid: string): IndexedBucket | undefined {
    this.finishLoading();
    return this.#byUuid.get(uuid);
  }

  /** Records the new row of a definition, or its deletion. Repeating a call changes nothing. */
  update(key: Key, row: Uint8Array | undefined): void {
    this.finishLoading();
    const name = parseBucketDefinitionKey(key);
    this.#remove(name);
    if (row !== undefined) this.#add(name, asBuffer(row));
  }

  /** Records the deletion of all definitions of a namespace. */
  removeNamespace(namespaceId: number): void {
    this.finishLoading();
    for (const [id, { namespaces }] of this.#groups) {
      const buckets = namespaces.get(namespaceId);
      if (buckets === undefined) continue;
      for (const { uuid } of buckets.values()) this.#byUuid.delete(uuid);
      buckets.clear();
      namespaces.delete(namespaceId);
      if (namespaces.size === 0) this.#groups.delete(id);
    }
  }

  /** Definitions are only written one by one, never deleted as a range. */
  readonly onWrite = (key: Key): void => {
    if (key.startsWith(definitions.start)) this.#lost.add(key);
  };

  rebuild(view: ReadView): void {
    for (const key of this.#lost) this.update(key, view.get(key));
    this.#lost.clear();
  }

  #loadedGroups(): Group[] {
    this.finishLoading();
    return [...this.#groups.values()];
  }

  /** Returns whether more steps are needed. */
  #loadStep(): boolean {
    if (this.#loadFrom === undefined) return false;
    const limit = LOADED_DEFINITIONS_PER_STEP;
    let count = 0;
    for (const [key, row] of this.#tip.range(this.#loadFrom, definitions.end, { limit })) {
      this.#add(parseBucketDefinitionKey(key), asBuffer(row));
      this.#onLoaded(key, row);
      this.#loadFrom = `${key}\0`;
      count++;
    }
    if (count < limit) this.#loadFrom = undefined;
    return count === limit;
  }

  #add({ namespaceId, name }: BucketName, row: Buffer): void {
    const stored = readStoredPlacement(row);
    const { shards, key, move } = placementOf({ placement: stored });
    const own = {
      shards,
      isDivided: key !== undefined,
      isMoving: move !== undefined,
      isPlaced: stored !== undefined,
    };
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
