/**
 * Stores the outcome of deliveries: acknowledged, failed (a retry row, or a dead letter when the
 * attempts are used up), or postponed. Outcomes that arrive in one turn of the event loop are one
 * operation, and a group's position is written once for all of them. Those that belong to a
 * transaction are stored by it.
 */
import { CronosError, isCronosError } from "../../../base/errors.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Random } from "../../../ports/random.ts";
import { recordingSpan } from "../../../ports/tracing.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import { backoffOf, retryOfEvent } from "../messages/retry-policy.ts";
import type { EventResults } from "../results/event-results.ts";
import type { Alarm } from "../timing/alarm.ts";
import type { Dispatcher } from "./dispatcher.ts";
import type { GroupPartition } from "../groups/group-partition.ts";
import type { Delivery } from "../groups/group.ts";
import { findBlock } from "../topics/lookup.ts";
import { encodePosition } from "../topics/position.ts";
import { readRetry } from "../groups/retry-queue.ts";
import { encodeFailed, STACK_BYTES_MAX } from "../groups/retry.ts";
import { ratesPrefix } from "../topics/rows.ts";
import type { GroupSpan } from "../groups/span-list.ts";
import { putDeadLetter } from "../groups/dead-index.ts";
import { noteFinished } from "../dedup/finish-times.ts";
import type { EventHistory } from "../history/event-history.ts";
import type { AttemptNote } from "../topics/note.ts";

/** An operation takes no further failed deliveries once they have this many bytes. */
const OPERATION_BYTES = 4 * 1024 * 1024;
/** More than the rows of a group's limits take. */
const LIMIT_BYTES = 1024;

/**
 * Acknowledged, or failed with the consumer's words. `also` is done by the same operation: it must
 * not throw, since other deliveries are settled by that operation, too.
 */
export type Outcome = Succeeded | Failed;

export interface Succeeded {
  readonly ok: true;
  readonly result?: string | undefined;
  readonly also?: (tx: Transaction) => void;
}

export interface Failed {
  readonly ok: false;
  readonly error: string;
  /** Stored only with a dead letter: retries may be many, and are written again and again. */
  readonly stack?: string | undefined;
  /** Wait before the next attempt; absent: the topic's backoff. */
  readonly delayMs?: number;
  /** It was no failure: the event comes again as the same attempt. Needs delayMs. */
  readonly isPostponed?: boolean;
  /** No other event of its key starts before the delay is over. Needs a perKey limit. */
  readonly postponesKey?: boolean;
  /** The event becomes a dead letter, however many attempts are left. */
  readonly isFinal?: boolean | undefined;
  /** Lengthens the backoff. */
  readonly backoffFactor?: number;
}

interface Settlement {
  readonly delivery: Delivery;
  readonly outcome: Outcome;
}

interface Pending extends Settlement {
  readonly at: GroupPartition | undefined;
  /** Of the request, in a trace. */
  readonly traced: ReturnType<typeof recordingSpan>;
  readonly resolve: (committedOffset: number) => void;
  readonly reject: (error: unknown) => void;
}

/** Reports of the settler. */
export interface SettleListener {
  acknowledged(events: number): void;
  failed(events: number): void;
  died(events: number): void;
}

/** One event that was not acknowledged, wherever it is. */
interface Failure {
  readonly offset: number;
  readonly due: number;
  readonly createdAt: number;
  /** Before this one. */
  readonly failures: number;
  readonly event: Uint8Array;
}

export class Settler {
  readonly #shard: Shard;
  readonly #clock: Clock;
  readonly #dispatcher: Dispatcher;
  readonly #alarm: Alarm;
  readonly #listener: SettleListener;
  readonly #history: EventHistory;
  readonly #results: EventResults;
  readonly #random: Random;
  readonly #onSettled: () => void;
  #pending: Pending[] = [];
  #scheduled = false;

  constructor(options: {
    readonly shard: Shard;
    readonly clock: Clock;
    readonly dispatcher: Dispatcher;
    readonly alarm: Alarm;
    readonly listener: SettleListener;
    readonly history: EventHistory;
    readonly results: EventResults;
    readonly random: Random;
    /** Positions of groups moved. */
    readonly onSettled: () => void;
  }) {
    this.#shard = options.shard;
    this.#clock = options.clock;
    this.#dispatcher = options.dispatcher;
    this.#alarm = options.alarm;
    this.#listener = options.listener;
    this.#history = options.history;
    this.#results = options.results;
    this.#random = options.random;
    this.#onSettled = options.onSettled;
  }

