/**
 * Stores the outcome of deliveries: acknowledged, failed (a retry row, or a dead letter when the
 * attempts are used up), or postponed. Outcomes that arrive in the same tick of the event loop are
 * stored together, which writes each group position once; thousands take several turns. An outcome
 * that is part of a transaction is stored by that transaction.
 */
import { must } from "../../../base/assert.ts";
import { CronosError, isCronosError } from "../../../base/errors.ts";
import type { ErrorCode } from "../../../base/errors.ts";
import { pushToMapList } from "../../../base/maps.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Random } from "../../../ports/random.ts";
import { activeRecordingSpan } from "../../../ports/tracing.ts";
import { RowsLockedError } from "../../../shard/cross-shard-hooks.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import { computeBackoffMs, retryPolicyOfEvent } from "../messages/retry-policy.ts";
import type { EventResultStore } from "../results/event-results.ts";
import type { Alarm } from "../timing/alarm.ts";
import type { DeliveryDispatcher } from "./dispatcher.ts";
import { leaseKeyOf } from "./lease-row.ts";
import type { GroupPartition } from "../groups/group-partition.ts";
import type { Delivery, Group } from "../groups/group.ts";
import { findBlock } from "../topics/lookup.ts";
import { encodeGroupPosition } from "../topics/position.ts";
import { readRetryRow } from "../groups/retry-queue.ts";
import { encodeFailedEvent, STACK_TRACE_BYTES_MAX } from "../groups/retry.ts";
import { rateLimitWindowsPrefix } from "../topics/rows.ts";
import type { GroupEventRange } from "../groups/event-range-list.ts";
import { putDeadLetter } from "../groups/dead-index.ts";
import { deleteDeadLettersOfAcknowledged } from "../groups/requeued-dead-letters.ts";
import { recordFinishTime } from "../dedup/finish-times.ts";
import type { EventHistory } from "../history/event-history.ts";
import type { AttemptHistoryEntry } from "../topics/history-entry.ts";

/**
 * The size at which a batch of outcomes is ended, counting the copies of failed events and the
 * handler results that it writes.
 */
const OPERATION_BYTES = 4 * 1024 * 1024;
/** An outcome takes up to 50 µs, if it is a failure or the only one of its partition. */
export const OPERATION_OUTCOMES = 512;
/** After this time, the remaining outcomes wait for the next turn of the event loop. */
const TURN_MS = 8;
/**
 * An upper bound of the size of the rate limit rows that are written together with a group's
 * position in a partition.
 */
const LIMIT_BYTES = 1024;
/** The delay before a refused outcome is stored again. */
const STORE_AGAIN_MS = 1000;
/** The errors of a shard that accepts no writes for now. */
const temporaryRefusals: readonly ErrorCode[] = ["DISK_FULL", "READ_ONLY", "OVERLOADED"];

/**
 * A consumer's response to a delivery: success, or failure with an error message. The `also`
 * callback runs in the operation that stores the outcome. It must not throw, because that operation
 * stores the outcomes of other deliveries too.
 */
export type DeliveryOutcome = SuccessOutcome | FailureOutcome;

export interface SuccessOutcome {
  readonly ok: true;
  readonly result?: string | undefined;
  readonly also?: (tx: Transaction) => void;
}

export interface FailureOutcome {
  readonly ok: false;
  readonly error: string;
  /**
   * The stack trace. Only dead letters store it, because retries are many and are rewritten often.
   */
  readonly stack?: string | undefined;
  /** The delay before the next attempt. The default comes from the retry policy. */
  readonly delayMs?: number;
  /** If true, the event is redelivered without using up an attempt. Requires `delayMs`. */
  readonly isPostponed?: boolean;
  /** If true, no event with the same key starts during the delay. Requires a perKey limit. */
  readonly postponesKey?: boolean;
  /** If true, the event becomes a dead letter, however many attempts are left. */
  readonly isFinal?: boolean | undefined;
  /** A multiplier for the delay before the next attempt. */
  readonly backoffFactor?: number;
}

interface Settlement {
  readonly delivery: Delivery;
  readonly outcome: DeliveryOutcome;
}

