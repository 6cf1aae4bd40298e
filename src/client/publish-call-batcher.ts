/**
 * Merges the publishes of one event loop tick into one PublishEach call per topic. The server then
 * stores them as a batch, at a fraction of the cost. No timer is involved, and a publish is sent
 * immediately if no other publish is in progress.
 */
import { status } from "@grpc/grpc-js";
import { must } from "../base/assert.ts";
import { isCronosError } from "../base/errors.ts";
import { getOrCreate } from "../base/maps.ts";
import type { Clock } from "../ports/clock.ts";
import { isTracing } from "../ports/tracing.ts";
import { isServiceError } from "../protocols/grpc/messages/grpc-status.ts";
import type { PublishEachResponse, PublishResponse } from "../protocols/grpc/messages/messages.ts";
import { sharedLaneOfCaller } from "./call-metadata.ts";
import type { RpcClient } from "./rpc-client.ts";
import { isUnavailableError } from "./retries.ts";

const EVENTS_MAX = 250;
const BYTES_MAX = 256 * 1024;

/** How long merging stays disabled after the server has reported that it lacks PublishEach. */
const UNSUPPORTED_MS = 60_000;

interface Publish {
  readonly request: Buffer;
  readonly resolve: (answer: PublishResponse) => void;
  readonly reject: (error: unknown) => void;
}

interface Destination {
  readonly topic: unknown;
  readonly lane: number | undefined;
}

interface Batch extends Destination {
  readonly publishes: Publish[];
  bytes: number;
}

export class PublishCallBatcher {
  readonly #calls: Pick<RpcClient, "call" | "hold">;
  readonly #clock: Clock;
  /**
   * The batches being filled. There is one per lane and topic, as permissions, quotas and shards
   * are per topic.
   */
  readonly #open = new Map<Destination["lane"], Map<unknown, Batch>>();
  #inProgress = 0;
  #unsupportedUntil = Number.NEGATIVE_INFINITY;

  constructor(calls: Pick<RpcClient, "call" | "hold">, clock: Clock) {
    this.#calls = calls;
    this.#clock = clock;
  }

  /** Publishes one event. `request` is an encoded PublishRequest without options. */
  async publish(topic: unknown, request: Buffer): Promise<PublishResponse> {
    const to = { topic, lane: sharedLaneOfCaller() };
    const isAlone = this.#inProgress++ === 0 || to.lane === undefined || !this.#mayMerge(request);
    try {
      if (isAlone) return await this.#call<PublishResponse>("Publish", request, to);
      return await new Promise((resolve, reject) => this.#add(to, { request, resolve, reject }));
    } finally {
      this.#inProgress--;
    }
  }

  #mayMerge(request: Buffer): boolean {
    // Traced publishes are not merged, because a call can belong to only one trace.
    if (isTracing() || request.length >= BYTES_MAX) return false;
    return this.#clock.monotonic() >= this.#unsupportedUntil;
  }

  #add(to: Destination, publish: Publish): void {
    const open = getOrCreate(this.#open, to.lane, () => new Map<unknown, Batch>());
    const batch = open.get(to.topic) ?? this.#begin(to, open);
    batch.publishes.push(publish);
    batch.bytes += publish.request.length;
    if (batch.publishes.length >= EVENTS_MAX || batch.bytes >= BYTES_MAX) open.delete(to.topic);
  }

  #begin({ topic, lane }: Destination, open: Map<unknown, Batch>): Batch {
    const batch: Batch = { topic, lane, publishes: [], bytes: 0 };
    open.set(topic, batch);
    this.#calls.hold(() => {
      if (open.get(topic) === batch) open.delete(topic);
      return batch.publishes.length === 1 ? this.#sendEach(batch) : this.#sendMerged(batch);
    });
    return batch;
  }

  async #sendMerged(batch: Batch): Promise<void> {
    const { publishes, bytes } = batch;
    const request = Buffer.concat(
      publishes.map((publish) => publish.request),
      bytes,
    );
    try {
      const { results } = await this.#call<PublishEachResponse>("PublishEach", request, batch);
      for (const [at, { resolve }] of publishes.entries()) resolve(must(results[at]));
    } catch (error) {
      if (isUnimplemented(error)) this.#unsupportedUntil = this.#clock.monotonic() + UNSUPPORTED_MS;
      // The error may concern only some events, or only the batch's size, so retry each event
      // separately. The event ids prevent duplicates.
      if (!appliesToAll(error)) return this.#sendEach(batch);
      for (const { reject } of publishes) reject(error);
    }
  }

  async #sendEach(batch: Batch): Promise<void> {
    const sent = batch.publishes.map(({ request, resolve, reject }) => {
      return this.#call<PublishResponse>("Publish", request, batch).then(resolve, reject);
    });
    await Promise.all(sent);
  }

  #call<Answer>(rpc: string, request: Buffer, { topic, lane }: Destination): Promise<Answer> {
    return this.#calls.call("EventService", rpc, request, { isRepeatable: true, topic, lane });
  }
}

/** Whether the error of a merged call is also the error of each of its publishes. */
function appliesToAll(error: unknown): boolean {
  if (!isCronosError(error) || isUnavailableError(error)) return true;
  // Do not retry these errors event by event: a denied permission applies to the whole topic, and
  // after an unknown outcome the events would count against rate limits twice.
  return error.code === "PERMISSION_DENIED" || error.details["outcome"] === "unknown";
}

function isUnimplemented(error: unknown): boolean {
  const cause = isCronosError(error) ? error.cause : undefined;
  return isServiceError(cause) && cause.code === status.UNIMPLEMENTED;
}
