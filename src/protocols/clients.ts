/**
 * Tracks the clients of a server on all protocols and ports: connections, and the gRPC calls and
 * HTTP requests in progress. CLIENT and INFO use this registry to count, pause, find and disconnect
 * clients. It also notifies clients when their user changes.
 *
 * Every call and request adds an entry, so entries must be cheap: their details are computed only
 * on demand.
 */
import { CronosError } from "../base/errors.ts";
import { keepsAllPermissions } from "../engine/auth/lost-permissions.ts";
import type { UserChange, UserStore } from "../engine/auth/user-store.ts";
import type { LimitEnforcer } from "../engine/limits/limits.ts";
import type { Clock } from "../ports/clock.ts";
import { processMemory } from "../ports/memory-gauge.ts";
import { schedulerOf } from "../ports/scheduler.ts";
import type { StallDetector } from "../ports/stall-detector.ts";
import type { InteractiveTransaction } from "../shard/interactive.ts";
import { ClientPauseGate } from "./client-pause-gate.ts";
import { MessageAllowance } from "./message-allowance.ts";
import { RateMeter } from "./resp/rate-meter.ts";
import { CommandStats } from "./resp/command-stats.ts";
import { LatencyMonitor } from "./resp/latency-monitor.ts";
import { MonitorBroadcaster } from "./resp/monitor-broadcaster.ts";
import { SlowLog } from "./slow-log.ts";

/** The reason for cancelling a blocked command: a disconnect, or the mode of CLIENT UNBLOCK. */
export type UnblockReason = "gone" | "timeout" | "error";

export type ClientProtocol = "resp" | "grpc" | "http" | "mongo";

/** A topic whose events a client is consuming. */
export interface ClientSubscriptionInfo {
  readonly topic: string;
  /** The consumer group, or undefined for a standalone consumer. */
  readonly group?: string | undefined;
}

export interface Client {
  readonly id: number;
  readonly protocol: ClientProtocol;
  /** The client's address, as host:port. */
  readonly remoteAddress: string;
  readonly localAddress: string;
  /** The time since the client connected. */
  readonly ageMs: number;
  /** The user's name, as a binary string like all names in engine/auth. */
  readonly userName: string;
  /** Whether the client is subscribed to pub/sub channels. */
  readonly isSubscribed: boolean;
  /** The client's interactive transaction, if any, even if the server has already aborted it. */
  readonly transaction: InteractiveTransaction | undefined;
  readonly consumes: Iterable<ClientSubscriptionInfo>;
  /** The CLIENT LIST fields that differ from their defaults, such as the command, call or route. */
  readonly facts: Readonly<Record<string, string | number>>;
  /** The operation that the client runs, if that is more exact or cheaper to read than `facts.cmd`. */
  readonly operation?: string | undefined;
  /**
   * Whether the client is waiting for other clients. Pass `isHeld` as true while an exclusive
   * transaction blocks all writes.
   */
  isBlocked(isHeld: boolean): boolean;
  /** Whether its request is waiting for data, as a subscription does, and so holds up nobody. */
  readonly isWaiting: boolean;
  /** Cancels the blocked command. It is set only while a command is blocked. */
  readonly cancelWait?: ((why: UnblockReason) => void) | undefined;
  /** Aborts a long document query or update with an error. It is set only while one is running. */
  readonly interrupt?: (() => void) | undefined;
  /** Disconnects the client immediately, like a network failure. */
  end(): void;
  /** Called when the client's user changes. Disconnects the client if it may not continue. */
  userChanged(change: UserChange): void;
  /**
   * Called when limits change, so that even an idle connection is counted against the new limits.
   */
  limitsChanged?(): void;
}

/** Returns the initial values of the counters that CONFIG RESETSTAT resets. */
export function initialClientCounters() {
  return {
    connections: 0,
    rejectedConnections: 0,
    commands: 0,
    inputBytes: 0,
    outputBytes: 0,
    reads: 0,
    writes: 0,
  };
}

/**
 * Ends a transaction whose user has lost permissions: its writes may no longer be allowed. This
 * counts as a conflict, so that the client runs it again under the new rules.
 */
