/**
 * Computes the update and the index keys of a large document in time slices, before the operation
 * that writes it. An attempt that needs them is aborted, and runs again when they are ready. They
 * are used only if the document and the bucket's definition are still the same, so the write stays
 * one atomic operation. See docs/design/queries.md.
 */
import { must } from "../../base/assert.ts";
import type { Key } from "../../base/key.ts";
import { finishSteps } from "../../base/steps.ts";
import { cpuWorkMeter } from "../../base/work-meter.ts";
import { compiledRulesOfBucket } from "../../models/documents/bucket-rules.ts";
import {
  documentIdKey,
  documentRowKey,
  readDocumentByIdKey,
} from "../../models/documents/bucket-writer.ts";
import type { Bucket } from "../../models/documents/bucket.ts";
import { UNYIELDING_WORK_UNITS_MAX } from "../../mql/pauses.ts";
import type { Pausable } from "../../mql/steps.ts";
import type { ChangedDocument, CompiledUpdate } from "../../mql/update/update.ts";
import type { Clock } from "../../ports/clock.ts";
import { runSlice } from "../../ports/run-slice.ts";
import type { MultiStepSavepoint } from "../../shard/interactive.ts";
import type { Shard } from "../../shard/shard.ts";
import type { SessionCallContext } from "../sessions/call-context.ts";
import { continueStepsInTransaction } from "../sessions/transaction-pauses.ts";
import type { BucketManager } from "./bucket-manager.ts";
import type { BaseBucketRequest, MaybePromise } from "./documents-api.ts";
import { andThen } from "./maybe-promise.ts";
import type { CompiledUpdateOrDelete, MatchedDocument } from "./pausable-evaluator.ts";
import { PreparedBatch } from "./prepared-batch.ts";
import { hasManyEntries, prepareKeys } from "./prepared-keys.ts";
import type { DocumentWrite } from "./prepared-keys.ts";
import { SlicedEntryWriter } from "./sliced-entry-writer.ts";
import { runInTimeSlices } from "./slow-values.ts";
import { awaitInTime, timeLimitError } from "./time-limit.ts";

export const LARGE_DOCUMENT_BYTES = 128 * 1024;
/** A preparation that needs at most this many `cpuWorkMeter` units does not pause. */
const UNPAUSED_WORK_MAX = 2 * UNYIELDING_WORK_UNITS_MAX;
/** If other writers invalidate this many preparations, the operation does the work itself. */
export const PAUSES_MAX = 3;

interface Dependencies {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly buckets: BucketManager;
}

type Request = Pick<BaseBucketRequest, "pausesIfLarge" | "maxTimeMs" | "keyChange">;

export interface PreparedWrite {
  readonly bucket: Bucket;
  /** The stored document. Its prepared index keys belong to this Buffer object. */
  readonly document: Buffer;
  /** The update, whose apply() returns the prepared result or throws its error. */
  readonly update: CompiledUpdate | undefined;
}

/** Thrown to abort an attempt. LargeWritePreparer.run() catches it. */
export class PreparationNeeded extends Error {
  readonly steps: Pausable<void>;
  /** The row of the document, unless it is new. */
  readonly row: Key | undefined;

  constructor(steps: Pausable<void>, row?: Key) {
    super("Write of a large document takes long");
    this.steps = steps;
    this.row = row;
  }
}

export class LargeWritePreparer {
  /** When the write's time limit ends. It does not start again with an attempt. */
  readonly deadline: number | undefined;
  readonly #deps: Dependencies;
  readonly #context: SessionCallContext;
  readonly #request: Request;
  #prepared: PreparedWrite | undefined;
  #batch: PreparedBatch | undefined;
  #inserted: DocumentWrite | undefined;
  /** Set by a preparation with many index entries, until the pause takes it. */
  #entries: SlicedEntryWriter | undefined;
  #offered: SlicedEntryWriter | undefined;
  /** The draft of the previous attempt. It still serves if others have changed only other fields. */
  #drafted: SlicedEntryWriter | undefined;
  #pauses = 0;
  /** The savepoint of a statement with several documents, which must include their entries. */
  statement: MultiStepSavepoint | undefined;

  constructor(deps: Dependencies, context: SessionCallContext, request: Request) {
    this.#deps = deps;
    this.#context = context;
    this.#request = request;
    this.deadline = deps.buckets.locks.deadlineOf(request.maxTimeMs);
  }

