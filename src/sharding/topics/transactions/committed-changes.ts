/**
 * Applies a prepared transaction's event changes after another shard has committed it, when they
 * may no longer be refused.
 *
 * If the changes do not fit into one operation, they are applied one by one, and a cancel or
 * reschedule of many events takes as many operations as it needs. The transaction stays prepared
 * until then, so calls on its topics wait. The result of each completed change is stored in a row.
 */
import { CronosError, isCronosError } from "../../../base/errors.ts";
import { encodeKeyText, encodeKeyU32 } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import { createRescheduleChange } from "../../../engine/events/event-lookup-and-change.ts";
import { createCancelChange } from "../../../engine/events/job-selector.ts";
import { ackOrNackInTransaction } from "../../../models/events/deliveries/ack-in-transaction.ts";
import {
  committedTxStepRowPrefix,
  encodeJsonRowValue,
  decodeJsonRowValue,
} from "../../../models/events/topics/rows.ts";
import { LongCommitError } from "../../../shard/sliced-operations.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { LocalShardServices } from "../../links/local-shard.ts";
import type { ApplyDraft, DraftedTopicChanges } from "./drafted-changes.ts";
import { singleChunksOf } from "./grouped-publishes.ts";
import { sliceChanges } from "./sliced-changes.ts";
import type { ApplyChange } from "./sliced-changes.ts";
import type { PreparedTopicChange, PreparedTopicChangeSet } from "./stored-changes.ts";
import { applyTopicChange, batchOfChange } from "./topic-change.ts";
import type { ShardTopicChange, TopicChangeResult } from "./topic-change.ts";
import type { TopicRoutingDependencies } from "../routing/topic-dependencies.ts";
import { must } from "../../../base/assert.ts";
import type { Steps } from "../../../base/steps.ts";

type Dependencies = TopicRoutingDependencies & { readonly host: Pick<LocalShardServices, "held"> };

export class CommittedChangeApplier {
  readonly #deps: Dependencies;
  /** The ids of the transactions whose changes are being applied one by one. */
  readonly #inSteps = new Set<string>();
  /**
   * The ids of the topics with a bulk cancel or reschedule in progress. Publishes to them skip the
   * lock on the topic's offsets: rescheduling republishes events that were already due, and would
   * wait for its own transaction's lock.
   */
  readonly #changing = new Set<number | undefined>();
  /** The changes of the transactions that are being finished in time slices, by transaction id. */
  readonly #sliced = new Map<string, readonly ApplyChange[]>();

