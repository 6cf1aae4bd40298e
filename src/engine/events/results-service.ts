/** Implements ResultsApi for the topics of this shard. */
import { invalidArgumentError } from "../../base/invalid-argument.ts";
import { checkWellFormedUnicode } from "../../base/well-formed.ts";
import type { EventLocation } from "../../models/events/dedup/find-event.ts";
import type { EventsModel } from "../../models/events/events-model.ts";
import { findRetryPolicyError } from "../../models/events/messages/retry-policy.ts";
import type { TopicRef } from "../../models/events/messages/topic-ref.ts";
import { topicRefName, topicRef } from "../../models/events/messages/topic-ref.ts";
import { checkTextSize, PROGRESS_BYTES_MAX } from "../../models/events/results/result-row.ts";
import { checkTopicName } from "../../models/events/topics/catalog.ts";
import type { FailurePolicy } from "../../models/events/topics/topic.ts";
import { CleanupQueue } from "../../ports/cleanup-queue.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Shard } from "../../shard/shard.ts";
import { awaitResult, isResultFinalOrUpdated } from "./await-result.ts";
import type { ResultOptions } from "./results-api.ts";

/** Each caller then reads its event again, which takes about 40 µs. */
export const WAITERS_PER_TURN = 256;

export class EventResultsService {
  readonly #shard: Shard;
  readonly #model: EventsModel;
  readonly #clock: Clock;
  readonly #woken: CleanupQueue;

  constructor(parts: { shard: Shard; model: EventsModel; clock: Clock }) {
    this.#shard = parts.shard;
    this.#model = parts.model;
    this.#clock = parts.clock;
    this.#woken = new CleanupQueue(parts.clock, {
      operation: "waits for results",
      costMax: WAITERS_PER_TURN,
    });
  }

  /**
   * Returns an event's state and result, waiting as `options` asks. `topicOf` throws once the
   * database is closed or the namespace is removed.
   */
  result(topicOf: () => TopicRef, id: string, options: ResultOptions) {
    checkWellFormedUnicode("Event id", id);
    const { catalog, results, largeBatches } = this.#model;
    const find = () => {
      const topic = catalog.find(topicOf());
      return topic && results.find(this.#shard.tip, topic, id);
    };
    return awaitResult(this.#clock, options, async (waitMs) => {
      const publishing = largeBatches.backlog.whenPublished(topicOf());
      if (publishing !== undefined) await publishing;
      let found = find();
      if (waitMs > 0 && found !== undefined && !isResultFinalOrUpdated(found.value, options)) {
        await this.changeOf(found.place, waitMs, options.signal);
        found = find();
      }
      await this.#shard.tipDurable();
      return found?.value;
    });
  }

  reportProgress(deliveryId: string, progress: string): Promise<void> {
    checkTextSize("Progress", progress, PROGRESS_BYTES_MAX);
    const { responses } = this.#model;
    return this.#shard.execute((tx) => responses.reportProgress(tx, deliveryId, progress), "due");
  }

  setFailurePolicy(ref: TopicRef, { retry, deadLetterTopic }: FailurePolicy): Promise<void> {
    const { catalog } = this.#model;
    if (deadLetterTopic === topicRefName(ref)) {
      throw invalidArgumentError("deadLetterTopic", deadLetterTopic, "another topic");
    }
    const invalid = retry && findRetryPolicyError(retry, "retry");
    if (invalid !== undefined) throw invalid;
    return this.#shard.execute((tx) => {
      // A worker stores its policy before its first job, and must be able to start on a full disk.
      this.#shard.useSpareReserve(tx);
      const topic = catalog.ensure(tx, ref);
      catalog.changeJobs(tx, topic, { retry, deadLetterTopic });
      if (deadLetterTopic === undefined) return;
      checkTopicName(deadLetterTopic);
      const target = topicRef(topic.namespaceId, deadLetterTopic);
      if (catalog.isLocal(target)) catalog.ensure(tx, target);
    });
  }

  /** Lets the callers that have been woken read their results, before reads begin to fail. */
  close(): Promise<void> {
    this.#woken.close();
    return new Promise((resolve) => this.#clock.afterPromises(resolve));
  }

  /** Waits until the event may have changed, or the time is up. */
  async changeOf(
    location: EventLocation,
    waitMs: number,
    signal: AbortSignal | undefined,
  ): Promise<void> {
    let wake = (): void => {};
    const woken = new Promise<void>((resolve) => (wake = () => resolve()));
    const remove = this.#model.results.waiters.add(location, wake);
    const alive = this.#clock.keepAlive();
    const timer = waitMs === Infinity ? undefined : this.#clock.after(waitMs, wake);
    signal?.addEventListener("abort", wake);
    await woken;
    remove();
    alive.cancel();
    timer?.cancel();
    signal?.removeEventListener("abort", wake);
    signal?.throwIfAborted();
    await new Promise<void>((resolve) => this.#woken.add(resolve));
    signal?.throwIfAborted();
  }
}
