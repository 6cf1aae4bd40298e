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
  #count = 0;
  #newTopics = 0;

  /** All further rows of the draft belong to the starts. */
  constructor(deps: ChildStartDependencies, draft: WriteDraft) {
    this.#deps = deps;
    this.#draft = draft;
    this.#part = draft.beginPart();
  }

  /** Drafts the messages up to the first that depends on an existing run, event or key limit. */
  *write(messages: readonly RunMessage[]): Steps<void> {
    const draft = this.#draft;
    const meter = new StepMeter();
    for (const message of messages) {
      const { id, action } = message;
      if (!isPlainStart(action) || !this.#deps.isLocal(draft, message)) return;
      const starts = this.#topics.get(message.topic) ?? this.#startsIn(message);
      if (starts === undefined) return;
      const { topic } = starts;
      if (starts.events.has(id) || this.#deps.hasEvents(draft, topic, id)) return;
      if (draft.getChecked(runRowKey(topic.id, id)) !== undefined) return;
      this.#topics.set(message.topic, starts);
      starts.samples.set(action.kind, message);
      starts.events.set(
        id,
        this.#store(starts, (op) => storePlainStart(op, action)),
      );
      this.#count++;
      if (meter.add(START_BYTES + action.request.input.length)) yield;
    }
  }

  /**
   * Returns how many of the messages the draft has handled, or else drops their rows and returns 0.
   * It must be called before the draft is applied.
   */
  check(tx: Transaction): number {
    if (!this.#part.isDropped && !this.#isCurrent(tx)) this.#draft.drop(this.#part);
    if (this.#part.isDropped) return 0;
    for (const { samples } of this.#topics.values()) {
      for (const message of samples.values()) this.#deps.openTopic(tx, message);
    }
    return this.#count;
  }

  /** Completes the starts, if check() has kept them. */
  finish(tx: Transaction): void {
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

  /** Runs `start` as an operation, and moves its writes to the draft. */
  #store<T>({ topic, addedRuns }: StartsInTopic, start: (op: RunOperation) => T): T {
    const draft = this.#draft;
    const { runs } = this.#deps;
    // Other runs keep changing the counts, so the operation starts from none and yields a difference.
    const countsKey = topicPartPrefix(topic.id, "counts");
    const view: ReadView = {
      get: (key) => (key === countsKey ? undefined : draft.getChecked(key)),
      range: () => unexpected("read a range"),
    };
    const tx = new OperationTransaction(view, Infinity, () => unexpected("use a stamp"));
    tx.begin(this.#arena, shardTimeMs(runs.clock.now()));
    const op = new RunOperation(tx, runs, topic);
    const result = start(op);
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
