/**
 * Defines how a listener on a follower reaches the leader, for requests that the follower cannot
 * serve. A listener without such a route serves every request itself.
 */
import type { Duplex } from "node:stream";
import type { FollowerRefreshScope } from "../engine/engine.ts";
import type { RelayedConnection } from "./open-port.ts";

/** The local and remote addresses of a client's connection, and any state saved in a handover. */
export type ConnectionAddresses = Pick<
  RelayedConnection,
  "remoteAddress" | "remotePort" | "localAddress" | "localPort" | "clientState"
>;

/** The route from a shard's process to the meta shard, which serves the requests that it cannot. */
export interface MetaShardConnector {
  /** Forwards a client's connection to the meta shard's process. Rejects with UNAVAILABLE. */
  connect(ends: ConnectionAddresses): Promise<Duplex>;
}

export interface LeaderConnector {
  /**
   * Forwards a client's connection to the corresponding port of the leader. Waits a few seconds if
   * there is no leader, then rejects with UNAVAILABLE.
   */
  connect(ends: ConnectionAddresses): Promise<RelayedConnection>;
  /** The "host:port" at which clients can reach the leader directly, if it is known. */
  readonly address: string | undefined;
  /** Whether this node has a replica that can serve reads. */
  readonly hasRows: boolean;
  /** Whether the replica holds only part of the data, because the database is sharded. */
  readonly isPartial: boolean;
  /**
   * Refreshes the replicas of all shards before a stale read. Returns false if the leader must
   * serve it.
   */
  refreshAllShards(): Promise<boolean>;
  /**
   * Waits briefly for this node to catch up. Returns false if a reachable leader is still ahead.
   */
  catchUp(): Promise<boolean>;
  /**
   * Makes this node's newest replicated state visible. Call it before a read; see Engine.refresh().
   */
  refresh(what?: FollowerRefreshScope): Promise<void> | undefined;
}
