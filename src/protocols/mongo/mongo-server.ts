/** What all connections of the listener share: commands, cursors, sessions, the clients. */
import type { ClusterView } from "../../cluster/cluster-view.ts";
import { META } from "../../cluster/slot-map.ts";
import type { Users } from "../../engine/auth/users.ts";
import type { StatsSource } from "../../engine/common/metrics.ts";
import type { Documents } from "../../engine/documents/documents.ts";
import type { Limits } from "../../engine/limits/limits.ts";
import type { Session } from "../../engine/sessions/session.ts";
import { mqlError } from "../../mql/mql-error.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Random } from "../../ports/random.ts";
import { RealRandom } from "../../ports/real-random.ts";
import { Clients } from "../clients.ts";
import type { LeaderRoute } from "../leader-route.ts";
import { ClusterTime } from "./cluster-time.ts";
import { Cursors } from "./cursors/cursors.ts";
import { FailPoints } from "./fail-points.ts";
import type { RelayLink } from "./relay-link.ts";
import { ClientSessions } from "./sessions/client-sessions.ts";
import type { MongoIsolation } from "./sessions/isolation.ts";
import { Snapshots } from "./sessions/snapshots.ts";
import { Topology } from "./topology.ts";
import { Traffic } from "./traffic.ts";
import type { ProcessStatus } from "./traffic.ts";
import { InputRoom } from "./wire/input-room.ts";

/** Connections at a time; further ones are closed. */
const CLIENTS_MAX = 10_000;

/** What the listener needs of an open database. */
export interface MongoEngine extends Partial<StatsSource> {
  readonly users: Users;
  readonly documents?: Documents;
  /** Absent: nothing is limited. */
  readonly limits?: Limits | undefined;
  openSession(): Session;
  /** Why nothing can be written now, or nothing but what frees space, if so. */
  notWritable?(): string | undefined;
}

export interface MongoServerOptions {
  readonly engine: MongoEngine;
  readonly clock: Clock;
  /** Called with unexpected errors of commands. */
  readonly onFault: (fault: unknown, command: string) => void;
  /** Called when a command is answered that has not waited for documents. */
  readonly onAnswered?: ((durationMs: number) => void) | undefined;
  /** Those of all listeners of the server; absent: this is the only one. */
  readonly clients?: Clients;
  /** host:port at which clients reach this server; absent: as they have reached it. */
  readonly publicAddress?: string | undefined;
  /** Allows configureFailPoint, for test suites of drivers. */
  readonly hasFailPoints?: boolean;
  /** The name of the replica set; absent: rs0, which most connection strings have. */
  readonly setName?: string;
  /** Absent: serializable. */
  readonly isolation?: MongoIsolation;
  /** On a node that follows. */
  readonly leader?: LeaderRoute | undefined;
  /** On a node of a cluster. */
  readonly cluster?: (() => ClusterView) | undefined;
  /** If other processes serve the same port. */
  readonly relayLink?: RelayLink | undefined;
  readonly random?: Random;
  readonly memoryBytes: () => number;
  readonly clientsMax?: number;
}

export class MongoServer {
  readonly engine: MongoEngine;
  readonly clock: Clock;
  readonly onFault: MongoServerOptions["onFault"];
  readonly onAnswered: MongoServerOptions["onAnswered"];
  readonly clients: Clients;
  readonly publicAddress: string | undefined;
  readonly setName: string;
  readonly isolation: MongoIsolation;
  readonly leader: LeaderRoute | undefined;
  readonly cluster: (() => ClusterView) | undefined;
  readonly random: Random;
  readonly memoryBytes: () => number;
  readonly clientsMax: number;
  readonly time: ClusterTime;
  readonly cursors: Cursors;
  readonly sessions: ClientSessions;
  readonly snapshots: Snapshots;
  readonly failPoints: FailPoints | undefined;
  /** On a node of a cluster. */
  readonly topology: Topology | undefined;
  readonly inputRoom = new InputRoom();
  readonly traffic = new Traffic();
  readonly startedAt: number;
  /** The listener ends: what waits is answered now. */
  isClosing = false;
  readonly relayLink: RelayLink | undefined;

  constructor(options: MongoServerOptions) {
    const { engine, clock, random = new RealRandom(), hasFailPoints = false } = options;
    this.engine = engine;
    this.relayLink = options.relayLink;
    this.clock = clock;
    this.random = random;
    this.memoryBytes = options.memoryBytes;
    this.onFault = options.onFault;
    this.onAnswered = options.onAnswered;
    this.clients = options.clients ?? new Clients(clock, engine.users);
    this.publicAddress = options.publicAddress;
    this.setName = options.setName ?? "rs0";
    this.isolation = options.isolation ?? "serializable";
    this.leader = options.leader;
    this.cluster = options.cluster;
    this.clientsMax = options.clientsMax ?? CLIENTS_MAX;
    this.time = new ClusterTime(clock, engine.documents);
    this.cursors = new Cursors(clock, random, options.relayLink?.links.own);
    this.sessions = new ClientSessions(clock, () => engine.openSession());
    this.snapshots = new Snapshots(this.time, () => engine.openSession());
    this.failPoints = hasFailPoints ? new FailPoints(clock) : undefined;
    this.startedAt = clock.now();
    const { cluster } = options;
    const own = { isFollower: options.leader !== undefined, isClosing: () => this.isClosing };
    const isFront = (options.relayLink?.links.own ?? META) !== META;
    this.topology = cluster && new Topology({ clock, random, cluster, isFront, ...own });
  }

  get documents(): Documents {
    const { documents } = this.engine;
    if (documents !== undefined) return documents;
    throw mqlError("CommandNotSupported", "This database has no documents");
  }

  get status(): ProcessStatus {
    const { operations, network } = this.traffic;
    const connections = this.clients.countOf("mongo");
    const available = this.clientsMax - connections;
    const memoryBytes = this.memoryBytes();
    const open = { connections, available, cursors: this.cursors.size, memoryBytes };
    return { operations, network, open };
  }

  /** How many nodes have the data. */
  get nodeCount(): number {
    return this.cluster?.().nodes.length ?? 1;
  }

  /** Ends what is kept for clients. */
  close(): void {
    this.cursors.close();
    this.sessions.close();
    this.snapshots.close();
  }
}
