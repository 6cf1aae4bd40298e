/**
 * Writes the events of a topic to a bucket, one after the other. See events/binding-runner.ts.
 *
 *   delivered ──> waiting ── its turn ──> written and acknowledged, as one operation
 *                                ├──────> the same in a transaction, if it has to look for long
 *                                ├──────> with the next ones in a transaction, on other shards
 *                                └──────> failed: nothing of it is there
 */
import { CronosError, isCronosError, toCronosError } from "../../../base/errors.ts";
import { Fifo } from "../../../base/fifo.ts";
import { isBucketAway } from "../../../models/documents/placement.ts";
import type { Delivery } from "../../../models/events/groups/group.ts";
import { decodeEvent } from "../../../models/events/messages/stored-event.ts";
import { mongoCodeOf, mongoCodes } from "../../../mql/mql-error.ts";
import type { Clock } from "../../../ports/clock.ts";
import { sleep } from "../../../ports/sleep.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import { RareWarnings } from "../../common/rare-warnings.ts";
import { BoundMember } from "../../events/binding-runner.ts";
import type { BoundMemberOptions } from "../../events/binding-runner.ts";
import type { CallContext } from "../../sessions/call-context.ts";
import type { Session } from "../../sessions/session.ts";
import type { Documents } from "../documents.ts";
import { failureText } from "./failure-text.ts";
import type { WriteEvent } from "./write-event.ts";

/** Events that are delivered and not written yet. */
const CREDITS = 1000;
/** Events are written for so long, then others have a turn. */
const SLICE_MS = 4;
/** Tries of a transaction that conflicts with others. */
const TRIES_MAX = 20;
/** Events in one transaction on other shards, and the time after which it takes no more. */
const TOGETHER_MAX = 200;
const TOGETHER_MS_MAX = 100;
/** For all tries of an event. */
const TRANSACTION_MS_MAX = 60_000;
/** Until an event is tried again after a failure that is not its own, such as a full disk. */
const PAUSE_MS = 1000;
/** After a quota has rejected an event. The next event may be smaller, or delete a document. */
const QUOTA_PAUSE_MS = 100;

export interface BoundTopicOptions extends Omit<BoundMemberOptions, "credits" | "handlers"> {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly session: Session;
  readonly write: WriteEvent;
  readonly documents: Pick<Documents, "transactionsOf">;
  /** The topic or the group is gone. */
  readonly onEnded: () => void;
}

/** One binding on one topic. */
export class BoundTopic {
  readonly #options: BoundTopicOptions;
  readonly #member: BoundMember;
  readonly #waiting = new Fifo<Delivery>();
  #running: Promise<void> | undefined;
  #isRunning = false;
  #isStopped = false;
  /** Halved when a transaction of several events fails, and doubled after a success. */
  #together = TOGETHER_MAX;
  /** Those at the front of the queue that were written together with an earlier one. */
  readonly #written = new Set<Delivery>();
  readonly #warnings: RareWarnings;

  constructor(options: BoundTopicOptions) {
    this.#options = options;
    this.#warnings = new RareWarnings(options);
    this.#member = new BoundMember({ ...options, credits: CREDITS, handlers: 1 }, this);
  }

