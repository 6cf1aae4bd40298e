/** Implements update, delete and findAndModify, including upserts and retried writes. */
import { must } from "../../base/assert.ts";
import { tryOrUndefined } from "../../base/or-undefined.ts";
import { finishSteps } from "../../base/steps.ts";
import { cpuWorkMeter } from "../../base/work-meter.ts";
import { tryWithoutYielding } from "../../mql/pauses.ts";
import { isCronosError } from "../../base/errors.ts";
import { areEqual } from "../../bson/compare.ts";
import { isDocument } from "../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import { compileProjection } from "../../mql/compile-projection.ts";
import type { Filter } from "../../mql/filter/filter.ts";
import { compileDeferredParts } from "../../mql/filter/long-alternative.ts";
import { withoutRandomConditions } from "../../mql/filter/random-conditions.ts";
import type { QueryContext } from "../../mql/query-context.ts";
import { isLargeValue } from "../../mql/large-values.ts";
import { mqlError } from "../../mql/mql-error.ts";
import { compileUpdate, isReplacement } from "../../mql/update/compile-update.ts";
import { encodeOperandsInSteps } from "../../mql/update/encoded-operands.ts";
import { compileOperatorUpdateInSteps, hasManyOperands } from "../../mql/update/operator-update.ts";
import type { Pausable } from "../../mql/steps.ts";
import type { CompiledUpdate } from "../../mql/update/update.ts";
import { checkUpsertFilter } from "../../mql/update/upsert-fields.ts";
import type { Bucket } from "../../models/documents/bucket.ts";
import { FILTER_CHANGES_MAX, StoredFilters } from "../../models/documents/stored-filters.ts";
import { withIdFirst } from "../../models/documents/bucket-writer.ts";
import type {
  RetryableWriteReceipt,
  WriteReceiptInput,
} from "../../models/documents/retryable-write-receipts.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { SessionCallContext } from "../sessions/call-context.ts";
import { documentIdOf } from "./bucket-manager.ts";
import { DocumentLockedError } from "./document-locks.ts";
import type {
  DeleteRequest,
  DeleteResult,
  FindAndModifyRequest,
  FindAndModifyResult,
  MaybePromise,
  UpdateOrDeleteRequest,
  RetryableWriteAttempt,
  UpdateRequest,
  UpdateResult,
} from "./documents-api.ts";
import type { DocumentWriteDependencies } from "./insert-documents.ts";
import {
  LARGE_DOCUMENT_BYTES,
  LargeWritePreparer,
  PreparationNeeded,
} from "./large-write-preparer.ts";
import { modifyDocuments } from "./modify-documents.ts";
import type { PreselectedIds, PreparedUpdateOrDelete } from "./change-matches.ts";
import { createQueryContext, DocumentQueryExecutor } from "./document-query-executor.ts";
import type { QueryDependencies } from "./document-query-executor.ts";
import { isAlreadyApplied } from "./write-receipts.ts";

export type UpdateDependencies = DocumentWriteDependencies & QueryDependencies;

/**
 * The maximum number of attempts for an upsert that finds no match but then hits a duplicate key.
 */
const UPSERT_TRIES = 5;
/** Compiling and planning a filter with more ids, which cannot pause, would take too long. */
const FILTERED_IDS_MAX = 1_000;
/** Compiling an update encodes its values. About 128 KB take this many `cpuWorkMeter` units. */
const LARGE_VALUES_WORK = 4_096;

export function updateDocuments(
  deps: UpdateDependencies,
  context: SessionCallContext,
  request: UpdateRequest,
): MaybePromise<UpdateResult> {
  rejectMultiReplacement(request);
  const receipt = deps.receipts.find(context, "update", request.once);
  if (receipt !== undefined) return repeatedUpdate(receipt);
  const modify = new UpdateOrDeleteExecution(deps, context, request);
  const { changedIds } = modify;
  const matched = modify.run((writer, document, changed) => {
    if (changed === undefined) return nothing;
    writer.replace(document, changed.document, changed.description);
    return () => {
      changedIds.push(documentIdOf(document));
      modify.written = { kind: "update", of: document };
    };
  });
  const result = (count: number): UpdateResult => {
    const upsertedId = modify.upserted && documentIdOf(modify.upserted);
    const modified = changedIds.length;
    return { matched: count, modified, upsertedId, changedIds, ...modify.listedResult };
  };
  if (typeof matched === "number") return result(matched);
  return resultOrReceipt(matched.then(result), modify, () => {
    const stored = deps.receipts.find(context, "update", request.once);
    return stored && repeatedUpdate(stored);
  });
}

