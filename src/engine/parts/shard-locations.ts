/** What a client needs to send its calls straight to the shards that own their data. */
import type { SlotRange } from "../../cluster/slot-map.ts";

export const locatedKinds = ["topic", "bucket", "map"] as const;
/** Of one request. */
export const LOCATED_MAX = 1_000;
/** For data that does not exist, or is on several shards. */
export const NO_OWNER = -1;

/** An ordered map has no name. */
export type Located = readonly [
  kind: (typeof locatedKinds)[number],
  namespace: string,
  name: string,
];

export interface ShardProcess {
  /** Random, so that no other process or database is mistaken for it. */
  readonly token: string;
  /** In a cluster: the gRPC address of its node. */
  readonly address?: string | undefined;
}

/** See models/documents/placement.ts. */
export interface BucketLayout {
  readonly shards: readonly number[];
  /** The fields of the shard key. */
  readonly paths: readonly string[];
}

export interface ShardLocations {
  /** By shard. */
  readonly processes: readonly (ShardProcess | undefined)[];
  readonly slots: readonly SlotRange[];
  /** In the order of the request. */
  readonly owners: readonly number[];
  /** In the same order, for divided buckets. */
  readonly layouts?: readonly (BucketLayout | undefined)[];
}

export interface ShardLocator {
  /** Of this process. */
  readonly token: string;
  /** Throws if this process may not know the newest users. */
  checkCurrent(): void;
  /** On the meta shard. */
  locate(wanted: readonly (Located | undefined)[]): ShardLocations;
}
