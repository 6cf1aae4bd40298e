/**
 * Runs the workload of `cronosdb bench` on another queue, with the same events, batches, due times,
 * rates and metrics. One process publishes, and other processes consume.
 */
import { fork } from "node:child_process";
import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import type { BenchOptions } from "../../src/cli/bench/bench-options.ts";
import type { BenchResult } from "../../src/cli/bench/bench-result.ts";
import { Histogram } from "../../src/cli/bench/histogram.ts";
import { percentilesOfHistogram } from "../../src/cli/bench/percentiles.ts";
import { EventDeliveryCounter } from "../../src/cli/bench/event-delivery-counter.ts";
import type { ClientOptions, ClientReport, PublisherReport, WorkerReport } from "./queue-client.ts";

/** Due jobs count as lost after this long without progress. */
const stallTimeoutMs = 15_000;

export interface QueueLoad {
  /** The client program in this folder that the publisher and the workers run. */
  readonly program: `${string}-client.js`;
  readonly port: number;
  /** The queue-specific options for the client program. */
  readonly tuning: object;
  /** The number of worker processes. */
  readonly workers: number;
  /**
   * The granularity of the queue's delays. Jobs with the same due time can arrive this far apart.
   */
  readonly dueStepMs: number;
}

/** Runs a workload on a queue. If `subscribers` is 0, jobs are only published. */
export async function runQueueLoad(load: QueueLoad, options: BenchOptions): Promise<BenchResult> {
  const clients: Client[] = [];
  const start = (role: ClientOptions["role"]): Client => {
    const client = new Client(load, { ...options, ...load.tuning, port: load.port, role });
    clients.push(client);
    return client;
  };
  const startWorkers = async (): Promise<Client[]> => {
    const count = options.subscribers === 0 ? 0 : load.workers;
    const workers = Array.from({ length: count }, () => start("worker"));
    await Promise.all(workers.map((worker) => worker.next("ready")));
    return workers;
  };
  try {
    // If the queue cannot make all jobs due at once, start the workers only when all jobs are due.
    const isHeld = options.sameDue && load.dueStepMs > 1;
    const early = isHeld ? [] : await startWorkers();
    const published = await start("publisher").next("published");
    if (isHeld) await sleep(Math.max(0, published.dueAt + load.dueStepMs - Date.now()));
    const workers = isHeld ? await startWorkers() : early;
    await allCompleted(workers, published, options);
    const worked = await Promise.all(workers.map((worker) => worker.stop()));
    return result(options, published, worked);
  } finally {
    for (const client of clients) client.end();
  }
}

/** A publisher or worker child process. */
class Client {
  completed = 0;
  readonly #child: ChildProcess;
  readonly #reports: ClientReport[] = [];

  constructor({ program }: QueueLoad, options: ClientOptions) {
    const path = fileURLToPath(new URL(`./${program}`, import.meta.url));
    this.#child = fork(path, [JSON.stringify(options)]);
    this.#child.on("message", (report: ClientReport) => {
      if (report.kind === "completed") this.completed = report.completed;
      else this.#reports.push(report);
    });
  }

  /** Waits for the next report of the given kind. */
  async next<K extends ClientReport["kind"]>(kind: K): Promise<ClientReport & { kind: K }> {
    for (;;) {
      const report = this.#reports.shift();
      if (isOfKind(report, kind)) return report;
      if (!this.#child.connected) throw new Error("A process of the load ended early");
      // Unlike "exit", "disconnect" comes after the last message.
      await Promise.race([once(this.#child, "message"), once(this.#child, "disconnect")]);
    }
  }

  stop(): Promise<WorkerReport> {
    this.#child.send("stop");
    return this.next("worked");
  }

  /**
   * Kills the process. This matters only after a failure, since a finished process exits itself.
   */
  end(): void {
    this.#child.kill();
  }
}

function isOfKind<K extends ClientReport["kind"]>(
  report: ClientReport | undefined,
  kind: K,
): report is ClientReport & { kind: K } {
  return report?.kind === kind;
}

async function allCompleted(
  workers: readonly Client[],
  published: PublisherReport,
  { delayMs }: BenchOptions,
): Promise<void> {
  let progressAt = Math.max(published.publishedAt + delayMs, Date.now());
  let last = 0;
  while (workers.length > 0) {
    const completed = workers.reduce((sum, worker) => sum + worker.completed, 0);
    if (completed >= published.events) return;
    if (completed !== last) progressAt = Math.max(progressAt, Date.now());
    if (Date.now() - progressAt > stallTimeoutMs) return;
    last = completed;
    await sleep(20);
  }
}

function result(
  options: BenchOptions,
  published: PublisherReport,
  worked: readonly WorkerReport[],
): BenchResult {
  const { startedAt, publishedAt, events, calls, latencyMs } = published;
  const tally = new EventDeliveryCounter();
  const lag = new Histogram();
  tally.markStored(tally.take(events), events);
  for (const { numbers, lags } of worked) {
    numbers.forEach((number, i) => tally.markReceived(number, (lags[i] ?? 0) < 0));
    for (const late of lags) lag.record(late);
  }
  const acknowledged = worked.reduce((sum, { completed }) => sum + completed, 0);
  const lastAckAt = Math.max(0, ...worked.map((each) => each.lastAckAt));
  // As in run-bench.ts, the time before the first job is due does not count.
  const workedFrom = Math.min(...worked.map((each) => each.startedAt));
  const firstDueAt = Math.max(startedAt + options.delayMs, workedFrom);
  const ackMs = Math.max(0, lastAckAt - firstDueAt);
  const perSecond = (count: number, ms: number): number => (ms === 0 ? 0 : (count * 1000) / ms);
  return {
    options,
    published: {
      events,
      calls,
      refused: 0,
      failures: 0,
      ms: publishedAt - startedAt,
      latencyMs,
      perSecond: perSecond(events, publishedAt - startedAt),
    },
    delivered: {
      events: tally.received,
      acknowledged,
      ackRefused: 0,
      ms: ackMs,
      perSecond: perSecond(acknowledged, ackMs),
      lagMs: percentilesOfHistogram(lag),
    },
    lost: worked.length === 0 ? 0 : tally.lost(),
    early: tally.early,
    duplicates: tally.duplicates,
    foreign: tally.foreign,
  };
}