  get mayPause(): boolean {
    const { isAtomic, transaction } = this.#context;
    if (!this.#request.pausesIfLarge || isAtomic || this.#pauses >= PAUSES_MAX) return false;
    // A change of the shard key must lock the document in the step in which it reads it.
    if (this.#request.keyChange !== undefined) return false;
    // The function of an exclusive transaction may be waiting for a call behind the gate.
    return transaction !== undefined || this.#deps.shard.retryPriorities.exclusive === undefined;
  }

  /** If so, the attempt must end after one document, because its index entries follow later. */
  get offersEntries(): boolean {
    return this.#offered?.isOffered === true;
  }

  /** Whether prepare() is for this write. A pipeline pauses through pausable-evaluator.ts. */
  accepts({ update, hasLargeValues }: CompiledUpdateOrDelete, document: Buffer): boolean {
    if (update?.hasSlowPosition === true) return true;
    if (document.length < LARGE_DOCUMENT_BYTES && hasLargeValues !== true) return false;
    return update?.hasExpressions !== true;
  }

  /** Whether a write that may pause could change too many index entries of these documents. */
  mayBeSlow(
    bucket: Bucket,
    { hasLargeValues }: CompiledUpdateOrDelete,
    documents: readonly Buffer[],
  ): boolean {
    if (!this.mayPause) return false;
    if (hasLargeValues === true) return true;
    const bytes = documents.reduce((sum, { length }) => sum + length, 0);
    if (bytes < LARGE_DOCUMENT_BYTES) return false;
    return compiledRulesOfBucket(bucket).withEntries.some(({ search, index }) => {
      return search !== undefined || index.fields.some(({ isMultikey }) => isMultikey);
    });
  }

  /** Returns undefined if the operation must do the work itself. It can throw PreparationNeeded. */
  prepare(
    bucket: Bucket,
    update: CompiledUpdate | undefined,
    document: Buffer,
  ): PreparedWrite | undefined {
    if (this.#isPrepared(bucket, document)) return this.#prepared;
    if (!this.mayPause) return undefined;
    const row = documentRowKey(bucket, document);
    if (this.#context.isAutocommit && this.#deps.buckets.locks.turns.has(row))
      throw new PreparationNeeded(
        this.#prepareNewest(bucket, update, documentIdKey(document)),
        row,
      );
    this.#finishOrAbort(this.#prepare(bucket, update, document), row);
    return this.#prepared;
  }

  /** Prepares the index keys for the result of a pipeline. It can throw PreparationNeeded. */
  prepareComputed(
    bucket: Bucket,
    { update }: CompiledUpdateOrDelete,
    match: MatchedDocument,
  ): MatchedDocument {
    if (!this.#isPrepared(bucket, match.document)) {
      if (!this.mayPause) return match;
      const computed = { ...must(update), apply: () => match.applied?.changed };
      this.#finishOrAbort(
        this.#prepare(bucket, computed, match.document),
        documentRowKey(bucket, match.document),
      );
    }
    const { document, update: known } = must(this.#prepared);
    return { document, applied: { changed: known?.apply(document) } };
  }

  #isPrepared(bucket: Bucket, document: Buffer): boolean {
    return this.#prepared?.bucket === bucket && this.#prepared.document.equals(document);
  }

  /** Prepares the index keys and entries of a new document. It can throw PreparationNeeded. */
  prepareInsert(bucket: Bucket, document: Buffer): void {
    if (this.#inserted?.bucket === bucket && this.#inserted.after === document) return;
    if (this.mayPause) this.#finishOrAbort(this.#prepareInsert(bucket, document));
  }

  /** Prepares only the keys, for writes that share an attempt. It can throw PreparationNeeded. */
  prepareKeys(writes: readonly DocumentWrite[]): void {
    if (this.mayPause && this.#pauses === 0) this.#finishOrAbort(prepareAllKeys(writes));
  }

  /** Runs steps that must precede the operation. It can throw PreparationNeeded. */
  runAhead(steps: Pausable<void>): void {
    if (this.mayPause) this.#finishOrAbort(steps);
    else finishSteps(steps);
  }

  /** Returns what prepareBatch() has computed for this version of the bucket's definition. */
  batchOf(bucket: Bucket): PreparedBatch | undefined {
    return this.#batch?.bucket === bucket ? this.#batch : undefined;
  }

  /** Aborts an operation on several documents in autocommit, which runs again when they are prepared. */
  prepareBatch(
    bucket: Bucket,
    rules: CompiledUpdateOrDelete,
    matches: readonly MatchedDocument[],
  ): never {
    const earlier = this.batchOf(bucket);
    this.#batch?.release();
    this.#batch = new PreparedBatch(bucket);
    throw new PreparationNeeded(this.#batch.prepare(matches, rules, earlier));
  }

  /** Must be called when a write of several documents has made progress. */
  reset(): void {
    this.#pauses = 0;
    this.#prepared = undefined;
  }

  /** Runs `attempt`, and again after each preparation that it has asked for. */
  run<T>(attempt: () => MaybePromise<T>): MaybePromise<T> {
    try {
      const result = attempt();
      if (!(result instanceof Promise)) return result;
      return result.catch((error: unknown) => this.#retry(error, attempt));
    } catch (error) {
      return this.#retry(error, attempt);
    }
  }

  #finishOrAbort(steps: Pausable<void>, row?: Key): void {
    const rest = remainingSteps(steps);
    // Many entries take long to write, even if their keys were quick to compute.
    if (rest || this.#entries) throw new PreparationNeeded(rest ?? steps, row);
  }

  #takeEntries(): SlicedEntryWriter | undefined {
    const entries = this.#entries;
    this.#entries = undefined;
    return entries;
  }

  #retry<T>(error: unknown, attempt: () => MaybePromise<T>): Promise<T> {
    if (!(error instanceof PreparationNeeded)) throw error;
    const { shard } = this.#deps;
    this.#pauses++;
    if (this.#context.isAutocommit)
      return shard.longWrites.run(() => this.#retryInTurn(error, attempt));
    return this.#retryInTransaction(error, attempt);
  }

  async #retryInTransaction<T>(
    { steps, row }: PreparationNeeded,
    attempt: () => MaybePromise<T>,
  ): Promise<T> {
    const context = this.#context;
    await this.#pauseInTransaction(steps, row);
    const entries = this.#takeEntries();
    if (entries === undefined) return this.run(attempt);
    await this.#pauseInTransaction(entries.checkIn(must(context.transaction)));
    this.#offered = entries;
    const options = { clock: this.#deps.clock, statement: this.statement };
    return this.run(() => entries.writeAfter(attempt, context, options));
  }

  #retryInTurn<T>({ steps, row }: PreparationNeeded, attempt: () => MaybePromise<T>): Promise<T> {
    const { shard, buckets } = this.#deps;
    const context = this.#context;
    const turn = row === undefined ? undefined : buckets.locks.turns.join(row);
    let entries: SlicedEntryWriter | undefined;
    const ready = context.interruptions.during(async (checkInterrupt) => {
      const check = (): void => {
        shard.longWrites.checkTime();
        checkInterrupt();
      };
      await (turn?.begun && awaitInTime(this.#deps.clock, this.deadline, turn.begun));
      await runInTimeSlices(steps, this.#deps, { check, deadline: this.deadline });
      entries = this.#takeEntries();
      const drafter = this.#batch?.needsDraft === true ? this.#batch : entries;
      if (drafter !== undefined) {
        await drafter.buildDraft(shard);
        check();
        this.#checkDeadline();
      }
      if (shard.retryPriorities.exclusive === undefined) await context.room();
    });
    // The turn and the gate are released when the attempt has started, because it may then wait
    // for a transaction.
    const start = async (): Promise<T> => {
      turn?.end();
      if (shard.retryPriorities.exclusive === undefined)
        return this.run(() => (entries ? this.#withDraft(entries, attempt) : attempt()));
      this.#pauses = PAUSES_MAX;
      return andThen(context.room(), attempt);
    };
    const gate = this.#request.pausesIfLarge;
    const result = typeof gate === "object" ? gate.after(ready, start) : ready.then(start);
    return result.finally(() => {
      turn?.end();
      entries?.release();
      this.#batch?.release();
    });
  }

  #withDraft<T>(entries: SlicedEntryWriter, attempt: () => T): T {
    let isKept = false;
    this.#drafted = entries;
    try {
      return entries.offerDraft(attempt);
    } catch (error) {
      isKept = error instanceof PreparationNeeded;
      throw error;
    } finally {
      if (!isKept) this.#releaseDraft();
    }
  }

  #releaseDraft(): void {
    this.#drafted?.release();
    this.#drafted = undefined;
  }

  #checkDeadline(): void {
    if (this.#deps.clock.monotonic() > (this.deadline ?? Number.POSITIVE_INFINITY))
      throw timeLimitError();
  }

  #pauseInTransaction(steps: Pausable<void>, row?: Key): Promise<void> {
    const { clock, buckets } = this.#deps;
    const { transaction, interruptions } = this.#context;
    // Without the lock, frequent writes of the document would make every attempt conflict.
    if (row !== undefined && transaction && buckets.locks.isIsolated(transaction))
      buckets.locks.tryLock(transaction, row);
    return interruptions.during((checkInterrupt) => {
      const advance = (isLast: boolean): IteratorResult<undefined, void> => {
        checkInterrupt();
        this.#context.throwIfEnded();
        this.#checkDeadline();
        return isLast ? { done: true, value: finishSteps(steps) } : runSlice(steps, clock);
      };
      return continueStepsInTransaction(must(transaction), clock, { advance });
    });
  }

  *#prepareNewest(bucket: Bucket, update: CompiledUpdate | undefined, idKey: Key): Pausable<void> {
    const document = readDocumentByIdKey(this.#deps.shard.tip, bucket.id, idKey);
    if (document !== undefined) yield* this.#prepare(bucket, update, document);
  }

  *#prepare(bucket: Bucket, update: CompiledUpdate | undefined, stored: Buffer): Pausable<void> {
    // The store may keep its own Buffer object for long, and the prepared keys with it.
    const document = stored.subarray();
    let changed: ChangedDocument | undefined;
    let apply = (): ChangedDocument | undefined => changed;
    try {
      changed = update?.applyInSteps
        ? yield* update.applyInSteps(document)
        : update?.apply(document);
    } catch (error) {
      // The error counts only if the operation finds this version of the document.
      apply = () => {
        throw error;
      };
    }
    if (update === undefined || changed !== undefined) {
      this.#entries = yield* this.#prepareEntries({
        bucket,
        before: document,
        after: changed?.document,
      });
    }
    this.#prepared = { bucket, document, update: update && { ...update, apply } };
  }

  *#prepareEntries(write: DocumentWrite): WritePreparation {
    const drafted = this.#drafted;
    yield* prepareKeys(write, drafted?.write);
    if (drafted?.adopt(write) === true) return drafted;
    this.#releaseDraft();
    return yield* SlicedEntryWriter.of(write);
  }

  *#prepareInsert(bucket: Bucket, document: Buffer): Pausable<void> {
    const write = { bucket, before: undefined, after: document };
    this.#entries = yield* prepareWrite(write);
    this.#inserted = write;
  }
}

export function isLargePipelineResult(
  { update }: CompiledUpdateOrDelete,
  { document, applied }: MatchedDocument,
): boolean {
  if (update?.hasExpressions !== true || applied?.changed === undefined) return false;
  return Math.max(document.length, applied.changed.document.length) >= LARGE_DOCUMENT_BYTES;
}

function remainingSteps(steps: Pausable<void>): Pausable<void> | undefined {
  const workMax = cpuWorkMeter.done + UNPAUSED_WORK_MAX;
  while (steps.next().done !== true) {
    if (cpuWorkMeter.done > workMax) return thenYield(steps);
  }
  return undefined;
}

/** Keeps the last step, which copies the document, out of the time slice of the operation. */
function* thenYield(steps: Pausable<void>): Pausable<void> {
  yield* steps;
  yield;
}

function* prepareAllKeys(writes: readonly DocumentWrite[]): Pausable<void> {
  for (const write of writes) yield* prepareKeys(write);
}

/** Steps that compute the index keys of a write, and return a writer if the entries are many. */
export type WritePreparation = Pausable<SlicedEntryWriter | undefined>;

export function* prepareWrite(write: DocumentWrite, keys = prepareKeys(write)): WritePreparation {
  yield* keys;
  return yield* SlicedEntryWriter.of(write);
}

/** Prepares the write if it takes little work. Otherwise it returns the remaining steps. */
export function beginPreparingWrite(write: DocumentWrite): WritePreparation | undefined {
  const { bucket, before, after } = write;
  const isSmall = Math.max(before?.length ?? 0, after?.length ?? 0) < LARGE_DOCUMENT_BYTES;
  if (isSmall && compiledRulesOfBucket(bucket).slowFilters.length === 0) return undefined;
  const keys = remainingSteps(prepareKeys(write));
  return keys || hasManyEntries([write]) ? prepareWrite(write, keys) : undefined;
}
