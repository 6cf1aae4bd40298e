/**
 * The shared code of the load generator processes for other queues. Each process is a publisher
 * (closed loops of batches) or a worker. It gets its options as JSON in the first argument and
 * reports over IPC to its parent (queue-load.ts):
 *
 *   publisher   publishes until it is done ──▶ published, and exits
 *   worker      ready ──▶ completed (20 times a second) … until stopped ──▶ worked, and exits
 */
import type { Percentiles } from "../../src/cli/bench/bench-result.ts";
import { Histogram } from "../../src/cli/bench/histogram.ts";
import { createPublishPacer } from "../../src/cli/bench/pacer.ts";
import { percentilesOfHistogram } from "../../src/cli/bench/percentiles.ts";
import { EventDeliveryCounter } from "../../src/cli/bench/event-delivery-counter.ts";

export interface ClientOptions {
  readonly role: "publisher" | "worker";
  readonly port: number;
  /** The number of concurrent loops that each add one batch after another. */
  readonly publishers: number;
  readonly batch: number;
  readonly payloadBytes: number;
  readonly delayMs: number;
  readonly sameDue: boolean;
  readonly durationMs: number;
  readonly events: number;
  readonly rate: number;
}

/** The content of a job, which matches an event of `cronosdb bench`. */
export interface QueueEvent {
  /** The unique sequence number of the job. */
  readonly number: number;
  /** The due time in Unix ms. */
  readonly due: number;
  readonly payload: string;
  readonly meta: Readonly<Record<string, string>>;
}

export interface PublisherReport {
  readonly kind: "published";
  readonly events: number;
  readonly calls: number;
  readonly startedAt: number;
  readonly publishedAt: number;
  readonly dueAt: number;
  readonly latencyMs: Percentiles;
}

export interface WorkerReport {
  readonly kind: "worked";
  /** The time at which the worker began to take jobs. */
  readonly startedAt: number;
  /** The sequence numbers of the received jobs. `lags` has their delivery lags in ms. */
  readonly numbers: readonly number[];
  readonly lags: readonly number[];
  readonly completed: number;
  readonly lastAckAt: number;
}

export type ClientReport =
  | PublisherReport
  | WorkerReport
  | { readonly kind: "ready" }
  | { readonly kind: "completed"; readonly completed: number };

export interface QueuePublisher {
  /** Resolves when the queue has acknowledged all the events. */
  add(events: readonly QueueEvent[]): Promise<void>;
  close(): Promise<void>;
}

export interface QueueWorker {
  close(): Promise<void>;
}

/** The adapter for one queue. `O` adds the queue's specific options. */
export interface QueueClient<O extends ClientOptions> {
  publisher(options: O): Promise<QueuePublisher>;
  /** Starts a worker that records each job in `log` and completes it immediately. */
  worker(options: O, log: WorkLog): Promise<QueueWorker>;
}

const reportMs = 50;
const meta = { source: "bench", tenant: "tenant-07", trace: "0af7651916cd43dd8448eb211c80319c" };

/** A worker's record of the jobs that it has received and completed. */
export class WorkLog {
  readonly numbers: number[] = [];
  readonly lags: number[] = [];
  completed = 0;
  lastAckAt = 0;

  received({ number, due }: Pick<QueueEvent, "number" | "due">): void {
    this.numbers.push(number);
    this.lags.push(Date.now() - due);
  }

  /** Records that the queue has confirmed the completion of a job. */
  acknowledged(): void {
    this.completed++;
    this.lastAckAt = Date.now();
  }
}

/** Runs this process as a publisher or a worker, depending on its options. */
export async function runQueueClient<O extends ClientOptions>(
  client: QueueClient<O>,
): Promise<void> {
  const options = JSON.parse(process.argv[2] ?? "") as O;
  const { role } = options;
  await report(await (role === "publisher" ? publish(client, options) : work(client, options)));
  process.disconnect();
}

async function publish<O extends ClientOptions>(
  client: QueueClient<O>,
  options: O,
): Promise<PublisherReport> {
  const { batch, delayMs, sameDue } = options;
  const queue = await client.publisher(options);
  const tally = new EventDeliveryCounter();
  const latency = new Histogram();
  const startedAt = Date.now();
  const dueAt = startedAt + delayMs;
  const payload = "x".repeat(options.payloadBytes);
  const next = createPublishPacer(options, tally);
  let calls = 0;
  const loop = async (): Promise<void> => {
    for (let more = next(); await more; more = next()) {
      const first = tally.take(batch);
      const start = performance.now();
      const due = sameDue ? dueAt : Date.now() + delayMs;
      const events = Array.from({ length: batch }, (_, i) => {
        return { number: first + i, due, payload, meta };
      });
      await queue.add(events);
      latency.record(performance.now() - start);
      tally.markStored(first, batch);
      calls++;
    }
  };
  await Promise.all(Array.from({ length: options.publishers }, loop));
  const publishedAt = Date.now();
  await queue.close();
  const times = { startedAt, publishedAt, dueAt, latencyMs: percentilesOfHistogram(latency) };
  return { kind: "published", events: tally.stored, calls, ...times };
}

async function work<O extends ClientOptions>(
  client: QueueClient<O>,
  options: O,
): Promise<WorkerReport> {
  const log = new WorkLog();
  const worker = await client.worker(options, log);
  const startedAt = Date.now();
  await report({ kind: "ready" });
  const progress = (): void => void report({ kind: "completed", completed: log.completed });
  const timer = setInterval(progress, reportMs);
  await new Promise((resolve) => process.once("message", resolve));
  clearInterval(timer);
  await worker.close();
  return { kind: "worked", startedAt, ...log };
}

/** Sends a report and resolves once it is written, since disconnect() drops unsent messages. */
function report(message: ClientReport): Promise<void> {
  return new Promise((resolve) => process.send?.(message, () => resolve()));
}
