/**
 * The state that all connections of a MongoDB listener share, such as cursors, sessions and the
 * client registry.
 */
import type { ClusterView } from "../../cluster/cluster-view.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import type { AdminApi } from "../../engine/admin/admin-api.ts";
import type { UserStore } from "../../engine/auth/user-store.ts";
import type { StatsSource } from "../../engine/common/metrics.ts";
import type { DocumentService } from "../../engine/documents/document-service.ts";
import type { LimitEnforcer } from "../../engine/limits/limits.ts";
import type { Session } from "../../engine/sessions/session.ts";
import { mqlError } from "../../mql/mql-error.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Random } from "../../ports/random.ts";
import { RealRandom } from "../../ports/real-random.ts";
import { ClientRegistry } from "../clients.ts";
import type { LeaderConnector } from "../leader-connector.ts";
import { ClusterTimeTracker } from "./cluster-time.ts";
import { MongoCursorRegistry } from "./cursors/cursors.ts";
import { FailPointRegistry } from "./fail-points.ts";
import type { CommandRelayChannel } from "./command-relay-channel.ts";
import { ClientSessionRegistry } from "./sessions/client-session-registry.ts";
import type { MongoIsolation } from "./sessions/isolation.ts";
import { userOfSessionId } from "./sessions/session-id.ts";
import type { SessionSelection } from "./sessions/session-id.ts";
import { SnapshotRegistry } from "./sessions/snapshots.ts";
import { TopologyTracker } from "./topology-tracker.ts";
import { TrafficCounters } from "./traffic.ts";
import type { ProcessTrafficStatistics } from "./traffic.ts";

/** The default maximum number of connections. Further connections are closed. */
const CLIENTS_MAX = 10_000;

/** The part of the engine that the listener uses. */
export interface MongoEngine extends Partial<StatsSource> {
  readonly users: UserStore;
  readonly admin?: Pick<AdminApi, "compaction">;
  readonly documents?: DocumentService;
  /** The rate limits and quotas. If omitted, commands are not limited. */
  readonly limits?: LimitEnforcer | undefined;
  openSession(): Session;
  /**
   * Returns the reason why writes are rejected (possibly except writes that free space), or
   * undefined if they are accepted.
   */
  notWritable?(): string | undefined;
}

export interface MongoServerOptions {
  readonly engine: MongoEngine;
  readonly clock: Clock;
  /** Called with unexpected errors of commands. */
  readonly onFault: (fault: unknown, command: string) => void;
  /** Called with the latency of each command, except commands that waited for new documents. */
  readonly onAnswered?: ((durationMs: number) => void) | undefined;
  /**
   * The client registry that all listeners of the server share. If omitted, the listener creates
   * one.
   */
  readonly clients?: ClientRegistry;
  /**
   * The host:port to advertise to clients. The default is the address that each client connected
   * to.
   */
  readonly publicAddress?: string | undefined;
  /** Allows configureFailPoint, for test suites of drivers. */
  readonly hasFailPoints?: boolean;
  /** The name of the replica set. The default is rs0, which most connection strings use. */
  readonly setName?: string;
  /** The isolation level of transactions; "serializable" by default. */
  readonly isolation?: MongoIsolation;
  /** The route to the leader, set only on a follower. */
  readonly leader?: LeaderConnector | undefined;
  /** Returns the state of the cluster. Omitted on a standalone server. */
  readonly cluster?: (() => ClusterView) | undefined;
  /** The link to the other processes that serve the same port, if there are any. */
  readonly relayLink?: CommandRelayChannel | undefined;
  readonly random?: Random;
  readonly memoryBytes: () => number;
  readonly clientsMax?: number;
}

