/** The options of a ClusterNode. */
import type { CronosError } from "../base/errors.ts";
import type { LocalRecordHistory, RecordIdentity } from "../log/jetstream/local-history.ts";
import type { ShardStream } from "../log/jetstream/shard-stream.ts";
import type { Log } from "../log/log.ts";
import type { Clock } from "../ports/clock.ts";
import type { MemoryPressure } from "../ports/memory-gauge.ts";
import type { Random } from "../ports/random.ts";
import type { DiskSpaceProbe } from "../shard/disk-reserve.ts";
import type { FollowerSnapshotSource } from "../shard/follower-shard.ts";
import type { Replica } from "../shard/replica.ts";
import type { LeaderShardOptions } from "../shard/shard-options.ts";
import type { BaseTree, ReadView } from "../store/base-tree.ts";
import type { BrokerStorageMonitor } from "./broker-storage-monitor.ts";
import type { ClientAddresses, NodeRole } from "./cluster-view.ts";
import type { RowCopyProgressFile } from "./copy-rows.ts";
import type { ClusterTimeouts } from "./deadlines.ts";
import type { BackgroundLeaseRenewer } from "./lease-claim.ts";
import type { PeerMessaging } from "./peers.ts";
import type { DurableReadView } from "./replica-consistency-checker.ts";
import type { StateFile } from "./state-file.ts";

/** The database and services that run while the node is the leader. */
export interface LeaderServices {
  /** Does work in advance that shortens the coming handover. The leader keeps serving. */
  prepare?(): Promise<void>;
  /** Writes the rows that are in memory to the on-disk tree. */
  flush?(): Promise<void>;
  /** Returns a view of the data that includes only durable writes, for comparing replicas. */
  durableRows?(): DurableReadView | undefined;
  /** Closes the services, the shard and the log. The replica's on-disk tree stays open. */
  close(): Promise<void>;
}

export interface ClusterNodeOptions {
  /** The node's unique name, which consists of letters, digits, "-" and "_". */
  readonly name: string;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: ShardStream;
  /** The NATS stream that stores the leader lease (leader-lease.ts). */
  readonly leases: ShardStream;
  readonly standIn?: BackgroundLeaseRenewer | undefined;
  /** Whether most NATS servers are unreachable. */
  readonly brokers?: { readonly isInMinority: boolean };
  /** Reads the database id from the replica's data, so that lease records can include it. */
  readonly databaseIdOf?: (rows: ReadView) => string | undefined;
  readonly peers: PeerMessaging;
  readonly brokerSpace?: BrokerStorageMonitor | undefined;
  readonly deadlines?: ClusterTimeouts | undefined;
  /** The on-disk tree that stores the node's data. Closing the node does not close it. */
  readonly base: BaseTree;
  readonly copyPlace: RowCopyProgressFile;
  /**
   * The file that stores the index and checksum of the node's newest record (see
   * newest-record-tracker.ts).
   */
  readonly historyFile: StateFile<RecordIdentity>;
  /**
   * Saves a copy of the node's on-disk data before another node's data replaces it, and resolves
   * with the copy's location.
   */
  readonly setAside: () => Promise<string>;
  readonly memtableBytesMax: number;
  /** While the pressure is high, a follower flushes its memtables early. */
  readonly pressure?: MemoryPressure | undefined;
  readonly disk?: DiskSpaceProbe | undefined;
  /** Where clients reach this node. */
  readonly addresses?: ClientAddresses;
  readonly lead: (log: Log, parts: LeaderShardOptions) => Promise<LeaderServices>;
  /**
   * Starts the server that handles clients while the node is a follower, reading from its replica.
   * Closing that server does not delay a takeover.
   */
  readonly follow?: (rows: FollowerSnapshotSource) => Promise<LeaderServices>;
  /** Receives the replica at a clean shutdown, so that it can be saved for the next start. */
  readonly onRowsLeft?: (replica: Replica, history: LocalRecordHistory) => Promise<void>;
  readonly onRole?: (role: NodeRole) => void;
  /** Called when a leader stops serving because its lease has expired, and when it resumes. */
  readonly onPause?: (isPaused: boolean) => void;
  /**
   * Called when the node finds that it is cut off (node-isolation-detector.ts), and when that is
   * over.
   */
  readonly onCutOff?: (isCutOff: boolean) => void;
  /** Called for background errors. The node keeps running, unless its role has become "stopped". */
  readonly onError?: (error: CronosError) => void;
}
