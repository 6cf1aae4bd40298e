/**
 * Inserts documents in batches, so that a hundred documents cost one commit. If a batch fails, its
 * documents are inserted one by one. A large atomic insert writes its batches in a transaction.
 */
import { must } from "../../base/assert.ts";
import { isCronosError, toCronosError } from "../../base/errors.ts";
import type { CronosError } from "../../base/errors.ts";
import { tryOrUndefined } from "../../base/or-undefined.ts";
import { partlyAppliedError } from "../../base/outcome.ts";
import type { Steps } from "../../base/steps.ts";
import { findElement, readValue } from "../../bson/read.ts";
import type { BsonValue } from "../../bson/types.ts";
import { idFieldName, withIdFirst, withNewId } from "../../models/documents/bucket-writer.ts";
import type { BucketWriter } from "../../models/documents/bucket-writer.ts";
import type { Bucket } from "../../models/documents/bucket.ts";
import { FILTER_CHANGES_MAX, StoredFilters } from "../../models/documents/stored-filters.ts";
import { computeYieldingIfSlow } from "../../mql/pauses.ts";
import type { SharedMemoryBudget } from "../../mql/query-context.ts";
import type { Pausable } from "../../mql/steps.ts";
import type { Clock } from "../../ports/clock.ts";
import { runSlice } from "../../ports/run-slice.ts";
import type { Shard } from "../../shard/shard.ts";
import type { SessionNamespace } from "../common/session-namespace.ts";
import type { SessionCallContext } from "../sessions/call-context.ts";
import { writeInOpenTransaction } from "../sessions/sliced-write.ts";
import { documentIdOf } from "./bucket-manager.ts";
import type { BucketManager } from "./bucket-manager.ts";
import { LARGE_DOCUMENT_BYTES, LargeWritePreparer, prepareWrite } from "./large-write-preparer.ts";
import { awaitMultiCommitWrite } from "./multi-commit-write.ts";
import { DocumentLockedError } from "./document-locks.ts";
import type {
  FailedStatement,
  InsertRequest,
  InsertResult,
  MaybePromise,
} from "./documents-api.ts";
import { hasManyEntries } from "./prepared-keys.ts";
import { runSyncOrInTimeSlices } from "./slow-values.ts";
import { andThen } from "./maybe-promise.ts";
import { tryInOwnTransaction } from "./own-transaction.ts";
import { WriteThrottle } from "./write-throttle.ts";
import type { RetryableWriteStore } from "./write-receipts.ts";
import { isOutOfSpace } from "./stopped-insert.ts";
import { WriteProgress } from "./write-progress.ts";
import { TIME_SLICE_MS } from "../../ports/scheduler.ts";

/** The limits on the number and size of the documents that one operation inserts. */
const OPERATION_DOCUMENTS = 250;
const OPERATION_BYTES = 1024 * 1024;
const STEP_DOCUMENTS_MIN = 16;
/** A transaction costs more than one operation, so it is used only where that would take long. */
const FEW_DOCUMENTS_MAX = 10_000;
/** With many index entries, a validator or a watch, fewer documents can take too long as well. */
const OPERATION_MS_MAX = 30;

export interface DocumentWriteDependencies {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly buckets: BucketManager;
  readonly receipts: RetryableWriteStore;
  /** The query memory that large intermediate values of expressions count against. */
  readonly memory?: SharedMemoryBudget | undefined;
}

/** Returns whether an operation ends before the document at the position `at`. */
type BatchEndTest = (writer: BucketWriter, at: number) => boolean;

const isFull: BatchEndTest = (writer) => writer.isFull;

/** Thrown, with nothing stored, if an atomic insert is not done at `givesUpAt`. */
class SlowInsertError extends Error {}

