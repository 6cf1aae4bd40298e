/**
 * Writes the many index entries of one document in time slices. In autocommit they go into a draft,
 * which the document's operation applies. In a transaction they follow the document, before any
 * other call can use the transaction. If neither works, BucketWriter writes them as usual.
 */
import { must } from "../../base/assert.ts";
import { isCronosError, toCronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import { finishSteps, wrapEachStep } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import { compiledRulesOfBucket } from "../../models/documents/bucket-rules.ts";
import type { Index } from "../../models/documents/bucket.ts";
import {
  draftEntries,
  sortEntries,
  writeEntries,
} from "../../models/documents/prepared-entries.ts";
import type {
  DoubtfulKeys,
  EntryChange,
  PreparedEntries,
} from "../../models/documents/prepared-entries.ts";
import { findTakenKeys } from "../../models/documents/taken-keys.ts";
import type { Clock } from "../../ports/clock.ts";
import type { InteractiveTransaction, MultiStepSavepoint } from "../../shard/interactive.ts";
import type { Shard } from "../../shard/shard.ts";
import type { ConflictCheckedView } from "../../shard/transaction.ts";
import type { WriteDraft } from "../../shard/write-draft.ts";
import type { SessionCallContext } from "../sessions/call-context.ts";
import { writeInOpenTransaction } from "../sessions/sliced-write.ts";
import type { MaybePromise } from "./documents-api.ts";
import { hasManyEntries, preparedChangesOf } from "./prepared-keys.ts";
import type { DocumentWrite } from "./prepared-keys.ts";

function isSameChange(a: EntryChange, b: EntryChange): boolean {
  if (a.index !== b.index || a.idKey !== b.idKey) return false;
  return areSameKeys(a.added, b.added) && areSameKeys(a.removed, b.removed);
}

function areSameKeys(a: readonly Key[], b: readonly Key[]): boolean {
  return a === b || (a.length === b.length && a.every((key, at) => key === b[at]));
}

export class SlicedEntryWriter {
  #write: DocumentWrite;
  readonly #changes: readonly EntryChange[];
  #draft: WriteDraft | undefined;
  /** In autocommit, this transaction only reads, to notice unique keys that are taken meanwhile. */
  #reader: InteractiveTransaction | undefined;
  #taken: DoubtfulKeys | undefined;
  /** The size of the client's transaction when the search for taken keys began. */
  #writtenBytes = 0;
  /** Whether the transaction has the document without its entries. */
  #isOwed = false;
  #reserveBytes = 0;

  /** Returns undefined unless the write's keys are prepared, and many. */
  static *of(write: DocumentWrite): Steps<SlicedEntryWriter | undefined> {
    if (!hasManyEntries([write])) return undefined;
    return new SlicedEntryWriter(write, yield* sortEntries(preparedChangesOf(write)));
  }

  private constructor(write: DocumentWrite, changes: readonly EntryChange[]) {
    this.#write = write;
    this.#changes = changes;
  }

  get write(): DocumentWrite {
    return this.#write;
  }

  /** Takes over a prepared write that changes the same entries. Otherwise it returns false. */
  adopt(write: DocumentWrite): boolean {
    if (write.bucket !== this.#write.bucket || this.#draft?.isValid !== true) return false;
    const own = preparedChangesOf(this.#write);
    const others = preparedChangesOf(write);
    const isSame =
      own.length === others.length && own.every((it, at) => isSameChange(it, must(others[at])));
    if (isSame) this.#write = write;
    return isSame;
  }

  get isOffered(): boolean {
    return compiledRulesOfBucket(this.#write.bucket).preparedEntries !== undefined;
  }

  /** The caller must call release() afterwards. */
  async buildDraft(shard: Shard): Promise<void> {
    if (this.#draft?.isValid === true) return;
    this.#draft = (await shard.drafts.build((draft) => this.#fill(draft, shard)))?.draft;
  }

  *#fill(draft: WriteDraft, shard: Shard): Steps<true> {
    this.#reserveBytes = yield* draftEntries(draft, this.#changes);
    this.#taken ??= yield* this.#findTaken(() => (this.#reader ??= shard.begin()));
    return true;
  }

  /** Runs an attempt of the write, which applies the draft if it gets that far without a pause. */
  withDraft<T>(attempt: () => T): T {
    try {
      return this.offerDraft(attempt);
    } finally {
      this.release();
    }
  }

  /** Works like withDraft() but keeps the draft for another attempt. */
  offerDraft<T>(attempt: () => T): T {
    return this.#offer(attempt, (tx) => {
      if (this.#draft?.isValidAfter(tx) !== true) return undefined;
      const taken = this.#takenIn(tx);
      tx.useReserve(this.#reserveBytes);
      return this.#draft.applyTo(tx) ? taken : undefined;
    });
  }

  #takenIn(tx: ConflictCheckedView): DoubtfulKeys {
    try {
      this.#reader?.checkReads();
      return must(this.#taken);
    } catch (error) {
      if (!isCronosError(error)) throw error;
      return finishSteps(this.#findTaken(() => tx));
    }
  }

  release(): void {
    this.#draft?.release();
    this.#reader?.rollback();
  }

  *checkIn(transaction: InteractiveTransaction): Steps<void> {
    this.#writtenBytes = transaction.writtenBytes;
    this.#taken = yield* wrapEachStep(
      this.#findTaken(() => transaction),
      (step) => transaction.checked(step),
    );
  }

  /** Runs an attempt that writes no other document, and then writes the entries that it left out. */
  async writeAfter<T>(
    attempt: () => MaybePromise<T>,
    context: SessionCallContext,
    {
      clock,
      statement,
    }: { readonly clock: Clock; readonly statement: MultiStepSavepoint | undefined },
  ): Promise<T> {
    const transaction = must(context.transaction);
    const writeDocument = async (): Promise<T> => this.#offerIn(transaction, attempt);
    const writeOwed = async (): Promise<void> => {
      if (!this.#isOwed) return;
      const steps = this.#writeOrEnd(transaction);
      await writeInOpenTransaction(context, clock, () =>
        statement ? wrapEachStep(steps, statement.write) : steps,
      );
    };
    const [result] = await Promise.all([writeDocument(), writeOwed()]);
    return result;
  }

  /** Does the work of checkIn() and writeAfter() for a caller that has the transaction to itself. */
  *writeInSteps<T>(transaction: InteractiveTransaction, attempt: () => T): Steps<T> {
    yield* this.checkIn(transaction);
    const result = this.#offerIn(transaction, attempt);
    if (this.#isOwed) yield* this.#writeOrEnd(transaction);
    return result;
  }

  #offerIn<T>(transaction: InteractiveTransaction, attempt: () => T): T {
    return this.#offer(attempt, (tx) => {
      if (tx !== transaction || transaction.writtenBytes !== this.#writtenBytes) return undefined;
      this.#isOwed = true;
      tx.onUndone(() => (this.#isOwed = false));
      return must(this.#taken);
    });
  }

  *#writeOrEnd(transaction: InteractiveTransaction): Steps<void> {
    try {
      const reserveBytes = yield* wrapEachStep(writeEntries(transaction, this.#changes), (step) => {
        transaction.indexWrites();
        return step();
      });
      if (reserveBytes > 0) transaction.useReserve(reserveBytes);
    } catch (error) {
      // The document must not be committed without its entries.
      transaction.end(toCronosError(error));
      throw error;
    }
  }

  *#findTaken(open: () => ConflictCheckedView): Steps<DoubtfulKeys> {
    const taken = new Map<Index, readonly Key[]>();
    for (const { index, added } of this.#changes) {
      const isChecked = (index.isUnique || index.preparesUnique) && added.length > 0;
      taken.set(index, isChecked ? yield* findTakenKeys(open(), index.id, added) : []);
    }
    return taken;
  }

  #offer<T>(attempt: () => T, applyTo: PreparedEntries["applyTo"]): T {
    const { bucket, before, after } = this.#write;
    const rules = compiledRulesOfBucket(bucket);
    rules.preparedEntries = { before, after, applyTo };
    try {
      return attempt();
    } finally {
      rules.preparedEntries = undefined;
    }
  }
}