  /**
   * Settles a delivery. Resolves when that is durable, with the committed offset of the partition
   * of its first event. NOT_FOUND when it is not out, or being settled already.
   */
  settle(delivery: Delivery, outcome: Outcome): Promise<number> {
    if (!delivery.isOut || delivery.isSettling) return Promise.reject(notOut());
    const invalid = outcomeError(delivery, outcome);
    // A late answer takes its event out of the queue.
    const isRecalled = delivery.member === undefined && delivery.startedAt === undefined;
    if (invalid !== undefined) {
      if (isRecalled) this.#dispatcher.giveBack(delivery);
      return Promise.reject(invalid);
    }
    // Its key must stay occupied until the outcome is stored.
    if (isRecalled && delivery.group.order !== undefined) this.#dispatcher.lease(delivery);
    delivery.isSettling = true;
    delivery.isAcknowledged = outcome.ok;
    const at = delivery.spans[0]?.at ?? delivery.retries[0]?.at;
    return new Promise((resolve, reject) => {
      this.#pending.push({ delivery, outcome, at, traced: recordingSpan(), resolve, reject });
      if (this.#scheduled) return;
      this.#scheduled = true;
      this.#clock.soon(() => this.flush());
    });
  }

  /**
   * Settles a delivery in a running operation, together with what that writes. The delivery stays
   * with its consumer until the record is durable: if that is lost, it was never answered.
   * NOT_FOUND when it is not out, or being settled already.
   */
  settleIn(tx: Transaction, delivery: Delivery, outcome: Outcome): void {
    if (!delivery.isOut || delivery.isSettling) throw notOut();
    const invalid = outcomeError(delivery, outcome);
    if (invalid !== undefined) throw invalid;
    delivery.isSettling = delivery.isStored = true;
    delivery.isAcknowledged = outcome.ok;
    tx.onUndone(() => delivery.stays());
    const touched = new Set<GroupPartition>();
    this.#store(tx, [{ delivery, outcome }], touched);
    tx.onApplied(() => {
      // advance() lets spans grow over their neighbours.
      delivery.spans = delivery.spans.map(({ at, span }) => ({ at, span: { ...span } }));
      for (const at of touched) at.advance();
      this.#dispatcher.extend(delivery, Number.POSITIVE_INFINITY);
      this.#onSettled();
    });
    tx.onDurable(() => {
      this.#dispatcher.drop(delivery);
      delivery.member?.subscriber.settled?.(delivery);
    });
  }

  /** Stores what is pending now. */
  flush(): void {
    this.#scheduled = false;
    const pending = this.#pending;
    this.#pending = [];
    for (let from = 0; from < pending.length;) {
      const to = batchEnd(pending, from);
      this.#storeBatch(pending.slice(from, to).filter((each) => isOut(each)));
      from = to;
    }
  }

  #storeBatch(batch: readonly Pending[]): void {
    if (batch.length === 0) return;
    const touched = new Set<GroupPartition>();
    try {
      this.#shard.run((tx) => this.#store(tx, batch, touched));
    } catch (error) {
      const done = batch.filter(freesSpace);
      if (isCronosError(error, "DISK_FULL") && done.length > 0 && done.length < batch.length) {
        this.#storeBatch(done);
        this.#storeBatch(batch.filter((each) => !freesSpace(each)));
        return;
      }
      for (const { delivery, reject } of batch) {
        this.#notStored(delivery);
        reject(error);
      }
      return;
    }
    for (const at of touched) at.advance();
    for (const { traced } of batch) this.#shard.showWait(traced);
    for (const { delivery } of batch) this.#dispatcher.drop(delivery);
    this.#onSettled();
    this.#shard.tipDurable().then(
      () => {
        for (const { at, resolve } of batch) resolve(at?.committedOffset ?? 0);
      },
      (error: unknown) => {
        for (const { reject } of batch) reject(error);
      },
    );
  }

  #notStored(delivery: Delivery): void {
    delivery.stays();
    if (delivery.member === undefined) this.#dispatcher.giveBack(delivery);
    // Its time may have run out meanwhile, and nothing else would end it.
    else if (delivery.startedAt !== undefined) {
      this.#dispatcher.extend(delivery, delivery.ackTimeoutMs);
    }
  }

  #store(tx: Transaction, batch: readonly Settlement[], touched: Set<GroupPartition>): void {
    for (const settlement of batch) this.#storeOne(tx, settlement, touched);
    for (const at of touched) {
      if (at.ephemeral) continue;
      const position = encodePosition(at.position());
      tx.put(at.key, position);
      tx.useReserve(at.key.length + position.length + LIMIT_BYTES);
    }
    for (const { group } of new Set(batch.map(({ delivery }) => delivery))) {
      group.limiter?.store(tx, ratesPrefix(group.topic.id, group.id));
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
      else if (!group.ephemeral) this.#history.acknowledged(tx, delivery, taken);
      if (outcome.ok) {
        const { offset, count } = span;
        const { result } = outcome;
        noteFinished(tx, at, span);
        this.#results.acknowledged(tx, group, { partition: at.partition, offset, count, result });
      }
      at.markSettled(tx, span);
      touched.add(at);
    }
    for (const { at, retry } of delivery.retries) {
      const before = readRetry(tx, retry);
      // It was cancelled, perhaps by this very transaction.
      if (before === undefined) continue;
      tx.delete(retry.key);
      tx.onApplied(() => retry.owner.settled(retry));
      const { offset } = retry;
      if (outcome.ok) {
        const { result } = outcome;
        noteFinished(tx, at, { due: before.due, offset, count: 1 });
        this.#note(tx, { delivery, event: before.event }, { kind: "acknowledged" });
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

  /** What a private group does with an event is no part of the event's life. */
  #note(
    tx: Transaction,
    { delivery, event }: { readonly delivery: Delivery; readonly event: Uint8Array },
    end: Pick<AttemptNote, "kind" | "error" | "nextAt">,
  ): void {
    const { ephemeral, topic } = delivery.group;
    if (ephemeral) return;
    const note = { ...this.#history.attemptOf(delivery, end.kind), ...end };
    this.#history.note(tx, { topic, event, note });
  }

  #failSpan(
    tx: Transaction,
    failed: { at: GroupPartition; span: GroupSpan; delivery: Delivery; outcome: Failed },
  ): void {
    const { at, span, delivery, outcome } = failed;
    const { isStored } = delivery;
    for (let offset = span.offset; offset < span.offset + span.count; offset++) {
      // A transaction may have cancelled the event before.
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
    failed: { at: GroupPartition; delivery: Delivery; failure: Failure; outcome: Failed },
  ): void {
    const { at, delivery, failure, outcome } = failed;
    const { group } = delivery;
    const attempt = { delivery, event: failure.event };
    const { topic } = group;
    const own = retryOfEvent(failure.event);
    const { error, isPostponed = false, isFinal = false, backoffFactor = 1 } = outcome;
    const failures = failure.failures + (isPostponed ? 0 : 1);
    if ((isFinal || failures >= topic.attemptsFor(own)) && !isPostponed) {
      const dead = { ...failure, failures, error, stack: outcome.stack, deadAt: tx.now };
      const { offset } = failure;
      putDeadLetter(tx, group, { partition: at.partition.number, offset, failed: dead });
      noteFinished(tx, at, { due: failure.due, offset, count: 1 });
      this.#note(tx, attempt, { kind: "dead", error });
      this.#results.died(tx, group, { partition: at.partition, offset, failed: dead });
      tx.onApplied(() => {
        group.totals.died++;
        // A private group ends with its subscription: its dead letters could not be read.
        if (!group.ephemeral) this.#listener.died(1);
      });
      return;
    }
    const policy = { ...topic.jobs.retry, ...own };
    const defaultMs = topic.settings.retryBackoffMs;
    const { delayMs = backoffOf(policy, { failures, defaultMs }, this.#random) } = outcome;
    // By the wall clock: shard time may be ahead of it after a clock step.
    const retryAt = this.#clock.now() + Math.floor(delayMs * backoffFactor);
    const postponed = outcome.postponesKey ? group.limiter?.keyOf(failure.event) : undefined;
    if (postponed !== undefined) {
      group.postponedKeys.postpone(tx, postponed, { now: this.#clock.now(), until: retryAt });
    }
    const key = at.retries.keyAt(retryAt, failure.offset);
    tx.put(key, encodeFailed({ ...failure, failures, error, deadAt: 0 }));
    const end = isPostponed ? { kind: "postponed" as const } : { kind: "failed" as const, error };
    this.#note(tx, attempt, { nextAt: retryAt, ...end });
    tx.onApplied(() => {
      if (at.retries.added(key)) this.#alarm.set(at, at.retries.nextAt);
    });
  }
}

/** Whether the delivery is still in progress; if not it was voided, and settles nothing. */
function isOut({ delivery, reject }: Pending): boolean {
  if (!delivery.isOut) reject(notOut());
  return delivery.isOut;
}

/** End of the batch that starts at `from`: failed events are written again, which may be much. */
function batchEnd(pending: readonly Pending[], from: number): number {
  let bytes = 0;
  let end = from;
  while (end < pending.length && bytes < OPERATION_BYTES) {
    const { delivery, outcome } = pending[end++] as Pending;
    if (outcome.ok) {
      // JSON takes up to six bytes for a character, and a batch stores a copy.
      bytes += 12 * (outcome.result?.length ?? 0);
      continue;
    }
    const stackBytes = outcome.stack === undefined ? 0 : STACK_BYTES_MAX;
    for (const event of delivery.events) bytes += (event.size ?? event.bytes.length) + stackBytes;
  }
  return end;
}

/** Results take space, and so do failed events, which are stored again. */
function freesSpace({ outcome }: Settlement): boolean {
  return outcome.ok && outcome.result === undefined;
}

/** Why the delivery cannot have this outcome; undefined if it can. */
export function outcomeError(delivery: Delivery, outcome: Outcome): CronosError | undefined {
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

function notOut(): CronosError {
  const text =
    "Delivery is not in progress: its events are settled, queued again, cancelled or replaced";
  return new CronosError("NOT_FOUND", text);
}