function repeatedUpdate({ kind, id }: RetryableWriteReceipt): UpdateResult {
  const isUpsert = kind === "upsert";
  const upsertedId = isUpsert ? id : undefined;
  const changedIds = isUpsert || id === undefined ? [] : [id];
  const { length: matched } = changedIds;
  return { matched, modified: matched, upsertedId, changedIds, isRepeated: true };
}

/** Rejects a replacement of multiple documents, which would make them all equal. */
export function rejectMultiReplacement({
  update,
  isMulti,
}: Pick<UpdateRequest, "update" | "isMulti">): void {
  if (!isMulti || !isReplacement(update)) return;
  const text = "multi update is not supported for replacement-style update";
  throw mqlError("FailedToParse", text);
}

export function deleteDocuments(
  deps: UpdateDependencies,
  context: SessionCallContext,
  request: DeleteRequest,
): MaybePromise<DeleteResult> {
  const receipt = deps.receipts.find(context, "delete", request.once);
  if (receipt !== undefined) return repeatedDelete(receipt);
  const modify = new UpdateOrDeleteExecution(deps, context, request);
  const deletedIds = modify.changedIds;
  const deleted = modify.run((writer, document) => {
    writer.delete(document);
    return () => {
      deletedIds.push(documentIdOf(document));
      modify.written = { kind: "delete", of: document };
    };
  });
  const result = (): DeleteResult => ({ deletedIds, ...modify.listedResult });
  if (typeof deleted === "number") return result();
  return resultOrReceipt(deleted.then(result), modify, () => {
    const stored = deps.receipts.find(context, "delete", request.once);
    return stored && repeatedDelete(stored);
  });
}

function repeatedDelete({ id }: RetryableWriteReceipt): DeleteResult {
  return { deletedIds: [id as BsonValue], isRepeated: true };
}

export function findAndModify(
  deps: UpdateDependencies,
  context: SessionCallContext,
  request: FindAndModifyRequest,
): MaybePromise<FindAndModifyResult> {
  const receipt = deps.receipts.find(context, "findAndModify", request.once);
  if (receipt !== undefined) return repeatedFindAndModify(receipt);
  const { returnsNew = false, projection } = request;
  const modify = new UpdateOrDeleteExecution(deps, context, { ...request, isMulti: false });
  modify.answerOf = (document) => {
    if (returnsNew) modify.answer = modify.project(document, projection);
    return modify.answer ?? null;
  };
  const matched = modify.run((writer, document, changed) => {
    const isDeleted = request.update === undefined;
    if (isDeleted) writer.delete(document);
    else if (changed !== undefined) {
      writer.replace(document, changed.document, changed.description);
      if (modify.isLimitedClaim(changed.document)) writer.consume();
    }
    return () => {
      const shown = returnsNew ? (changed?.document ?? document) : document;
      const answer = modify.project(shown, projection);
      modify.answer = answer;
      if (changed === undefined && !isDeleted) return;
      modify.written = { kind: isDeleted ? "delete" : "update", of: document, answer };
    };
  });
  const result = (count: number): FindAndModifyResult => {
    const { upserted, answer } = modify;
    return { document: answer, matched: count, upsertedId: upserted && documentIdOf(upserted) };
  };
  if (typeof matched === "number") return result(matched);
  return resultOrReceipt(matched.then(result), modify, () => {
    const stored = deps.receipts.find(context, "findAndModify", request.once);
    return stored && repeatedFindAndModify(stored);
  });
}

function repeatedFindAndModify({ kind, id, answer }: RetryableWriteReceipt): FindAndModifyResult {
  const isUpsert = kind === "upsert";
  return {
    document: answer ?? undefined,
    matched: isUpsert ? 0 : 1,
    upsertedId: isUpsert ? id : undefined,
    isRepeated: true,
  };
}

/**
 * Finishes a write that had to wait. Another attempt of it may have been applied meanwhile. This
 * attempt then changes nothing, and must reply from the receipt.
 */
function resultOrReceipt<T>(
  result: Promise<T>,
  modify: UpdateOrDeleteExecution,
  fromReceipt: () => T | undefined,
): Promise<T> {
  return result.then(
    (own) => (modify.written === undefined ? (fromReceipt() ?? own) : own),
    (error: unknown) => {
      const mayBeApplied = isAlreadyApplied(error) || isCronosError(error, "ALREADY_EXISTS");
      const repeated = mayBeApplied ? fromReceipt() : undefined;
      if (repeated === undefined) throw error;
      return repeated;
    },
  );
}

const nothing = (): void => {};

type Change = PreparedUpdateOrDelete["change"];

