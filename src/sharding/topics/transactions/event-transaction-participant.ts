/**
 * Prepares and commits a transaction's event changes on the shard of their topics. The events model
 * updates in-memory state along with its rows, so the changes cannot be prepared as mutations.
 * Instead, preparing runs and undoes them to detect errors, and stores them. They run again when
 * the transaction is finished.
 */
import { must } from "../../../base/assert.ts";
import { isCronosError, toCronosError } from "../../../base/errors.ts";
import type { Steps } from "../../../base/steps.ts";
import type { ShardRpcClient } from "../../../cluster/shard-link-manager.ts";
import { META_SHARD } from "../../../cluster/slot-map.ts";
import type { AuditActor, AuditEntry, AuditLog } from "../../../engine/auth/audit-log.ts";
import { checkDuplicatePrediction } from "../../../engine/events/duplicate-prediction.ts";
import { eventsAuditEntry } from "../../../engine/operations/audit-texts.ts";
import { decodeUnverifiedTopicPartition } from "../../../models/events/groups/delivery-id.ts";
import { topicRef } from "../../../models/events/messages/topic-ref.ts";
import type { TopicRef } from "../../../models/events/messages/topic-ref.ts";
import {
  batchRowKeys,
  isSharedBatch,
  tableOfBatch,
} from "../../../models/events/results/batch-rows.ts";
import type { BatchAddress } from "../../../models/events/results/batch-rows.ts";
import type { Topic } from "../../../models/events/topics/topic.ts";
import { invalidWriteSizeError } from "../../../shard/removal-allowance.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { StoredKeyRangeSet } from "../../../shard/retry-priorities.ts";
import {
  abortReasonAlreadyEnded,
  abortReasonTopicsChanged,
  transactionAbortedError,
} from "../../links/local-shard.ts";
import type { TransactionBranch } from "../../transactions/branch.ts";
import type { CoordinatorDependencies } from "../../transactions/coordinator.ts";
import { DryRunExecutor } from "../../transactions/prepared-writes.ts";
import type { PreparedTransactionStore } from "../../transactions/prepared.ts";
import { CommittedChangeApplier, stepsOf } from "./committed-changes.ts";
import { DraftedTopicChanges } from "./drafted-changes.ts";
import type { ApplyDraft } from "./drafted-changes.ts";
import { eventLockName, offsetsLockName, topicLockRange } from "../routing/topic-locks.ts";
import { stopOverdueTopics } from "./overdue-topics.ts";
import type { OverdueTransactions } from "./overdue-topics.ts";
import { sliceChanges } from "./sliced-changes.ts";
import type { ApplyChange } from "./sliced-changes.ts";
import { decodePreparedTopicChanges, encodePreparedTopicChanges } from "./stored-changes.ts";
import type { PreparedTopicChange, PreparedTopicChangeSet } from "./stored-changes.ts";
import {
  applyTopicChange,
  batchOfChange,
  eventIdsAffectedBy,
  topicNameOfChange,
  withRunId,
} from "./topic-change.ts";
import type { TopicChangeResult, ShardTopicChange } from "./topic-change.ts";
import type { TopicRoutingDependencies } from "../routing/topic-dependencies.ts";

const FINISHER = "events";
const runTimes = new Set(["now", "startedAt", "finishedAt"]);
const endOfTrial = new Error("The changes were only tried");

export interface EventChangeRequest {
  /** The id of the coordinator within the calling process. */
  readonly client: number;
  readonly changes: readonly ShardTopicChange[];
  /**
   * Whether the transaction already holds key locks. It then must not wait for events that others
   * have locked, which could deadlock. See TransactionBranch.tryClaim().
   */
  readonly isLocked: boolean;
  /** Whether the results should be sent to the caller with applied(). */
  readonly wantsResults?: boolean;
}

export interface EventChangeReply {
  /** The transaction's id. */
  readonly id: string;
  /** The locks that the transaction needs, if some were not free. In that case nothing was done. */
  readonly busy: StoredKeyRangeSet | undefined;
  readonly result?: TopicChangeResult | undefined;
}

export interface EventChangeCalls {
  /**
   * Registers the changes to run on this shard when the transaction commits. If that fails, the
   * transaction cannot commit.
   */
  atCommit(request: EventChangeRequest): EventChangeReply;
  /**
   * Predicts the result of the request's last change with a dry run, and locks its topic so that
   * the commit gives the same result.
   */
  foresee(request: EventChangeRequest): EventChangeReply;
  isKnown(topic: TopicRef, id: string): boolean;
  /** Sends the results to the coordinator once the changes are durable. */
  applied(id: string, results: readonly TopicChangeResult[]): void;
  /** Release 0.2.0 sends its audit entries to the meta shard with this call. */
  audit(actor: AuditActor, entry: AuditEntry): void;
}

