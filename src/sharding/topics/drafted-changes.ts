/**
 * Drafts the large cancels and reschedules among a transaction's changes on one shard, before an
 * operation runs them. See docs/design/scheduler.md.
 */
import { AtomicEventChange } from "../../engine/events/atomic-event-change.ts";
import { topicRef } from "../../models/events/messages/topic-ref.ts";
import type { TopicRef } from "../../models/events/messages/topic-ref.ts";
import type { CommitPreparation } from "../../shard/commit-preparation.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { TopicChange, TopicChangeResult } from "./topic-change.ts";
import type { TopicRoutingDependencies } from "./topic-dependencies.ts";

type Dependencies = Pick<TopicRoutingDependencies, "model" | "shard">;

/** Calls DraftedTopicChanges.apply() for one change. */
export type ApplyDraft = () => TopicChangeResult | undefined;

interface Selection {
  readonly topic: TopicRef;
  readonly atomic: AtomicEventChange;
}

export class DraftedTopicChanges implements CommitPreparation {
  readonly mayHoldLocks = true;
  readonly #deps: Dependencies;
  /** The cancels and reschedules, by their position among the changes. */
  readonly #selections = new Map<number, Selection>();
  readonly #last: number;
  readonly #onBusy: (isBusy: boolean) => void;

  /** `onBusy` is called when prepare() begins, and by release(). */
  constructor(
    deps: Dependencies,
    changes: readonly TopicChange[],
    onBusy: (isBusy: boolean) => void,
  ) {
    this.#deps = deps;
    this.#last = changes.length - 1;
    this.#onBusy = onBusy;
    for (const [at, change] of changes.entries()) {
      if (!("selector" in change)) continue;
      const topic = topicRef(change.namespaceId, change.selector.topic);
      const atomic = new AtomicEventChange(deps.model, change, () => deps.shard.now);
      this.#selections.set(at, { topic, atomic });
    }
  }

  get isNeeded(): boolean {
    return [...this.#selections.values()].some(({ atomic }) => atomic.isNeeded);
  }

  async prepare(): Promise<void> {
    this.#onBusy(true);
    for (const { topic, atomic } of this.#selections.values()) {
      // The draft would wait for a large batch to be published, which may wait for this commit.
      const hasBatch = () => this.#deps.model.catalog.find(topic)?.backlog.length !== 0;
      if (atomic.isNeeded && !hasBatch()) await atomic.prepare();
    }
  }

  /** Returns undefined, and changes nothing, if the change at this position has no valid draft. */
  apply(tx: Transaction, at: number): TopicChangeResult | undefined {
    const selection = this.#selections.get(at);
    // A dry run leaves out the drafted rows, which a later change could read.
    if (selection === undefined || (tx.atFinish !== undefined && at !== this.#last))
      return undefined;
    this.#deps.model.catalog.findOpen(selection.topic);
    const count = selection.atomic.applyPrepared(tx);
    return count === undefined ? undefined : { count };
  }

  release(): void {
    for (const { atomic } of this.#selections.values()) atomic.release();
    this.#onBusy(false);
  }
}
