/**
 * The interface through which routes inspect and reload the server process, and the schemas of its
 * results.
 */
import {
  arraySchema,
  booleanSchema,
  integerSchema,
  numberSchema,
  objectSchema,
  optionalSchema,
  recordSchema,
  stringSchema,
} from "./schema.ts";
import type { InferSchemaValue } from "./schema.ts";

export interface ServerControl {
  status(): Promise<ServerStatus>;
  /** Reloads the settings. If they are invalid, throws INVALID_ARGUMENT and changes nothing. */
  reload(): ReloadResult;
}

const memoryBudgetSchema = objectSchema(
  {
    bytes: integerSchema({ description: "The part of the setting memory that this process has" }),
    usedBytes: integerSchema({ description: "Resident memory without mapped files" }),
    isUnderPressure: booleanSchema({
      description: "Writers wait and queries spill to save memory",
    }),
    uses: recordSchema(integerSchema(), {
      description: "Bytes of memtables, caches, seriesHeads, eventIds, queries, heap and other",
    }),
  },
  { description: "Of one process. With several shards, `memory.budget` is that of shard 0" },
);

export const ServerStatus = objectSchema(
  {
    version: stringSchema(),
    node: stringSchema(),
    startedAt: integerSchema({ description: "Unix ms" }),
    uptimeMs: integerSchema(),
    addresses: recordSchema(stringSchema(), {
      description: "Addresses of the enabled listeners: grpc, http, resp, udp, admin, mongo",
    }),
    dataDir: stringSchema(),
    disk: optionalSchema(
      objectSchema(
        { freeBytes: integerSchema(), totalBytes: integerSchema() },
        { description: "For the data directory; absent if the system does not report it" },
      ),
    ),
    memory: objectSchema({
      residentBytes: integerSchema({
        description: "Includes the pages of the store that are mapped",
      }),
      heapBytes: integerSchema(),
      totalBytes: integerSchema({
        description: "Memory of the machine, or the limit of the container",
      }),
      budget: optionalSchema(memoryBudgetSchema),
      shards: optionalSchema(
        arraySchema(objectSchema({ shard: integerSchema(), budget: memoryBudgetSchema }), {
          description: "With several shards, the process of each shard that has answered",
        }),
      ),
    }),
    eventLoopDelay: objectSchema(
      { meanMs: numberSchema(), maxMs: numberSchema() },
      { description: "Event loop delay in the last minute" },
    ),
    stalls: optionalSchema(
      arraySchema(
        objectSchema({
          operation: stringSchema(),
          client: optionalSchema(stringSchema({ description: "Absent for background work" })),
          ms: integerSchema(),
          processorMs: integerSchema({ description: "The part of `ms` in which the thread ran" }),
          isSystemDelay: booleanSchema({
            description: "Whether the process mostly waited for a processor or a disk",
          }),
          alternatives: optionalSchema(
            arraySchema(
              objectSchema({ operation: stringSchema(), client: optionalSchema(stringSchema()) }),
              {
                description:
                  "Present if `operation` is only the most likely cause: the other work in progress",
              },
            ),
          ),
          at: integerSchema({ description: "Unix ms" }),
        }),
        {
          description:
            "Operations that held a thread for over 100 ms in the last ten minutes, longest first",
        },
      ),
    ),
    logSync: objectSchema(
      { p50Ms: numberSchema(), p99Ms: numberSchema() },
      { description: "Time to make writes durable, in the last minute; 0: no writes" },
    ),
    lastBackupAt: optionalSchema(
      integerSchema({
        description: "Time of the newest backup in backup-dir, Unix ms",
      }),
    ),
    backupFailure: optionalSchema(
      stringSchema({ description: "Why the last backup attempt failed" }),
    ),
    continuousBackup: optionalSchema(
      objectSchema(
        {
          url: stringSchema(),
          unsentMs: integerSchema({
            description: "Age of the oldest write that is not sent; 0: none",
          }),
          generationAt: optionalSchema(
            integerSchema({ description: "When the newest generation began, Unix ms" }),
          ),
          errors: integerSchema({ description: "Failed attempts since the start" }),
          failure: optionalSchema(stringSchema({ description: "Why the last attempt failed" })),
        },
        { description: "The backups to backup-url" },
      ),
    ),
    damagedReads: optionalSchema(
      integerSchema({ description: "Reads of damaged rows since the start" }),
    ),
    connections: recordSchema(integerSchema(), {
      description: "Open connections of each listener",
    }),
    settings: recordSchema(stringSchema(), {
      description: "Settings that differ from their defaults, without passwords",
    }),
  },
  { title: "Server" },
);
export type ServerStatus = InferSchemaValue<typeof ServerStatus>;

export const ReloadResult = objectSchema(
  {
    changed: arraySchema(
      objectSchema({ setting: stringSchema(), from: stringSchema(), to: stringSchema() }),
    ),
    needRestart: arraySchema(stringSchema(), {
      description: "Settings whose new value is not in effect",
    }),
  },
  { title: "Reloaded" },
);
export type ReloadResult = InferSchemaValue<typeof ReloadResult>;
