/**
 * The interface through which routes inspect and reload the server process, and the schemas of its
 * results.
 */
import { array, integer, number, object, optional, record, string } from "./schema.ts";
import type { ValueOf } from "./schema.ts";

export interface ServerControl {
  status(): Promise<ServerStatus>;
  /** Reloads the settings. If they are invalid, throws INVALID_ARGUMENT and changes nothing. */
  reload(): ReloadResult;
}

export const ServerStatus = object(
  {
    version: string(),
    node: string(),
    startedAt: integer({ description: "Unix ms" }),
    uptimeMs: integer(),
    addresses: record(string(), {
      description: "Addresses of the enabled listeners: grpc, http, resp, udp, admin, mongo",
    }),
    dataDir: string(),
    disk: optional(
      object(
        { freeBytes: integer(), totalBytes: integer() },
        { description: "For the data directory; absent if the system does not report it" },
      ),
    ),
    memory: object({
      residentBytes: integer({ description: "Includes the pages of the store that are mapped" }),
      heapBytes: integer(),
      totalBytes: integer({ description: "Memory of the machine, or the limit of the container" }),
    }),
    eventLoopDelay: object(
      { meanMs: number(), maxMs: number() },
      { description: "Event loop delay in the last minute" },
    ),
    logSync: object(
      { p50Ms: number(), p99Ms: number() },
      { description: "Time to make writes durable, in the last minute; 0: no writes" },
    ),
    lastBackupAt: optional(
      integer({
        description: "Time of the newest backup in backup-dir, Unix ms",
      }),
    ),
    backupFailure: optional(string({ description: "Why the last backup attempt failed" })),
    damagedReads: optional(integer({ description: "Reads of damaged rows since the start" })),
    connections: record(integer(), { description: "Open connections of each listener" }),
    settings: record(string(), {
      description: "Settings that differ from their defaults, without passwords",
    }),
  },
  { title: "Server" },
);
export type ServerStatus = ValueOf<typeof ServerStatus>;

export const ReloadResult = object(
  {
    changed: array(object({ setting: string(), from: string(), to: string() })),
    needRestart: array(string(), { description: "Settings whose new value is not in effect" }),
  },
  { title: "Reloaded" },
);
export type ReloadResult = ValueOf<typeof ReloadResult>;