export class MongoServer {
  readonly engine: MongoEngine;
  readonly clock: Clock;
  readonly onFault: MongoServerOptions["onFault"];
  readonly onAnswered: MongoServerOptions["onAnswered"];
  readonly clients: ClientRegistry;
  readonly publicAddress: string | undefined;
  readonly setName: string;
  readonly isolation: MongoIsolation;
  readonly leader: LeaderConnector | undefined;
  readonly cluster: (() => ClusterView) | undefined;
  readonly random: Random;
  readonly memoryBytes: () => number;
  readonly clientsMax: number;
  readonly time: ClusterTimeTracker;
  readonly cursors: MongoCursorRegistry;
  readonly sessions: ClientSessionRegistry;
  readonly snapshots: SnapshotRegistry;
  readonly failPoints: FailPointRegistry | undefined;
  readonly topology: TopologyTracker;
  readonly traffic = new TrafficCounters();
  readonly startedAt: number;
  /** Whether the listener is closing, in which case waiting commands reply immediately. */
  isClosing = false;
  readonly relayLink: CommandRelayChannel | undefined;
  readonly #unwatchUsers: () => void;

  constructor(options: MongoServerOptions) {
    const { engine, clock, random = new RealRandom(), hasFailPoints = false } = options;
    this.engine = engine;
    this.relayLink = options.relayLink;
    this.clock = clock;
    this.random = random;
    this.memoryBytes = options.memoryBytes;
    this.onFault = options.onFault;
    this.onAnswered = options.onAnswered;
    this.clients = options.clients ?? new ClientRegistry(clock, engine.users);
    this.publicAddress = options.publicAddress;
    this.setName = options.setName ?? "rs0";
    this.isolation = options.isolation ?? "serializable";
    this.leader = options.leader;
    this.cluster = options.cluster;
    this.clientsMax = options.clientsMax ?? CLIENTS_MAX;
    this.time = new ClusterTimeTracker(clock, engine.documents);
    this.cursors = new MongoCursorRegistry(clock, random, options.relayLink?.links.own);
    this.sessions = new ClientSessionRegistry(clock, () => engine.openSession());
    // A transaction belongs to a session, which outlives the connections that the registry notifies.
    this.#unwatchUsers = engine.users.onChanges((changes) => {
      for (const session of this.sessions.all("")) {
        const change = changes.get(userOfSessionId(session.id));
        if (change !== undefined) session.userChanged(change);
      }
    });
    this.snapshots = new SnapshotRegistry(this.time, () => engine.openSession());
    this.failPoints = hasFailPoints ? new FailPointRegistry(clock) : undefined;
    this.startedAt = clock.now();
    const { cluster } = options;
    const own = { isFollower: options.leader !== undefined, isClosing: () => this.isClosing };
    const isGateway = (options.relayLink?.links.own ?? META_SHARD) !== META_SHARD;
    this.topology = new TopologyTracker({ clock, random, cluster, isFront: isGateway, ...own });
  }

  get documents(): DocumentService {
    const { documents } = this.engine;
    if (documents !== undefined) return documents;
    throw mqlError("CommandNotSupported", "This database has no documents");
  }

  get status(): ProcessTrafficStatistics {
    const { operations, network } = this.traffic;
    const connections = this.clients.countOf("mongo");
    const available = this.clientsMax - connections;
    const memoryBytes = this.memoryBytes();
    const transactions = this.sessions.openTransactions;
    const open = { connections, transactions, available, cursors: this.cursors.size, memoryBytes };
    return { operations, network, open };
  }

  /** How many nodes have the data. */
  get nodeCount(): number {
    return this.cluster?.().nodes.length ?? 1;
  }

  endSessions({ ids = [], prefixes = [] }: SessionSelection): void {
    for (const id of ids) {
      this.sessions.end(id);
      this.cursors.endForSession(id);
    }
    for (const prefix of prefixes) this.sessions.endAll(prefix);
  }

  /** Closes all cursors, sessions and snapshots. */
  close(): void {
    this.#unwatchUsers();
    this.cursors.close();
    this.sessions.close();
    this.snapshots.close();
  }
}
