/**
 * Drafts the rows of the child runs and jobs that a large save starts on its own shard. The operation
 * only adds to the topics' counts of runs and publishes the events, whose offsets it assigns.
 *
 * The rows are one part of the draft. If it is dropped, the operation sends the messages as usual.
 */
import { finishSteps, StepMeter } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { DraftPart, WriteDraft } from "../../../shard/write-draft.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { EventFields } from "../messages/event-encoder.ts";
import { topicRef } from "../messages/topic-ref.ts";
import type { RunMessage } from "../results/run-message.ts";
import type { TopicCatalog } from "../topics/catalog.ts";
import type { Topic } from "../topics/topic.ts";
import type { RunDependencies } from "./run-dependencies.ts";
import { runRowKey } from "./run-keys.ts";
import { isPlainStart, storePlainStart } from "./run-messages.ts";
import { RunRehearsal } from "./run-rehearsal.ts";
import type { Rehearsed } from "./run-rehearsal.ts";

/** What a start counts as in a StepMeter, besides its input. */
const START_BYTES = 2048;

export interface ChildStartDependencies {
  readonly runs: RunDependencies;
  readonly tip: ReadView;
  readonly catalog: TopicCatalog;
  /** Returns whether the sending operation would handle the message itself. */
  isLocal(view: ReadView, message: RunMessage): boolean;
  hasEvents(view: ReadView, topic: Topic, id: string): boolean;
  /** Prepares the topic as receiving the message does. */
  openTopic(tx: Transaction, message: RunMessage): void;
}

interface StartsInTopic {
  /** The topic may not exist yet. The rows are right if it then gets this id. */
  readonly topic: Topic;
  /** One message of each kind. */
  readonly samples: Map<string, RunMessage>;
  readonly events: Map<string, EventFields>;
  readonly rehearsed: Rehearsed<unknown>[];
}

export class DraftedChildStarts {
  readonly #deps: ChildStartDependencies;
  readonly #draft: WriteDraft;
  readonly #part: DraftPart;
  readonly #topics = new Map<string, StartsInTopic>();
  readonly #rehearsal: RunRehearsal;
  readonly #undrafted: RunMessage[] = [];
  #all: readonly RunMessage[] = [];
  #newTopics = 0;

  /** All further rows of the draft belong to the starts. */
  constructor(deps: ChildStartDependencies, draft: WriteDraft) {
    this.#deps = deps;
    this.#draft = draft;
    this.#rehearsal = new RunRehearsal(deps.runs, draft, deps.tip);
    this.#part = draft.beginPart();
  }

  get isOutdated(): boolean {
    return this.#part.isDropped || !this.#isCurrent(this.#deps.tip);
  }

  /** Drafts the messages that do not depend on an existing run or event. */
  *write(messages: readonly RunMessage[]): Steps<void> {
    const meter = new StepMeter();
    // Messages to one id keep their order, and so do the runs of a key.
    const leftOut = new Set<string>();
    this.#all = messages;
    for (const message of messages) {
      const { topic, id, action } = message;
      const request = "request" in action ? action.request : undefined;
      const names = [`${topic} id ${id}`];
      if (request?.key !== undefined) names.push(`${topic} key ${request.key}`);
      if (names.some((name) => leftOut.has(name)) || !this.#writeStart(message)) {
        for (const name of names) leftOut.add(name);
        this.#undrafted.push(message);
      }
      if (meter.add(START_BYTES + (request?.input.length ?? 0))) yield;
    }
  }

  #writeStart(message: RunMessage): boolean {
    const draft = this.#draft;
    const { id, action } = message;
    if (!isPlainStart(action) || !this.#deps.isLocal(draft, message)) return false;
    const starts = this.#topics.get(message.topic) ?? this.#startsIn(message);
    if (starts === undefined) return false;
    const { topic } = starts;
    if (starts.events.has(id) || this.#deps.hasEvents(draft, topic, id)) return false;
    if (draft.get(runRowKey(topic.id, id)) !== undefined) return false;
    const start = this.#rehearsal.run(topic, (op) => storePlainStart(op, action));
    if (start === undefined) return false;
    this.#topics.set(message.topic, starts);
    starts.samples.set(action.kind, message);
    starts.events.set(id, start.result);
    starts.rehearsed.push(start);
    draft.getChecked(runRowKey(topic.id, id));
    return true;
  }

  /**
   * Returns the messages that the operation must send itself: all of them, if the drafted rows are
   * outdated. It must be called before the draft is applied.
   */
  check(tx: Transaction): readonly RunMessage[] {
    if (!this.#part.isDropped && !this.#isCurrent(tx)) this.#draft.drop(this.#part);
    if (this.#part.isDropped) return this.#all;
    for (const { samples } of this.#topics.values()) {
      for (const message of samples.values()) this.#deps.openTopic(tx, message);
    }
    return this.#undrafted;
  }

  /** Completes the starts, if check() has kept them. */
  finish(tx: Transaction): void {
    if (this.#part.isDropped) return;
    for (const { topic, events, rehearsed } of this.#topics.values()) {
      finishSteps(this.#deps.runs.events.publishAll(tx, topic, events.values()));
      this.#rehearsal.finish(tx, topic, rehearsed);
    }
  }

  #startsIn({ namespaceId, topic: name }: RunMessage): StartsInTopic | undefined {
    const { catalog } = this.#deps;
    const ref = topicRef(namespaceId, name);
    const known = catalog.find(ref);
    const topic = known ?? catalog.forecast(this.#draft, ref, this.#newTopics++);
    return topic && { topic, samples: new Map(), events: new Map(), rehearsed: [] };
  }

  #isCurrent(view: ReadView): boolean {
    const { catalog, isLocal, hasEvents } = this.#deps;
    let newTopics = 0;
    for (const { topic: drafted, samples, events } of this.#topics.values()) {
      const topic = catalog.find(drafted.ref) ?? catalog.forecast(view, drafted.ref, newTopics++);
      if (topic?.id !== drafted.id) return false;
      for (const message of samples.values()) if (!isLocal(view, message)) return false;
      for (const id of events.keys()) if (hasEvents(view, topic, id)) return false;
    }
    return true;
  }
}
