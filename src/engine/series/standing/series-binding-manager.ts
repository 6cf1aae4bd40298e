/**
 * Runs the bindings that write one point for each event of a topic. See events/binding-runner.ts.
 */
import { toCronosError } from "../../../base/errors.ts";
import type { EventsModel } from "../../../models/events/events-model.ts";
import type { Delivery } from "../../../models/events/groups/group.ts";
import { decodeEvent } from "../../../models/events/messages/stored-event.ts";
import type { NamedCatalogObject } from "../../../models/series/catalog/catalog-objects.ts";
import { backgroundPacerOf } from "../../../ports/background-pacer.ts";
import type { Timer } from "../../../ports/clock.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import { BindingRunner, BindingGroupConsumer } from "../../events/binding-runner.ts";
import type { BindingStart } from "../../events/binding-runner.ts";
import { seriesBindingGroupName } from "../../events/bound-groups.ts";
import { eventToLineProtocol } from "./binding-point.ts";
import type { EventToPointMapping } from "./binding-point.ts";
import type { WriteFeedTaskOptions } from "./feed-consumer.ts";
import { PointTimeAllocator } from "./point-times.ts";
import type { EventTimeAndOffset } from "./point-times.ts";
import type { StoredSeriesBinding } from "../state/definition-contents.ts";
import { seriesTaskKey } from "../results/task-owners.ts";
import type { SeriesTaskId } from "../results/task-owners.ts";

/** The maximum number of events that are delivered but not written yet. */
const CREDITS = 5000;
/** The interval at which a binding checks whether its database is below its quota again. */
const FULL_RETRY_MS = 10_000;
/**
 * How long to postpone events that were already delivered when the storage quota was reached. The
 * binding leaves its consumer group before they are due again.
 */
const POSTPONE_MS = 1_000;

/** The parsed definition of a binding. */
export interface TopicToSeriesBinding extends EventToPointMapping {
  readonly topic: string;
}

export interface SeriesBindingManagerOptions extends Omit<
  WriteFeedTaskOptions<StoredSeriesBinding>,
  "shard" | "feed"
> {
  readonly model: EventsModel;
  /** Parses a binding's statement. */
  readonly plan: (binding: NamedCatalogObject<StoredSeriesBinding>) => TopicToSeriesBinding;
  /** Writes lines with times in ns into the binding's target. Must not throw. */
  readonly write: (
    tx: Transaction,
    binding: NamedCatalogObject<StoredSeriesBinding>,
    lines: string,
  ) => void;
  /** Returns why the binding's target cannot be written now, or undefined if it can. */
  readonly check: (binding: NamedCatalogObject<StoredSeriesBinding>) => string | undefined;
  /** Throws LIMIT_EXCEEDED if the target has used up its quota. The events then wait. */
  readonly checkRoom: (binding: NamedCatalogObject<StoredSeriesBinding>) => void;
}

export class SeriesBindingManager {
  readonly #options: SeriesBindingManagerOptions;
  readonly #runner: BindingRunner<BindingConsumer>;
  /** While it is false, a new topic needs no visit of the bindings. */
  #mayHaveEnded = false;
  #isResumePlanned = false;
  #isClosed = false;

