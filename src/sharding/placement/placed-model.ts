/** What the placer and the load balancer need to know about topics and buckets. */
import type { MovableUnit } from "./next-move.ts";

export type ItemKind = "topic" | "bucket";

export interface ItemName {
  readonly kind: ItemKind;
  readonly namespaceId: number;
  readonly name: string;
  /** Distinguishes the item from a later one of the same name. A move does not change it. */
  readonly id: string;
}

/** A topic or a bucket, and its present location. */
export interface LocatedItem extends ItemName {
  readonly shards: readonly number[];
  readonly isDivided: boolean;
}

export interface PlacedItem extends LocatedItem {
  /** Returns false for an item that works only on the meta shard. */
  canLeaveMeta(): boolean;
}

/** Selects the items of a namespace that are in one location. */
export type ItemFilter = (
  namespaceId: number,
  location: Pick<PlacedItem, "shards" | "isDivided">,
) => boolean;

/** A shard, which may get only some partitions of a topic, or all shards by a bucket's key. */
export type Destination =
  | { readonly shard: number; readonly partitions?: readonly number[] | undefined }
  | { readonly key: readonly (readonly [path: string, kind: string | number])[] };

export interface MoveOptions {
  /** Whether the move proceeds even if it has to interrupt consumers or transactions. */
  readonly isNeeded: boolean;
  /** Whether the move waits for a moment at which the namespace has no open transaction. */
  readonly pausesTransactions: boolean;
  /** The number of moves of this kind that are queued. */
  readonly backlog: number;
}

/** How an item was used in one round of the load balancer. */
export interface ItemUsage {
  /** Events published, or calls on documents. */
  operations: number;
  isTransacted: boolean;
  isIndivisible: boolean;
  /** Whether it is too large to move automatically. */
  isLarge: boolean;
}

export interface MeasuredItem {
  readonly item: PlacedItem;
  /** One unit for each of the item's shards. */
  readonly units: readonly MovableUnit[];
  readonly usage: ItemUsage;
}

export interface PlacedModel {
  readonly kind: ItemKind;
  /** Until this resolves, looking for items would load all of them in one step. */
  readonly loaded?: Promise<void>;
  /** The result must be consumed without a pause. */
  list(isWanted: ItemFilter): Iterable<ItemName>;
  /**
   * Yields all items, and may be paused. An item that exists throughout is yielded even if it is
   * renamed. One that changes may be yielded again.
   */
  scan(): Iterable<LocatedItem>;
  find(name: ItemName): PlacedItem | undefined;
  /** Makes one attempt. It does nothing if the item is already there. */
  move(item: ItemName, to: Destination, options: MoveOptions): Promise<void>;
  /** Returns the move that takes the part of a divided item off a drained shard. */
  withoutShard(item: PlacedItem, shard: number): Destination;
  /** Resolves when the moves that the model has begun by itself have ended. */
  idle(): Promise<void>;
  /** Completes the drain of shards whose items have all moved. */
  evacuated?(): Promise<void>;
  /** Describes the items that have a usage, which is keyed as in LoadCollector.of(). */
  measure(
    usage: ReadonlyMap<number, ItemUsage>,
    seconds: number,
  ): MeasuredItem[] | Promise<MeasuredItem[]>;
}