export function abortIfPermissionsLost(
  transaction: InteractiveTransaction | undefined,
  change: UserChange,
): void {
  if (transaction === undefined || keepsAllPermissions(change)) return;
  const text = "Transaction not committed: the rules of its user were changed. Run it again";
  transaction.end(new CronosError("CONFLICT", text, { details: { reason: "void" } }));
}

export class ClientRegistry {
  readonly pause: ClientPauseGate;
  readonly slowLog: SlowLog;
  /** The memory for the large requests and unread replies of all clients. */
  readonly allowance: MessageAllowance;
  /**
   * The latency spikes that the LATENCY command reports. Like `stats` and `monitors`, this covers
   * only RESP.
   */
  readonly latency: LatencyMonitor;
  readonly stats = new CommandStats();
  readonly monitors: MonitorBroadcaster;
  /** The RESP connection and traffic counters. */
  readonly counts = initialClientCounters();
  readonly rate = new RateMeter();
  readonly inputRate = new RateMeter();
  readonly outputRate = new RateMeter();
  /** The shard's number of write operations at the last SAVE or BGSAVE. */
  writtenAtSave = 0;
  /** The values set by CONFIG SET, keyed by setting name. */
  readonly settings = new Map<string, string>();
  readonly #clients = new Map<number, Client>();
  readonly #stalls: StallDetector;
  #lastId = 0;
  #idStep = 1;

  /** If `users` and `limits` are given, the clients are notified of changes to them. */
  constructor(
    clock: Clock,
    users?: Pick<UserStore, "onChanges">,
    limits?: Pick<LimitEnforcer, "onChange">,
  ) {
    this.pause = new ClientPauseGate(clock);
    this.allowance = new MessageAllowance(clock, processMemory);
    schedulerOf(clock).watchMemory(processMemory);
    this.#stalls = schedulerOf(clock).stalls;
    this.slowLog = new SlowLog(clock);
    this.monitors = new MonitorBroadcaster(clock);
    this.latency = new LatencyMonitor(clock);
    users?.onChanges((changes) => {
      for (const client of this.#clients.values()) {
        const change = changes.get(client.userName);
        if (change !== undefined) client.userChanged(change);
      }
    });
    limits?.onChange(() => {
      for (const client of this.#clients.values()) client.limitsChanged?.();
    });
  }

  /** Whether every command must be timed, because even fast commands may need to be logged. */
  get timesAll(): boolean {
    return this.slowLog.slowerThanMs === 0 || this.latency.thresholdMs > 0;
  }

  /** Counts a read from a RESP connection. `now` is monotonic. */
  received(bytes: number, now: number): void {
    const { counts } = this;
    this.rate.update(now, counts.commands);
    this.inputRate.update(now, counts.inputBytes);
    this.outputRate.update(now, counts.outputBytes);
    counts.inputBytes += bytes;
    counts.reads++;
  }

  nextId(): number {
    return (this.#lastId += this.#idStep);
  }

  /**
   * Makes all future ids equal to `remainder` modulo `step`, so that processes have distinct ids.
   */
  numberFrom(remainder: number, step: number): void {
    this.#lastId = this.#lastId * step + remainder;
    this.#idStep = step;
  }

  add(client: Client): void {
    this.#clients.set(client.id, client);
  }

  remove(client: Client): void {
    this.#clients.delete(client.id);
    this.#stalls.noteDeparture();
  }

  get(id: number): Client | undefined {
    return this.#clients.get(id);
  }

  get size(): number {
    return this.#clients.size;
  }

  /** All clients, in the order in which they connected. */
  get all(): readonly Client[] {
    return [...this.#clients.values()];
  }

  countOf(protocol: ClientProtocol): number {
    return this.all.filter((client) => client.protocol === protocol).length;
  }

  /** Whether a client's exclusive transaction is blocking all writes. */
  get hasExclusiveTransaction(): boolean {
    return this.all.some(({ transaction }) => transaction?.holdsWrites === true);
  }

  /** The number of clients that are waiting for other clients. */
  get blockedCount(): number {
    const { hasExclusiveTransaction: isHeld } = this;
    return this.all.filter((client) => client.isBlocked(isHeld)).length;
  }
}
