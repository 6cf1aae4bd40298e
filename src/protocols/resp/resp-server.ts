/**
 * Holds the state that all connections of a RESP listener share: commands, clients and counters.
 */
import type { ClusterView } from "../../cluster/cluster-view.ts";
import type { AccessDenialLog } from "../../engine/auth/access-log.ts";
import type { LimitEnforcer } from "../../engine/limits/limits.ts";
import type { Clock } from "../../ports/clock.ts";
import { schedulerOf } from "../../ports/scheduler.ts";
import type { Scheduler } from "../../ports/scheduler.ts";
import { ClientRegistry } from "../clients.ts";
import type { LeaderConnector } from "../leader-connector.ts";
import type { CommandLookup, RespClient, RespEngine, RespServer } from "./command.ts";
import { HttpRequestWarningLog } from "./http-request.ts";
import { PubSubMessageEncoder } from "./subscriptions.ts";

/** The default limit on concurrent connections. Further connections get an error and are closed. */
const CLIENTS_MAX = 10_000;

type Defaulted = "allCommands" | "clients" | "clientsMax" | "cpuUsage" | "redirects" | "routing";
type Derived = "accessLog" | "startedAt" | "host" | "port" | "isClosing" | "scheduler";

/**
 * The options of a listener. `allCommands` and `clients` may be omitted if it is the only listener.
 */
export interface RespServerOptions
  extends Omit<RespServer, Defaulted | Derived>, Partial<Pick<RespServer, Defaulted>> {}

export class RespServerState implements RespServer {
  readonly engine: RespEngine;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly table: CommandLookup;
  readonly allCommands: CommandLookup;
  readonly onFault: RespServerOptions["onFault"];
  readonly memoryBytes: () => number;
  readonly memoryBudget: RespServer["memoryBudget"];
  readonly cpuUsage: RespServer["cpuUsage"];
  readonly encoder = new PubSubMessageEncoder();
  readonly httpWarning: HttpRequestWarningLog;
  readonly accessLog: AccessDenialLog;
  readonly clients: ClientRegistry;
  readonly limits: LimitEnforcer | undefined;
  readonly onAnswered: RespServerOptions["onAnswered"];
  readonly leader: LeaderConnector | undefined;
  readonly cluster: (() => ClusterView) | undefined;
  readonly routing: RespServer["routing"];
  readonly staleReads: RespServer["staleReads"];
  readonly redirects: boolean;
  readonly nodeName: string;
  readonly clientsMax: number;
  readonly documentForm: RespServerOptions["documentForm"];
  host = "";
  port = 0;
  isClosing = false;
  readonly startedAt: number;

  constructor(options: RespServerOptions) {
    this.engine = options.engine;
    this.accessLog = options.engine.users.denials;
    this.clock = options.clock;
    this.scheduler = schedulerOf(options.clock);
    this.documentForm = options.documentForm;
    this.clients = options.clients ?? new ClientRegistry(options.clock, options.engine.users);
    options.engine.keyspaceEvents.pause = this.clients.pause;
    this.onAnswered = options.onAnswered;
    this.limits = options.limits;
    this.leader = options.leader;
    this.cluster = options.cluster;
    this.routing = options.routing;
    this.staleReads = options.staleReads;
    this.redirects = options.redirects ?? false;
    this.table = options.table;
    this.allCommands = options.allCommands ?? options.table;
    this.onFault = options.onFault;
    this.httpWarning = new HttpRequestWarningLog(options.clock, (fault) =>
      options.onFault(fault, ""),
    );
    this.clientsMax = options.clientsMax ?? CLIENTS_MAX;
    this.nodeName = options.nodeName;
    this.memoryBytes = options.memoryBytes;
    this.memoryBudget = options.memoryBudget;
    this.cpuUsage = options.cpuUsage;
    this.startedAt = options.clock.now();
  }

  add(client: RespClient): void {
    this.clients.counts.connections++;
    this.clients.add(client);
  }

  remove(client: RespClient): void {
    this.clients.remove(client);
    client.reset();
    client.session.close();
  }
}
