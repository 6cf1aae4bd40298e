/** The engine's interface to the other shards of its database, which sharding/ implements. */
import type { TopicRef } from "../../models/events/messages/topic-ref.ts";
import type { CallGate } from "../common/call-gate.ts";
import type { CompactionRequest, CompactionStatus } from "../common/compaction.ts";
import type { EventCounts } from "../events/event-counts.ts";
import type { NamespaceEventsApi } from "../events/events-service.ts";
import type { CrossShardKeysApi } from "../keys/cross-shard-keys-api.ts";
import type { KeysApi } from "../keys/keys-api.ts";
import type { ZMapApi } from "../keys/zmap-api.ts";
import type { CrossShardSession } from "../library/library-session.ts";
import type { Session } from "../sessions/session.ts";
import type { ShardLocator } from "./shard-locations.ts";

export interface CrossShardServices {
  readonly allKeys: CrossShardKeysApi;
  /**
   * Finds the shards that own data, for clients that route directly. It is absent on a follower.
   */
  readonly locator?: ShardLocator;
  readonly topics: CrossShardTopicsApi;
  /** Returns a namespace's keys API, which routes each call to the shards that own its keys. */
  /** `gate` returns the gate at which the caller's later calls wait, if a call may hold it now. */
  keysOf(namespace: string, gate?: () => CallGate | undefined): KeysApi;
  zmapOf(namespace: string): ZMapApi;
  /** Extends a meta shard session so that its library transactions can span shards. */
  spread(session: Session): CrossShardSession;
  /** Whether a workflow may have a bucket that this shard lacks. It is absent on a follower. */
  mayHaveOtherBucket?(namespaceId: number, workflowTopic: string): boolean;
  /** Passes the request to every other shard. It is absent on a follower. */
  otherCompactions?(request: CompactionRequest): Promise<readonly CompactionStatus[]>;
  /** Flushes every other shard. It is absent on a follower. */
  flushOthersForBackup?(): Promise<unknown>;
  close(): void;
}

export interface CrossShardTopicsApi {
  /** The events API that routes each call to the shards that own its topic. */
  readonly events: NamespaceEventsApi;
  counts(): Promise<EventCounts>;
  isAway(topic: TopicRef): boolean;
  /** Whether the topic is wholly on this shard, and a transaction has locks on it. */
  isLocked?(topic: TopicRef): boolean;
  /**
   * Runs a change of a locked topic when it is free, ahead of further transactions and of due work.
   * Returns undefined, and runs nothing, unless the topic is locked.
   */
  afterLocks?<T>(topic: TopicRef, change: () => Promise<T>): Promise<T> | undefined;
}
