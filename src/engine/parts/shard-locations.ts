/**
 * The routing information that lets a client send calls directly to the shards that own the data.
 */
import type { SlotRange } from "../../cluster/slot-map.ts";

export const shardLookupTargetKinds = ["topic", "bucket", "map", "namespace"] as const;
/** The maximum number of items in one locate request. */
export const SHARD_LOOKUP_TARGETS_MAX = 1_000;
/** The owner reported for data that does not exist or spans several shards. */
export const NO_OWNING_SHARD = -1;

/** Identifies what to locate. The name is unused for an ordered map and for a namespace's home. */
export type ShardLookupTarget = readonly [
  kind: (typeof shardLookupTargetKinds)[number],
  namespace: string,
  name: string,
];

export interface ShardProcessEndpoint {
  /** A random id, so that a client cannot mistake another process or database for this one. */
  readonly token: string;
  /** The gRPC address of the process's node. It is set only in a cluster. */
  readonly address?: string | undefined;
}

/** The distribution of a divided bucket over shards. See models/documents/placement.ts. */
export interface DividedBucketLayout {
  readonly shards: readonly number[];
  /** The fields of the shard key. */
  readonly paths: readonly string[];
}

export interface ShardLocations {
  /** The process of each shard, indexed by shard number. */
  readonly processes: readonly (ShardProcessEndpoint | undefined)[];
  /** Whether the server accepts the kind "namespace". Release 0.2.0 rejects the whole request. */
  readonly hasHomes?: boolean;
  readonly slots: readonly SlotRange[];
  /** The owning shard of each requested item, in request order. */
  readonly owners: readonly number[];
  /** The layout of each requested item that is a divided bucket, in request order. */
  readonly layouts?: readonly (DividedBucketLayout | undefined)[];
  /** Whether all processes serve the direct paths that release 0.2.0 lacks. */
  readonly hasAllDirectPaths?: boolean;
}

export interface ShardLocator {
  /** This process's random id; see ShardProcessEndpoint.token. */
  readonly token: string;
  /** Throws if this process's copy of the users may be stale. */
  checkCurrent(): void;
  /** Returns the locations of the items. Only the meta shard supports this. */
  locate(wanted: readonly (ShardLookupTarget | undefined)[]): ShardLocations;
}
