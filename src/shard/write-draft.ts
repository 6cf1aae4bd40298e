/**
 * A draft holds the writes of a large operation, computed in time slices before the operation runs.
 * It reads the tip through its own writes, and blocks nobody. It becomes invalid when an operation
 * writes one of its rows, or when writes are lost. See docs/design/scheduler.md.
 *
 * Invariant: a valid draft's rows have not changed since it first wrote them. Rows that it only
 * reads are not checked, unless it reads them with getChecked(). A write to a row of a DraftPart
 * drops only that part.
 */
import { isCronosError } from "../base/errors.ts";
import type { CronosError } from "../base/errors.ts";
import type { Key } from "../base/key.ts";
import { finishSteps } from "../base/steps.ts";
import type { Steps } from "../base/steps.ts";
import type { Clock } from "../ports/clock.ts";
import { runSlice } from "../ports/run-slice.ts";
import { schedulerOf } from "../ports/scheduler.ts";
import type { RangeScanOptions, ReadView, Row } from "../store/base-tree.ts";
import { checkRowKey } from "../store/store.ts";
import type { KeyRange } from "./commit-history.ts";
import type { LongWriteTracker } from "./long-writes.ts";
import { isInternalError, OperationTransaction } from "./operation.ts";
import { RemovalAllowance } from "./removal-allowance.ts";
import type { RemovalAllowanceDependencies } from "./removal-allowance.ts";
import { STAGED_WRITES_MIN } from "./staged-commits.ts";
import type { CommitStager } from "./staged-commits.ts";
import { stageWrites } from "./staged-writes.ts";
import type { StagedWrites } from "./staged-writes.ts";
import type { Transaction } from "./transaction.ts";
import { WriteOverlay } from "./write-overlay.ts";
import type { WantedRows, WriteObserver } from "./write-overlay.ts";

/** After this many invalid drafts, the operation computes its writes itself. */
const ATTEMPTS_MAX = 3;
/** Each draft holds its rows in memory, so further ones wait. */
const BUILDING_MAX = 2;
/** If a deleted range has more rows of a draft, a new draft is cheaper than dropping their parts. */
const RANGE_ROWS_MAX = 16_384;
/** With more drafts, an operation's writes are collected once. A transaction may have one for each call. */
const DIRECT_OBSERVERS_MAX = 4;
export const DECLARED_ROWS_PER_STEP = 4096;

export interface DraftDependencies {
  readonly clock: Clock;
  readonly tip: ReadView;
  /** The maximum number of bytes that one operation may write. */
  readonly bytesMax: number;
  readonly removals?: RemovalAllowanceDependencies;
  readonly stager: CommitStager;
  readonly longWrites: LongWriteTracker;
}

/** A finished draft, and the result of the steps that have written it. */
export interface Drafted<T> {
  readonly draft: WriteDraft;
  readonly result: T;
}

/** Rows that can be left out of a draft, because its other rows do not depend on them. */
export interface DraftPart {
  readonly isDropped: boolean;
}

/** What an operation has written. */
interface WrittenRows {
  readonly keys: ReadonlySet<Key>;
  readonly ranges: readonly KeyRange[];
}

interface Part {
  isDropped: boolean;
  /** The part's rows, each with what the draft had written there before, if anything. */
  readonly writes: [key: Key, earlier: Uint8Array | null | undefined][];
}

export class WriteDraft implements ReadView {
  /** The number of parts that earlier writes of the applying operation have dropped. */
  overwrittenParts = 0;
  /** If writes drop more parts, the draft is abandoned: it becomes invalid, and is not built again. */
  droppedPartsMax = Infinity;
  isAbandoned = false;
  readonly #deps: DraftDependencies;
  /** The drafts that observe writes. A draft leaves the set when it becomes invalid. */
  readonly #valid: Set<WriteDraft>;
  readonly #overlay = new WriteOverlay();
  /** The rows on which the draft depends, each with its part if nothing else depends on it. */
  readonly #keys = new Map<Key, Part | undefined>();
  readonly #dropped: Part[] = [];
  #part: Part | undefined;
  /** The rows that were read with getChecked(). */
  readonly #checked = new WriteOverlay();
  readonly #allowance: RemovalAllowance;
  #bytes = 0;
  #staged: StagedWrites | undefined;
  #declared: { readonly tx: Transaction; readonly rows: number } | undefined;

