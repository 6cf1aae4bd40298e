/**
 * The `run` argument of a job handler. Its members are lazy, because every job creates an instance.
 */
import { isCronosError } from "../base/errors.ts";
import { firstChildrenPageOf } from "../engine/events/batch-queries.ts";
import type { EventDelivery } from "../engine/events/events-api.ts";
import type { Page } from "../engine/events/page.ts";
import type { InProgressDelivery } from "../engine/events/pull-subscription.ts";
import type { ChildResult, Json, Run } from "../engine/library/jobs-api.ts";
import { parseRetryPolicy, RETRY_TAG } from "../models/events/messages/retry-policy.ts";
import type { BatchChild } from "../models/events/results/batch-rows.ts";
import { PROGRESS_BYTES_MAX } from "../models/events/results/result-row.ts";
import type { FailurePolicy } from "../models/events/topics/topic.ts";
import { JOIN_JOB_BATCH_ID_TAG } from "../models/events/messages/waiting-join.ts";
import type { JobStore } from "./job-store.ts";
import { fromJson, toSizeLimitedJson } from "./json-values.ts";
import { retryUntilAvailable } from "./until-available.ts";
import { OutputWriter } from "./output-stream.ts";

const CHILDREN_PER_PAGE = 1000;

export class JobRunContext implements Run {
  readonly id: string;
  readonly attempt: number;
  readonly event: EventDelivery;
  readonly #store: JobStore;
  readonly #policy: FailurePolicy;
  #output: OutputWriter | undefined;

  constructor(store: JobStore, event: EventDelivery, policy: FailurePolicy) {
    this.id = event.id;
    this.attempt = event.attempt;
    this.event = event;
    this.#store = store;
    this.#policy = policy;
  }

  /**
   * Whether no retry follows a failure. This is computed from the job's retry policy, because the
   * event may have been delivered before the worker stored that policy with the topic.
   */
  get isLastAttempt(): boolean {
    const own = parseRetryPolicy(this.event.meta[RETRY_TAG]);
    const attempts = own?.attempts ?? this.#policy.retry?.attempts;
    return attempts === undefined ? this.event.isLastAttempt : this.attempt >= attempts;
  }

  get signal(): AbortSignal {
    return this.event.signal;
  }

  get progress(): Run["progress"] {
    return (value) => this.#report(value);
  }

  get namespace(): string {
    return this.#store.namespace;
  }

  get write(): Run["write"] {
    const { event, attempt, signal } = this;
    return (this.#output ??= new OutputWriter(this.#store, { event, attempt, signal })).write;
  }

  /** Waits for the output that the handler has not awaited. */
  static flush(run: JobRunContext): Promise<void> | undefined {
    return run.#output?.flush();
  }

  get children(): Run["children"] {
    return () => this.#children();
  }

  async #report(value: Json): Promise<void> {
    const json = toSizeLimitedJson("Progress", value, PROGRESS_BYTES_MAX) ?? "null";
    try {
      await this.#store.data().events.reportProgress(this.event.deliveryId, json);
    } catch (error) {
      // A failed progress report should not fail the job.
      if (!isCronosError(error) || error.code === "PERMISSION_DENIED") throw error;
    }
  }

  get #batchNumber(): number | undefined {
    const event: EventDelivery & Pick<InProgressDelivery, "batchNumber"> = this.event;
    return event.batchNumber;
  }

  async *#children(): AsyncGenerator<ChildResult> {
    const id = this.event.meta[JOIN_JOB_BATCH_ID_TAG];
    if (id === undefined) return;
    // The id of a cancelled join's batch may belong to a new batch before the signal is aborted.
    let after = firstChildrenPageOf(this.#batchNumber);
    do {
      const query = { id, after, limit: CHILDREN_PER_PAGE };
      const read = () => this.#store.data().events.listBatchChildren(query);
      const page: Page<BatchChild> = await retryUntilAvailable(this.#store, read, this.event);
      this.signal.throwIfAborted();
      for (const child of page.items) {
        if (child.state === "cancelled") yield { ...child, error: "Job was cancelled" };
        else if (child.result === undefined) yield child;
        else yield { ...child, result: fromJson(child.result) };
      }
      after = page.next;
    } while (after !== undefined);
  }
}
