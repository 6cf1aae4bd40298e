/** What the supervisor and the processes of the shards tell each other. */
import type { ListenAddress } from "../config/listen-address.ts";
import type { ReadyLine } from "../server.ts";
import type { SettingValues } from "../config/declaration.ts";
import type { CheckedTls } from "../config/read-tls.ts";

/** The variable that makes `cronosdb serve` the process of a shard. */
export const shardVariable = "CRONOSDB_SHARD";

export interface ShardCounts {
  /** Processes that run. */
  readonly count: number;
  /** Shards that are to have keys: the others are drained. */
  readonly wanted: number;
}

export interface ShardPlace {
  readonly shard: number;
  /** Where the sockets of the links are. */
  readonly linksDir: string;
  /** Absent at the first start of the meta shard, which finds them out. */
  readonly counts?: ShardCounts | undefined;
  /** The highest number of a shard that has a directory. */
  readonly highest: number;
  /** Where the supervisor accepts clients of RESP. */
  readonly resp?: ListenAddress | undefined;
  /** What the process before it has listened at: port 0 must not become another one. */
  readonly before?: Ready | undefined;
}

/** The first that a process gets. Files may have changed since, and count only with a reload. */
export interface Start {
  readonly place: ShardPlace;
  readonly values: SettingValues;
  readonly tls: CheckedTls | undefined;
}

export interface Ready {
  readonly kind: "ready";
  readonly line?: ReadyLine | undefined;
  readonly shardPort?: number | undefined;
}

export type ShardMessage =
  /** `stored`: shards that the map names. */
  | ({ readonly kind: "opened"; readonly stored: number; readonly isEmpty: boolean } & ShardCounts)
  | Ready
  | { readonly kind: "failed"; readonly code: string; readonly message: string }
  /** All keys are where they belong. */
  | { readonly kind: "spread" }
  | { readonly kind: "reloaded"; readonly values: SettingValues }
  | { readonly kind: "pong" }
  /** Its clients are answered; it still serves those of the others. */
  | { readonly kind: "drained" };

/**
 * "client" comes with a socket. "reload" lets the meta shard read the settings; the others get what
 * it has read.
 */
export type Order = "client" | "ping" | "reload" | "drain" | "close" | SettingValues;
