/** The type of `tx` in an async transaction function, for both open() and connect(). */
import type { DeliveryRef } from "../events/events-scope-api.ts";
import type {
  AnyEventInput,
  EventSelector,
  NackOptions,
  PublishOptions,
} from "../events/events-api.ts";
import type { BucketApi } from "../documents/library/bucket-api.ts";
import type { AnyDocument } from "../documents/library/document-types.ts";
import type { AckOptions, BatchInput } from "../events/results-api.ts";
import type { KeysApi } from "../keys/keys-api.ts";
import type { ZMapApi } from "../keys/zmap-api.ts";
import type { SeriesInput, SeriesWriteOptions } from "../series/statements/series-api.ts";
import type { TransactionJobs } from "./jobs-api.ts";
import type { TransactionWorkflows } from "./workflows-api.ts";
import type { RunCommand } from "../../models/events/run-data/run-requests.ts";

/**
 * Event operations in an async transaction. They are validated immediately but applied at commit,
 * so they return no result.
 */
export interface RemoteTransactionEvents {
  /** Publishes an event. By default, an event with a duplicate id is not stored. */
  publish(event: AnyEventInput, options?: PublishOptions): Promise<void>;
  /** Publishes the events of a batch, unless a batch with its id exists. */
  startBatch(batch: BatchInput): Promise<void>;
  /** Cancels the selected unfinished events. */
  cancel(selector: EventSelector): Promise<void>;
  /** Moves the selected unfinished events to the due time `at`. */
  reschedule(selector: EventSelector, at: number): Promise<void>;
  /**
   * Acknowledges the event only if the transaction commits, so the transaction's writes happen
   * exactly once. If the delivery was revoked, the transaction fails with NOT_FOUND.
   */
  ack(delivery: DeliveryRef, options?: AckOptions): Promise<void>;
  /** Like EventDelivery.nack(), but takes effect only if the transaction commits. */
  nack(delivery: DeliveryRef, error?: string, options?: NackOptions): Promise<void>;
  /** Like EventDelivery.postpone(), but takes effect only if the transaction commits. */
  postpone(delivery: DeliveryRef, delayMs: number): Promise<void>;
  /**
   * Changes a workflow run, and has a result only with `wantsReply`. This is a low-level operation:
   * applications use `tx.workflows`.
   */
  changeRun(command: RunCommand): Promise<boolean | undefined>;
}

/** A time series database in an async transaction. */
export interface RemoteTransactionSeries {
  /**
   * Writes points at commit. Rejects with NOT_FOUND for an unknown database or policy. If a point
   * cannot be stored, the whole transaction fails with INVALID_ARGUMENT.
   */
  write(input: SeriesInput, options?: SeriesWriteOptions): Promise<void>;
}

/** The operations of an async transaction. It is atomic and reads its own writes. */
export interface RemoteTransaction {
  /** `db.clock.now()` at the start of this attempt. */
  readonly now: number;
  /** Events in the user's home namespace, "global" by default. */
  readonly events: RemoteTransactionEvents;
  /** Returns the event operations of a namespace. */
  eventsIn(namespace: string): RemoteTransactionEvents;
  /** Typed jobs in the user's home namespace. */
  readonly jobs: TransactionJobs;
  /** Workflows in the user's home namespace. */
  readonly workflows: TransactionWorkflows;
  /** Returns the jobs of a namespace. */
  jobsIn(namespace: string): TransactionJobs;
  /** Returns the workflows of a namespace. */
  workflowsIn(namespace: string): TransactionWorkflows;
  /** The keys of a namespace; default: the user's home. */
  keys(namespace?: string): KeysApi;
  /** The ordered map of a namespace; default: the user's home. */
  zmap(namespace?: string): Omit<ZMapApi, "watch">;
  /** A bucket of documents in a namespace; default: the user's home. */
  bucket<T extends object = AnyDocument>(
    name: string,
    namespace?: string,
  ): Omit<BucketApi<T>, "watch">;
  /** The time series database with this name. */
  series(database: string): RemoteTransactionSeries;
  /** Returns the same transaction, with this namespace as its default. */
  namespace(name: string): this;
}

/** The members that jobs/ adds on top of the engine's and the client's implementations. */
export type JobApiMemberNames = "jobs" | "workflows" | "jobsIn" | "workflowsIn";

export type AsyncTransactionWithoutJobs = Omit<RemoteTransaction, JobApiMemberNames | "namespace">;
