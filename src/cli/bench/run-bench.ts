/**
 * `cronosdb bench`: publishes to a running server, receives and acknowledges everything, and
 * reports throughput, latency, and whether anything was lost, early or received twice. It does not
 * start a server and runs in its own process.
 *
 *   prepare ──▶ publish ──(time or events are up)──▶ wait for the rest ──▶ clean up
 */
import { randomBytes } from "node:crypto";
import type { CronosError } from "../../base/errors.ts";
import { encodeBytesField, encodeVarintField } from "../../base/protobuf.ts";
import type { BenchOptions } from "./bench-options.ts";
import type { BenchReporter, BenchResult } from "./bench-result.ts";
import { GrpcConnection, frameGrpcMessage } from "./grpc-connection.ts";
import { Histogram } from "./histogram.ts";
import { createPublishPacer } from "./pacer.ts";
import { percentilesOfHistogram } from "./percentiles.ts";
import type { PublisherState } from "./publisher.ts";
import { runUnaryPublisher, runStreamPublisher } from "./publisher.ts";
import { Subscriber } from "./subscriber.ts";
import { EventDeliveryCounter } from "./event-delivery-counter.ts";

const progressMs = 1_000;

/** Timeout after the last received event; due events that have not arrived by then are lost. */
const receiveTimeoutMs = 15_000;

/** Runs a workload to its end. Rejects when the server cannot be reached or a stream breaks. */
export async function runBench(
  options: BenchOptions,
  reporter: BenchReporter,
): Promise<BenchResult> {
  const bench = new Bench(options, reporter);
  try {
    return await bench.run();
  } finally {
    bench.close();
  }
}

class Bench {
  readonly #options: BenchOptions;
  readonly #reporter: BenchReporter;
  readonly #run = randomBytes(3).toString("hex");
  readonly #topics: readonly string[];
  readonly #tally = new EventDeliveryCounter();
  readonly #latency = new Histogram();
  readonly #lag = new Histogram();
  readonly #connections: GrpcConnection[] = [];
  readonly #subscribers: Subscriber[] = [];
  #failure: CronosError | undefined;
  #lastProgress = { at: 0, stored: 0, received: 0, acknowledged: 0 };

  constructor(options: BenchOptions, reporter: BenchReporter) {
    this.#options = options;
    this.#reporter = reporter;
    const count = Math.max(1, Math.min(options.topics, options.publishers));
    const name = `bench-${this.#run}`;
    this.#topics = count === 1 ? [name] : Array.from({ length: count }, (_, n) => `${name}-${n}`);
  }