export function insertDocuments(
  deps: DocumentWriteDependencies,
  context: SessionCallContext,
  request: InsertRequest,
): MaybePromise<InsertResult> {
  const { documents, pausesIfLarge, isAtomic } = request;
  const mayPause = request.mayPause ?? context.transaction !== undefined;
  const mayPrepare = pausesIfLarge && (isAtomic !== true || documents.length === 1 || mayPause);
  if (!mayPrepare || !documents.some(isLarge)) return runInsert(deps, context, request);
  const { buckets, shard } = deps;
  const preparer = new LargeWritePreparer(deps, context, request);
  if (documents.length > 1 && isAtomic !== true)
    return runInsert(deps, context, { ...request, preparer });
  let withIds: PreparedInsertRequest["withIds"];
  return preparer.run(() => {
    const { id } = buckets.namespaceToWrite(context);
    const bucket = buckets.catalog.find(context.transaction ?? shard.tip, id, request.bucket);
    if (bucket === undefined) return runInsert(deps, context, request);
    const newId = buckets.localIdGenerator(bucket);
    // An invalid _id is reported when its document is written.
    withIds ??= documents.map((it) =>
      isLarge(it) ? tryOrUndefined(() => withIdFirst(it, newId)) : undefined,
    );
    const writes = withIds.flatMap((after) =>
      after ? [{ bucket, before: undefined, after }] : [],
    );
    if (documents.length > 1) preparer.prepareKeys(writes);
    else if (withIds[0] !== undefined) preparer.prepareInsert(bucket, withIds[0]);
    return runInsert(deps, context, { ...request, withIds, isSlow: hasManyEntries(writes) });
  });
}

function isLarge(document: Buffer): boolean {
  return document.length >= LARGE_DOCUMENT_BYTES;
}

interface PreparedInsertRequest extends InsertRequest {
  /** The documents whose index keys are prepared, with _id as their first field. */
  readonly withIds?: readonly (Buffer | undefined)[];
  /** Whether those keys are too many for one step. */
  readonly isSlow?: boolean;
  /** Prepares each large document of an insert that is not atomic. */
  readonly preparer?: LargeWritePreparer;
}

function runInsert(
  deps: DocumentWriteDependencies,
  context: SessionCallContext,
  request: PreparedInsertRequest,
): MaybePromise<InsertResult> {
  const insert = new InsertExecution(deps, context, request);
  if (request.isAtomic !== true) return andThen(insert.validate(), () => insert.inSlices());
  const atOnce = (givesUpAt?: () => number): MaybePromise<InsertResult> => {
    return andThen(insert.validate(), () => {
      return deps.buckets.locks.retrying(() => insert.all(givesUpAt?.()), insert.deadline);
    });
  };
  if (!mayPauseAtomicInsert(deps, context, request)) return atOnce();
  if (context.transaction !== undefined) {
    return andThen(insert.validate(), () => {
      return writeInOpenTransaction(context, deps.clock, () => insert.allInSteps());
    });
  }
  const inTransaction = (): Promise<InsertResult> => {
    const stored = insertInOwnTransaction(deps, context, request);
    // The last resort may wait for the caller's own transaction, so it must not hold the gate.
    const finish = async (result: Awaited<typeof stored>) => {
      return result?.value ?? andThen(context.room(), () => atOnce());
    };
    return request.gate?.after(stored, finish) ?? stored.then(finish);
  };
  if (request.documents.length > FEW_DOCUMENTS_MAX || request.isSlow === true)
    return inTransaction();
  const ifSlow = (error: unknown): Promise<InsertResult> => {
    if (!(error instanceof SlowInsertError)) throw error;
    return inTransaction();
  };
  try {
    const result = atOnce(() => deps.clock.monotonic() + OPERATION_MS_MAX);
    return result instanceof Promise ? result.catch(ifSlow) : result;
  } catch (error) {
    return ifSlow(error);
  }
}

