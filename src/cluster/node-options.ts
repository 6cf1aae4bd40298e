/** What a node of a cluster is started with. */
import type { CronosError } from "../base/errors.ts";
import type { OwnHistory, RecordMark } from "../log/jetstream/own-history.ts";
import type { ShardStream } from "../log/jetstream/shard-stream.ts";
import type { Log } from "../log/log.ts";
import type { Clock } from "../ports/clock.ts";
import type { Random } from "../ports/random.ts";
import type { DiskSpace } from "../shard/disk-reserve.ts";
import type { FollowedRows } from "../shard/following-shard.ts";
import type { Replica } from "../shard/replica.ts";
import type { LeadingParts } from "../shard/shard-options.ts";
import type { BaseTree, ReadView } from "../store/base-tree.ts";
import type { BrokerSpace } from "./broker-space.ts";
import type { ClientAddresses, Role } from "./cluster-view.ts";
import type { CopyPlaceFile } from "./copy-rows.ts";
import type { Deadlines } from "./deadlines.ts";
import type { StandIn } from "./lease-claim.ts";
import type { Peers } from "./peers.ts";
import type { DurableRows } from "./replica-check.ts";
import type { StateFile } from "./state-file.ts";

/** What serves while the node leads. */
export interface Leader {
  /** Makes it short to lead after this one; it goes on. */
  prepare?(): Promise<void>;
  /** Writes the rows that are in memory to the base tree. */
  flush?(): Promise<void>;
  /** For the comparison of replicas. */
  durableRows?(): DurableRows | undefined;
  /** Ends it, with the shard and the log; the replica's base tree stays open. */
  close(): Promise<void>;
}

export interface ClusterNodeOptions {
  /** Letters, digits, "-" and "_"; no other node has it. */
  readonly name: string;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: ShardStream;
  /** The stream of the lease (leader-lease.ts). */
  readonly leases: ShardStream;
  readonly standIn?: StandIn | undefined;
  /** Whether most NATS servers are unreachable. */
  readonly brokers?: { readonly isInMinority: boolean };
  /** For the claims of the lease. */
  readonly databaseIdOf?: (rows: ReadView) => string | undefined;
  readonly peers: Peers;
  readonly brokerSpace?: BrokerSpace | undefined;
  readonly deadlines?: Deadlines | undefined;
  /** Stays open when the node is closed. */
  readonly base: BaseTree;
  readonly copyPlace: CopyPlaceFile;
  /** See history.ts. */
  readonly historyFile: StateFile<RecordMark>;
  /** Keeps a copy of the base tree before it is replaced; resolves with the name of its place. */
  readonly setAside: () => Promise<string>;
  readonly memtableBytesMax: number;
  readonly disk?: DiskSpace | undefined;
  /** Where clients reach this node. */
  readonly addresses?: ClientAddresses;
  readonly lead: (log: Log, parts: LeadingParts) => Promise<Leader>;
  /** Serves what the node has while it follows. Closing it does not delay a takeover. */
  readonly follow?: (rows: FollowedRows) => Promise<Leader>;
  /** Given the rows when the node ends in order, for whoever has them next. */
  readonly onRowsLeft?: (replica: Replica, history: OwnHistory) => Promise<void>;
  readonly onRole?: (role: Role) => void;
  /** Told when a node that leads stops to answer without a lease, and when it goes on. */
  readonly onPause?: (isPaused: boolean) => void;
  /** Called when the node finds that it is cut off (cut-off-watch.ts), and when that is over. */
  readonly onCutOff?: (isCutOff: boolean) => void;
  /** Told of what went wrong; the node goes on, unless its role is "stopped" then. */
  readonly onError?: (error: CronosError) => void;
}