  async run(): Promise<BenchResult> {
    await this.#prepare();
    const startedAt = Date.now();
    const dueAt = startedAt + this.#options.delayMs;
    let topicIndex = 0;
    const job: PublisherState = {
      options: this.#options,
      run: this.#run,
      nextTopic: () => this.#topics[topicIndex++ % this.#topics.length] ?? "",
      tally: this.#tally,
      latency: this.#latency,
      dueAt: () => (this.#options.sameDue ? dueAt : Date.now() + this.#options.delayMs),
      next: createPublishPacer(this.#options, this.#tally),
      calls: 0,
      refused: 0,
      failures: 0,
      lastFailure: undefined,
    };
    this.#lastProgress = { ...this.#lastProgress, at: startedAt };
    const progress = setInterval(() => this.#progress(startedAt), progressMs);
    try {
      await this.#publish(job);
      const publishedAt = Date.now();
      await this.#waitForDeliveries();
      return this.#result({ job, startedAt, publishedAt });
    } finally {
      clearInterval(progress);
      if (!this.#options.keepTopic) await this.#deleteTopics();
    }
  }

  close(): void {
    for (const each of [...this.#subscribers, ...this.#connections]) each.close();
  }

  async #prepare(): Promise<void> {
    const { address, connections } = this.#options;
    for (let i = 0; i < connections; i++) {
      this.#connections.push(await GrpcConnection.open(address));
    }
    for (const topic of this.#topics) await this.#prepareTopic(topic);
  }

  async #prepareTopic(topic: string): Promise<void> {
    const { address, subscribers, credits, partitions } = this.#options;
    if (partitions > 0) {
      const request = Buffer.concat([encodeBytesField(1, topic), encodeVarintField(2, partitions)]);
      await this.#call("/cronos_db.TopicService/ConfigureTopic", request);
    }
    for (let i = 0; i < subscribers; i++) {
      const subscriber = await Subscriber.open({
        address,
        topic,
        run: this.#run,
        credits,
        tally: this.#tally,
        lag: this.#lag,
        failed: (failure) => (this.#failure ??= failure),
      });
      this.#subscribers.push(subscriber);
    }
  }

  async #publish(job: PublisherState): Promise<void> {
    const publish = this.#options.call === "stream" ? runStreamPublisher : runUnaryPublisher;
    await Promise.all(
      Array.from({ length: this.#options.publishers }, (_, index) => {
        const connection = this.#connections[index % this.#connections.length];
        return connection === undefined ? undefined : publish(job, connection);
      }),
    );
    this.#throwFailure();
    if (this.#tally.stored === 0 && job.lastFailure !== undefined) throw job.lastFailure;
  }

  /** Waits until all stored events are received and acknowledged, or until progress stops. */
  async #waitForDeliveries(): Promise<void> {
    if (this.#subscribers.length === 0) return;
    let progressAt = Date.now() + this.#options.delayMs;
    let last = -1;
    for (;;) {
      this.#throwFailure();
      const acknowledged = this.#acknowledged();
      const isAll = this.#tally.received >= this.#tally.stored;
      if (isAll && acknowledged >= this.#tally.received) return;
      if (acknowledged + this.#tally.received !== last) {
        last = acknowledged + this.#tally.received;
        progressAt = Math.max(progressAt, Date.now());
      } else if (Date.now() - progressAt > receiveTimeoutMs) return;
      await new Promise((resolve) => setTimeout(resolve, 5));
    }
  }

  #throwFailure(): void {
    if (this.#failure !== undefined) throw this.#failure;
  }

  #acknowledged(): number {
    return this.#subscribers.reduce((sum, each) => sum + each.acknowledged, 0);
  }

  #progress(startedAt: number): void {
    const now = Date.now();
    const { stored, received } = this.#tally;
    const acknowledged = this.#acknowledged();
    const before = this.#lastProgress;
    const perSecond = (count: number): number => (count * 1000) / Math.max(1, now - before.at);
    this.#reporter.progress({
      elapsedMs: now - startedAt,
      stored,
      received,
      acknowledged,
      storedPerSecond: perSecond(stored - before.stored),
      receivedPerSecond: perSecond(received - before.received),
      acknowledgedPerSecond: perSecond(acknowledged - before.acknowledged),
    });
    this.#lastProgress = { at: now, stored, received, acknowledged };
  }

  #result(times: {
    readonly job: PublisherState;
    readonly startedAt: number;
    readonly publishedAt: number;
  }): BenchResult {
    const { job, startedAt, publishedAt } = times;
    const tally = this.#tally;
    const lastAckAt = Math.max(0, ...this.#subscribers.map((each) => each.lastAckAt));
    // Delivery time is measured from the first due time, because no event can be delivered earlier.
    // It includes the rest of the publishing phase, during which events are already delivered.
    const firstDueAt = startedAt + this.#options.delayMs;
    return {
      options: this.#options,
      published: {
        events: tally.stored,
        calls: job.calls,
        refused: job.refused,
        failures: job.failures,
        ms: publishedAt - startedAt,
        perSecond: rate(tally.stored, publishedAt - startedAt),
        latencyMs: percentilesOfHistogram(this.#latency),
      },
      delivered: {
        events: tally.received,
        acknowledged: this.#acknowledged(),
        ackRefused: this.#subscribers.reduce((sum, each) => sum + each.refused, 0),
        ms: Math.max(0, lastAckAt - firstDueAt),
        perSecond: rate(this.#acknowledged(), lastAckAt - firstDueAt),
        lagMs: percentilesOfHistogram(this.#lag),
      },
      lost: this.#subscribers.length === 0 ? 0 : tally.lost(),
      early: tally.early,
      duplicates: tally.duplicates,
      foreign: tally.foreign,
    };
  }

  async #deleteTopics(): Promise<void> {
    for (const subscriber of this.#subscribers) subscriber.close();
    for (const topic of this.#topics) {
      // Ignore errors, because the server may have stopped.
      await this.#call("/cronos_db.TopicService/DeleteTopic", encodeBytesField(1, topic)).catch(
        () => {},
      );
    }
  }

  async #call(path: string, request: Buffer): Promise<void> {
    await this.#connections[0]?.call(path, frameGrpcMessage(request));
  }
}

function rate(count: number, ms: number): number {
  return ms <= 0 ? 0 : (count * 1000) / ms;
}