export interface EventParticipantDependencies extends TopicRoutingDependencies {
  readonly host: CoordinatorDependencies;
  readonly prepared: Pick<PreparedTransactionStore, "finishers" | "preparers"> &
    OverdueTransactions;
  readonly audit: Pick<AuditLog, "record">;
}

export class EventTransactionParticipant {
  readonly service: ShardRpcClient<EventChangeCalls>;
  /** The callbacks in this process that are waiting for results, by shard and transaction id. */
  readonly listeners = new Map<string, (results: readonly TopicChangeResult[]) => void>();
  readonly #deps: EventParticipantDependencies;
  readonly #trials = new DryRunExecutor();
  /** The drafts of the prepared transactions that are being finished, by transaction id. */
  readonly #finishing = new Map<string, DraftedTopicChanges>();

  constructor(deps: EventParticipantDependencies) {
    const { links, model, prepared, audit } = (this.#deps = deps);
    stopOverdueTopics(model, prepared);
    const finisher = new CommittedChangeApplier(deps);
    prepared.finishers[FINISHER] = (tx, args) => {
      for (const stored of args.map(decodePreparedTopicChanges)) {
        // Calls are grouped even if they need no draft.
        const drafts = this.#finishing.get(stored.id) ?? this.#draftsOfFinish(stored);
        this.#report(tx, stored, finisher.finish(tx, stored, drafts));
      }
    };
    prepared.preparers[FINISHER] = (stored) =>
      this.#draftsOfFinish(decodePreparedTopicChanges(stored));
    this.service = links.offer<EventChangeCalls>("event changes", {
      atCommit: (from, request) => this.#atCommit(from, request),
      foresee: (from, request) => this.#preview(from, request),
      isKnown: (_from, topic, id) => model.changes.isKnown(topic, Buffer.from(id)),
      applied: (from, id, results) => this.listeners.get(`${from} ${id}`)?.(results),
      audit: (_from, actor, entry) => audit.record(actor, entry),
    });
  }

  #atCommit(from: number, request: EventChangeRequest): EventChangeReply {
    const { branch, transaction, id } = this.#branchOf(from, request);
    const replyTo = request.wantsResults === true ? from : undefined;
    try {
      // Lock the affected events for the time between prepare and commit. The meta shard needs no
      // such locks, because it always commits directly instead of preparing.
      const isMeta = this.#deps.links.own === META_SHARD;
      if (!isMeta) for (const change of request.changes) this.#hold(branch, change);
      const { reserved } = this.#deps.model.runs;
      for (const change of request.changes)
        if (change.kind === "run") reserved.note(transaction, change.namespaceId, change.command);
      const all = { id, replyTo, changes: request.changes };
      const drafts = new DraftedTopicChanges(this.#deps, all, (isBusy) => {
        if (isBusy) branch.prolongEverywhere();
      });
      let isDryRun = false;
      const { model, clock } = this.#deps;
      const onLong = (): void => branch.prolongEverywhere();
      const options = { model, clock, transaction, onLong, isLocked: request.isLocked };
      const steps = sliceChanges(options, all.changes, (tx, change, at) =>
        this.#applyInSteps(tx, change, { drafts, at, isDryRun }),
      );
      transaction.atCommit((tx) => {
        isDryRun = tx.atFinish !== undefined;
        this.#commit(tx, all, steps);
      });
      transaction.prepareCommit(drafts);
      return { id, busy: request.isLocked ? branch.tryClaim() : undefined };
    } catch (error) {
      transaction.end(toCronosError(error));
      throw error;
    }
  }

  #preview(from: number, request: EventChangeRequest): EventChangeReply {
    const { branch, id } = this.#branchOf(from, request);
    const { shard } = this.#deps;
    this.#hold(branch, { ...must(request.changes.at(-1)), foreseen: {} });
    const busy = branch.tryClaim();
    if (busy !== undefined) return { id, busy };
    let result: TopicChangeResult | undefined;
    this.#trials.run(shard.now, shard.tip, (tx) => {
      result = tryAndUndo(tx, () => this.#applyAll(tx, request.changes)).at(-1);
    });
    return { id, busy, result };
  }

  #branchOf(from: number, { client }: EventChangeRequest) {
    const branch = this.#deps.host.branches.find(from, client);
    const transaction = branch?.session.transaction;
    const id = branch?.transactionId;
    if (!branch || !transaction || id === undefined)
      throw transactionAbortedError(abortReasonAlreadyEnded);
    return { branch, transaction, id };
  }

  #hold(branch: TransactionBranch, change: ShardTopicChange): void {
    const topic = this.#topicOf(change);
    const batch = batchOfChange(change);
    if (batch !== undefined) branch.hold(batchRowKeys.batch(batch));
    if (change.kind === "record") {
      branch.hold(batchRowKeys.name(tableOfBatch(change.batch), change.batch));
      if (change.replaces !== undefined)
        branch.hold(batchRowKeys.batch({ ...change.batch, number: change.replaces }));
    }
    if (topic === undefined) return;
    const hasOffset = change.foreseen !== undefined && change.kind === "publish";
    const ids = hasOffset ? undefined : eventIdsAffectedBy(this.#deps.model, change);
    if (hasOffset) branch.hold(offsetsLockName(topic.id));
    if (ids === undefined) branch.hold(...topicLockRange(topic.id));
    for (const id of ids ?? []) branch.hold(eventLockName(topic.id, String(id)));
  }

  /**
   * Returns the change's topic, if it exists. Throws CONFLICT if the change does not belong on this
   * shard, for example because the topic has moved.
   */
  #topicOf(change: ShardTopicChange): Topic | undefined {
    const {
      model: { catalog, results },
      links,
    } = this.#deps;
    const batch = batchOfChange(change);
    if (batch !== undefined) {
      if (results.outbox.ownsTable(tableOfBatch(batch))) return undefined;
      throw transactionAbortedError(abortReasonTopicsChanged);
    }
    const name = topicNameOfChange(change);
    const named = name === undefined ? undefined : catalog.find(topicRef(change.namespaceId, name));
    const origin =
      change.kind === "settle" ? decodeUnverifiedTopicPartition(change.deliveryId) : undefined;
    const topic = origin === undefined ? named : catalog.byId(origin.topicId);
    const isOpen = topic === undefined ? links.own === META_SHARD : topic.away === undefined;
    if (isOpen && String(topic?.held) === String(change.partitions)) return topic;
    throw transactionAbortedError(abortReasonTopicsChanged);
  }

  #commit(tx: Transaction, all: PreparedTopicChangeSet, steps: readonly ApplyChange[]): void {
    const applyAll = () => this.#applyAll(tx, all.changes, steps);
    if (tx.atFinish === undefined) return this.#report(tx, all, applyAll());
    const { open } = this.#deps.model.dispatcher;
    const results = tryAndUndo(tx, applyAll);
    const changes = all.changes.map((change, at): PreparedTopicChange => {
      const isBatchDelivery =
        change.kind === "settle" && open.decodeId(change.deliveryId) === undefined;
      const singleIds = isBatchDelivery
        ? open.singleIds(must(open.find(change.deliveryId)))
        : undefined;
      const tried = change.mayFail === true ? results[at] : undefined;
      return { ...this.#toStore(change), topicId: this.#topicOf(change)?.id, singleIds, tried };
    });
    tx.prepareFinish?.(this.#draftsOfFinish({ ...all, changes }));
    return tx.atFinish(FINISHER, encodePreparedTopicChanges({ ...all, changes }));
  }

  #draftsOfFinish(all: PreparedTopicChangeSet): DraftedTopicChanges {
    const drafts: DraftedTopicChanges = new DraftedTopicChanges(this.#deps, all, (isBusy) => {
      if (isBusy) this.#finishing.set(all.id, drafts);
      else this.#finishing.delete(all.id);
    });
    return drafts;
  }

  /** Adds what the change needs to be applied after a restart. */
  #toStore(change: ShardTopicChange): ShardTopicChange {
    const { model } = this.#deps;
    if (change.kind === "run") return { ...change, command: withRunId(model, change.command) };
    if (change.kind !== "reserved") return change;
    return { ...change, decidedChunks: model.largeBatches.chunksOf(change.key) };
  }

  #applyAll(
    tx: Transaction,
    changes: readonly ShardTopicChange[],
    steps?: readonly ApplyChange[],
  ): TopicChangeResult[] {
    return changes.map((change, at) => {
      // These checks also cover the changes that have run ahead in slices.
      const { namespaceId: id, namespace: name } = change;
      if (name !== undefined) this.#deps.host.namespaces.check(tx, { id, name });
      this.#topicOf(change);
      return steps?.[at]?.(tx) ?? this.#apply(tx, change, () => undefined);
    });
  }

  *#applyInSteps(
    tx: Transaction,
    change: ShardTopicChange,
    { drafts, at, isDryRun }: { drafts: DraftedTopicChanges; at: number; isDryRun: boolean },
  ): Steps<TopicChangeResult> {
    const result = yield* drafts.applyInSteps(tx, at);
    const applyDraft = () => result ?? drafts.apply(tx, at);
    if (isDryRun) return this.#applyIfItFits(tx, change, applyDraft);
    return this.#apply(tx, change, applyDraft);
  }

  /**
   * Applies a change in the dry run of a prepare, which has no size limit. Throws TOO_LARGE if the
   * commit could not apply it even in steps, because it could then never release its locks.
   */
  #applyIfItFits(
    tx: Transaction,
    change: ShardTopicChange,
    applyDraft: ApplyDraft,
  ): TopicChangeResult {
    // A cancel or reschedule takes as many operations as it needs.
    if ("selector" in change) return this.#apply(tx, change, applyDraft);
    // A refused message would block its outbox, so it may use the whole record of its step.
    const bytesMax = this.#deps.shard.operationBytesMax * (change.kind === "message" ? 2 : 1);
    const applyLimited = (step: ShardTopicChange, draft: ApplyDraft = () => undefined) => {
      const before = must(tx.writtenBytes);
      const result = this.#apply(tx, step, draft);
      const bytes = must(tx.writtenBytes) - before;
      if (bytes > bytesMax) throw invalidWriteSizeError(bytes, bytesMax);
      return result;
    };
    try {
      return tx.savepoint(() => applyLimited(change, applyDraft));
    } catch (error) {
      if (change.kind !== "publishes" || !isCronosError(error, "TOO_LARGE")) throw error;
    }
    // Undoing each step keeps a block that they all rewrite from filling the memory.
    for (const step of stepsOf(change)) tryAndUndo(tx, () => applyLimited(step));
    return this.#apply(tx, change, applyDraft);
  }

  /**
   * Applies a change. Throws if its result differs from the result that the client has already
   * received.
   */
  #apply(tx: Transaction, change: ShardTopicChange, applyDraft: ApplyDraft): TopicChangeResult {
    const { expected, foreseen } = change;
    this.#topicOf(change);
    if (change.kind === "record") this.#checkNumber(tx, change.batch);
    const result = this.#resultOf(tx, change, applyDraft);
    if (foreseen !== undefined && comparableResult(foreseen) !== comparableResult(result))
      throw transactionAbortedError(abortReasonTopicsChanged);
    if (expected !== undefined && change.kind === "publish") {
      checkDuplicatePrediction(expected, must(result.receipt).duplicate, change.event);
    }
    return result;
  }

  /** A batch's number is allocated in memory, before a possible restart, move or upgrade. */
  #checkNumber(tx: Transaction, batch: BatchAddress): void {
    const isOutdated = isSharedBatch(batch) && this.#deps.links.supports("homeBatches");
    if (isOutdated || tx.get(batchRowKeys.batch(batch)) !== undefined)
      throw transactionAbortedError(abortReasonTopicsChanged);
  }

  #resultOf(tx: Transaction, change: ShardTopicChange, applyDraft: ApplyDraft): TopicChangeResult {
    try {
      return applyDraft() ?? applyTopicChange(tx, this.#deps.model, change);
    } catch (error) {
      if (change.mayFail !== true || !isCronosError(error, "INVALID_ARGUMENT")) throw error;
      return { error: { code: error.code, message: error.message } };
    }
  }

  #report(
    tx: Transaction,
    all: PreparedTopicChangeSet,
    results: readonly TopicChangeResult[],
  ): void {
    const { id, replyTo, changes } = all;
    tx.onDurable(() => {
      if (replyTo !== undefined) this.service.notify(replyTo, "applied", id, results);
      for (const [at, change] of changes.entries()) {
        if (change.actor === undefined || !("selector" in change)) continue;
        const entry = eventsAuditEntry({ ...change, count: results[at]?.count ?? 0 }, change.actor);
        if (entry === false) continue;
        const namespace = this.#deps.host.namespaces.pathOf(change.namespaceId);
        void this.#deps.audit.record(change.actor, { ...entry, namespace });
      }
    });
  }
}

function tryAndUndo<T>(tx: Transaction, run: () => T): T {
  let result: T | undefined;
  try {
    tx.savepoint(() => {
      result = run();
      throw endOfTrial;
    });
  } catch (error) {
    if (error !== endOfTrial) throw error;
  }
  return must(result);
}

/**
 * Returns a comparable form of a result, without fields that change over time, such as the state of
 * a replaced event.
 */
function comparableResult({ receipt, count, error, reply }: TopicChangeResult): string {
  const run = JSON.stringify(reply, (name, value: unknown) => (runTimes.has(name) ? 0 : value));
  return String([receipt?.partition, receipt?.offset, receipt?.duplicate, count, error?.code, run]);
}