  /** Receives the writes of operations. */
  readonly observer: WriteObserver = {
    wantedRows: () => this.#keys.keys(),
    put: (key) => this.#written(key),
    delete: (key) => this.#written(key),
    deleteRange: (start, end) => this.#rangeDeleted(start, end),
  };

  constructor(deps: DraftDependencies, valid: Set<WriteDraft>) {
    this.#deps = deps;
    this.#valid = valid.add(this);
    this.#allowance = new RemovalAllowance(deps.removals);
  }

  get isValid(): boolean {
    return this.#valid.has(this);
  }

  get droppedParts(): number {
    return this.#dropped.length;
  }

  /** The error of an operation with the same writes, if they exceed its limit. */
  get sizeError(): CronosError | undefined {
    const { bytesMax } = this.#deps;
    if (this.#bytes <= bytesMax) return undefined;
    return this.#allowance.refusal({ bytes: this.#bytes, bytesMax, writes: this.#overlay.size });
  }

  get(key: Key): Uint8Array | undefined {
    const own = this.#keys.has(key) ? this.#overlay.lookup(key) : undefined;
    return own === undefined ? this.#deps.tip.get(key) : (own ?? undefined);
  }

  range(start: Key, end: Key | undefined, options?: RangeScanOptions): Iterable<Row> {
    return this.#overlay.over(this.#deps.tip).range(start, end, options);
  }

  put(key: Key, value: Uint8Array): void {
    this.reserve(key, value.length).set(value);
  }

  reserve(key: Key, length: number): Buffer {
    const bytes = Buffer.allocUnsafe(length).fill(0);
    this.putShared(key, bytes);
    return bytes;
  }

  /** Works like put() without copying the value, so that many rows can share one. */
  putShared(key: Key, value: Uint8Array): void {
    checkRowKey(key);
    this.#add(key, value.length);
    this.#overlay.put(key, value);
  }

  delete(key: Key): void {
    this.#add(key, 0);
    this.#overlay.delete(key);
  }

  /** Works like Transaction.exempt(). The deletions of a draft count unless they are declared here. */
  exempt(bytes: number): void {
    this.#allowance.exemptBytes += bytes;
  }

  /** Reads a row on which the draft depends, so that a later write to it makes the draft invalid. */
  getChecked(key: Key): Uint8Array | undefined {
    this.#dependOn(key);
    this.#checked.delete(key);
    return this.get(key);
  }

  /**
   * All further writes and checked reads belong to a new part, until the next call. The draft must
   * not write a part's rows again in another part.
   */
  beginPart(): DraftPart {
    this.#part = { isDropped: false, writes: [] };
    return this.#part;
  }

  /** Works like beginPart() for an earlier part. */
  resumePart(part: DraftPart): void {
    this.#part = part as Part;
  }

  /** Makes applyTo() leave out the part's writes. */
  drop(dropped: DraftPart): void {
    const part = dropped as Part;
    if (!part.isDropped) this.#dropped.push(part);
    part.isDropped = true;
  }

  /** Indexes the rows of the last slice, so that an operation never has to index many. */
  endSlice(): void {
    this.#overlay.image();
    this.#checked.image();
  }

  /** Prepares applyTo(). The draft must not write afterwards. */
  async stage(): Promise<void> {
    if (this.#overlay.size < STAGED_WRITES_MIN) return;
    this.#staged = await this.#deps.stager.run(stageWrites(this.#overlay), async (it) => it);
  }

  /**
   * Adds the writes to an operation or a dry run. Returns false, and writes nothing, if the draft is
   * invalid, also because of the operation's own earlier writes.
   */
  applyTo(tx: Transaction): boolean {
    if (!(tx instanceof OperationTransaction) || !this.isValidAfter(tx)) return false;
    const kept = new Map<Key, Uint8Array | null | undefined>();
    for (const { writes } of this.#dropped) {
      for (const [key, earlier] of writes) if (!kept.has(key)) kept.set(key, earlier);
    }
    if (this.#staged === undefined || tx.staged !== undefined) {
      this.#overlay.replayInto({
        put: (key, value) => kept.has(key) || tx.put(key, value),
        delete: (key) => kept.has(key) || tx.delete(key),
        deleteRange: (start, end) => tx.deleteRange(start, end),
      });
    } else {
      // Staged writes cannot be changed, so the rows of dropped parts are written back afterwards.
      for (const [key, earlier] of kept)
        if (earlier === undefined) kept.set(key, tx.get(key) ?? null);
      tx.exempt(this.#allowance.exemptBytes);
      tx.applyStaged(this.#staged);
    }
    for (const [key, value] of kept) {
      if (value === null) tx.delete(key);
      else if (value !== undefined) tx.put(key, value);
    }
    this.release();
    tx.onUndone(
      () => this.#valid.add(this),
      () => this.release(),
    );
    return true;
  }

  /**
   * Makes a pausable operation depend on the draft's rows, once. A caller that can pause should run
   * this before isValidAfter(), which otherwise does it in one step.
   */
  *declareRows(tx: Transaction): Steps<void> {
    if (tx.dependOnRows === undefined) return;
    if (this.#declared?.tx === tx && this.#declared.rows === this.#keys.size) return;
    let page: Key[] = [];
    for (const key of this.#keys.keys()) {
      if (page.push(key) < DECLARED_ROWS_PER_STEP) continue;
      tx.dependOnRows(page);
      page = [];
      yield;
    }
    tx.dependOnRows(page);
    this.#declared = { tx, rows: this.#keys.size };
  }

  /** Returns whether applyTo() would succeed after the writes of an operation or a dry run. */
  isValidAfter(tx: Transaction): boolean {
    finishSteps(this.declareRows(tx));
    if (!(tx instanceof OperationTransaction)) return false;
    const dropped = this.#dropped.length;
    if (this.isValid) tx.showTo(this.observer);
    this.overwrittenParts += this.#dropped.length - dropped;
    // If the operation must start again, that should happen before it has done much work.
    if (this.isValid && this.#staged !== undefined && tx.staged === undefined) tx.checkMayStage();
    return this.isValid;
  }

  /** Works like `observer`, in a time that does not grow with the writes beyond the draft's own size. */
  observeAll({ keys, ranges }: WrittenRows): void {
    if (keys.size <= this.#keys.size) for (const key of keys) this.#written(key);
    else for (const key of this.#keys.keys()) if (keys.has(key)) this.#written(key);
    for (const { start, end } of ranges) this.#rangeDeleted(start, end);
  }

  /** Ends the draft. Its owner must call this, whether or not it was applied. */
  release(): void {
    this.#valid.delete(this);
  }

  #add(key: Key, length: number): void {
    this.#part?.writes.push([key, this.#keys.has(key) ? this.#overlay.lookup(key) : undefined]);
    this.#dependOn(key);
    this.#bytes += key.length + length;
  }

  #dependOn(key: Key): void {
    const isShared =
      this.#part !== undefined && this.#keys.has(key) && this.#keys.get(key) !== this.#part;
    this.#keys.set(key, isShared ? undefined : this.#part);
  }

  #written(key: Key): void {
    if (this.isAbandoned || !this.#keys.has(key)) return;
    const part = this.#keys.get(key);
    if (part !== undefined) this.drop(part);
    this.isAbandoned = this.#dropped.length > this.droppedPartsMax;
    if (part === undefined || this.isAbandoned) this.release();
  }

  #rangeDeleted(start: Key, end: Key | undefined): void {
    let count = 0;
    for (const rows of [this.#overlay, this.#checked]) {
      const cursor = rows.image().openCursor(false);
      for (
        cursor.seek({ start, end });
        cursor.key !== undefined && this.isValid;
        cursor.advance()
      ) {
        if (++count > RANGE_ROWS_MAX) this.release();
        else this.#written(cursor.key);
      }
    }
  }
}

export class DraftRegistry {
  readonly #deps: DraftDependencies;
  readonly #valid = new Set<WriteDraft>();
  readonly #waiting: (() => void)[] = [];
  #building = 0;

  constructor(deps: DraftDependencies) {
    this.#deps = deps;
  }

  /**
   * Runs the steps in time slices on a new draft, and again if that becomes invalid. Resolves with
   * undefined if that fails, or if the steps return undefined. The operation must then do the work
   * itself, which also gives the client the right error.
   */
  async build<T>(
    write: (draft: WriteDraft) => Steps<T | undefined>,
  ): Promise<Drafted<T> | undefined> {
    const nextSlice = schedulerOf(this.#deps.clock).join();
    if (this.#building < BUILDING_MAX) this.#building++;
    else await new Promise<void>((resolve) => this.#waiting.push(resolve));
    try {
      return await this.#deps.longWrites.run(() => this.#build(write, nextSlice));
    } catch (error) {
      if (!isCronosError(error) || isInternalError(error)) throw error;
      return undefined;
    } finally {
      const next = this.#waiting.shift();
      if (next === undefined) this.#building--;
      else next();
    }
  }

  /** Must be called for each operation that has succeeded, before it finishes. */
  observe(operation: OperationTransaction): void {
    if (this.#valid.size === 0) return;
    if (this.#valid.size <= DIRECT_OBSERVERS_MAX) {
      for (const draft of this.#valid) operation.showTo(draft.observer);
      return;
    }
    const written = writtenRowsOf(operation, () => this.#wantedRows());
    for (const draft of this.#valid) draft.observeAll(written);
  }

  *#wantedRows(): Iterable<WantedRows> {
    for (const draft of this.#valid) yield* draft.observer.wantedRows();
  }

  /** Must be called when the tip rolls back. */
  invalidateAll(): void {
    this.#valid.clear();
  }

  async #build<T>(
    write: (draft: WriteDraft) => Steps<T | undefined>,
    nextSlice: () => Promise<void>,
  ): Promise<Drafted<T> | undefined> {
    const { clock, longWrites } = this.#deps;
    let draft: WriteDraft | undefined;
    for (let attempt = 0; attempt < ATTEMPTS_MAX && draft?.isAbandoned !== true; attempt++) {
      draft = new WriteDraft(this.#deps, this.#valid);
      const steps = write(draft);
      let isKept = false;
      try {
        let step: IteratorResult<undefined, T | undefined> | undefined;
        while (step?.done !== true) {
          await nextSlice();
          longWrites.checkTime();
          if (!draft.isValid) break;
          step = runSlice(steps, clock);
          draft.endSlice();
          if (draft.sizeError !== undefined) return undefined;
        }
        if (step?.done !== true) continue;
        if (step.value === undefined) return undefined;
        await draft.stage();
        // The operation gets a slice of its own.
        await nextSlice();
        isKept = draft.isValid;
        if (isKept) return { draft, result: step.value };
      } finally {
        steps.return(undefined);
        if (!isKept) draft.release();
      }
    }
    return undefined;
  }
}

function writtenRowsOf(
  operation: OperationTransaction,
  wantedRows: WriteObserver["wantedRows"],
): WrittenRows {
  const keys = new Set<Key>();
  const ranges: KeyRange[] = [];
  const put = (key: Key): void => void keys.add(key);
  operation.showTo({
    wantedRows,
    put,
    delete: put,
    deleteRange: (start, end) => void ranges.push({ start, end }),
  });
  return { keys, ranges };
}
