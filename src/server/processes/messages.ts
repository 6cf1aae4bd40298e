/** What the supervisor and the processes of the shards tell each other. */
import type { Socket } from "node:net";
import type { SuspendedClient } from "../../cluster/node-stream.ts";
import type { ListenAddress } from "../config/listen-address.ts";
import type { ServerConfig } from "../config/server-config.ts";
import type { ReadyLine } from "../server.ts";
import type { SettingValues } from "../config/declaration.ts";
import type { CheckedTls } from "../config/read-tls.ts";

/** The variable that makes `cronosdb serve` the process of a shard. */
export const shardVariable = "CRONOSDB_SHARD";

/** The supervisor has these ports, and hands their connections to all processes. */
export const sharedPortNames = ["grpc", "http", "resp", "mongo"] as const;
export type SharedPortName = (typeof sharedPortNames)[number];

export function isShared(name: string): name is SharedPortName {
  return sharedPortNames.some((each) => each === name);
}

/** Fail points are in one process. */
export function sharesMongo(config: ServerConfig): boolean {
  return !config.hasMongoFailPoints;
}

export interface ShardPlace {
  readonly shard: number;
  /** Where the sockets of the links are. */
  readonly linksDir: string;
  /** Where the supervisor accepts clients. */
  readonly ports: Partial<Record<SharedPortName, ListenAddress>>;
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

/** From the meta shard, at its start and with each change. */
export interface Planned {
  readonly kind: "planned";
  /** The number of shards, and those that must run on this machine. */
  readonly count: number;
  readonly held: readonly number[];
  /** Shards that have data, and so must have directories; and those that are to get clients. */
  readonly stored: number;
  readonly wanted: number;
  /** Nothing moves: further processes can be ended, and their directories removed. */
  readonly isReached: boolean;
  readonly isEmpty: boolean;
}

/** Comes with a socket, to the supervisor and from there to another process. */
export interface Suspended extends SuspendedClient {
  readonly kind: "suspended";
  readonly port: SharedPortName;
}

export type ShardMessage =
  | Suspended
  | Planned
  | Ready
  | { readonly kind: "failed"; readonly code: string; readonly message: string }
  /** Whether its shard is open for clients: in a cluster, while it leads. */
  | { readonly kind: "serving"; readonly isOn: boolean }
  /** From the meta shard of a node: whether some node runs an earlier release. */
  | { readonly kind: "upgrading"; readonly isOn: boolean }
  /** Answers the order with a socket, before anything is read from that. */
  | { readonly kind: "offered"; readonly isTaken: boolean }
  | { readonly kind: "reloaded"; readonly values: SettingValues }
  | { readonly kind: "pong" }
  /** On a node: other nodes have replaced its replica, which is to be removed. */
  | { readonly kind: "surplus" }
  /** On a node: it leads no longer. `hasHandedOver`: it did, and another node does now. */
  | { readonly kind: "retired"; readonly hasHandedOver: boolean }
  /** Its clients are answered; it still serves those of the others. */
  | { readonly kind: "drained" };

/**
 * The name of a port comes with a socket. "reload" lets the meta shard read the settings; the
 * others get what it has read. "followed" answers each "planned", when no directory will be removed
 * because of it. "retire" comes before "drain" on a node of a cluster.
 */
export type Order =
  | SharedPortName
  | Suspended
  | ("ping" | "reload" | "followed" | "retire" | "drain" | "close")
  | SettingValues;

/** Resolves when it is on its way, or the supervisor is gone. */
export function tell(message: ShardMessage, socket?: Socket): Promise<void> {
  return new Promise((resolve) => {
    process.send?.(message, socket, { keepOpen: true }, () => resolve());
  });
}
