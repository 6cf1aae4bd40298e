/**
 * Makes retryable writes idempotent. Each write stores a receipt with its result, and a retry with
 * the same identity returns that result instead of writing again.
 */
import { CronosError, isCronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import { mqlError } from "../../mql/mql-error.ts";
import {
  importReceiptFromShard,
  dropSessionReceipts,
  findInsertReceipts,
  findWriteReceipt,
  hasRetryableWriteReceipts,
  pruneExpiredReceipts,
  putReceiptReplyDocument,
  putInsertReceipt,
  putWriteReceipt,
} from "../../models/documents/retryable-write-receipts.ts";
import type {
  RetryableWriteReceipt,
  RetryableWriteId,
  WriteReceiptInput,
} from "../../models/documents/retryable-write-receipts.ts";
import type { UpkeepBacklog } from "../../ports/upkeep-backlog.ts";
import type { Shard } from "../../shard/shard.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { SessionCallContext } from "../sessions/call-context.ts";
import type { InsertRequest, RetryableWriteAttempt } from "./documents-api.ts";

/** The maximum number of sessions whose receipts are deleted in one operation. */
const DROPPED_MAX = 100;

type Change = "insert" | "update" | "delete" | "findAndModify";

export class RetryableWriteStore {
  readonly #shard: Shard;
  readonly #onFirst: () => void;
  #isKeeping = false;

  /** `onFirst` is called when the first receipt is stored, so that pruning can be scheduled. */
  constructor(shard: Shard, onFirst: () => void) {
    this.#shard = shard;
    this.#onFirst = onFirst;
  }

  rebuild(tip: ReadView): void {
    this.#isKeeping = hasRetryableWriteReceipts(tip);
  }

  /** Whether any receipts may be stored. */
  get isKeeping(): boolean {
    return this.#isKeeping;
  }

  /**
   * Returns the receipt of a single-document write, or undefined if the write has not been applied.
   */
  find(
    context: SessionCallContext,
    what: Change,
    once: RetryableWriteAttempt | undefined,
  ): RetryableWriteReceipt | undefined {
    if (once?.mayBeDone !== true) return undefined;
    const receipt = context.write((tx) => findWriteReceipt(tx, once));
    if (receipt !== undefined && changeOf(receipt) !== what) throw otherWrite(once);
    return receipt;
  }

  /**
   * Returns the batches that earlier attempts of an insert wrote, as a map from start position to
   * document count.
   */
  inserted(context: SessionCallContext, request: InsertRequest): ReadonlyMap<number, number> {
    const { once, documents, positions } = request;
    if (once?.mayBeDone !== true) return nothing;
    const found = context.write((tx) => {
      const first = findWriteReceipt(tx, once);
      if (first !== undefined && changeOf(first) !== "insert") throw otherWrite(once);
      return findInsertReceipts(tx, once, (positions?.at(-1) ?? documents.length - 1) + 1);
    });
    if (positions === undefined || found.size === 0) return found;
    const done = new Set<number>();
    for (const [first, count] of found) for (let at = 0; at < count; at++) done.add(first + at);
    return new Map(positions.flatMap((position, at) => (done.has(position) ? [[at, 1]] : [])));
  }

  putInserted(tx: Transaction, name: RetryableWriteId, inserted: number | readonly number[]): void {
    putInsertReceipt(tx, name, inserted);
    this.#keeps(tx);
  }

  /** Stores a receipt of a bucket that is moving to this shard. */
  adopt(tx: Transaction, key: Key, row: Buffer): void {
    importReceiptFromShard(tx, key, row);
    this.#keeps(tx);
  }

  /** Stores the receipt of a single-document write. Must be the last step of the operation. */
  putWritten(tx: Transaction, name: RetryableWriteAttempt, written: WriteReceiptInput): void {
    // A retry through another process can overlap with an attempt that is still waiting, so both
    // may have found no receipt when they began. Throwing undoes the later write.
    if (name.mayBeDone && findWriteReceipt(tx, name) !== undefined) {
      const text = "Another attempt has applied this retryable write";
      throw new CronosError("CONFLICT", text, { details: { isAlreadyApplied: true } });
    }
    if (!putWriteReceipt(tx, name, written)) {
      tx.onApplied(() => this.#putApart(name, written.answer as Buffer));
    }
    this.#keeps(tx);
  }

  /**
   * Stores a reply that was too large for the write's operation. It follows immediately in a
   * separate record, so only a crash can separate the two.
   */
  #putApart(name: RetryableWriteId, document: Buffer): void {
    try {
      this.#shard.run((tx) => putReceiptReplyDocument(tx, name, document));
    } catch (error) {
      // Ignore a database error, because the write itself has succeeded. A retry will only be
      // unable to return the document.
      if (!isCronosError(error)) throw error;
    }
  }

  #keeps(tx: Transaction): void {
    if (this.#isKeeping) return;
    tx.onApplied(() => {
      this.#isKeeping = true;
      this.#onFirst();
    });
  }

  /** Deletes the receipts of these sessions. If that fails, prune() deletes them later. */
  async drop(sessions: readonly Key[]): Promise<void> {
    if (!this.#isKeeping) return;
    try {
      for (let at = 0; at < sessions.length; at += DROPPED_MAX) {
        const part = sessions.slice(at, at + DROPPED_MAX);
        await this.#shard.execute((tx) => part.forEach((each) => dropSessionReceipts(tx, each)));
      }
    } catch (error) {
      if (!isCronosError(error)) throw error;
    }
  }

  /** Deletes expired receipts in batches. */
  async *prune(backlog: UpkeepBacklog): AsyncGenerator<number, void> {
    let next: Key | undefined;
    do {
      const from = next;
      next = await this.#shard.executeUpkeep(backlog, (tx) => pruneExpiredReceipts(tx, from));
      if (next !== undefined) yield 0;
    } while (next !== undefined);
    this.#isKeeping = hasRetryableWriteReceipts(this.#shard.tip);
  }
}

const nothing: ReadonlyMap<number, number> = new Map();

function changeOf({ kind, answer }: RetryableWriteReceipt): Change {
  if (answer !== undefined) return "findAndModify";
  return kind === "upsert" ? "update" : kind;
}

function otherWrite({ number }: RetryableWriteId): Error {
  return mqlError("InvalidOptions", `txnNumber ${number} of this session was for another command`);
}

/** Returns whether a write was undone because another attempt stored its receipt first. */
export function isAlreadyApplied(error: unknown): boolean {
  return isCronosError(error) && error.details["isAlreadyApplied"] === true;
}
