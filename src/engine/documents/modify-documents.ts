/**
 * Updates or deletes the documents that match a filter. Work that takes a few milliseconds is one
 * atomic operation. Longer work finds the documents in a snapshot and changes them in batches,
 * checking each document against the filter again. Transactions also work in batches, and fail as a
 * whole if a later batch fails. An operation that is slow only because of its indexes stays atomic,
 * and is prepared in slices (prepared-batch.ts).
 */
import type { Key } from "../../base/key.ts";
import { isCronosError } from "../../base/errors.ts";
import { mapInSteps, sortInSteps } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import { cpuWorkMeter } from "../../base/work-meter.ts";
import { encodeOrderedKey } from "../../bson/ordered-key.ts";
import type { BsonValue } from "../../bson/types.ts";
import { withoutPartWork } from "../../mql/filter/part-work.ts";
import { mongoCodeOf } from "../../mql/mql-error.ts";
import { workBudgetExceeded, withYieldingEnabled } from "../../mql/pauses.ts";
import type { PausableIterable } from "../../mql/steps.ts";
import { readDocumentByIdKey, documentIdKey } from "../../models/documents/bucket-writer.ts";
import { ID_KEY_BYTES_MAX, truncateKeyWithHash } from "../../models/documents/rows.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { SessionCallContext } from "../sessions/call-context.ts";
import {
  changeMatches,
  changeTogether,
  quickMatches,
  TimeSliceExceeded,
} from "./change-matches.ts";
import type { PreselectedIds, UpdateOrDeleteTask } from "./change-matches.ts";
import { isLargePipelineResult, PreparationNeeded } from "./large-write-preparer.ts";
import { awaitMultiCommitWrite } from "./multi-commit-write.ts";
import { DocumentLockedError } from "./document-locks.ts";
import type { MaybePromise } from "./documents-api.ts";
import { FirstMatchCandidates } from "./first-match-candidates.ts";
import type { DocumentWriteDependencies } from "./insert-documents.ts";
import { hasSlowTwin, searchInTurns } from "./search-turns.ts";
import type { Search } from "./search-turns.ts";
import { timeLeft, timeLimitError } from "./time-limit.ts";
import { TimeSlicedReader } from "./time-sliced-reader.ts";
import {
  precomputeUpdate,
  OPERATION_WORK_UNITS_MAX,
  PausableEvaluator,
} from "./pausable-evaluator.ts";
import type { MatchedDocument } from "./pausable-evaluator.ts";
import { WriteThrottle } from "./write-throttle.ts";
import { nothingApplied, withAppliedCounts, WriteProgress } from "./write-progress.ts";
import { runInSlices } from "../../ports/run-slice.ts";
import { nextSlice, TIME_SLICE_MS } from "../../ports/scheduler.ts";

/** The limits on the number and size of the documents that one batch changes. */
const BATCH_DOCUMENTS = 500;
const BATCH_BYTES = 1024 * 1024;
/** A search that has fitted in one slice gets more time after a preparation, which it would waste. */
const REPEATED_SEARCH_MS = 10 * TIME_SLICE_MS;

function abandonOperation(): never {
  throw new TimeSliceExceeded();
}

/**
 * Returns true if the error means that the operation exceeds the record size, not that a document
 * is too large.
 */
function isRecordTooLarge(error: unknown): boolean {
  return isCronosError(error, "TOO_LARGE") && mongoCodeOf(error) === undefined;
}

/** Returns how many documents the filter found. */
export function modifyDocuments(
  deps: DocumentWriteDependencies,
  context: SessionCallContext,
  modification: UpdateOrDeleteTask,
): MaybePromise<number> {
  const { listed, among } = modification;
  if (among !== undefined) {
    return context.interruptions.during((checkInterrupt) => {
      const long = new TimeSlicedUpdateOrDelete(deps, context, { ...modification, checkInterrupt });
      return long.amongIds(among);
    });
  }
  if (listed !== undefined) {
    return context.interruptions.during((checkInterrupt) => {
      const long = new TimeSlicedUpdateOrDelete(deps, context, { ...modification, checkInterrupt });
      return deps.shard.longWrites.run(() => long.modifyListed(listed));
    });
  }
  const attempt = () => modifyUnlocked(deps, context, modification);
  return deps.buckets.locks.retrying(attempt, modification.deadline);
}

