/** Reports the requests that gateways have served, and their processes' state, to the meta shard. */
import type { ShardLinkManager, ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import type { Clock, Timer } from "../../ports/clock.ts";
import { awaitWithTimeout } from "../../ports/sleep.ts";
import type { FinishedCallMetrics } from "../../protocols/grpc/services/call-tracking.ts";
import type { FinishedRequestMetrics } from "../../protocols/http/http-server.ts";
import type { ClientRequestCounter } from "../../protocols/http/influx/client-request-counter.ts";
import type {
  MemoryBudgetStatus,
  ShardMemoryStatus,
} from "../../protocols/memory-budget-status.ts";
import type { ProcessFigures } from "../metrics/process-figures.ts";
import type { ServerMetrics } from "../metrics/server-metrics.ts";
import type { RecentStalls, RecordedStall } from "../recent-stalls.ts";

const REPORT_MS = 100;
const REPLY_TIMEOUT_MS = 1_000;

/** The number of connections per listener, excluding connections proxied to the meta shard. */
export type ConnectionCountsByListener = Readonly<Record<string, number>>;

/** Request durations, grouped by the requests' other attributes. */
type Durations<Seen> = Map<string, { readonly seen: Seen; readonly durationsMs: number[] }>;

interface Report {
  readonly calls: Durations<FinishedCallMetrics>;
  readonly requests: Durations<FinishedRequestMetrics>;
  /** The sender of each time-series write. */
  readonly writers: string[];
  /** Release 0.2.0 sends none. */
  stalls?: RecordedStall[];
}

interface Calls {
  served(report: Report): void;
  /** Sends the pending report, and then returns the connection counts. */
  connections(): ConnectionCountsByListener;
  /** Release 0.2.0 does not have the following calls. */
  memory(): MemoryBudgetStatus | undefined;
  figures(): ProcessFigures | undefined;
}

interface Receivers {
  readonly metrics: Pick<ServerMetrics, "grpcCall" | "httpRequest" | "addIncreases">;
  readonly requests: Pick<ClientRequestCounter, "count">;
  readonly stalls: Pick<RecentStalls, "add">;
}

export class GatewayMetricsReporter {
  connections: () => ConnectionCountsByListener = () => ({});
  memory: (() => MemoryBudgetStatus) | undefined;
  figures: (() => Promise<ProcessFigures>) | undefined;
  readonly #links: ShardLinkManager;
  readonly #clock: Clock;
  readonly #service: ShardRpcClient<Calls>;
  #receivers: Receivers | undefined;
  #report: Report | undefined;
  #timer: Timer | undefined;

  constructor(links: ShardLinkManager, clock: Clock) {
    this.#links = links;
    this.#clock = clock;
    this.#service = links.offer<Calls>("fronts", {
      served: (_from, report) => this.#receivers && replay(report, this.#receivers),
      memory: () => this.memory?.(),
      figures: () => this.figures?.(),
      connections: () => {
        this.#send();
        return this.connections();
      },
    });
  }

  /** Sets where the meta shard records the reports that it receives. */
  sendTo(receivers: Receivers): void {
    this.#receivers = receivers;
  }

  /**
   * Makes all other processes send their reports to the meta shard, and returns their connection
   * counts.
   */
  async collect(): Promise<ConnectionCountsByListener[]> {
    const replies = this.#links.others.map((other) => {
      const counts = this.#service.call(other, "connections").catch(() => undefined);
      return awaitWithTimeout(this.#clock, REPLY_TIMEOUT_MS, counts);
    });
    return (await Promise.all(replies)).filter((counts) => counts !== undefined);
  }

  /** Returns the memory of the other processes that answer in time. */
  async collectMemory(): Promise<ShardMemoryStatus[]> {
    if (!this.#links.supports("memoryReports")) return [];
    const replies = this.#links.others.map(async (shard) => {
      const asked = this.#service.call(shard, "memory").catch(() => undefined);
      const budget = await awaitWithTimeout(this.#clock, REPLY_TIMEOUT_MS, asked);
      return budget ? [{ shard, budget }] : [];
    });
    return (await Promise.all(replies)).flat().sort((a, b) => a.shard - b.shard);
  }

  /** Returns the figures of the other processes that answer in time. */
  async collectFigures(): Promise<ProcessFigures[]> {
    if (!this.#links.supports("processFigures")) return [];
    const ask = async (shard: number): Promise<ProcessFigures | undefined> => {
      const figures = await this.#service.call(shard, "figures").catch(() => undefined);
      if (figures) this.#receivers?.metrics.addIncreases(figures);
      return figures;
    };
    const replies = this.#links.others.map((shard) =>
      awaitWithTimeout(this.#clock, REPLY_TIMEOUT_MS, ask(shard)),
    );
    return (await Promise.all(replies)).flatMap((figures) => figures ?? []);
  }

  grpcCall(seen: FinishedCallMetrics): void {
    add(this.#open.calls, `${seen.method} ${seen.code}`, seen);
  }

  httpRequest(seen: FinishedRequestMetrics): void {
    add(this.#open.requests, `${seen.method} ${seen.path} ${seen.status}`, seen);
  }

  pointsFrom(sender: string): void {
    this.#open.writers.push(sender);
  }

  stalled(stall: RecordedStall): void {
    (this.#open.stalls ??= []).push(stall);
  }

  get #open(): Report {
    this.#timer ??= this.#clock.after(REPORT_MS, () => this.#send());
    return (this.#report ??= { calls: new Map(), requests: new Map(), writers: [] });
  }

  #send(): void {
    if (this.#report !== undefined) this.#service.notify(META_SHARD, "served", this.#report);
    this.#timer?.cancel();
    this.#report = this.#timer = undefined;
  }
}

function add<Seen extends { durationMs: number }>(all: Durations<Seen>, key: string, seen: Seen) {
  const alike = all.get(key);
  if (alike === undefined) all.set(key, { seen, durationsMs: [seen.durationMs] });
  else alike.durationsMs.push(seen.durationMs);
}

function replay({ calls, requests, writers, stalls = [] }: Report, to: Receivers): void {
  for (const { seen, durationsMs } of calls.values()) {
    for (const durationMs of durationsMs) to.metrics.grpcCall({ ...seen, durationMs });
  }
  for (const { seen, durationsMs } of requests.values()) {
    for (const durationMs of durationsMs) to.metrics.httpRequest({ ...seen, durationMs });
  }
  for (const sender of writers) to.requests.count("writes", sender);
  for (const stall of stalls) to.stalls.add(stall);
}