function mayPauseAtomicInsert(
  { shard }: DocumentWriteDependencies,
  { isAtomic, transaction }: SessionCallContext,
  { documents, once, mayPause, newIds }: InsertRequest,
): boolean {
  if (documents.length <= 1 || isAtomic || mayPause === false || once !== undefined) return false;
  if (transaction !== undefined) return true;
  // The check of `newIds` is bound to the caller's context, which has no transaction. An exclusive
  // transaction may be waiting for a call behind the gate.
  return mayPause === true && newIds === undefined && shard.retryPriorities.exclusive === undefined;
}

function insertInOwnTransaction(
  deps: DocumentWriteDependencies,
  context: SessionCallContext,
  request: InsertRequest,
): Promise<{ readonly value: InsertResult } | undefined> {
  const own = { shard: deps.shard, clock: deps.clock, holdsGate: request.gate !== undefined };
  return tryInOwnTransaction(own, context, async (transaction, pause) => {
    const inside = context.inTransaction(transaction);
    // A write would create a namespace that has been removed meanwhile.
    void inside.namespace;
    const insert = new InsertExecution(deps, inside, request);
    await insert.validate();
    const steps = insert.allInSteps();
    while (runSlice(steps, deps.clock).done !== true) await pause();
    return insert.result;
  });
}

/** Returns true if an error concerns one document rather than the whole database. */
export function isPerDocumentError(error: unknown): error is CronosError {
  const isInputError =
    isCronosError(error, "INVALID_ARGUMENT") || isCronosError(error, "TOO_LARGE");
  return isInputError || isCronosError(error, "ALREADY_EXISTS");
}

class InsertExecution {
  /** The monotonic time at which validation and waiting for locks time out. */
  readonly deadline: number | undefined;
  readonly #deps: DocumentWriteDependencies;
  readonly #context: SessionCallContext;
  readonly #request: PreparedInsertRequest;
  readonly #namespace: SessionNamespace;
  readonly #ids: BsonValue[] = [];
  readonly #failed: FailedStatement[] = [];
  /**
   * The batches that an earlier attempt inserted, as a map from start position to document count.
   */
  #done: ReadonlyMap<number, number>;
  readonly #repeated: number[] = [];
  /** The documents that were validated or prepared in advance, with _id as their first field. */
  readonly #validated: (Buffer | undefined)[];
  /** The filters that those documents were validated with, and how many versions of them there were. */
  #filters: StoredFilters | undefined;
  #filterVersions = 0;
  #inserted = 0;
  /** BucketWriter.movedBytes after the previous batch of an atomic insert. */
  #movedBytes = 0;
  /** The number of inserted documents, and the position after the last of them. */
  readonly #progress = new WriteProgress({ inserted: 0, end: 0 });
  /** The position of the next document to insert. */
  #at = 0;
  /** The lock that the next document is waiting for. */
  #locked: DocumentLockedError | undefined;

  constructor(
    deps: DocumentWriteDependencies,
    context: SessionCallContext,
    request: PreparedInsertRequest,
  ) {
    this.#validated = request.withIds?.slice() ?? [];
    this.#deps = deps;
    this.#context = context;
    this.#request = request;
    this.deadline = deps.buckets.locks.deadlineOf(request.maxTimeMs);
    this.#namespace = deps.buckets.namespaceToWrite(context);
    this.#done = deps.receipts.inserted(context, request);
  }

