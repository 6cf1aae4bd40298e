/**
 * The clients of a server on all protocols and ports: RESP connections, and gRPC calls and HTTP
 * requests in progress. This module counts, pauses, finds and ends them (CLIENT, INFO), and
 * notifies them when their user has changed.
 *
 * An entry is added for each call and request, so it must be cheap: its details are computed only
 * when they are queried.
 */
import { CronosError } from "../base/errors.ts";
import { keepsAll } from "../engine/auth/lost-rights.ts";
import type { UserChange, Users } from "../engine/auth/users.ts";
import type { Limits } from "../engine/limits/limits.ts";
import type { Clock } from "../ports/clock.ts";
import type { InteractiveTransaction } from "../shard/interactive.ts";
import { ClientPause } from "./client-pause.ts";
import { CommandRate } from "./resp/command-rate.ts";
import { CommandStats } from "./resp/command-stats.ts";
import { LatencyMonitor } from "./resp/latency-monitor.ts";
import { Monitors } from "./resp/monitors.ts";
import { SlowLog } from "./slow-log.ts";

/** Why a wait ends: the client disconnects or sends no more, or CLIENT UNBLOCK was called. */
export type WaitEnd = "gone" | "timeout" | "error";

export type ClientProtocol = "resp" | "grpc" | "http" | "mongo";

/** Of a topic, by a consumer of its events. */
export interface Consumption {
  readonly topic: string;
  /** undefined: for itself. */
  readonly group?: string | undefined;
}

export interface Client {
  readonly id: number;
  readonly protocol: ClientProtocol;
  /** host:port of both ends. */
  readonly remoteAddress: string;
  readonly localAddress: string;
  /** Since it connected. */
  readonly ageMs: number;
  /** Binary, as everywhere in engine/auth. */
  readonly userName: string;
  /** It is subscribed to pub/sub channels. */
  readonly isSubscribed: boolean;
  /** An interactive transaction, if it has begun one; also one that has ended automatically. */
  readonly transaction: InteractiveTransaction | undefined;
  readonly consumes: Iterable<Consumption>;
  /** The command, call or route, and other fields of CLIENT LIST that differ from the usual. */
  readonly facts: Readonly<Record<string, string | number>>;
  /** Whether it waits for other clients; `isHeld`: all writes wait for a transaction. */
  isBlocked(isHeld: boolean): boolean;
  /** Set while a command waits for others: ends that. */
  readonly cancelWait?: ((why: WaitEnd) => void) | undefined;
  /** Set while a long query or update of documents runs: ends only that, with an error. */
  readonly interrupt?: (() => void) | undefined;
  /** Ends it at once, as if its network had broken. */
  end(): void;
  /** Its user was changed: ends it unless it may continue. */
  userChanged(change: UserChange): void;
  /** Limits were set or removed: a connection counts from now on, even if it is idle. */
  limitsChanged?(): void;
}

/** The counters that CONFIG RESETSTAT resets. */
export function zeroCounts() {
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
export function endTransaction(
  transaction: InteractiveTransaction | undefined,
  change: UserChange,
): void {
  if (transaction === undefined || keepsAll(change)) return;
  const text = "Transaction not committed: the rules of its user were changed. Run it again";
  transaction.end(new CronosError("CONFLICT", text, { details: { reason: "void" } }));
}

export class Clients {
  readonly pause: ClientPause;
  readonly slowLog: SlowLog;
  /** Of RESP, as are the monitors. */
  readonly latency: LatencyMonitor;
  readonly stats = new CommandStats();
  readonly monitors: Monitors;
  /** Of RESP, since the start. */
  readonly counts = zeroCounts();
  readonly rate = new CommandRate();
  readonly inputRate = new CommandRate();
  readonly outputRate = new CommandRate();
  /** The shard's number of write operations at the last SAVE or BGSAVE. */
  writtenAtSave = 0;
  /** What CONFIG SET changed, by name. */
  readonly settings = new Map<string, string>();
  readonly #clients = new Map<number, Client>();
  #lastId = 0;
  #idStep = 1;

  /** `users`: clients end when theirs may not continue. */
  constructor(clock: Clock, users?: Pick<Users, "onChange">, limits?: Pick<Limits, "onChange">) {
    this.pause = new ClientPause(clock);
    this.slowLog = new SlowLog(clock);
    this.monitors = new Monitors(clock);
    this.latency = new LatencyMonitor(clock);
    users?.onChange((change) => {
      for (const client of this.#clients.values()) {
        if (client.userName === change.account.name) client.userChanged(change);
      }
    });
    limits?.onChange(() => {
      for (const client of this.#clients.values()) client.limitsChanged?.();
    });
  }

  /** Every command must be timed: fast ones may be slow enough to be noted. */
  get timesAll(): boolean {
    return this.slowLog.slowerThanMs === 0 || this.latency.thresholdMs > 0;
  }

  /** Counts a read from a RESP connection. `now` is monotonic. */
  received(bytes: number, now: number): void {
    const { counts } = this;
    this.rate.look(now, counts.commands);
    this.inputRate.look(now, counts.inputBytes);
    this.outputRate.look(now, counts.outputBytes);
    counts.inputBytes += bytes;
    counts.reads++;
  }

  nextId(): number {
    return (this.#lastId += this.#idStep);
  }

  /** Ids are so far apart from now on, and have this remainder. */
  numberFrom(remainder: number, step: number): void {
    this.#lastId = this.#lastId * step + remainder;
    this.#idStep = step;
  }

  add(client: Client): void {
    this.#clients.set(client.id, client);
  }

  remove(client: Client): void {
    this.#clients.delete(client.id);
  }

  get(id: number): Client | undefined {
    return this.#clients.get(id);
  }

  get size(): number {
    return this.#clients.size;
  }

  /** In the order in which they came. */
  get all(): readonly Client[] {
    return [...this.#clients.values()];
  }

  countOf(protocol: ClientProtocol): number {
    return this.all.filter((client) => client.protocol === protocol).length;
  }

  /** Whether all writes wait for an exclusive transaction of one of them. */
  get isHeld(): boolean {
    return this.all.some(({ transaction }) => transaction?.holdsWrites === true);
  }

  /** How many wait for other clients. */
  get blockedCount(): number {
    const { isHeld } = this;
    return this.all.filter((client) => client.isBlocked(isHeld)).length;
  }
}
