/**
 * Drafts the large cancels, reschedules, replacements and groups of calls among a transaction's
 * changes on one shard, before an operation runs them. See docs/design/scheduler.md.
 */
import { finishSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import { AtomicEventChange } from "../../../engine/events/atomic-event-change.ts";
import { DraftedReplacement } from "../../../engine/events/drafted-replacement.ts";
import { topicRef } from "../../../models/events/messages/topic-ref.ts";
import type { TopicRef } from "../../../models/events/messages/topic-ref.ts";
import type { CommitPreparation } from "../../../shard/commit-preparation.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import { tryToApply } from "../../../shard/try-to-apply.ts";
import { GroupedTopicChanges } from "./grouped-calls.ts";
import type { PreparedTopicChange, PreparedTopicChangeSet } from "./stored-changes.ts";
import {
  eventCountOf,
  idsOfGroup,
  publishGroup,
  publishGroupInSteps,
} from "./grouped-publishes.ts";
import type { GroupedPublishes } from "./grouped-publishes.ts";
import { topicNameOfChange } from "./topic-change.ts";
import type { TopicChange, TopicChangeResult } from "./topic-change.ts";
import type { TopicRoutingDependencies } from "../routing/topic-dependencies.ts";

type Dependencies = Pick<TopicRoutingDependencies, "model" | "shard" | "clock" | "links">;

/** Calls DraftedTopicChanges.apply() for one change. */
export type ApplyDraft = () => TopicChangeResult | undefined;

interface DraftableChange {
  readonly topic: TopicRef;
  /** Whether a later change may read the topic's events. */
  readonly isReadLater: boolean;
  readonly change: PreparedTopicChange;
  isNeeded(): boolean;
  prepare(): Promise<void>;
  apply(tx: Transaction, omitsRows: boolean): TopicChangeResult | undefined;
  applyInSteps(tx: Transaction, omitsRows: boolean): Steps<TopicChangeResult | undefined>;
  release(): void;
}

type Draftable = Omit<DraftableChange, "isReadLater" | "change">;

export class DraftedTopicChanges implements CommitPreparation {
  readonly mayHoldLocks = true;
  readonly #deps: Dependencies;
  /** The changes that may have a draft, by their position. */
  readonly #changes = new Map<number, DraftableChange>();
  readonly #grouped: GroupedTopicChanges;
  readonly #onBusy: (isBusy: boolean) => void;

  /** `onBusy` is called when prepare() begins, and by release(). */
  constructor(
    deps: Dependencies,
    { changes, replyTo }: PreparedTopicChangeSet,
    onBusy: (isBusy: boolean) => void,
  ) {
    this.#deps = deps;
    this.#onBusy = onBusy;
    // A group does not compute the results of its calls.
    this.#grouped = new GroupedTopicChanges(deps, replyTo === undefined ? changes : []);
    let lastByTopic: Map<string | undefined, number> | undefined;
    for (const [at, change] of changes.entries()) {
      const draftable = this.#grouped.has(at) ? undefined : this.#draftableOf(change);
      if (draftable === undefined) continue;
      lastByTopic ??= new Map(changes.map((each, index) => [topicReadBy(each), index]));
      const last = Math.max(
        lastByTopic.get(topicReadBy(change)) ?? 0,
        lastByTopic.get(undefined) ?? 0,
      );
      this.#changes.set(at, { ...draftable, change, isReadLater: last > at });
    }
  }

  get isNeeded(): boolean {
    if (this.#grouped.groups.some((group) => group.isNeeded)) return true;
    return [...this.#changes.values()].some((change) => change.isNeeded());
  }

  async prepare(): Promise<void> {
    this.#onBusy(true);
    const { catalog, largeBatches } = this.#deps.model;
    for (const change of this.#changes.values()) {
      if (!change.isNeeded()) continue;
      await largeBatches.backlog.publishWithoutWaiting(change.topic);
      // The draft would wait for the rest of a large batch, which may wait for this commit.
      const isPublished = catalog.find(change.topic)?.backlog.length === 0;
      if (isPublished && change.isNeeded()) await change.prepare();
    }
    for (const group of this.#grouped.groups) if (group.isNeeded) await group.prepare();
  }

  /**
   * Must precede apply(). Applies the group of calls that begins at this position, if any. If it returns
   * a result, it has applied a large cancel, reschedule or replacement, and apply() must not follow.
   */
  *applyInSteps(tx: Transaction, at: number): Steps<TopicChangeResult | undefined> {
    yield* this.#grouped.apply(tx, at);
    const draftable = this.#changes.get(at);
    if (draftable === undefined || this.#isLeftOut(draftable.change)) return undefined;
    return yield* draftable.applyInSteps(tx, mayOmitRows(tx, draftable));
  }

  /** Returns undefined, and changes nothing, if the change at this position has no valid draft. */
  apply(tx: Transaction, at: number): TopicChangeResult | undefined {
    const change = this.#changes.get(at);
    if (change === undefined) return this.#grouped.isApplied(at) ? {} : undefined;
    this.#deps.model.catalog.findOpen(change.topic);
    return change.apply(tx, mayOmitRows(tx, change));
  }

  release(): void {
    for (const change of this.#changes.values()) change.release();
    for (const group of this.#grouped.groups) group.release();
    this.#onBusy(false);
  }

  #draftableOf(change: TopicChange): Draftable | undefined {
    if (change.kind === "publishes") return this.#replacementOf(change);
    if (!("selector" in change)) return undefined;
    const { model, shard } = this.#deps;
    const atomic = new AtomicEventChange(model, change, () => shard.now);
    return {
      topic: topicRef(change.namespaceId, change.selector.topic),
      isNeeded: () => atomic.isNeeded,
      prepare: () => atomic.prepare(),
      apply: (tx, omitsRows) => {
        const count = atomic.applyPrepared(tx, omitsRows);
        return count === undefined ? undefined : { count };
      },
      *applyInSteps(tx, omitsRows) {
        const count = yield* atomic.applyInSteps(tx, omitsRows);
        return count === undefined ? undefined : { count };
      },
      release: () => atomic.release(),
    };
  }

  /** Whether a prepared change has failed, or its topic has been deleted since. */
  #isLeftOut({ tried, topicId }: PreparedTopicChange): boolean {
    if (tried?.error !== undefined) return true;
    return topicId !== undefined && this.#deps.model.catalog.byId(topicId) === undefined;
  }

  #replacementOf(change: GroupedPublishes): Draftable | undefined {
    const replacement = new DraftedReplacement(this.#deps, change);
    if (!replacement.isNeededFor(eventCountOf(change))) return undefined;
    const { model, shard } = this.#deps;
    function* publish(tx: Transaction, omitsRows: boolean): Steps<boolean> {
      const drafted = yield* replacement.apply(tx, omitsRows);
      yield* publishGroupInSteps(tx, model, { ...change, drafted });
      return true;
    }
    return {
      topic: topicRef(change.namespaceId, change.topic),
      isNeeded: () => true,
      prepare: () => replacement.prepare(idsOfGroup(change)),
      apply: (tx, omitsRows) => {
        const drafted = finishSteps(replacement.apply(tx, omitsRows));
        if (drafted === undefined) return undefined;
        publishGroup(tx, model, { ...change, drafted });
        return {};
      },
      *applyInSteps(tx, omitsRows) {
        // The caller handles a group that fails for another reason, or that needs several operations.
        const limit = {
          bytesMax: shard.operationBytesMax,
          finalCodes: ["LIMIT_EXCEEDED"],
        } as const;
        return (yield* tryToApply(tx, limit, publish(tx, omitsRows))) ? {} : undefined;
      },
      release: () => replacement.release(),
    };
  }
}

/** A dry run needs the drafted rows only if a later change could read them. */
function mayOmitRows(tx: Transaction, change: DraftableChange): boolean {
  return tx.atFinish !== undefined && !change.isReadLater;
}

/** Returns undefined if the change may read the events of any topic. */
function topicReadBy(change: TopicChange): string | undefined {
  const isOnOneTopic = change.kind === "publishes" || change.kind === "publish";
  return isOnOneTopic || "selector" in change ? topicNameOfChange(change) : undefined;
}