/** Makes one attempt. If it throws `DocumentLockedError`, nothing has been changed. */
function modifyUnlocked(
  deps: DocumentWriteDependencies,
  context: SessionCallContext,
  modification: UpdateOrDeleteTask,
): MaybePromise<number> {
  const found = tryOneOperation(deps, context, modification);
  if (found !== undefined) return found;
  const isInTransaction = !context.isAutocommit;
  // The search must see what the undone attempt saw, such as the client's writes in other sessions.
  if (!isInTransaction) context.seeNewest();
  return context.interruptions.during((checkInterrupt) => {
    const later = new TimeSlicedUpdateOrDelete(deps, context, { ...modification, checkInterrupt });
    return isInTransaction
      ? later.inTransaction()
      : deps.shard.longWrites.run(() => later.inParts());
  });
}

/** Returns undefined if the modification needs more than one operation. It has then changed nothing. */
function tryOneOperation(
  deps: DocumentWriteDependencies,
  context: SessionCallContext,
  modification: UpdateOrDeleteTask,
): number | undefined {
  const isInTransaction = !context.isAutocommit;
  const operation = (tx: Transaction): number => {
    const bucket = deps.buckets.findIn(tx, modification.namespace, modification.bucket);
    if (bucket === undefined) return 0;
    let prepared = modification.prepare(bucket);
    const { clock } = deps;
    const searchMs = modification.preparer.batchOf(bucket) ? REPEATED_SEARCH_MS : TIME_SLICE_MS;
    // An atomic call cannot yield, so it runs until it is done or reaches its time limit.
    const { deadline: limit = Number.POSITIVE_INFINITY } = modification;
    const deadline = context.isAtomic ? limit : clock.monotonic() + searchMs;
    const isLate = (): boolean => {
      return clock.monotonic() > deadline || mustTakeTurns(deps, context, modification);
    };
    const isTooMuch = (count: number, bytes: number): boolean => {
      if (!isInTransaction) return count > BATCH_DOCUMENTS || bytes > BATCH_BYTES;
      return bytes > BATCH_BYTES && modification.preparer.mayPause;
    };
    const find = (): readonly Buffer[] => {
      return collect(modification, prepared.selection.documents(tx), { isLate, isTooMuch });
    };
    if (context.isAtomic) {
      const documents = find();
      const { slowDocumentBytes = Number.POSITIVE_INFINITY } = modification;
      if (documents.some(({ length }) => length >= slowDocumentBytes))
        throw new TimeSliceExceeded();
      const onSlow = modification.slowDocumentBytes === undefined ? undefined : abandonOperation;
      // A caller that can run the write again in slices must not compile large filters here.
      const matches =
        onSlow && prepared.filters?.isLarge === true
          ? withYieldingEnabled(deps.memory, () => quickMatches(prepared, documents))
          : documents.map((document) => ({ document }));
      return changeMatches(deps, tx, { modification, bucket, prepared, matches, onSlow });
    }
    let found = withYieldingEnabled(deps.memory, find);
    const { preparer } = modification;
    if (found.length > 1 && !isInTransaction)
      return changeTogether(deps, tx, { modification, bucket, prepared, found });
    if (found.length > 1 && preparer.mayBeSlow(bucket, prepared, found)) abandonOperation();
    const only = found.length === 1 ? found[0] : undefined;
    if (only !== undefined && preparer.accepts(prepared, only)) {
      const large = preparer.prepare(bucket, prepared.update, only);
      if (large !== undefined) {
        prepared = { ...prepared, update: large.update };
        found = [large.document];
      }
    }
    let matches = withYieldingEnabled(deps.memory, () => quickMatches(prepared, found));
    const match = matches.length === 1 ? matches[0] : undefined;
    if (match !== undefined && isLargePipelineResult(prepared, match))
      matches = [preparer.prepareComputed(bucket, prepared, match)];
    const onSlow = preparer.mayPause ? abandonOperation : undefined;
    return changeMatches(deps, tx, { modification, bucket, prepared, matches, onSlow });
  };
  const write = (): number => writeOrForget(deps, { context, modification }, operation);
  try {
    // A statement of a transaction stays atomic if it is divided.
    return isInTransaction || context.isAtomic ? write() : withoutPartWork("running", write);
  } catch (error) {
    const isTooLarge = !isInTransaction && modification.isMulti && isRecordTooLarge(error);
    if (!(error instanceof TimeSliceExceeded) && !isTooLarge) throw error;
    if (context.isAtomic) throw timeLimitError();
    return undefined;
  }
}