class UpdateOrDeleteExecution {
  readonly changedIds: BsonValue[] = [];
  /** The document that findAndModify returns. */
  answer: Buffer | undefined;
  /** The document that an upsert inserted. */
  upserted: Buffer | undefined;
  /** The change of a single document, if any, to be stored in the write receipt. */
  written: WriteReceiptInput | undefined;
  /** Computes the reply's document after an upsert. Only findAndModify sets it. */
  answerOf: ((upserted: Buffer) => Buffer | null) | undefined;
  readonly #deps: UpdateDependencies;
  readonly #context: SessionCallContext;
  readonly #request: UpdateOrDeleteRequest;
  readonly #preparer: LargeWritePreparer;
  readonly #listed: PreselectedIds | undefined;
  /** The request's ids, if they are looked up one by one instead of joining the filter. */
  readonly #manyIds: readonly BsonValue[] | undefined;
  /** The parts of the filter that must be compiled before the search, if any may be. */
  readonly #deferredParts: (() => void)[] | undefined;
  #areOperandsEncoded = false;
  #prepared: { readonly bucket: Bucket | undefined; readonly compiled: Compiled } | undefined;

  constructor(
    deps: UpdateDependencies,
    context: SessionCallContext,
    request: UpdateOrDeleteRequest,
  ) {
    this.#deps = deps;
    this.#context = context;
    this.#preparer = new LargeWritePreparer(deps, context, request);
    const { ids = [], isListed, isMulti } = request;
    const mayPause = context.transaction !== undefined && !context.isAtomic;
    const hasManyIds = mayPause && isMulti && !isListed && ids.length > FILTERED_IDS_MAX;
    this.#request = hasManyIds ? { ...request, ids: undefined } : request;
    this.#manyIds = hasManyIds ? ids : undefined;
    // Such a write is atomic only if its search is quick, and expressions are slow to compile.
    const mayBeDivided = isMulti && context.isAutocommit && !context.isAtomic;
    this.#deferredParts = mayBeDivided && request.let !== undefined ? [] : undefined;
    this.#listed = isListed ? { ids, missingIds: [] } : undefined;
  }

  get listedResult(): Pick<UpdateResult, "missingIds"> | undefined {
    return this.#listed && { missingIds: this.#listed.missingIds };
  }

  /** Returns how many documents matched. */
  run(change: Change, isUpsert = this.#request.isUpsert === true): MaybePromise<number> {
    return this.#preparer.run(() => this.#attempt(change, isUpsert));
  }

  #attempt(change: Change, isUpsert: boolean): MaybePromise<number> {
    const { buckets } = this.#deps;
    const { bucket, isMulti, once } = this.#request;
    const context = this.#context;
    const namespace = isUpsert ? buckets.namespaceToWrite(context) : buckets.namespaceOf(context);
    // Compile first, so that an invalid request fails even if there is nothing to change.
    const known = namespace && buckets.findIn(context.view(), namespace, bucket);
    if (this.#prepared === undefined) this.#pauseIfSlowToCompile(known);
    const { selection: selected } = this.#compile(known);
    if (isUpsert) checkUpsertFilter(selected.filter.node);
    if (namespace === undefined) return 0;
    const parts = this.#deferredParts;
    if (parts !== undefined) this.#preparer.runAhead(compileDeferredParts(parts));
    const found = modifyDocuments(this.#deps, context, {
      namespace,
      bucket,
      query: this.#request,
      isMulti,
      deadline: this.#preparer.deadline,
      keyChange: this.#request.keyChange,
      slowDocumentBytes: this.#request.slowDocumentBytes,
      preparer: this.#preparer,
      mark: () => this.#mark(),
      changedCount: () => this.changedIds.length,
      listed: this.#listed,
      among: this.#manyIds,
      isDeletion: this.#request.update === undefined,
      skipsValidator: this.#request.bypassValidation,
      prepare: (current): PreparedUpdateOrDelete => {
        const { selection, recheck, update, hasLargeValues } = this.#compile(current);
        // The filter has new parts if the definition has changed.
        if (parts !== undefined) finishSteps(compileDeferredParts(parts));
        const filters = StoredFilters.of(current, this.#deps.clock, this.#request.bypassValidation);
        return { selection, recheck, change, update, hasLargeValues, filters };
      },
      onChanged: once && ((tx) => this.#putReceipt(tx, once)),
    });
    if (!isUpsert) return found;
    if (typeof found !== "number") return this.#upsertLater(found, change);
    return found === 0 ? this.#upsertOrWait(change) : found;
  }

  /**
   * Whether the update takes the document out of the filter's results, as a worker does that claims
   * a job. It is not evaluated unless a quota or a full disk could reject the write.
   */
  isLimitedClaim(after: Buffer): boolean {
    const { shard } = this.#deps;
    if (shard.guard === undefined && shard.cause === undefined) return false;
    const { matches } = must(this.#prepared).compiled.recheck;
    return tryOrUndefined(() => tryWithoutYielding(matches, after)) === false;
  }

  #mark(): () => void {
    const { answer, written } = this;
    const { length } = this.changedIds;
    return () => {
      this.answer = answer;
      this.written = written;
      this.changedIds.length = length;
    };
  }

  /**
   * Inserts the upsert's document. If a transaction is inserting the same document, waits for it
   * and searches again.
   */
  #upsertOrWait(change: Change): MaybePromise<number> {
    const forget = this.#mark();
    try {
      this.#upsert();
      return 0;
    } catch (error) {
      forget();
      if (!(error instanceof DocumentLockedError)) throw error;
      const { locks } = this.#deps.buckets;
      const released = locks.whenReleased(error, this.#preparer.deadline);
      return released.then(() => this.run(change));
    }
  }

  async #upsertLater(finding: Promise<number>, change: Change): Promise<number> {
    const found = await finding;
    if (found > 0) return found;
    for (let tries = 1; ; tries++) {
      try {
        return await this.#upsertOrWait(change);
      } catch (error) {
        if (!isCronosError(error, "ALREADY_EXISTS") || tries === UPSERT_TRIES) throw error;
      }
      const count = await this.run(change, false);
      if (count > 0) return count;
    }
  }