  constructor(deps: Dependencies) {
    this.#deps = deps;
    deps.model.onPublishing = ({ id }) => {
      if (!this.#changing.has(id)) deps.heldTopics?.requireOffsets(id);
    };
    deps.model.changes.requireUnlocked = (topicId) => deps.heldTopics?.requireFree(topicId);
  }

  /** Applies the changes and returns their results. If it throws, the caller must retry later. */
  finish(
    tx: Transaction,
    stored: PreparedTopicChangeSet,
    drafts?: DraftedTopicChanges,
  ): TopicChangeResult[] {
    const { id, changes } = stored;
    if (this.#inSteps.has(id)) throw new CronosError("UNAVAILABLE", "Events are being changed");
    const hasSteps = tx.get(stepKey(id, 0)) !== undefined;
    try {
      if (!hasSteps) return this.#applyAll(tx, stored, drafts);
      let at = 0;
      const results = changes.map((change) => {
        let result: TopicChangeResult = {};
        for (const step of stepsOf(change)) {
          const done = tx.get(stepKey(id, at++));
          result = done === undefined ? this.#apply(tx, step) : decodeJsonRowValue(done);
        }
        return result;
      });
      tx.deleteRange(stepKey(id, 0), stepKey(id, at));
      return results;
    } catch (error) {
      if (isCronosError(error, "TOO_LARGE")) {
        this.#inSteps.add(id);
        const end = (): void => void this.#inSteps.delete(id);
        this.#deps.clock.soon(() => void this.#applyInSteps(stored).then(end, end));
      }
      throw error;
    }
  }

  #applyAll(
    operation: Transaction,
    stored: PreparedTopicChangeSet,
    drafts: DraftedTopicChanges | undefined,
  ): TopicChangeResult[] {
    const {
      model,
      clock,
      host: { held },
    } = this.#deps;
    const aroundStep = <R>(step: () => R): R => held.unchecked(() => this.#withoutQuota(step));
    const steps =
      this.#sliced.get(stored.id) ??
      sliceChanges({ model, clock, aroundStep }, stored.changes, (tx, change, at) =>
        this.#applyWithGroup(tx, change, { drafts, at }),
      );
    try {
      return steps.map((step) => step(operation));
    } catch (error) {
      if (!(error instanceof LongCommitError)) throw error;
      throw new LongCommitError((finish) => {
        this.#sliced.set(stored.id, steps);
        return error.rerun(finish).finally(() => this.#sliced.delete(stored.id));
      });
    }
  }

  *#applyWithGroup(
    tx: Transaction,
    change: PreparedTopicChange,
    { drafts, at }: { drafts: DraftedTopicChanges | undefined; at: number },
  ): Steps<TopicChangeResult> {
    const result = drafts && (yield* drafts.applyInSteps(tx, at));
    return this.#apply(tx, change, () => result ?? drafts?.apply(tx, at));
  }

  async #applyInSteps({ id, changes }: PreparedTopicChangeSet): Promise<void> {
    const { shard, model, host } = this.#deps;
    for (const [at, change] of changes.flatMap(stepsOf).entries()) {
      if (shard.tip.get(stepKey(id, at)) !== undefined) continue;
      const selected = await this.#changeSelection(change);
      await (shard.backpressure() ?? model.reads.pause());
      shard.run((tx) => {
        tx.useReserve();
        // The prepare has checked the step's size, but it may have grown since, and the commit is
        // decided.
        tx.useWholeRecord?.();
        const result = selected ?? host.held.unchecked(() => this.#apply(tx, change));
        tx.put(stepKey(id, at), encodeJsonRowValue(result));
      });
    }
  }

  /**
   * Runs a cancel or reschedule in as many operations as needed. It is safe to repeat after a
   * restart.
   */
  async #changeSelection(change: PreparedTopicChange): Promise<TopicChangeResult | undefined> {
    const { model, shard } = this.#deps;
    const topic = model.catalog.byId(change.topicId ?? 0);
    if (!("selector" in change) || !topic || change.tried?.error) return undefined;
    const how =
      change.kind === "cancel"
        ? createCancelChange(change.selector)
        : createRescheduleChange(change.at, shard.now);
    this.#changing.add(topic.id);
    try {
      const selector = { ...change.selector, topic: topic.ref };
      const counts = await model.changes.changeAll(selector, how, { holdsLocks: true });
      return { count: counts.changed };
    } finally {
      this.#changing.delete(topic.id);
    }
  }

  #apply(tx: Transaction, change: PreparedTopicChange, applyDraft?: ApplyDraft): TopicChangeResult {
    const { model } = this.#deps;
    if (change.tried?.error !== undefined) return change.tried;
    if (!batchOfChange(change) && !model.catalog.byId(change.topicId ?? 0))
      return this.#withoutTopic(tx, change);
    model.onUnchecked?.(tx, change.namespaceId, true);
    try {
      return this.#withoutQuota(() => {
        if (change.kind === "settle") return this.#settle(tx, change);
        if (change.kind === "run") return applyDraft?.() ?? this.#changeRun(tx, change);
        const decided = { ...change, isDecided: true };
        return applyDraft?.() ?? applyTopicChange(tx, model, decided);
      });
    } catch (error) {
      // Log an invalid argument and return it as the result, because retrying would block the
      // topic. It indicates a bug, since the arguments were accepted when the transaction was
      // prepared.
      if (!isCronosError(error, "INVALID_ARGUMENT") && !isCronosError(error, "ALREADY_EXISTS"))
        throw error;
      this.#deps.warn(`A committed transaction could not ${change.kind}: ${error.message}`);
      return { error: { code: error.code, message: error.message } };
    }
  }

  /** A quota that was set after the transaction was prepared must not refuse a committed change. */
  #withoutQuota<T>(run: () => T): T {
    const { model } = this.#deps;
    const { onStored } = model;
    model.onStored = undefined;
    try {
      return run();
    } finally {
      model.onStored = onStored;
    }
  }

  /**
   * The lock on a run does not hold back its expiry, the timeout of its delivery, or a call that has
   * already begun. Those count as having happened just after the transaction.
   */
  #changeRun(tx: Transaction, change: PreparedTopicChange & { kind: "run" }): TopicChangeResult {
    const { model } = this.#deps;
    const command = { ...change.command, expected: undefined };
    try {
      return applyTopicChange(tx, model, { ...change, command });
    } catch (error) {
      if (!isCronosError(error, "NOT_FOUND")) throw error;
      const topic = must(model.catalog.byId(change.topicId ?? 0));
      tx.savepoint(() => model.runs.keepCommitted(tx, topic, command));
      return change.tried ?? {};
    }
  }

  #settle(tx: Transaction, change: PreparedTopicChange & { kind: "settle" }): TopicChangeResult {
    const { model, shard: views } = this.#deps;
    const { singleIds, outcome } = change;
    const isOut = model.dispatcher.open.find(change.deliveryId)?.isSettling === false;
    if (isOut) return applyTopicChange(tx, model, change);
    for (const deliveryId of singleIds ?? [change.deliveryId]) {
      ackOrNackInTransaction(tx, { model, views }, { deliveryId, outcome });
    }
    return {};
  }

  /**
   * Handles a change whose topic no longer exists, as if the topic had been deleted just after the
   * transaction.
   */
  #withoutTopic(tx: Transaction, change: PreparedTopicChange): TopicChangeResult {
    const { outbox } = this.#deps.model.results;
    if (change.kind === "children" || change.kind === "reserved")
      outbox.send(tx, { kind: "recheck", namespaceId: change.namespaceId, number: change.number });
    if (change.kind === "message") outbox.send(tx, change.message);
    return change.tried ?? {};
  }
}

/** Splits a group into its events, because together they may rewrite too many blocks. */
export function stepsOf<Change extends ShardTopicChange>(change: Change): Change[] {
  if (change.kind !== "publishes") return [change];
  return singleChunksOf(change).map((chunk) => ({ ...change, chunks: [chunk] }));
}

function stepKey(id: string, index: number): Key {
  return committedTxStepRowPrefix + encodeKeyText(id) + encodeKeyU32(index);
}