function searchQueueOf({ namespace, bucket }: UpdateOrDeleteTask): Key {
  return `search ${namespace.id} ${bucket}`;
}

/** Whether a search that does not end at once is known to be too long for one operation. */
function mustTakeTurns(
  { buckets }: DocumentWriteDependencies,
  context: SessionCallContext,
  modification: UpdateOrDeleteTask,
): boolean {
  const { isMulti, deadline, query } = modification;
  if (isMulti || context.isAtomic || !context.isAutocommit) return false;
  return hasSlowTwin(buckets.locks, { queue: searchQueueOf(modification), deadline, query });
}

/**
 * Runs an operation, and discards its recorded results if it fails. The shard can reject an
 * operation after it has run, for example if a prepared transaction holds its rows.
 */
function writeOrForget(
  { buckets }: DocumentWriteDependencies,
  {
    context,
    modification,
  }: { readonly context: SessionCallContext; readonly modification: UpdateOrDeleteTask },
  operation: (tx: Transaction) => number,
): number {
  const forget = modification.mark();
  try {
    return buckets.locks.write(context, operation);
  } catch (error) {
    forget();
    throw error;
  }
}

interface Bounds {
  readonly isLate: () => boolean;
  readonly isTooMuch: (count: number, bytes: number) => boolean;
}

function collect(
  { isMulti }: UpdateOrDeleteTask,
  documents: PausableIterable<Buffer>,
  { isLate, isTooMuch }: Bounds,
): readonly Buffer[] {
  const found: Buffer[] = [];
  let bytes = 0;
  let pauses = 0;
  for (const document of documents) {
    if (document === undefined) {
      // Reading one large document can take a whole slice. Giving up then would only read it again.
      if (++pauses > 1 && isLate()) throw new TimeSliceExceeded();
      continue;
    }
    found.push(document);
    if (!isMulti) break;
    bytes += document.length;
    const isTime = found.length % BATCH_DOCUMENTS === 0 && isLate();
    if (isTime || (found.length > 1 && isTooMuch(found.length, bytes)))
      throw new TimeSliceExceeded();
  }
  return found;
}

function idKeyOf(id: BsonValue): Key {
  return truncateKeyWithHash(encodeOrderedKey(id), ID_KEY_BYTES_MAX);
}

function* sortedIdKeys(ids: readonly BsonValue[]): Steps<Key[]> {
  const keys = new Set(yield* mapInSteps(ids, idKeyOf));
  return yield* sortInSteps([...keys], (a, b) => (a < b ? -1 : 1));
}

type Interruptible = UpdateOrDeleteTask & { readonly checkInterrupt: () => void };