  /** Resolves when nothing is written any more, and others can have its events. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    // Ends a transaction, and with it what #run() waits for.
    this.#options.session.close();
    await this.#running;
    await this.#member.leave();
    // Leaving does not return the delivery that was in progress.
    const { consumers } = this.#options.model;
    const again = { ok: false, error: "It was stopped", delayMs: 0, isPostponed: true } as const;
    for (let each = this.#waiting.shift(); each !== undefined; each = this.#waiting.shift()) {
      if (each.isOut && !each.isSettling) await consumers.settle(each, again).catch(() => {});
    }
  }

  deliver(delivery: Delivery): boolean {
    this.#waiting.push(delivery);
    if (this.#isStopped) return false;
    if (!this.#isRunning) {
      this.#isRunning = true;
      this.#running = this.#run();
    }
    return true;
  }

  ended(reason: string): void {
    if (this.#isStopped) return;
    this.#isStopped = true;
    this.#options.warn(reason);
    this.#options.onEnded();
  }

  async #run(): Promise<void> {
    const { clock, shard } = this.#options;
    do {
      // Do not block the dispatcher.
      await new Promise<void>((resolve) => clock.soon(resolve));
      try {
        await shard.room();
        await this.#writeSome();
      } catch (error) {
        // Nothing can be written now.
        if (!this.#isStopped) this.#options.warn(toCronosError(error).message);
        await sleep(clock, PAUSE_MS);
      }
    } while (this.#waiting.size > 0 && !this.#isStopped);
    this.#isRunning = false;
  }

  async #writeSome(): Promise<void> {
    const { clock } = this.#options;
    const began = clock.monotonic();
    while (!this.#isStopped && clock.monotonic() - began < SLICE_MS) {
      const delivery = this.#waiting.peek();
      if (delivery === undefined) return;
      const slow = this.#written.delete(delivery) ? undefined : this.#write(delivery);
      if (slow !== undefined) await slow;
      if (!this.#isStopped) this.#waiting.shift();
    }
  }

  /** Returns what to wait for if it takes longer. */
  #write(delivery: Delivery): Promise<void> | undefined {
    const { session, write } = this.#options;
    const [source] = delivery.events;
    // It was revoked meanwhile: cancelled, or its time was over.
    if (source === undefined || !delivery.isOut) return undefined;
    const event = decodeEvent(source);
    try {
      session.atomically(() => {
        write(session.context, event);
        session.write((tx) => this.#acknowledge(tx, delivery));
      });
    } catch (error) {
      const isAway = isBucketAway(error);
      if (isAway || mongoCodeOf(error) === mongoCodes.MaxTimeMSExpired) {
        const slow = isAway ? this.#writeAway(delivery) : this.#writeSlowly(delivery, 1);
        return slow.catch((late) => this.#fail(delivery, late));
      }
      return this.#fail(delivery, error);
    }
    return undefined;
  }

  #acknowledge(tx: Transaction, { deliveryId }: Delivery): void {
    this.#options.model.consumers.settleIn(tx, deliveryId, { ok: true });
  }

  /** Each commit waits for the disk, so it takes the following events along. */
  async #writeAway(first: Delivery): Promise<void> {
    for (;;) {
      const count = Math.min(this.#together, this.#waiting.size);
      try {
        await this.#writeSlowly(first, count);
        this.#together = Math.min(2 * this.#together, TOGETHER_MAX);
        return;
      } catch (error) {
        if (count === 1 || this.#isStopped) throw error;
        this.#together = Math.floor(count / 2);
      }
    }
  }

  /** The write needs many documents or other shards: others have their turns meanwhile. */
  async #writeSlowly(first: Delivery, count: number): Promise<void> {
    const { session, model } = this.#options;
    model.consumers.extend(first, TRANSACTION_MS_MAX);
    for (let tries = 1; ; tries++) {
      const transactions = this.#options.documents.transactionsOf(session);
      await transactions.begin();
      const { transaction } = session;
      if (transaction === undefined) throw new CronosError("CLOSED", "Transaction has ended");
      try {
        const written = await this.#writeFirst(session.context, count);
        await transactions.commit(transaction);
        for (const each of written) if (each !== first) this.#written.add(each);
        return;
      } catch (error) {
        transactions.rollback(transaction);
        if (!isCronosError(error, "CONFLICT") || count > 1 || tries === TRIES_MAX) throw error;
      }
    }
  }

  async #writeFirst(context: CallContext, count: number): Promise<Delivery[]> {
    const { write, clock } = this.#options;
    const written: Delivery[] = [];
    const began: number = clock.monotonic();
    for (const delivery of this.#waiting) {
      const [source] = delivery.events;
      if (source === undefined || !delivery.isOut) break;
      await write(context, decodeEvent(source));
      context.writeAtCommit((tx) => this.#acknowledge(tx, delivery));
      written.push(delivery);
      if (written.length === count || clock.monotonic() - began > TOGETHER_MS_MAX) break;
    }
    return written;
  }

  /** Returns what to wait for before the next event. */
  #fail(delivery: Delivery, thrown: unknown): Promise<void> | undefined {
    if (!delivery.isOut || delivery.isSettling || this.#isStopped) return undefined;
    const failure = toCronosError(thrown);
    const isItsOwn = failure.kind === "request" || isCronosError(thrown, "TIMEOUT");
    const outcome = { ok: false, error: failureText(failure) } as const;
    const postponed = { ...outcome, delayMs: PAUSE_MS, isPostponed: true };
    this.#member.settle(delivery, isItsOwn ? outcome : postponed);
    if (failure.code !== "LIMIT_EXCEEDED") return undefined;
    this.#warnings.tell("quota", `waits: ${failure.message}`);
    return sleep(this.#options.clock, QUOTA_PAUSE_MS);
  }
}