  #upsert(): void {
    const { buckets } = this.#deps;
    const { bucket: name, bypassValidation: skipsValidator, once } = this.#request;
    const namespace = buckets.namespaceToWrite(this.#context);
    this.upserted = buckets.locks.write(this.#context, (tx) => {
      buckets.checkCanCreate(tx, namespace, name);
      const bucket = buckets.findOrCreate(tx, namespace, name);
      const compiled = this.#compile(bucket);
      const { document, isGenerated } = (compiled.inserted ??= this.#newDocument(bucket));
      this.#prepareFilters(StoredFilters.of(bucket, this.#deps.clock, skipsValidator), document);
      if (document.length >= LARGE_DOCUMENT_BYTES) this.#preparer.prepareInsert(bucket, document);
      buckets.write(tx, { namespace, bucket, skipsValidator }, (writer) => writer.insert(document));
      this.#request.newIds?.check(document, isGenerated);
      this.written = { kind: "upsert", of: document, answer: this.answerOf?.(document) };
      if (once !== undefined) this.#putReceipt(tx, once);
      return document;
    });
  }

  /** Evaluates the filters on a new document, and again if they have changed during a pause. */
  #prepareFilters(filters: StoredFilters | undefined, document: Buffer): void {
    const { slowValues } = this.#deps;
    if (filters === undefined || slowValues === undefined) return;
    const prepare = (): StoredFilters => {
      filters.prepare(document);
      return filters;
    };
    for (let changes = 0; changes <= FILTER_CHANGES_MAX; changes++)
      if (filters.arePreparedBy(slowValues.getOrCompute(`filters ${changes}`, prepare))) return;
  }

  #newDocument(bucket: Bucket): NewDocument {
    const { update } = this.#compile(bucket);
    let generated: BsonValue | undefined;
    const newId = (): BsonValue => (generated = this.#deps.buckets.localIdGenerator(bucket)());
    const compute = (): Buffer => withIdFirst((update as CompiledUpdate).insert(newId), newId);
    const document = this.#deps.slowValues?.getOrCompute("upsert", compute) ?? compute();
    const isGenerated = generated !== undefined && areEqual(documentIdOf(document), generated);
    return { document, isGenerated };
  }

  #putReceipt(tx: Transaction, once: RetryableWriteAttempt): void {
    if (this.written !== undefined) this.#deps.receipts.putWritten(tx, once, this.written);
  }

  project(document: Buffer, projection: BsonDocument | undefined): Buffer {
    if (projection === undefined || projection.size === 0) return document;
    const { environment, recheck } = this.#compile(this.#prepared?.bucket);
    const apply = compileProjection(projection, { ...environment, filter: recheck });
    const compute = (): Buffer => apply?.apply(document) ?? document;
    return this.#deps.slowValues?.getOrCompute("projection", compute, document) ?? compute();
  }

  #pauseIfSlowToCompile(bucket: Bucket | undefined): void {
    const { update } = this.#request;
    if (!isDocument(update)) return;
    if (!this.#areOperandsEncoded && isLargeValue(update) && this.#preparer.mayPause)
      this.#preparer.runAhead(this.#encodeOperands(update));
    if (!hasManyOperands(update) || !this.#preparer.mayPause) return;
    const query = this.#compileRequest(bucket, { ...this.#request, update: undefined });
    throw new PreparationNeeded(this.#compileInSteps(bucket, query, update));
  }

  *#encodeOperands(update: BsonDocument): Pausable<void> {
    this.#areOperandsEncoded = true;
    yield* encodeOperandsInSteps(update);
    // Other writers cannot invalidate this work, so its pause does not count as an attempt.
    this.#preparer.reset();
  }

  *#compileInSteps(
    bucket: Bucket | undefined,
    query: Compiled,
    given: BsonDocument,
  ): Pausable<void> {
    const { arrayFilters } = this.#request;
    const context = { ...query.environment, filter: query.recheck, arrayFilters };
    const update = yield* compileOperatorUpdateInSteps(given, context);
    this.#prepared = { bucket, compiled: { ...query, update, hasLargeValues: true } };
  }

  #compile(bucket: Bucket | undefined): Compiled {
    if (this.#prepared === undefined || this.#prepared.bucket !== bucket) {
      // The statement keeps its time when the bucket's definition changes between two steps.
      const now = this.#prepared?.compiled.environment.now;
      const request = now === undefined ? this.#request : { ...this.#request, now };
      const kept = this.#largeUpdateFor(bucket);
      const compiled = kept
        ? {
            ...this.#compileRequest(bucket, { ...request, update: undefined }),
            update: kept,
            hasLargeValues: true,
          }
        : this.#compileRequest(bucket, request);
      this.#prepared = { bucket, compiled };
    }
    return this.#prepared.compiled;
  }

  #compileRequest(bucket: Bucket | undefined, request: UpdateOrDeleteRequest): Compiled {
    const environment = createQueryContext(this.#deps, bucket, request);
    return compile(bucket, request, { environment, deferredParts: this.#deferredParts });
  }

  /** Returns the compiled update if it is large, and means the same under the new definition. */
  #largeUpdateFor(bucket: Bucket | undefined): CompiledUpdate | undefined {
    if (this.#prepared?.compiled.hasLargeValues !== true) return undefined;
    const { bucket: earlier, compiled } = this.#prepared;
    if (compiled.update?.hasExpressions === true) return undefined;
    const isSame = areEqual(
      earlier?.settings.collation ?? null,
      bucket?.settings.collation ?? null,
    );
    return isSame ? compiled.update : undefined;
  }
}

interface NewDocument {
  readonly document: Buffer;
  readonly isGenerated: boolean;
}

interface Compiled {
  /**
   * The document that an upsert will insert. It is reused after waiting for a lock, because
   * building it again could give it a different random _id.
   */
  inserted?: NewDocument;
  readonly environment: QueryContext;
  readonly selection: DocumentQueryExecutor;
  readonly recheck: Filter;
  readonly update: CompiledUpdate | undefined;
  readonly hasLargeValues: boolean;
}

function compile(
  bucket: Bucket | undefined,
  request: UpdateOrDeleteRequest,
  {
    environment,
    deferredParts,
  }: Pick<Compiled, "environment"> & Pick<QueryContext, "deferredParts">,
): Compiled {
  const filterContext = deferredParts ? { ...environment, deferredParts } : environment;
  const { isMulti, ids, isListed, update, sort, hint } = request;
  const limit = isMulti ? undefined : 1;
  const select = (filter: BsonDocument): DocumentQueryExecutor =>
    new DocumentQueryExecutor(bucket, { filter, sort, hint, limit }, filterContext);
  const fixed = withoutRandomConditions(request.filter);
  const isWhole = ids === undefined || isListed;
  const selection = select(isWhole ? request.filter : restrictFilterToIds(fixed, ids));
  const recheck = (isWhole && fixed !== request.filter ? select(fixed) : selection).filter;
  const { arrayFilters } = request;
  const workBefore = cpuWorkMeter.done;
  const compiled =
    update && compileUpdate(update, { filter: recheck, arrayFilters, ...environment });
  const hasLargeValues = cpuWorkMeter.done - workBefore >= LARGE_VALUES_WORK;
  return { environment, selection, recheck, update: compiled, hasLargeValues };
}

export function restrictFilterToIds(filter: BsonDocument, ids: readonly BsonValue[]): BsonDocument {
  const among: BsonDocument = new Map([["_id", new Map([["$in", [...ids]]])]]);
  return filter.size === 0 ? among : new Map([["$and", [among, filter]]]);
}
