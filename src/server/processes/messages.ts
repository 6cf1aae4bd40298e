/** The IPC messages between the supervisor and the shard processes. */
import type { Socket } from "node:net";
import type { SuspendedClient } from "../../cluster/inter-node-stream.ts";
import type { ListenAddress } from "../config/listen-address.ts";
import type { ServerConfig } from "../config/server-config.ts";
import type { ServerReadyAnnouncement } from "../server.ts";
import type { SettingValues } from "../config/declaration.ts";
import type { ValidatedTlsCredentials } from "../config/read-tls.ts";

/** The environment variable that makes `cronosdb serve` run as a shard process. */
export const shardEnvironmentVariable = "CRONOSDB_SHARD";

/** The ports that the supervisor binds, and whose connections it distributes to all processes. */
export const sharedPortNames = ["grpc", "http", "resp", "mongo"] as const;
export type SharedPortName = (typeof sharedPortNames)[number];

export function isSharedPort(name: string): name is SharedPortName {
  return sharedPortNames.some((each) => each === name);
}

/** Returns whether all processes serve the MongoDB port. Fail points require a single process. */
export function sharesMongoPort(config: ServerConfig): boolean {
  return !config.hasMongoFailPoints;
}

export interface ShardProcessInfo {
  readonly shard: number;
  /** Whether the process is part of the server's start, and will get the command "opened". */
  readonly isServerStarting?: boolean;
  /** The number of shard processes on this machine, which share the memory budget. */
  readonly processCount: number;
  /** The directory of the local sockets that link the processes. */
  readonly linksDir: string;
  /** The addresses on which the supervisor accepts clients. */
  readonly ports: Partial<Record<SharedPortName, ListenAddress>>;
  /**
   * The addresses of the shard's previous process, so that a restart keeps automatically chosen
   * ports.
   */
  readonly before?: ShardReadyMessage | undefined;
}

/**
 * The first message to a shard process. It carries the settings and the certificate, because
 * changes to their files must take effect only on a reload.
 */
export interface ShardStartMessage {
  readonly place: ShardProcessInfo;
  readonly values: SettingValues;
  readonly tls: ValidatedTlsCredentials | undefined;
}

export interface ShardReadyMessage {
  readonly kind: "ready";
  readonly line?: ServerReadyAnnouncement | undefined;
  readonly shardPort?: number | undefined;
}

/** The shard processes that are needed. The meta shard sends this at startup and on each change. */
export interface ProcessPlanMessage {
  readonly kind: "planned";
  /** The number of shards. `held` lists the shards that must run on this machine. */
  readonly count: number;
  readonly held: readonly number[];
  /**
   * The number of shards that have data and need a directory. The first `wanted` shards get
   * clients.
   */
  readonly stored: number;
  readonly wanted: number;
  /** Whether all data has finished moving, so that drained shards can be stopped and removed. */
  readonly isReached: boolean;
  readonly isEmpty: boolean;
}

/** A client's session, which is sent with its socket through the supervisor to another process. */
export interface SuspendedClientMessage extends SuspendedClient {
  readonly kind: "suspended";
  /** The shard whose process should get the client, if it accepts clients. */
  readonly shard?: number | undefined;
  readonly port: SharedPortName;
}

export type ShardToSupervisorMessage =
  | SuspendedClientMessage
  | ProcessPlanMessage
  | ShardReadyMessage
  | { readonly kind: "failed"; readonly code: string; readonly message: string }
  /** Reports whether the shard accepts clients. In a cluster, only its leader does. */
  | { readonly kind: "serving"; readonly isOn: boolean }
  /**
   * Reports whether any node lacks the capability "mongoRelay". Only the meta shard sends this.
   */
  | { readonly kind: "upgrading"; readonly isOn: boolean }
  /** Accepts or refuses an offered socket, before anything is read from it. */
  | { readonly kind: "offered"; readonly isTaken: boolean }
  | { readonly kind: "reloaded"; readonly values: SettingValues }
  | { readonly kind: "pong" }
  /** Reports that the process cannot answer pings, because a script is holding its thread. */
  | { readonly kind: "busy" }
  /** Reports that other nodes have replaced this replica, so that it can be removed. */
  | { readonly kind: "surplus" }
  /**
   * Replies to "retire". `hasHandedOver` is true if it was the leader and another node has taken
   * over.
   */
  | { readonly kind: "retired"; readonly hasHandedOver: boolean }
  /**
   * Reports that the process has finished with its own clients. It still serves the other
   * processes.
   */
  | { readonly kind: "drained" };

/**
 * A command from the supervisor to a shard process.
 *
 * - A port name offers the socket that is sent with it.
 * - "opened" reports, once, that all shards have started and clients are accepted.
 * - "reload" makes the meta shard reread the settings. The other shards then receive the values.
 * - "followed" acknowledges a "planned" message, once any directory removal for it has finished.
 * - "processCount" reports that the memory budget is now shared by this many processes.
 * - "retire" gives up leadership on a cluster node, and precedes "drain".
 */
export type SupervisorCommand =
  | SharedPortName
  | SuspendedClientMessage
  | { readonly processCount: number }
  | ("ping" | "opened" | "reload" | "followed" | "retire" | "drain" | "close")
  | SettingValues;

/** Sends a message to the supervisor. Resolves once it is sent, or if the supervisor has exited. */
export function sendToSupervisor(
  message: ShardToSupervisorMessage,
  socket?: Socket,
): Promise<void> {
  return new Promise((resolve) => {
    process.send?.(message, socket, { keepOpen: true }, () => resolve());
  });
}
