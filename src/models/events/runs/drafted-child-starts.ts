/**
 * Drafts the rows of the child runs and jobs that a large save starts on its own shard. The operation
 * only adds to the topics' counts of runs and publishes the events, whose offsets it assigns.
 *
 * The rows are one part of the draft. If it is dropped, the operation sends the messages as usual.
 */
import { assert } from "../../../base/assert.ts";
import { shardTimeMs } from "../../../base/ids.ts";
import { StepMeter } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import { MutationArena } from "../../../log/mutation-arena.ts";
import { OperationTransaction } from "../../../shard/operation.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { DraftPart, WriteDraft } from "../../../shard/write-draft.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { EventFields } from "../messages/event-encoder.ts";
import { topicRef } from "../messages/topic-ref.ts";
import { readJsonRow } from "../results/batch-rows.ts";
import type { RunMessage } from "../results/run-message.ts";
import type { TopicCatalog } from "../topics/catalog.ts";
import { decodeJsonRowValue, encodeJsonRowValue } from "../topics/rows.ts";
import type { Topic } from "../topics/topic.ts";
import { RunOperation } from "./open-run.ts";
import type { RunCounts } from "./open-run.ts";
import type { RunDependencies } from "./run-dependencies.ts";
import { runRowKey, topicPartPrefix } from "./run-keys.ts";
import { isPlainStart, storePlainStart } from "./run-messages.ts";

/** What a start counts as in a StepMeter, besides its input. */
const START_BYTES = 2048;

export interface ChildStartDependencies {
  readonly runs: RunDependencies;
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
  readonly addedRuns: Map<string, number>;
}

export class DraftedChildStarts {
  readonly #deps: ChildStartDependencies;
  readonly #draft: WriteDraft;
  readonly #part: DraftPart;
  readonly #topics = new Map<string, StartsInTopic>();
  readonly #hooks: (() => void)[] = [];
  readonly #arena = new MutationArena();
  readonly #undrafted: RunMessage[] = [];
  #all: readonly RunMessage[] = [];
  #newTopics = 0;

  /** All further rows of the draft belong to the starts. */
  constructor(deps: ChildStartDependencies, draft: WriteDraft) {
    this.#deps = deps;
    this.#draft = draft;
    this.#part = draft.beginPart();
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
    const event = this.#store(starts, (op) => storePlainStart(op, action));
    if (event === undefined) return false;
    this.#topics.set(message.topic, starts);
    starts.samples.set(action.kind, message);
    starts.events.set(id, event);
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
    for (const { topic, events, addedRuns } of this.#topics.values()) {
      this.#deps.runs.events.publishAll(tx, topic, events.values());
      if (addedRuns.size === 0) continue;
      const key = topicPartPrefix(topic.id, "counts");
      const counts = readJsonRow<Record<string, number>>(tx, key) ?? {};
      for (const [state, added] of addedRuns) counts[state] = (counts[state] ?? 0) + added;
      tx.put(key, encodeJsonRowValue(counts));
    }
    for (const hook of this.#hooks) tx.onApplied(hook);
  }

  #startsIn({ namespaceId, topic: name }: RunMessage): StartsInTopic | undefined {
    const { catalog } = this.#deps;
    const ref = topicRef(namespaceId, name);
    const known = catalog.find(ref);
    const topic = known ?? catalog.forecast(this.#draft, ref, this.#newTopics++);
    return topic && { topic, samples: new Map(), events: new Map(), addedRuns: new Map() };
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

  /**
   * Runs `start` as an operation, and moves its writes to the draft. Returns undefined if it would
   * first have to wake queued runs of its key.
   */
  #store<T>({ topic, addedRuns }: StartsInTopic, start: (op: RunOperation) => T): T | undefined {
    const draft = this.#draft;
    const { runs } = this.#deps;
    // Other runs keep changing the counts, so the operation starts from none and yields a difference.
    const countsKey = topicPartPrefix(topic.id, "counts");
    let hasQueuedRuns = false;
    const view: ReadView = {
      get: (key) => (key === countsKey ? undefined : draft.getChecked(key)),
      // The only range is a key's queue. Whatever adds to it also writes the key's checked row.
      range: (from, to) => {
        hasQueuedRuns ||= [...draft.range(from, to, { limit: 1 })].length > 0;
        return [];
      },
    };
    const tx = new OperationTransaction(view, Infinity, () => unexpected("use a stamp"));
    tx.begin(this.#arena, shardTimeMs(runs.clock.now()));
    const op = new RunOperation(tx, runs, topic);
    const result = start(op);
    if (hasQueuedRuns) return void tx.undo();
    op.commit();
    tx.peek({
      put: (key, value) => {
        if (key !== countsKey) return draft.put(key, value);
        for (const [state, added] of Object.entries(decodeJsonRowValue<RunCounts>(value)))
          addedRuns.set(state, (addedRuns.get(state) ?? 0) + added);
      },
      delete: (key) => draft.delete(key),
      deleteRange: () => unexpected("delete a range"),
    });
    this.#hooks.push(...tx.takeAppliedHooks());
    tx.undo();
    return result;
  }
}

function unexpected(action: string): never {
  assert(false, `The drafted start of a child must not ${action}`);
}
