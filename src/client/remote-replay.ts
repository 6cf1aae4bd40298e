/**
 * Implements events.replay() over gRPC. The stream is read only as fast as the caller's loop
 * consumes events, and leaving the loop cancels it.
 *
 * After a lost connection, a new stream resumes after the last event. This works because a replay
 * is ordered by (schedule time, partition, offset).
 */
import { isCronosError } from "../base/errors.ts";
import type { ReplayOptions, StoredEvent } from "../engine/events/events-api.ts";
import { eventFromMessage } from "../protocols/grpc/messages/convert-messages.ts";
import { grpcErrorToCronosError } from "../protocols/grpc/messages/grpc-status.ts";
import type { ReplayEventMessage } from "../protocols/grpc/messages/messages.ts";
import type { RpcClient } from "./rpc-client.ts";

export async function* replayRemoteEvents(
  calls: RpcClient,
  options: ReplayOptions,
): AsyncGenerator<StoredEvent> {
  const position = new ReplayPosition(options);
  const retries = calls.retries();
  while (!position.isAtEnd) {
    const stream = calls.read("EventService", "Replay", requestOf(position.remainingOptions()));
    try {
      for await (const message of stream) {
        retries.reset();
        const event = eventFromMessage((message as ReplayEventMessage).event);
        if (position.advance(event)) yield event;
      }
      return;
    } catch (failure) {
      const error = grpcErrorToCronosError(failure);
      if (!isCronosError(error) || !(await retries.waitForRetry(error))) throw error;
    } finally {
      stream.cancel();
    }
  }
}

function requestOf(options: ReplayOptions): object {
  return {
    topic: options.topic,
    start_ts: options.from,
    end_ts: options.to,
    start_offset: options.startOffset,
    count: options.count,
    speed: options.speed,
    ...(options.partition === undefined ? {} : { partition_id: options.partition }),
  };
}

/** Tracks the progress of a replay, so that it can resume without gaps or duplicates. */
export class ReplayPosition {
  readonly #options: ReplayOptions;
  #last: StoredEvent | undefined;
  #yieldedCount = 0;
  /**
   * The number of yielded events with the last event's schedule time. A resumed stream repeats
   * them.
   */
  #yieldedAtLastTime = 0;
  /** Whether a resumed stream may still be repeating events that were already yielded. */
  #isRepeating = false;

  constructor(options: ReplayOptions) {
    this.#options = options;
  }

  get isAtEnd(): boolean {
    return this.#yieldedCount === this.#options.count;
  }

  /** Returns the options for a stream that covers all remaining events. */
  remainingOptions(): ReplayOptions {
    if (this.#last === undefined) return this.#options;
    this.#isRepeating = true;
    const { count } = this.#options;
    const left =
      count === undefined ? {} : { count: count - this.#yieldedCount + this.#yieldedAtLastTime };
    return { ...this.#options, from: this.#last.at, ...left };
  }

  /**
   * Advances past the event. Returns false if the event is a repeat or exceeds the requested count.
   */
  advance(event: StoredEvent): boolean {
    const last = this.#last;
    if (this.isAtEnd || (this.#isRepeating && last !== undefined && !comesAfter(event, last))) {
      return false;
    }
    this.#isRepeating = false;
    this.#yieldedCount++;
    this.#yieldedAtLastTime = event.at === last?.at ? this.#yieldedAtLastTime + 1 : 1;
    this.#last = event;
    return true;
  }
}

function comesAfter(event: StoredEvent, last: StoredEvent): boolean {
  if (event.at !== last.at) return event.at > last.at;
  if (event.partition !== last.partition) return event.partition > last.partition;
  return event.offset > last.offset;
}
