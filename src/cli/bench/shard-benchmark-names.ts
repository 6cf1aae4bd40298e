/**
 * Lists the names that `cronosdb bench shards --only` accepts. They are in a separate file so that
 * parsing flags does not import the workloads.
 */

export const shardBenchmarkNames = [
  "sets",
  "transactions",
  "events",
  "values",
  "queries",
  "forwarding",
  "move",
] as const;
export type ShardBenchmarkName = (typeof shardBenchmarkNames)[number];
