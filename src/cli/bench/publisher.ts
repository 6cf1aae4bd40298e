/**
 * Publishes the benchmark's events, either in closed loops of calls or on a stream with a window of
 * messages in flight.
 */
import type { ClientHttp2Stream } from "node:http2";
import type { CronosError } from "../../base/errors.ts";
import { toCronosError } from "../../base/errors.ts";
import { ProtobufReader } from "../../base/protobuf.ts";
import type { BenchOptions } from "./bench-options.ts";
import { PublishRequestTemplate } from "./publish-request-template.ts";
import type { GrpcConnection } from "./grpc-connection.ts";
import type { Histogram } from "./histogram.ts";
import type { EventDeliveryCounter } from "./event-delivery-counter.ts";

const paths = {
  batch: "/cronos_db.EventService/PublishBatch",
  single: "/cronos_db.EventService/Publish",
  stream: "/cronos_db.EventService/PublishStream",
} as const;

/** The pause after a failed call, which avoids a busy loop while the server is down. */
const failurePauseMs = 100;

/** The state shared by all publishers of a run. */
export interface PublisherState {
  readonly options: BenchOptions;
  readonly run: string;
  nextTopic(): string;
  readonly tally: EventDeliveryCounter;
  readonly latency: Histogram;
  /** Returns the due time, in Unix milliseconds, for events that are published now. */
  dueAt(): number;
  /** Waits until the next call may start; false when publishing is over. */
  next(): boolean | Promise<boolean>;
  calls: number;
  /** The number of events that the server rejected. `failures` counts failed calls. */
  refused: number;
  failures: number;
  lastFailure: CronosError | undefined;
}

/** Makes unary publish calls, one at a time, until the run is over. */
export async function runUnaryPublisher(
  job: PublisherState,
  connection: GrpcConnection,
): Promise<void> {
  const { options, tally } = job;
  const frames = framesOf(job);
  const path = paths[options.call];
  // next() returns a promise only if the next call must wait.
  for (let more = job.next(); await more; more = job.next()) {
    const first = tally.take(options.batch);
    frames.fill(first, job.dueAt());
    const start = performance.now();
    try {
      const answer = await connection.call(path, frames.bytes);
      recordAnswer(job, { answer, first, start });
    } catch (thrown) {
      job.failures++;
      job.lastFailure = toCronosError(thrown);
      await new Promise((resolve) => setTimeout(resolve, failurePauseMs));
    }
  }
}

/** Keeps `window` messages in flight until the run is over. Resolves after the last response. */
export function runStreamPublisher(job: PublisherState, connection: GrpcConnection): Promise<void> {
  return new Promise((resolve, reject) => {
    const stream = new WindowedStream(job, (handlers) =>
      connection.stream(paths.stream, {
        ...handlers,
        ended: (failure) => (failure === undefined ? resolve() : reject(failure)),
      }),
    );
    stream.start();
  });
}

interface Message {
  readonly frames: PublishRequestTemplate;
  first: number;
  start: number;
}

class WindowedStream {
  readonly #job: PublisherState;
  readonly #stream: ClientHttp2Stream;
  readonly #idle: Message[];
  #inFlight: Message[] = [];
  #inFlightAt = 0;
  #over = false;

  constructor(
    job: PublisherState,
    open: (handlers: { message(answer: Buffer): void; flushed(): void }) => ClientHttp2Stream,
  ) {
    this.#job = job;
    this.#idle = Array.from({ length: job.options.window }, () => {
      return { frames: framesOf(job), first: 0, start: 0 };
    });
    this.#stream = open({
      message: (answer) => this.#answered(answer),
      flushed: () => void this.#fill(),
    });
  }

  start(): void {
    void this.#fill();
  }

  /** Refills the window of messages in flight, sending the new messages in one write. */
  async #fill(): Promise<void> {
    const { tally, options } = this.#job;
    const outgoing: Buffer[] = [];
    while (this.#idle.length > 0 && !this.#over) {
      const next = this.#job.next();
      const more = typeof next === "boolean" ? next : await next;
      if (!more) this.#over = true;
      const message = more ? this.#idle.pop() : undefined;
      if (message === undefined) break;
      message.first = tally.take(options.batch);
      message.start = performance.now();
      message.frames.fill(message.first, this.#job.dueAt());
      this.#inFlight.push(message);
      outgoing.push(message.frames.bytes);
    }
    if (outgoing.length > 0) this.#stream.write(Buffer.concat(outgoing));
    if (this.#over && this.#inFlight.length === this.#inFlightAt) this.#stream.end();
  }

  #answered(response: Buffer): void {
    const reader = new ProtobufReader(response);
    while (reader.tag() !== 0) this.#receipt(reader.view());
  }

  #receipt(answer: Uint8Array): void {
    const message = this.#inFlight[this.#inFlightAt++];
    if (message === undefined) return;
    if (this.#inFlightAt > 1024) {
      this.#inFlight = this.#inFlight.slice(this.#inFlightAt);
      this.#inFlightAt = 0;
    }
    recordAnswer(this.#job, { answer, first: message.first, start: message.start });
    this.#idle.push(message);
  }
}

function framesOf({ run, nextTopic, options }: PublisherState): PublishRequestTemplate {
  const topic = nextTopic();
  return new PublishRequestTemplate({
    run,
    topic,
    payloadBytes: options.payloadBytes,
    count: options.batch,
  });
}

interface Answer {
  readonly answer: Uint8Array;
  readonly first: number;
  /** performance.now() when the call began. */
  readonly start: number;
}

/**
 * Records the latency and outcome of a response. The outcome is PublishResponse.success, or
 * published_count of a PublishBatchResponse or PublishReceipt.
 */
function recordAnswer(job: PublisherState, { answer, first, start }: Answer): void {
  job.latency.record(performance.now() - start);
  job.calls++;
  const stored = job.options.call === "single" ? field(answer, 1) : field(answer, 3);
  // All ids are unique, so a partly stored batch is unexpected and counts as entirely rejected.
  if (stored === job.options.batch) job.tally.markStored(first, stored);
  else job.refused += job.options.batch;
}

/** Returns the value of a varint field of a response, or 0 if the field is absent. */
function field(answer: Uint8Array, wanted: number): number {
  const reader = new ProtobufReader(answer);
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag === wanted << 3) return reader.varint();
    reader.skip(tag);
  }
  return 0;
}
