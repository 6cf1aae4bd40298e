/** Bindings of topics to time series: each event writes a point. See events/binding-runner.ts. */
import { toCronosError } from "../../../base/errors.ts";
import type { EventsModel } from "../../../models/events/events-model.ts";
import type { Delivery } from "../../../models/events/groups/group.ts";
import { decodeEvent } from "../../../models/events/messages/stored-event.ts";
import type { Defined } from "../../../models/series/catalog/definitions.ts";
import type { Timer } from "../../../ports/clock.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import { BindingRunner, BoundMember } from "../../events/binding-runner.ts";
import { bindingGroup } from "../../events/bound-groups.ts";
import { bindingLine } from "./binding-point.ts";
import type { BindingSpec } from "./binding-point.ts";
import type { FeedWorkOptions } from "./feed-consumer.ts";
import { PointTimes } from "./point-times.ts";
import type { EventPlace } from "./point-times.ts";
import type { BindingContent } from "../state/definition-contents.ts";

/** Events that are delivered and not written yet. */
const CREDITS = 5000;
/** How often a binding checks whether its database has room again. */
const FULL_RETRY_MS = 10_000;
/** For the events that it already has; it leaves its group sooner. */
const POSTPONE_MS = 1_000;

/** A binding as its statement says. */
export interface BindingPlan extends BindingSpec {
  readonly topic: string;
}

export interface SeriesBindingsOptions extends Omit<
  FeedWorkOptions<BindingContent>,
  "shard" | "feed"
> {
  readonly model: EventsModel;
  /** Reads a binding's statement. */
  readonly plan: (binding: Defined<BindingContent>) => BindingPlan;
  /** Writes lines with times in ns into the binding's target. Must not throw. */
  readonly write: (tx: Transaction, binding: Defined<BindingContent>, lines: string) => void;
  /** Why lines could not be written now; undefined: they can. */
  readonly check: (binding: Defined<BindingContent>) => string | undefined;
  /** Throws LIMIT_EXCEEDED if the target has used up its quota. The events then wait. */
  readonly checkRoom: (binding: Defined<BindingContent>) => void;
}

export class SeriesBindings {
  readonly #options: SeriesBindingsOptions;
  readonly #runner = new BindingRunner<BoundTopic>();
  #isClosed = false;

  constructor(options: SeriesBindingsOptions) {
    this.#options = options;
    options.model.onTopicCreated.add(this.#resumeEnded);
  }

  /** Runs exactly the bindings that are defined and allowed. */
  changed(): void {
    if (this.#isClosed) return;
    const { definitions, refusal } = this.#options;
    const wanted = new Map<string, () => BoundTopic>();
    for (const binding of definitions.list()) {
      if (refusal?.(binding) !== undefined) continue;
      const key = `${binding.databaseId} ${binding.name} ${binding.content.text}`;
      wanted.set(key, () => new BoundTopic(this.#options, binding));
    }
    this.#runner.update(wanted);
  }

  /** Restarts the bindings that ended with their topic, if it exists again. */
  readonly #resumeEnded = (): void => {
    // Not within the operation that creates the topic.
    void Promise.resolve().then(() => {
      const { running } = this.#runner;
      const ended = [...running].filter(([, bound]) => bound.canResume);
      for (const [key] of ended) running.delete(key);
      if (ended.length > 0) this.changed();
    });
  };

  /** Why the binding waits, or why the last event became no point. */
  problemOf({ databaseId, name }: Omit<Defined<unknown>, "content">): string | undefined {
    for (const bound of this.#runner.running.values()) {
      const { binding } = bound;
      if (binding.databaseId === databaseId && binding.name === name) return bound.problem;
    }
    return undefined;
  }

  close(): void {
    this.#isClosed = true;
    this.#options.model.onTopicCreated.delete(this.#resumeEnded);
    void this.#runner.stopAll();
  }
}

/** One binding, a member of its group. */
class BoundTopic {
  readonly #options: SeriesBindingsOptions;
  readonly binding: Defined<BindingContent>;
  problem: string | undefined;
  readonly #plan: BindingPlan;
  readonly #times: PointTimes;
  #member: BoundMember;
  /** Set while the database is full. The binding has left its group, so events stay queued. */
  #roomTimer: Timer | undefined;
  #hasEnded = false;
  #isStopped = false;

  constructor(options: SeriesBindingsOptions, binding: Defined<BindingContent>) {
    this.#options = options;
    this.binding = binding;
    this.#plan = options.plan(binding);
    this.#times = new PointTimes(options.clock.now());
    this.#member = this.#join();
  }

  #join(): BoundMember {
    const { model } = this.#options;
    const { topic } = this.#plan;
    const group = bindingGroup(this.binding.databaseId, this.binding.name);
    const warn = (message: string): void => this.#warn(message);
    // Every event is answered at once.
    const flow = { credits: CREDITS, handlers: CREDITS };
    return new BoundMember({ model, topic, group, warn, ...flow }, this);
  }

  #warn(message: string): void {
    this.#options.warn(`Binding ${this.#options.shown(this.binding)}: ${message}`);
  }

  /** If there is no room, waits and then joins the group again. */
  #hasRoom(): boolean {
    const { checkRoom, clock } = this.#options;
    try {
      checkRoom(this.binding);
      return true;
    } catch (error) {
      const problem = `waits: ${toCronosError(error).message}`;
      if (problem !== this.problem) this.#warn(problem);
      this.problem = problem;
      this.#roomTimer = clock.after(FULL_RETRY_MS, () => {
        if (this.#isStopped || !this.#hasRoom()) return;
        this.#roomTimer = this.problem = undefined;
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
    this.#roomTimer?.cancel();
    return this.#member.leave();
  }

  deliver(delivery: Delivery): boolean {
    const { model, check, write } = this.#options;
    if (this.#roomTimer === undefined && !this.#hasRoom()) void this.#member.leave();
    if (this.#roomTimer !== undefined) {
      // Postponing uses up no attempt.
      const error = this.problem ?? "";
      this.#member.settle(delivery, { ok: false, error, delayMs: POSTPONE_MS, isPostponed: true });
      return true;
    }
    try {
      const refused = check(this.binding);
      if (refused !== undefined) throw new Error(refused);
      const { length } = model.catalog.get(this.#plan.topic).partitions;
      const timeOf = (event: EventPlace, series: string): bigint => {
        return this.#times.timeOf(event, series, length);
      };
      const lines = delivery.events.map((event) => {
        return bindingLine(decodeEvent(event), this.#plan, timeOf);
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
    this.#roomTimer?.cancel();
    this.problem = `ended: ${reason}`;
    const { shown, warn } = this.#options;
    warn(`Binding ${shown(this.binding)} ${this.problem}`);
  }
}