  constructor(options: SeriesBindingManagerOptions) {
    this.#options = options;
    this.#runner = new BindingRunner(backgroundPacerOf(options.clock));
    options.model.onTopicCreated.add(this.#resumeEnded);
  }

  /** Runs exactly the bindings that are defined and allowed. */
  changed(): void {
    if (this.#isClosed) return;
    const { definitions, refusal } = this.#options;
    const allowed = definitions.list().filter((binding) => refusal?.(binding) === undefined);
    this.#runner.update(this.#startsOf(allowed));
  }

  /** Works like changed(), if the only change is a new binding that is allowed. */
  added(binding: NamedCatalogObject<StoredSeriesBinding>): void {
    if (!this.#isClosed) this.#runner.add(this.#startsOf([binding]));
  }

  #startsOf(
    bindings: readonly NamedCatalogObject<StoredSeriesBinding>[],
  ): Map<string, BindingStart<BindingConsumer>> {
    const starts = new Map<string, BindingStart<BindingConsumer>>();
    for (const binding of bindings) {
      const key = `${binding.databaseId} ${binding.name} ${binding.content.text}`;
      starts.set(key, () => new BindingConsumer(this.#options, binding, this.#noteEnded));
    }
    return starts;
  }

  readonly #noteEnded = (): void => void (this.#mayHaveEnded = true);

  /**
   * Restarts the bindings that stopped because their topic was deleted, if the topic exists again.
   */
  readonly #resumeEnded = (): void => {
    if (this.#isResumePlanned || !this.#mayHaveEnded) return;
    this.#isResumePlanned = true;
    // Defer the restart, so that it does not run within the operation that creates the topic.
    void Promise.resolve().then(() => {
      this.#isResumePlanned = false;
      const { running } = this.#runner;
      const ended = [...running].filter(([, bound]) => bound.canResume);
      for (const [key] of ended) running.delete(key);
      if (ended.length > 0) this.changed();
    });
  };

  /** Returns a lookup of why a binding is waiting, or why its last event could not be written. */
  problems(): (binding: SeriesTaskId) => string | undefined {
    const problems = new Map<string, string>();
    for (const { binding, problem } of this.#runner.running.values()) {
      if (problem !== undefined) problems.set(seriesTaskKey(binding), problem);
    }
    return (binding) => problems.get(seriesTaskKey(binding));
  }

  close(): Promise<void> {
    this.#isClosed = true;
    this.#options.model.onTopicCreated.delete(this.#resumeEnded);
    return this.#runner.stopAll();
  }
}

/** Runs one binding as a member of its consumer group. */
class BindingConsumer {
  readonly #options: SeriesBindingManagerOptions;
  readonly binding: NamedCatalogObject<StoredSeriesBinding>;
  problem: string | undefined;
  readonly #plan: TopicToSeriesBinding;
  readonly #times: PointTimeAllocator;
  readonly #onEnded: () => void;
  #member: BindingGroupConsumer;
  /** Set while the database is full. The binding has left its group, so events stay queued. */
  #quotaTimer: Timer | undefined;
  #hasEnded = false;
  #isStopped = false;

  constructor(
    options: SeriesBindingManagerOptions,
    binding: NamedCatalogObject<StoredSeriesBinding>,
    onEnded: () => void,
  ) {
    this.#options = options;
    this.#onEnded = onEnded;
    this.binding = binding;
    this.#plan = options.plan(binding);
    this.#times = new PointTimeAllocator(options.clock.now());
    this.#member = this.#join();
  }

  #join(): BindingGroupConsumer {
    const { model } = this.#options;
    const { topic } = this.#plan;
    const group = seriesBindingGroupName(this.binding.databaseId, this.binding.name);
    const warn = (message: string): void => this.#warn(message);
    // Allow as many handlers as delivered events, because each event is acknowledged or failed
    // immediately.
    const flow = { credits: CREDITS, handlers: CREDITS };
    return new BindingGroupConsumer({ model, topic, group, warn, ...flow }, this);
  }

  #warn(message: string): void {
    this.#options.warn(`Binding ${this.#options.shown(this.binding)}: ${message}`);
  }

  /** Checks the quota. If it is exceeded, polls until there is space and then rejoins the group. */
  #isWithinQuota(): boolean {
    const { checkRoom, clock } = this.#options;
    try {
      checkRoom(this.binding);
      return true;
    } catch (error) {
      const problem = `waits: ${toCronosError(error).message}`;
      if (problem !== this.problem) this.#warn(problem);
      this.problem = problem;
      this.#quotaTimer = clock.after(FULL_RETRY_MS, () => {
        if (this.#isStopped || !this.#isWithinQuota()) return;
        this.#quotaTimer = this.problem = undefined;
        this.#member = this.#join();
      });
      return false;
    }
  }

  get canResume(): boolean {
    return this.#hasEnded && this.#options.model.catalog.find(this.#plan.topic) !== undefined;
  }

  stop(): Promise<void> {
    this.#isStopped = true;
    this.#quotaTimer?.cancel();
    return this.#member.leave();
  }

  deliver(delivery: Delivery): boolean {
    const { model, check, write } = this.#options;
    if (this.#quotaTimer === undefined && !this.#isWithinQuota()) void this.#member.leave();
    if (this.#quotaTimer !== undefined) {
      // Postpone the delivery instead of failing it, so that it does not use up an attempt.
      const error = this.problem ?? "";
      this.#member.settle(delivery, { ok: false, error, delayMs: POSTPONE_MS, isPostponed: true });
      return true;
    }
    try {
      const refused = check(this.binding);
      if (refused !== undefined) throw new Error(refused);
      const { length } = model.catalog.get(this.#plan.topic).partitions;
      const timeOf = (event: EventTimeAndOffset, series: string): bigint => {
        return this.#times.timeOf(event, series, length);
      };
      const lines = delivery.events.map((event) => {
        return eventToLineProtocol(decodeEvent(event), this.#plan, timeOf);
      });
      const text = lines.join("\n");
      this.problem = undefined;
      this.#member.settle(delivery, { ok: true, also: (tx) => write(tx, this.binding, text) });
    } catch (error) {
      this.problem = toCronosError(error).message;
      this.#member.settle(delivery, { ok: false, error: this.problem });
    }
    return true;
  }

  ended(reason: string): void {
    this.#hasEnded = true;
    this.#onEnded();
    this.#quotaTimer?.cancel();
    this.problem = `ended: ${reason}`;
    const { shown, warn } = this.#options;
    warn(`Binding ${shown(this.binding)} ${this.problem}`);
  }
}
