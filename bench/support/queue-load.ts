/**
 * The load of `cronosdb bench` on another queue: the same events, batches, due times and rates,
 * published by one process and worked off by others, and the same figures in the end.
 */
import { fork } from "node:child_process";
import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import type { BenchOptions } from "../../src/cli/bench/bench-options.ts";
import type { BenchResult } from "../../src/cli/bench/bench-result.ts";
import { Histogram } from "../../src/cli/bench/histogram.ts";
import { percentiles } from "../../src/cli/bench/percentiles.ts";
import { Tally } from "../../src/cli/bench/tally.ts";
import type { ClientOptions, ClientReport, PublishedReport, WorkedReport } from "./queue-client.ts";

/** Jobs that are due and do not come for so long are lost. */
const patienceMs = 15_000;

export interface QueueLoad {
  /** The program of its processes, in this folder. */
  readonly program: `${string}-client.js`;
  readonly port: number;
  /** Options that the program has besides those of the load. */
  readonly tuning: object;
  /** Worker processes. */
  readonly workers: number;
  /** The queue's due times are whole multiples of it: jobs of one due time come so far apart. */
  readonly dueStepMs: number;
}

/** Runs a load on a queue. Without subscribers nothing is worked off. */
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
    // What cannot fall due at the same moment is worked off from when all of it is.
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

/** A process of the load. */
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

  /** The next report, which is of this kind. */
  async next<K extends ClientReport["kind"]>(kind: K): Promise<ClientReport & { kind: K }> {
    for (;;) {
      const report = this.#reports.shift();
      if (isOfKind(report, kind)) return report;
      if (!this.#child.connected) throw new Error("A process of the load ended early");
      // Unlike "exit", "disconnect" comes after the last message.
      await Promise.race([once(this.#child, "message"), once(this.#child, "disconnect")]);
    }
  }

  stop(): Promise<WorkedReport> {
    this.#child.send("stop");
    return this.next("worked");
  }

  /** One that is done has ended by itself; this is for those that a failure left behind. */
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
  published: PublishedReport,
  { delayMs }: BenchOptions,
): Promise<void> {
  let progressAt = Math.max(published.publishedAt + delayMs, Date.now());
  let last = 0;
  while (workers.length > 0) {
    const completed = workers.reduce((sum, worker) => sum + worker.completed, 0);
    if (completed >= published.events) return;
    if (completed !== last) progressAt = Math.max(progressAt, Date.now());
    if (Date.now() - progressAt > patienceMs) return;
    last = completed;
    await sleep(20);
  }
}

function result(
  options: BenchOptions,
  published: PublishedReport,
  worked: readonly WorkedReport[],
): BenchResult {
  const { startedAt, publishedAt, events, calls, latencyMs } = published;
  const tally = new Tally();
  const lag = new Histogram();
  tally.markStored(tally.take(events), events);
  for (const { numbers, lags } of worked) {
    numbers.forEach((number, i) => tally.markReceived(number, (lags[i] ?? 0) < 0));
    for (const late of lags) lag.record(late);
  }
  const acknowledged = worked.reduce((sum, { completed }) => sum + completed, 0);
  const lastAckAt = Math.max(0, ...worked.map((each) => each.lastAckAt));
  // As in run-bench.ts: what waits to fall due is not the server's time.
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
      lagMs: percentiles(lag),
    },
    lost: worked.length === 0 ? 0 : tally.lost(),
    early: tally.early,
    duplicates: tally.duplicates,
    foreign: tally.foreign,
  };
}