  get result(): InsertResult {
    const repeated = this.#repeated.length === 0 ? undefined : this.#repeated;
    const ids = this.#request.omitsIds === true ? [] : this.#ids;
    return { ids, inserted: this.#inserted, failed: this.#failed, repeated };
  }

  /**
   * Runs the bucket's stored filters on the remaining documents in advance, yielding to the event loop
   * as needed. A validation error is thrown later, when its document is written.
   */
  validate(): MaybePromise<void> {
    const context = this.#context;
    const steps = this.#validationSteps();
    const done =
      steps && runSyncOrInTimeSlices(steps, this.#deps, { context, deadline: this.deadline });
    return done instanceof Promise ? done.then(() => this.validate()) : undefined;
  }

  /** Returns undefined unless the bucket has filters that this insert has not evaluated yet. */
  #validationSteps(): Pausable<void> | undefined {
    if (this.#context.isAtomic || this.#filterVersions > FILTER_CHANGES_MAX) return undefined;
    const bucket = this.#findBucket();
    const filters = StoredFilters.of(bucket, this.#deps.clock, this.#request.bypassValidation);
    if (filters === undefined || filters.arePreparedBy(this.#filters)) return undefined;
    this.#filters = filters;
    this.#filterVersions++;
    return this.#validating(filters, this.#deps.buckets.localIdGenerator(bucket));
  }

  #findBucket(): Bucket | undefined {
    const { buckets, shard } = this.#deps;
    const view = this.#context.transaction ?? shard.tip;
    return buckets.catalog.find(view, this.#namespace.id, this.#request.bucket);
  }

  /** Returns the write of the next document, if that is large and can be prepared. */
  #nextLargeWrite(): { bucket: Bucket; before: undefined; after: Buffer } | undefined {
    const given = this.#request.documents[this.#at] as Buffer;
    const bucket = isLarge(given) && !this.#done.has(this.#at) ? this.#findBucket() : undefined;
    if (bucket === undefined) return undefined;
    const newId = this.#deps.buckets.localIdGenerator(bucket);
    const after = (this.#validated[this.#at] ??= tryOrUndefined(() => withIdFirst(given, newId)));
    return after && { bucket, before: undefined, after };
  }

  *#validating(filters: StoredFilters, newId: () => BsonValue): Pausable<void> {
    const { documents } = this.#request;
    for (let at = this.#at; at < documents.length; at++) {
      try {
        const document = this.#validated[at] ?? withIdFirst(documents[at] as Buffer, newId);
        yield* computeYieldingIfSlow((each) => filters.prepare(each), document);
        this.#validated[at] = document;
      } catch (error) {
        // Ignore an error that concerns only this document, because it is thrown again when the
        // document is written.
        if (!isPerDocumentError(error)) throw error;
      }
    }
  }

  /** Inserts all documents in one atomic operation. */
  all(givesUpAt?: number): InsertResult {
    const { clock } = this.#deps;
    const checkTime: BatchEndTest = (writer, at) => {
      if (
        givesUpAt !== undefined &&
        (at % 32 === 31 || writer.isFull) &&
        clock.monotonic() > givesUpAt
      )
        throw new SlowInsertError();
      return false;
    };
    if (!this.#skipDone()) this.#write(0, this.#request.documents.length, checkTime);
    return this.result;
  }

  /** Inserts all documents into the transaction. If a step throws, the caller undoes the others. */
  *allInSteps(): Steps<InsertResult> {
    const { clock } = this.#deps;
    // What a document costs depends on the indexes, and is many times more before V8 has optimized
    // the code. So the steps start small, and grow while they are short.
    for (let count = STEP_DOCUMENTS_MIN; ;) {
      const end = Math.min(this.#endFrom(this.#at), this.#at + count);
      const lateAt = clock.monotonic() + TIME_SLICE_MS;
      const large = this.#nextLargeWrite();
      const entries = large && (yield* prepareWrite(large));
      const write = (): number => this.#write(this.#at, end);
      this.#at = entries
        ? yield* entries.writeInSteps(must(this.#context.transaction), write)
        : write();
      count =
        clock.monotonic() < lateAt
          ? Math.min(2 * count, OPERATION_DOCUMENTS)
          : Math.max(count >> 1, STEP_DOCUMENTS_MIN);
      if (this.#at === this.#request.documents.length) return this.result;
      yield;
    }
  }

  inSlices(): MaybePromise<InsertResult> {
    const { isAutocommit } = this.#context;
    let isDone: MaybePromise<boolean>;
    try {
      isDone = this.#run();
      if (isDone === true) {
        const mayLosePart = isAutocommit && this.#progress.spansRecords;
        return mayLosePart ? this.#finish(Promise.resolve(this.result)) : this.result;
      }
    } catch (error) {
      if (this.#inserted === 0 || !isAutocommit) throw error;
      return this.#finish(Promise.reject(error));
    }
    return this.#finish(this.#deps.shard.longWrites.run(() => this.#runRemaining(isDone)));
  }

  async #finish(steps: Promise<InsertResult>): Promise<InsertResult> {
    try {
      return await awaitMultiCommitWrite(this.#context, steps, () => this.#inserted > 0);
    } catch (error) {
      const reportsStop = this.#request.reportsStop === true && this.#context.isAutocommit;
      const stored = this.#progress.storedAfter(error);
      if (!reportsStop || !isOutOfSpace(error) || stored === undefined) throw error;
      const { inserted, end } = stored;
      // The stored documents are not a prefix if an earlier attempt has inserted later ones.
      if ([...this.#done.keys()].some((start) => start >= end)) throw partlyAppliedError(error);
      const { ids, failed, repeated } = this.result;
      return {
        ids: ids.slice(0, inserted),
        inserted,
        failed: failed.filter(({ index }) => index < end),
        repeated,
        stoppedAt: end < this.#request.documents.length ? { index: end, error } : undefined,
      };
    }
  }

  #countInserted(start: number, end: number): void {
    this.#inserted += end - start;
    this.#progress.add(this.#deps.shard.pending, { inserted: this.#inserted, end });
  }

  /** Inserts for one time slice. Returns true when all documents have been processed. */
  #run(): MaybePromise<boolean> {
    const { clock } = this.#deps;
    const { documents, preparer } = this.#request;
    const deadline = clock.monotonic() + TIME_SLICE_MS;
    const isLate = (): boolean => !this.#context.isAtomic && clock.monotonic() > deadline;
    const attempt = (): boolean => {
      const large = preparer && this.#nextLargeWrite();
      // While the database closes, no preparation can begin, but the insert may still finish.
      if (large && !this.#deps.shard.longWrites.isClosed)
        preparer.prepareInsert(large.bucket, large.after);
      try {
        this.#writeNext(isLate);
      } catch (error) {
        if (!(error instanceof DocumentLockedError)) throw error;
        this.#locked = error;
      }
      return this.#at >= documents.length;
    };
    while (this.#at < documents.length) {
      preparer?.reset();
      const isDone = preparer ? preparer.run(attempt) : attempt();
      if (isDone !== false || this.#locked || isLate()) return isDone;
    }
    return true;
  }

  async #runRemaining(first: MaybePromise<boolean>): Promise<InsertResult> {
    const pace = new WriteThrottle(this.#deps);
    for (
      let isDone = first;
      !(isDone instanceof Promise ? await isDone : isDone);
      isDone = this.#run()
    ) {
      await pace.next();
      if (this.#locked) await this.#deps.buckets.locks.whenReleased(this.#locked, this.deadline);
      this.#locked = undefined;
      await this.#context.room();
      // The bucket may have got other filters during the pause.
      for (let done = this.validate(); done instanceof Promise; done = this.validate()) {
        await done;
        await this.#context.room();
      }
    }
    return this.result;
  }

  /** Skips the next batch and returns true if an earlier attempt has inserted it. */
  #skipDone(): boolean {
    const start = this.#at;
    const count = this.#done.get(start);
    if (count === undefined) return false;
    const { documents } = this.#request;
    this.#at = Math.min(start + count, documents.length);
    for (let at = start; at < this.#at; at++) {
      const id = findElement(documents[at] as Buffer, 0, idFieldName);
      if (id !== undefined) this.#ids.push(readValue(id));
      this.#repeated.push(at);
    }
    this.#countInserted(start, this.#at);
    return true;
  }

  #writeNext(isLate: () => boolean): void {
    if (this.#skipDone()) return;
    const { documents, isOrdered = true } = this.#request;
    const start = this.#at;
    const end = this.#endFrom(start);
    try {
      this.#at = this.#write(start, end);
      return;
    } catch (error) {
      this.#checkRecoverable(error);
    }
    // The duplicates may come from another attempt of this retryable insert, which ran meanwhile.
    this.#done = this.#deps.receipts.inserted(this.#context, this.#request);
    if (this.#endFrom(start) < end) return;
    for (let index = start; index < end; index++) {
      if (index > start && isLate()) return;
      try {
        this.#write(index, index + 1);
      } catch (error) {
        this.#checkRecoverable(error);
        this.#failed.push({ index, error: toCronosError(error) });
        if (isOrdered) {
          this.#at = documents.length;
          return;
        }
      }
      this.#at = index + 1;
    }
  }

  /**
   * Rethrows an error unless it concerns only one document. Also throws if the error has ended the
   * transaction, as exceeding a size limit does.
   */
  #checkRecoverable(error: unknown): void {
    if (!isPerDocumentError(error)) throw error;
    this.#context.throwIfEnded();
  }

  /** Returns the end position of the batch that begins at `start`. A large document is alone. */
  #endFrom(start: number): number {
    const { documents } = this.#request;
    const last = Math.min(start + OPERATION_DOCUMENTS, documents.length);
    let bytes = 0;
    for (let at = start; at < last; at++) {
      if (this.#done.has(at)) return at;
      const document = documents[at] as Buffer;
      bytes += document.length;
      if (bytes > OPERATION_BYTES || isLarge(document)) return Math.max(at, start + 1);
    }
    return last;
  }

  /** Returns the position after the last inserted document. */
  #write(start: number, endMax: number, endsBefore = isFull): number {
    const { bucket: name, documents, bypassValidation: skipsValidator, once } = this.#request;
    const { newIds, isAtomic } = this.#request;
    const { buckets, receipts } = this.#deps;
    const namespace = this.#namespace;
    let movedBytes = 0;
    let end = start;
    const ids = buckets.locks.write(this.#context, (tx) => {
      if (this.#inserted === 0) buckets.checkCanCreate(tx, namespace, name);
      const bucket = buckets.findOrCreate(tx, namespace, name);
      const inserted = buckets.write(tx, { namespace, bucket, skipsValidator }, (writer) => {
        const written: BsonValue[] = [];
        writer.movedBytes = this.#movedBytes;
        for (let at = start; at < endMax && !endsBefore(writer, at); at++) {
          end = at + 1;
          const given = this.#validated[at] ?? (documents[at] as Buffer);
          if (findElement(given, 0, idFieldName) === undefined) {
            const id = buckets.localIdGenerator(bucket)();
            const document = withNewId(given, id);
            writer.insert(document, { hasNewId: true });
            newIds?.check(document, true);
            written.push(id);
            continue;
          }
          const document = withIdFirst(given, buckets.newId);
          writer.insert(document);
          newIds?.check(
            document,
            findElement(documents[at] as Buffer, 0, idFieldName) === undefined,
          );
          if (this.#request.omitsIds !== true) written.push(documentIdOf(document));
        }
        movedBytes = writer.movedBytes;
        return written;
      });
      if (once !== undefined) {
        const { session, number, statement } = once;
        const listed = this.#request.positions?.slice(start, end).map((at) => statement + at);
        const first = { session, number, statement: listed?.[0] ?? statement + start };
        receipts.putInserted(tx, first, listed ?? end - start);
      }
      return inserted;
    });
    if (isAtomic === true) this.#movedBytes = movedBytes;
    for (const id of ids) this.#ids.push(id);
    this.#countInserted(start, end);
    return end;
  }
}