interface Pending extends Settlement {
  readonly at: GroupPartition | undefined;
  /** The trace span of the request, if it is being traced. */
  readonly traced: ReturnType<typeof activeRecordingSpan>;
  readonly resolve: (committedOffset: number) => void;
  readonly reject: (error: unknown) => void;
}

/** Receives the number of events with each outcome, for the metrics. */
export interface DeliveryOutcomeListener {
  acknowledged(events: number): void;
  failed(events: number): void;
  died(events: number): void;
}

/** An event whose attempt failed, read either from its block or from its retry row. */
interface Failure {
  readonly offset: number;
  readonly due: number;
  readonly createdAt: number;
  /** The number of earlier failed attempts. */
  readonly failures: number;
  readonly event: Uint8Array;
}

export class DeliveryOutcomeWriter {
  readonly #shard: Shard;
  readonly #clock: Clock;
  readonly #dispatcher: DeliveryDispatcher;
  readonly #alarm: Alarm;
  readonly #listener: DeliveryOutcomeListener;
  readonly #history: EventHistory;
  readonly #results: EventResultStore;
  readonly #random: Random;
  readonly #onFailedInTransaction: (delivery: Delivery, retryAt: number) => void;
  #pending: Pending[] = [];
  /** The outcomes that wait for a sliced commit. */
  readonly #deferred: Pending[] = [];
  #scheduled = false;

  constructor(options: {
    readonly shard: Shard;
    readonly clock: Clock;
    readonly dispatcher: DeliveryDispatcher;
    readonly alarm: Alarm;
    readonly listener: DeliveryOutcomeListener;
    readonly history: EventHistory;
    readonly results: EventResultStore;
    readonly random: Random;
    /** Called when a delivery's retry is stored, while the delivery is still open. */
    readonly onFailedInTransaction: (delivery: Delivery, retryAt: number) => void;
  }) {
    this.#shard = options.shard;
    this.#clock = options.clock;
    this.#dispatcher = options.dispatcher;
    this.#alarm = options.alarm;
    this.#listener = options.listener;
    this.#history = options.history;
    this.#results = options.results;
    this.#random = options.random;
    this.#onFailedInTransaction = options.onFailedInTransaction;
  }

  /**
   * Stores a delivery's outcome. When it is durable, resolves with the committed offset of the
   * first event's partition. Rejects with NOT_FOUND if the delivery has already ended or another
   * outcome is being stored.
   */
  settle(delivery: Delivery, outcome: DeliveryOutcome): Promise<number> {
    if (!delivery.isOpen || delivery.isSettling) return Promise.reject(notOpenError());
    const invalid = findInvalidOutcomeError(delivery, outcome);
    // A delivery without a member and a start time was created only for a late response, by taking
    // its event out of the queue.
    const isRecalled = delivery.member === undefined && delivery.startedAt === undefined;
    if (invalid !== undefined) {
      if (isRecalled) this.#dispatcher.giveBack(delivery);
      return Promise.reject(invalid);
    }
    // In an ordered group, count the event as running, so that the next event with its key cannot
    // start until the outcome is stored.
    if (isRecalled && delivery.group.order !== undefined) this.#dispatcher.lease(delivery);
    delivery.isSettling = true;
    delivery.storeAgain = undefined;
    const at = delivery.spans[0]?.at ?? delivery.retries[0]?.at;
    return new Promise((resolve, reject) => {
      this.#queue({ delivery, outcome, at, traced: activeRecordingSpan(), resolve, reject });
    });
  }

  /** Works like settle() if the consumer does not wait for the result, and informs it. */
  settleForConsumer(delivery: Delivery, outcome: DeliveryOutcome): void {
    this.settle(delivery, outcome).then(
      () => delivery.member?.subscriber.settled?.(delivery),
      () => undefined,
    );
  }

