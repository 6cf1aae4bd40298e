/** The part of the events interface that jobs are built on. */
import type { BatchChild, BatchState } from "../../models/events/results/batch-rows.ts";
import type { EventResult } from "../../models/events/results/event-results.ts";
import type { FailurePolicy } from "../../models/events/topics/topic.ts";
import type { Page } from "./page.ts";
import type { AnyEventInput } from "./publish-api.ts";

export type { Retry } from "../../models/events/messages/retry-policy.ts";
export type { BatchChild, BatchState, EventResult, FailurePolicy };

/** Options of ack(). */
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
  /** Aborting this signal rejects the call with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}

/** A set of independent child events, and a join event that is delivered when all have finished. */
export interface BatchInput {
  /** The batch's id, unique in the namespace; 1 to 128 characters. */
  readonly id: string;
  /** At most 100,000 events of any topics. Their ids must be new. */
  readonly children: readonly AnyEventInput[];
  /** The event that stays pending until every child is acknowledged, dead or cancelled. */
  readonly join: AnyEventInput;
  /** What happens to the other children when one becomes a dead letter. Default "continue". */
  readonly onFailure?: "continue" | "cancel-rest" | undefined;
}

/**
 * The counts of a batch's children, and the topic and id of the join event that runs after them.
 */
export interface BatchInfo extends BatchState {
  readonly join: { readonly topic: string; readonly id: string };
}

/** A batch in a listing. */
export interface BatchSummary extends BatchInfo {
  readonly id: string;
}

/** Which page of batches to list. */
export type BatchQuery = Omit<BatchChildrenQuery, "id">;

/** Which children of a batch to list. */
export interface BatchChildrenQuery {
  readonly id: string;
  /** Maximum number of items, 1 to 10,000. Default 100. */
  readonly limit?: number | undefined;
  /** Continue after the page that returned this token. */
  readonly after?: string | undefined;
}

/** Results, progress, failure policies and batches. */
export interface ResultsApi {
  /**
   * Returns the state of an event with its result, progress or final error. Returns undefined if
   * the event is unknown, cancelled, or removed by retention. With connect(), a wait survives
   * reconnects.
   */
  result(topic: string, id: string, options?: ResultOptions): Promise<EventResult | undefined>;
  /** Stores up to 16 KiB of text as the progress of the event that is being handled. */
  reportProgress(deliveryId: string, progress: string): Promise<void>;
  /** Replaces the topic's failure policy; {} removes it. Creates missing topics. */
  setFailurePolicy(topic: string, policy: FailurePolicy): Promise<void>;
  /** Returns the counts of a batch; undefined if it is unknown or has expired. */
  getBatch(id: string): Promise<BatchInfo | undefined>;
  /** Lists batches, newest first. A page can be short although `next` is set. */
  listBatches(query?: BatchQuery): Promise<Page<BatchSummary>>;
  /** Lists the children of a batch in their original order. NOT_FOUND for an unknown batch. */
  listBatchChildren(query: BatchChildrenQuery): Promise<Page<BatchChild>>;
}