/** Runs a modification that needs more than one time slice. */
class TimeSlicedUpdateOrDelete {
  readonly #deps: DocumentWriteDependencies;
  readonly #context: SessionCallContext;
  readonly #modification: Interruptible;
  readonly #deadline: number | undefined;
  readonly #evaluator: PausableEvaluator<MatchedDocument | undefined>;
  /** Throws when the operation must end. */
  readonly #check: () => void;
  #found = 0;
  readonly #progress = new WriteProgress(nothingApplied);
  /** The keys of the preselected ids that had no document when they were last read. */
  #missing: Set<Key> | undefined;
  /** The lock that the next documents are waiting for. */
  #locked: DocumentLockedError | undefined;
  /** The current search of a single-document write in autocommit. */
  #search: Search | undefined;
  /** Set together with `#search`. A transaction needs none, because its commit checks its reads. */
  #candidates: FirstMatchCandidates | undefined;

  constructor(
    deps: DocumentWriteDependencies,
    context: SessionCallContext,
    modification: Interruptible,
  ) {
    this.#deps = deps;
    this.#context = context;
    this.#modification = modification;
    this.#deadline = modification.deadline;
    this.#evaluator = new PausableEvaluator(deps, this.#deadline);
    this.#check = () => {
      deps.shard.longWrites.checkTime();
      modification.checkInterrupt();
    };
  }

  /**
   * Finds all matches before changing any, because the scan could otherwise return a changed
   * document again.
   */
  async inTransaction(): Promise<number> {
    const reader = this.#reader();
    const keys: Key[] = [];
    try {
      while (!reader.isDone) await reader.read(this.#keyCollector(keys, Number.POSITIVE_INFINITY));
    } finally {
      reader.close();
    }
    return this.#writeInTransaction(keys);
  }

  /** Changes the matching documents among `ids`, in the order of their ids. */
  async amongIds(ids: readonly BsonValue[]): Promise<number> {
    const keys = await runInSlices(sortedIdKeys(ids), this.#deps.clock);
    this.#context.throwIfEnded();
    return this.#writeInTransaction(keys);
  }

  async #writeInTransaction(keys: readonly Key[]): Promise<number> {
    const savepoint = this.#context.longSavepoint();
    this.#modification.preparer.statement = savepoint;
    let at = 0;
    try {
      while (at < keys.length) {
        if (at > 0) await this.#nextTick();
        const from = at;
        const next = this.#modification.preparer.run(() =>
          savepoint.write(() => this.#writeFrom(keys, from)),
        );
        at = typeof next === "number" ? next : await next;
        if (this.#evaluator.isWaiting) await this.#evaluator.finish(this.#check);
      }
    } catch (error) {
      if (this.#found > 0) savepoint.undo(error);
      throw error;
    } finally {
      this.#modification.preparer.statement = undefined;
    }
    return this.#found;
  }

  async inParts(): Promise<number> {
    const { isMulti, bucket, query } = this.#modification;
    if (isMulti) {
      await this.#finish(this.#once());
      return this.#found;
    }
    const { clock, buckets } = this.#deps;
    const queue = searchQueueOf(this.#modification);
    const advice = "add an index for the filter and the sort";
    const limits = { clock, deadline: this.#deadline, check: this.#check };
    const write = { ...limits, locks: buckets.locks, queue, bucket, query, advice };
    const candidates = (this.#candidates = new FirstMatchCandidates());
    return searchInTurns(write, async (search) => {
      this.#search = search;
      candidates.beginSearch(search.losses);
      // The search must see what the previous turn has written.
      if (search.hasTurn) this.#context.seeNewest();
      await this.#finish(this.#once());
      return this.#found > 0 || !this.#hadCandidates ? this.#found : undefined;
    });
  }

  async #finish(steps: Promise<void>): Promise<void> {
    const hasWritten = (): boolean => this.#modification.isMulti && this.#found > 0;
    try {
      await awaitMultiCommitWrite(this.#context, steps, hasWritten);
    } catch (error) {
      if (this.#found === 0 || !this.#context.isAutocommit) throw error;
      throw withAppliedCounts(error, this.#progress.storedAfter(error));
    }
  }

  #hadCandidates = false;

  async #once(): Promise<void> {
    const pace = new WriteThrottle(this.#deps);
    // Wait until the session's earlier writes are durable, so that the reader's snapshot includes
    // them.
    await this.#context.settled();
    const reader = this.#reader();
    this.#hadCandidates = false;
    try {
      while (!reader.isDone && !this.#isSearchOver()) {
        const keys: Key[] = [];
        await reader.read(
          this.#candidates?.nextBatch(keys) ?? this.#keyCollector(keys, BATCH_DOCUMENTS),
        );
        this.#hadCandidates ||= keys.length > 0;
        await this.#writeAll(keys, pace);
      }
    } finally {
      reader.close();
    }
  }

  async modifyListed({ ids, missingIds }: PreselectedIds): Promise<number> {
    const keys = ids.map(idKeyOf);
    const missing = (this.#missing = new Set());
    const steps = this.#writeAll(keys, new WriteThrottle(this.#deps));
    await this.#finish(steps);
    missingIds.push(...ids.filter((_, at) => missing.has(keys[at] as Key)));
    return this.#found;
  }

  async #writeAll(keys: readonly Key[], pace: WriteThrottle): Promise<void> {
    for (let at = 0; at < keys.length && !this.#isSearchOver();) {
      await pace.next();
      if (this.#locked) await this.#deps.buckets.locks.whenReleased(this.#locked, this.#deadline);
      this.#locked = undefined;
      const from = at;
      const next = this.#modification.preparer.run(() => this.#writeFrom(keys, from));
      // Others must not wait while this write waits for a lock, a preparation or the disk.
      const waits = typeof next !== "number" || this.#locked || this.#evaluator.isWaiting;
      if (waits || this.#found > 0) this.#search?.endTurn();
      at = typeof next === "number" ? next : await next;
      if (this.#evaluator.isWaiting) await this.#evaluator.finish(this.#check);
    }
  }

  #nextTick(): Promise<void> {
    return nextSlice(this.#deps.clock);
  }

  /**
   * Returns a reader of the matching documents. A snapshot retains all data that is overwritten, so
   * it can be revoked during a delete on a full disk or an update of several gigabytes. The reader
   * then continues in a newer snapshot, unless an index could return updated documents again.
   */
  #reader(): TimeSlicedReader<Buffer> {
    const { namespace, bucket: name, prepare, isDeletion } = this.#modification;
    const maxTimeMs = timeLeft(this.#deps.clock, this.#deadline);
    let isInOrder = false;
    const open = (view: ReadView): PausableIterable<Buffer> => {
      const bucket = this.#deps.buckets.findIn(view, namespace, name);
      if (bucket === undefined) return [];
      const { selection } = prepare(bucket);
      const limit = this.#candidates?.limit;
      const read = selection.plan({ limit })?.read;
      isInOrder = read?.kind === "path" && read.path.rules === undefined;
      return selection.documents(view, limit);
    };
    const mayMoveOn = (): boolean => isDeletion === true || isInOrder;
    const how = { open, maxTimeMs, mayMoveOn, isOfWrite: true };
    return new TimeSlicedReader({ ...this.#deps, context: this.#context, ...how });
  }

  #keyCollector(keys: Key[], max: number) {
    const { isMulti } = this.#modification;
    return {
      take: (document: Buffer): "more" | "pause" | "end" => {
        keys.push(documentIdKey(document));
        if (!isMulti) return "end";
        return keys.length < max ? "more" : "pause";
      },
      clear: (): void => void (keys.length = 0),
    };
  }

  /** Whether a single-document write has no use for its remaining candidates. */
  #isSearchOver(): boolean {
    return this.#candidates !== undefined && (this.#found > 0 || this.#candidates.isOutOfOrder);
  }

  /** Changes documents for one time slice. Returns the position of the first unprocessed key. */
  #writeFrom(keys: readonly Key[], from: number): number {
    this.#modification.checkInterrupt();
    const { clock } = this.#deps;
    const deadline = clock.monotonic() + TIME_SLICE_MS;
    let count = 16;
    let at = from;
    for (;;) {
      try {
        at += this.#write(keys.slice(at, at + count), BATCH_BYTES);
        count *= 2;
      } catch (error) {
        if (error instanceof DocumentLockedError) {
          this.#locked = error;
          return at;
        }
        // The caller repeats this call after the preparation, so it must not have written anything.
        if (error instanceof PreparationNeeded && at > from) return at;
        // An update can make documents much larger, so retry with fewer documents.
        if (count === 1 || !isRecordTooLarge(error)) throw error;
        count = Math.ceil(count / 4);
        // Retry even if the time slice is over, because the next slice would begin with too many
        // documents again.
        continue;
      }
      if (at >= keys.length || this.#isSearchOver()) return at;
      if (this.#modification.preparer.offersEntries) return at;
      if (this.#evaluator.isWaiting || clock.monotonic() >= deadline) return at;
    }
  }

  /**
   * Changes up to `bytesMax` bytes of documents in one operation. Returns the number of keys
   * processed.
   */
  #write(keys: readonly Key[], bytesMax: number): number {
    const modification = this.#modification;
    const { namespace, preparer } = modification;
    let done = 0;
    this.#found += writeOrForget(this.#deps, { context: this.#context, modification }, (tx) => {
      done = keys.length;
      const bucket = this.#deps.buckets.findIn(tx, namespace, modification.bucket);
      if (bucket === undefined) return 0;
      let prepared = modification.prepare(bucket);
      const judge = (document: Buffer): MatchedDocument | undefined => {
        if (!prepared.recheck.matches(document)) return undefined;
        if (this.#candidates?.mayBeFirst(document, prepared.selection.order) === false)
          return undefined;
        return precomputeUpdate(prepared, document);
      };
      const matches: MatchedDocument[] = [];
      const positions: number[] = [];
      const workMax = cpuWorkMeter.done + OPERATION_WORK_UNITS_MAX;
      let bytes = 0;
      for (const [at, key] of keys.entries()) {
        let document = readDocumentByIdKey(tx, bucket.id, key);
        if (document === undefined) {
          this.#missing?.add(key);
          continue;
        }
        this.#missing?.delete(key);
        const isLarge = preparer.accepts(prepared, document);
        const isFull = bytes + document.length > bytesMax && matches.length > 0;
        // A large document gets an operation of its own.
        const isOver = isFull || (isLarge ? at > 0 : cpuWorkMeter.done > workMax);
        const large =
          isLarge && !isOver ? preparer.prepare(bucket, prepared.update, document) : undefined;
        if (large !== undefined) {
          prepared = { ...prepared, update: large.update };
          document = large.document;
        }
        const match = isOver
          ? workBudgetExceeded
          : this.#evaluator.evaluate(document, judge, prepared.filters);
        if (match === workBudgetExceeded) {
          done = at;
          break;
        }
        if (match !== undefined && isLargePipelineResult(prepared, match)) {
          if (at === 0) matches.push(preparer.prepareComputed(bucket, prepared, match));
          done = Math.max(at, 1);
          break;
        }
        if (match !== undefined) {
          bytes += document.length;
          matches.push(match);
          positions.push(at);
          if (!modification.isMulti) break;
        }
        if (!isLarge) continue;
        done = 1;
        break;
      }
      const count = changeMatches(this.#deps, tx, {
        modification,
        bucket,
        prepared,
        matches,
        mayStop: true,
      });
      done = positions[count] ?? done;
      return count;
    });
    if (done > 0) preparer.reset();
    const totals = { matched: this.#found, modified: modification.changedCount() };
    this.#progress.add(this.#deps.shard.pending, totals);
    return done;
  }
}