  #queue(pending: Pending): void {
    const { delivery, outcome } = pending;
    // The outcome follows a paused commit, which may have cancelled the event already.
    if (delivery.group.topic.isHeld) return this.#queueAfterCommit(pending);
    delivery.isAcknowledged = outcome.ok;
    this.#pending.push(pending);
    this.#schedule();
  }

  #schedule(): void {
    if (this.#scheduled) return;
    this.#scheduled = true;
    this.#clock.soon(() => {
      this.#scheduled = false;
      this.#storePending(true, TURN_MS);
    });
  }

  #queueAfterCommit(pending: Pending): void {
    const { delivery } = pending;
    // The commit, a seek and a rollback must find a delivery that a late response has created.
    if (delivery.member === undefined) this.#dispatcher.lease(delivery);
    this.#dispatcher.extend(delivery, Number.POSITIVE_INFINITY);
    if (this.#deferred.push(pending) > 1) return;
    void must(this.#shard.sliced.ended).then(() => {
      for (const each of this.#deferred.splice(0)) if (checkStillOpen(each)) this.#queue(each);
    });
  }

  /**
   * Stores a delivery's outcome atomically with the other writes of a running operation. The
   * delivery stays with its consumer until the log record is durable, so that a lost record leaves
   * it in progress. Throws NOT_FOUND if the delivery is closed or another outcome is being stored.
   */
  settleIn(tx: Transaction, delivery: Delivery, outcome: DeliveryOutcome): void {
    if (!delivery.isOpen || delivery.isSettling) throw notOpenError();
    const invalid = findInvalidOutcomeError(delivery, outcome);
    if (invalid !== undefined) throw invalid;
    const markSettled = (): void => {
      delivery.isSettling = delivery.isSettledInTransaction = true;
      delivery.isAcknowledged = outcome.ok;
    };
    markSettled();
    tx.onUndone(() => delivery.resetSettlement(), markSettled);
    if (tx.dependOn !== undefined) {
      // During a pause, the delivery can get another outcome, lose events to a seek, or get a lease.
      const { spans } = delivery;
      tx.dependOn(() => delivery.isOpen && !delivery.isSettling && delivery.spans === spans);
      const lease = leaseKeyOf(delivery);
      if (lease !== undefined) tx.delete(lease);
    }
    const touched = new Set<GroupPartition>();
    this.#store(tx, [{ delivery, outcome }], touched);
    tx.onApplied(() => {
      // Copy the delivery's event ranges, because EventRangeList.advance() merges neighbouring
      // ranges in place.
      delivery.spans = delivery.spans.map(({ at, span }) => ({ at, span: { ...span } }));
      for (const at of touched) at.advance();
      this.#dispatcher.extend(delivery, Number.POSITIVE_INFINITY);
    });
    tx.onDurable(() => {
      this.#dispatcher.drop(delivery);
      delivery.member?.subscriber.settled?.(delivery);
    });
  }

  /**
   * Stores the pending outcomes immediately. Those of `group`, or else all, do not wait for a sliced
   * commit, which may then have to start again.
   */
  flush(group?: Group): void {
    this.#storePending(true);
    if (group !== undefined && this.#deferred.every((it) => it.delivery.group !== group)) return;
    for (const each of this.#deferred.splice(0)) {
      each.delivery.isAcknowledged = each.outcome.ok;
      this.#pending.push(each);
    }
    this.#storePending(false);
  }

  /** Stores the outcomes of this tick, so that they count toward the running time slice. */
  storeNow(): void {
    this.#storePending(true, TURN_MS);
  }

  #storePending(mayWait: boolean, ms = Number.POSITIVE_INFINITY): void {
    const pending = this.#pending;
    this.#pending = [];
    const end = pending.length > OPERATION_OUTCOMES ? this.#clock.monotonic() + ms : undefined;
    for (let from = 0; from < pending.length;) {
      if (from > 0 && end !== undefined && this.#clock.monotonic() >= end) {
        this.#pending = pending.slice(from).concat(this.#pending);
        return this.#schedule();
      }
      const to = batchEnd(pending, from);
      this.#storeBatch(
        pending.slice(from, to).filter((each) => checkStillOpen(each)),
        mayWait,
      );
      from = to;
    }
  }

  #storeBatch(batch: readonly Pending[], mayWait: boolean): void {
    if (batch.length === 0) return;
    const touched = new Set<GroupPartition>();
    try {
      const store = (tx: Transaction): void => {
        this.#store(tx, batch, touched);
        this.#checkFullDisk(tx, batch);
      };
      this.#shard.run(mayWait ? this.#shard.sliced.yielding(store) : store);
    } catch (error) {
      if (error instanceof RowsLockedError && this.#shard.sliced.ended !== undefined) {
        if (batch.length === 1) return this.#queueAfterCommit(must(batch[0]));
        for (const each of batch) if (checkStillOpen(each)) this.#storeBatch([each], mayWait);
        return;
      }
      const parts = isCronosError(error, "DISK_FULL") ? splitByNeedOfSpace(batch) : [];
      if (parts.length > 1) {
        for (const part of parts) this.#storeBatch(part, mayWait);
        return;
      }
      for (const each of batch) {
        this.#notStored(each, error);
        each.reject(error);
      }
      return;
    }
    for (const at of touched) at.advance();
    for (const { traced } of batch) this.#shard.traceWait(traced);
    for (const { delivery } of batch) this.#dispatcher.drop(delivery);
    this.#shard.tipDurable().then(
      () => {
        for (const { at, resolve } of batch) resolve(at?.committedOffset ?? 0);
      },
      (error: unknown) => {
        for (const { reject } of batch) reject(error);
      },
    );
  }

  /** Workers must not stop on a full disk, although results and failed events add data. */
  #checkFullDisk(tx: Transaction, batch: readonly Settlement[]): void {
    const { diskFullError } = this.#shard;
    if (diskFullError === undefined) return;
    if (batch.some(isCausedByFullDisk)) throw diskFullError;
    if (!batch.some(hasOtherWrites)) tx.consume(must(tx.writtenBytes));
  }

  #notStored(settlement: Settlement, error: unknown): void {
    const { delivery, outcome } = settlement;
    delivery.resetSettlement();
    if (delivery.member === undefined) return this.#dispatcher.giveBack(delivery);
    const isTemporary = isCronosError(error) && temporaryRefusals.includes(error.code);
    // Waiting for the timeout would keep the handler's slot until then, and run the event again.
    if (delivery.events.length === 0 || (isTemporary && !hasOtherWrites(settlement))) {
      delivery.storeAgain = () => this.settleForConsumer(delivery, outcome);
      this.#dispatcher.extend(delivery, STORE_AGAIN_MS);
    } else if (delivery.startedAt !== undefined) {
      // Restart the timeout. It may have expired in the meantime, and nothing else ends the delivery.
      this.#dispatcher.extend(delivery, delivery.ackTimeoutMs);
    }
  }

  #store(tx: Transaction, batch: readonly Settlement[], touched: Set<GroupPartition>): void {
    for (const settlement of batch) this.#storeOne(tx, settlement, touched);
    for (const at of touched) {
      if (at.ephemeral) continue;
      const position = encodeGroupPosition(at.position());
      tx.put(at.key, position);
      tx.useReserve(at.key.length + position.length + LIMIT_BYTES);
    }
    for (const { group } of new Set(batch.map(({ delivery }) => delivery))) {
      group.limiter?.store(tx, rateLimitWindowsPrefix(group.topic.id, group.id));
    }
  }

  #storeOne(tx: Transaction, settlement: Settlement, touched: Set<GroupPartition>): void {
    const { delivery, outcome } = settlement;
    const { group } = delivery;
    if (outcome.ok) outcome.also?.(tx);
    if (delivery.leaseKey !== undefined) tx.delete(delivery.leaseKey);
    for (const taken of delivery.spans) {
      const { at, span } = taken;
      if (!outcome.ok) this.#failSpan(tx, { at, span, delivery, outcome });
      // An ephemeral group stores only the due time that it has reached.
      else if (taken.isCancelled !== true || group.ephemeral) {
        const { offset, count } = span;
        const { result } = outcome;
        if (!group.ephemeral) this.#history.acknowledged(tx, delivery, taken);
        recordFinishTime(tx, at, span);
        deleteDeadLettersOfAcknowledged(tx, group, { at, offset, count });
        this.#results.acknowledged(tx, group, { partition: at.partition, offset, count, result });
      }
      at.markSettled(tx, span);
      touched.add(at);
    }
    for (const { at, retry } of delivery.retries) {
      const before = readRetryRow(tx, retry);
      // Skip a retry whose row is gone: its event was cancelled, perhaps by this same transaction.
      if (before === undefined) continue;
      tx.delete(retry.key);
      tx.onApplied(() => retry.owner.settled(retry));
      const { offset } = retry;
      if (outcome.ok) {
        const { result } = outcome;
        recordFinishTime(tx, at, { due: before.due, offset, count: 1 });
        deleteDeadLettersOfAcknowledged(tx, group, { at, offset, count: 1 });
        this.#recordHistory(tx, { delivery, event: before.event }, { kind: "acknowledged" });
        this.#results.acknowledgedLate(tx, group, { partition: at.partition, offset, result });
      } else this.#fail(tx, { at, delivery, failure: { ...before, offset }, outcome });
    }
    const count = delivery.events.length;
    const { now } = tx;
    tx.onApplied(() => {
      if (outcome.ok) {
        this.#listener.acknowledged(count);
        group.totals.acknowledged += count;
        group.acknowledgedAt = now;
        if (delivery.member !== undefined) delivery.member.acknowledgedAt = now;
      } else if (outcome.isPostponed !== true) {
        this.#listener.failed(count);
        group.totals.failed += count;
      }
    });
  }

  /** Adds the attempt's outcome to the event's history, unless the group is ephemeral. */
  #recordHistory(
    tx: Transaction,
    { delivery, event }: { readonly delivery: Delivery; readonly event: Uint8Array },
    end: Pick<AttemptHistoryEntry, "kind" | "error" | "nextAt">,
  ): void {
    const { ephemeral, topic } = delivery.group;
    if (ephemeral) return;
    const note = { ...this.#history.attemptOf(delivery, end.kind), ...end };
    this.#history.note(tx, { topic, event, note });
  }

  #failSpan(
    tx: Transaction,
    failed: {
      at: GroupPartition;
      span: GroupEventRange;
      delivery: Delivery;
      outcome: FailureOutcome;
    },
  ): void {
    const { at, span, delivery, outcome } = failed;
    const { isSettledInTransaction: isStored } = delivery;
    for (let offset = span.offset; offset < span.offset + span.count; offset++) {
      // Read through the transaction, because it may already have cancelled the event.
      const own = isStored ? findBlock(tx, at.partition, offset) : undefined;
      const block = own ?? at.block(this.#shard.tip, offset);
      if (block === undefined || at.isPassedOver(block, offset)) continue;
      const { createdAt } = block;
      const event = block.event(offset - block.firstOffset);
      const failure = { offset, due: span.due, createdAt, failures: 0, event };
      this.#fail(tx, { at, delivery, failure, outcome });
    }
  }

  #fail(
    tx: Transaction,
    failed: { at: GroupPartition; delivery: Delivery; failure: Failure; outcome: FailureOutcome },
  ): void {
    const { at, delivery, failure, outcome } = failed;
    const { group } = delivery;
    const attempt = { delivery, event: failure.event };
    const { topic } = group;
    const own = retryPolicyOfEvent(failure.event);
    const { error, isPostponed = false, isFinal = false, backoffFactor = 1 } = outcome;
    const failures = failure.failures + (isPostponed ? 0 : 1);
    if ((isFinal || failures >= topic.attemptsFor(own)) && !isPostponed) {
      const dead = { ...failure, failures, error, stack: outcome.stack, deadAt: tx.now };
      const { offset } = failure;
      putDeadLetter(tx, group, { partition: at.partition.number, offset, failed: dead });
      recordFinishTime(tx, at, { due: failure.due, offset, count: 1 });
      this.#recordHistory(tx, attempt, { kind: "dead", error });
      this.#results.died(tx, group, { partition: at.partition, offset, failed: dead });
      tx.onApplied(() => {
        group.totals.died++;
        // Do not report the dead letters of an ephemeral group, because nobody can read them.
        if (!group.ephemeral) this.#listener.died(1);
      });
      return;
    }
    const policy = { ...topic.jobs.retry, ...own };
    const defaultMs = topic.settings.retryBackoffMs;
    const { delayMs = computeBackoffMs(policy, { failures, defaultMs }, this.#random) } = outcome;
    // Use the wall clock. The shard's clock never goes back, so it stays ahead after the system
    // clock was set back, which would delay the retry.
    const retryAt = this.#clock.now() + Math.floor(delayMs * backoffFactor);
    const postponed = outcome.postponesKey ? group.limiter?.keyOf(failure.event) : undefined;
    if (postponed !== undefined) {
      group.postponedKeys.postpone(tx, postponed, { now: this.#clock.now(), until: retryAt });
    }
    const key = at.retries.keyAt(retryAt, failure.offset);
    tx.put(key, encodeFailedEvent({ ...failure, failures, error, deadAt: 0 }));
    const end = isPostponed ? { kind: "postponed" as const } : { kind: "failed" as const, error };
    this.#recordHistory(tx, attempt, { nextAt: retryAt, ...end });
    tx.onApplied(() => {
      if (at.retries.added(key)) this.#alarm.set(at, at.retries.nextAt);
      if (delivery.isSettledInTransaction) this.#onFailedInTransaction(delivery, retryAt);
    });
  }
}

/**
 * Returns whether the delivery still awaits an outcome, and rejects the pending request if it does
 * not.
 */
function checkStillOpen({ delivery, reject }: Pending): boolean {
  if (!delivery.isOpen) reject(notOpenError());
  return delivery.isOpen;
}

/**
 * Returns the end of the batch that starts at `from`. Batches are limited in bytes, because each
 * failed event is copied into a new row.
 */
function batchEnd(pending: readonly Pending[], from: number): number {
  let bytes = 0;
  let end = from;
  const last = Math.min(pending.length, from + OPERATION_OUTCOMES);
  while (end < last && bytes < OPERATION_BYTES) {
    const { delivery, outcome } = pending[end++] as Pending;
    if (outcome.ok) {
      // Allow 12 bytes per character of the result: JSON takes up to six, and a job batch stores a
      // second copy.
      bytes += 12 * (outcome.result?.length ?? 0);
      continue;
    }
    const stackBytes = outcome.stack === undefined ? 0 : STACK_TRACE_BYTES_MAX;
    for (const event of delivery.events) bytes += (event.size ?? event.bytes.length) + stackBytes;
  }
  return end;
}

function hasOtherWrites({ outcome }: Settlement): boolean {
  return outcome.ok && outcome.also !== undefined;
}

/**
 * Returns whether a handler has failed because it could not write. Such a failure waits for space
 * and keeps its handler's slot. Otherwise the whole backlog would use up its attempts.
 */
function isCausedByFullDisk({ outcome }: Settlement): boolean {
  if (outcome.ok || outcome.isPostponed === true) return false;
  return [outcome.error, outcome.stack].some((text) => text?.includes("Disk is full") === true);
}

/** Separates the outcomes that a full disk limits in different ways. */
function splitByNeedOfSpace(batch: readonly Pending[]): Pending[][] {
  const parts = new Map<string, Pending[]>();
  for (const each of batch) pushToMapList(parts, needOfSpace(each), each);
  return [...parts.values()];
}

function needOfSpace(settlement: Settlement): "none" | "reserve" | "other writes" | "waits" {
  if (isCausedByFullDisk(settlement)) return "waits";
  if (hasOtherWrites(settlement)) return "other writes";
  return settlement.outcome.ok && settlement.outcome.result === undefined ? "none" : "reserve";
}

/** Returns an error if the outcome is invalid for this delivery, and undefined otherwise. */
export function findInvalidOutcomeError(
  delivery: Delivery,
  outcome: DeliveryOutcome,
): CronosError | undefined {
  const { events, group } = delivery;
  if (!outcome.ok && outcome.postponesKey === true && group.limits.perKey === undefined) {
    return new CronosError(
      "INVALID_ARGUMENT",
      `Cannot postpone a key: group ${group.name} has no perKey limit. Set one with limitGroup()`,
    );
  }
  if (!outcome.ok || outcome.result === undefined || events.length <= 1) return undefined;
  const text = `A result needs a delivery of one event: this one has ${events.length}`;
  return new CronosError("INVALID_ARGUMENT", text);
}

function notOpenError(): CronosError {
  const text =
    "Delivery is not in progress: its events are settled, queued again, cancelled or replaced";
  return new CronosError("NOT_FOUND", text);
}
