/**
 * Names the features that some release cannot handle. During a rolling upgrade any node can become
 * the leader of any shard, so a feature that stores new rows or makes new calls stays disabled
 * until all nodes have announced its name. Nodes exchange these names: never rename one.
 */

/** Release 0.2.0 has these capabilities without announcing them. Release 0.1.0 has none. */
const impliedCapabilities = [
  /** Buckets can be moved and divided. */
  "bucketPlacement",
  /** A client's connection survives a change of the leader. */
  "clientHandover",
  /** RESP has lists, sets, sorted sets, streams, scripts and aliases of commands. */
  "collectionCommands",
  "loadBalancing",
  /** A shard reports whether a transaction holds its locks. */
  "lockQueries",
  /** Every process serves MongoDB's port and accepts relayed commands. */
  "mongoRelay",
  /** A shard can have fewer replicas than the cluster has nodes. */
  "replicaCounts",
  /** Every process routes events, and every shard has schedules, webhooks and prepared events. */
  "topicRouting",
] as const;

/** The capabilities that are newer than release 0.2.0. Add new names here. */
export const announcedCapabilities = [
  /** The leader evaluates alert and recording rules. */
  "alertRules",
  /** The snapshot of the bucket definitions can be sent to a shard in several messages. */
  "catalogParts",
  /** Changes of documents can be stored in chunks, and updates without their description. */
  "changeChunks",
  /** A bucket with a collation has an implicit index on its ids. */
  "collatedIdIndexes",
  /** Dead letters are listed in the order of their groups' names. */
  "deadLettersByName",
  /** Clients send their calls to the shard that has the data. */
  "directCalls",
  /** Every process accepts audited calls and listings of events, and forwards its audit log. */
  "eventCallsAtHome",
  /** A transaction sends its events to a shard in groups. */
  "groupedEvents",
  /** A hash can be stored under an id instead of its key. */
  "hashIds",
  /** Batches of jobs are stored by namespace, on its home shard. */
  "homeBatches",
  /** A binding to a bucket runs on the shard of its topic. */
  "homeBindings",
  /** A namespace's change history is on its home shard. */
  "homeHistories",
  /** A namespace has a home shard. */
  "homeShards",
  /** A namespace can be a cache that evicts keys. */
  "keyCaches",
  /** Batches of jobs are published, cancelled and deleted in steps, and RESP has EVENT.BATCH. */
  "largeBatches",
  /** A log record can have more than 64 MiB, and a prepared transaction more than 32 MiB. */
  "largeRecords",
  /** A shard stores the rows of a renamed key ahead of the transaction, a hash's under an id. */
  "largeRenames",
  /** A transaction begins on a shard when it first uses that shard. */
  "lazyTransactions",
  /** A long commit extends its timeout on the other shards. */
  "longCommits",
  "memoryReports",
  /** One message deletes a shard's copies of all bucket definitions of a namespace. */
  "namespaceDrops",
  /** The key of a parked event's row has its due time. */
  "parkedByDueTime",
  /** One call deletes the points of many measurements, or searches many series for empty ones. */
  "pointBatches",
  /** After a failed move, a shard reads its closed topic in slices before it opens it again. */
  "preloadAfterFailure",
  /** Each process reports its gauges and its RESP and MongoDB clients for /metrics. */
  "processFigures",
  /** One transaction can cancel the join of a batch and start the batch again. */
  "replacedBatches",
  /** RESP has the SCHEDULE commands and EVENT.POLICY. */
  "scheduleCommands",
  /** A shard reports how much memory the snapshots of time-series queries retain. */
  "snapshotCosts",
  /** A failed read of a divided bucket releases its snapshots. */
  "snapshotRelease",
  /** A shard can undo its part of a failed statement on documents. */
  "statementUndo",
  /** Ids are unique across the shards of a divided bucket. */
  "uniqueDocumentIds",
  /** The commit-point shard checks quotas against the usage of all shards of a transaction. */
  "usageAtCommit",
  "workflowRuns",
] as const;

export type Capability =
  | (typeof impliedCapabilities)[number]
  | (typeof announcedCapabilities)[number];

export interface ClusterCapabilities {
  /** Returns whether all nodes have the capability. */
  supports(name: Capability): boolean;
  /** Returns the name of a node that lacks the capability, for error messages. */
  nodeWithout(name: Capability): string | undefined;
}

export function clusterCapabilities(
  nodeWithout: ClusterCapabilities["nodeWithout"],
): ClusterCapabilities {
  return { nodeWithout, supports: (name) => nodeWithout(name) === undefined };
}

/** The capabilities of a database that is not part of a cluster. */
export const allCapabilities: ClusterCapabilities = clusterCapabilities(() => undefined);

/** Returns the capabilities of release 0.2.0 or later, given the list that it has sent, if any. */
export function decodeCapabilities(announced: unknown): Set<string> {
  const names = Array.isArray(announced) ? announced.map(String) : [];
  return new Set([...impliedCapabilities, ...names]);
}
