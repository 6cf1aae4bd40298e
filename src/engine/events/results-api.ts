/** The part of the events interface that jobs are built on: results, progress, failure policies. */
import type { EventResult } from "../../models/events/results/event-results.ts";
import type { FailurePolicy } from "../../models/events/topics/topic.ts";

/** What is stored with an acknowledgement. */
export interface AckOptions {
  /** Text of at most 1 MiB, which result() returns. */
  readonly result?: string | undefined;
}

/** How long result() waits. */
export interface ResultOptions {
  /** Waits up to this long for the event to finish; may be Infinity. Default 0. */
  readonly waitMs?: number | undefined;
  /** Also stops waiting when the event's `updates` differs from this number. */
  readonly knownUpdates?: number | undefined;
  /** Rejects the call with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}

/** Results, progress and failure policies of events. */
export interface ResultsApi {
  /**
   * Returns the state of an event with its result, progress or final error. Undefined: the event is
   * unknown, cancelled, or removed by retention. With connect(), a wait survives reconnects.
   */
  result(topic: string, id: string, options?: ResultOptions): Promise<EventResult | undefined>;
  /** Stores up to 16 KiB of text as the progress of the event that is being handled. */
  reportProgress(deliveryId: string, progress: string): Promise<void>;
  /** Replaces the topic's failure policy; {} removes it. Creates missing topics. */
  setFailurePolicy(topic: string, policy: FailurePolicy): Promise<void>;
}
