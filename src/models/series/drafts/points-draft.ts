/**
 * The points of a large transaction, parsed and encoded in steps before its commit. The usual
 * ingester runs against private measurements, shard groups and series, so others see nothing of them.
 *
 *   add() … ─▶ countTagValues() ─▶ encode() ─▶ isValidIn() ─▶ applyTo() ─▶ release()
 *
 * Invariant: applying a valid draft has the effect of parsing its lines at that moment. It can be
 * applied again if the operation is undone.
 */
import { finishSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { Catalog, SeriesDatabase } from "../catalog/catalog.ts";
import { noCardinalityLimits } from "../index/cardinality-limiter.ts";
import type { NewTagValues } from "../index/cardinality-limiter.ts";
import type { SeriesIndex } from "../index/series-index.ts";
import type { LineIngestInput } from "../lines/line-ingest-input.ts";
import { LineProtocolIngester } from "../lines/line-protocol-ingester.ts";
import type { WriteBatch } from "../lines/write-batch.ts";
import { HeadBuffer } from "../points/head-buffer.ts";
import { CatalogDraft } from "./catalog-draft.ts";
import { DraftLimiter } from "./draft-limiter.ts";
import { DraftedBatch } from "./drafted-batch.ts";
import { IndexDraft } from "./index-draft.ts";
import { RecordedReads } from "./recorded-reads.ts";
import { ScratchOperation } from "./scratch-operation.ts";

const step = { lines: 256, bytes: 64 * 1024, isOver: () => false };
const WARM_UP_BATCHES_MAX = 8;
/** The batches that drafts have encoded, by shard, so that simulations do not affect each other. */
const batchCounts = new WeakMap<LineProtocolIngester, number>();

export interface PointsDraftDependencies {
  readonly catalog: Catalog;
  readonly index: SeriesIndex;
  /** The shard's own ingester. */
  readonly shared: LineProtocolIngester;
  readonly tip: ReadView;
}

export class PointsDraft {
  readonly #shared: LineProtocolIngester;
  readonly #catalog: CatalogDraft;
  readonly #index: IndexDraft;
  readonly #groupReads: RecordedReads;
  readonly #groups: ScratchOperation;
  readonly #ingester: LineProtocolIngester;
  readonly #batches: DraftedBatch[] = [];
  /** The newest batch of each policy. Only the order of the points within a policy matters. */
  readonly #open = new Map<number, DraftedBatch>();
  readonly #earliest = new Map<number, number>();
  #newValues: readonly NewTagValues[] | undefined;
  #encoded: { readonly shift: number; readonly batches: readonly WriteBatch[] } | undefined;

  /** Unless it `enforcesLimits`, a draft rejects no line because of a cardinality limit. */
  constructor(deps: PointsDraftDependencies, { enforcesLimits }: { enforcesLimits: boolean }) {
    const { catalog, index, shared, tip } = deps;
    this.#shared = shared;
    this.#catalog = new CatalogDraft(catalog, tip);
    this.#index = new IndexDraft(index, tip);
    this.#groupReads = new RecordedReads(tip);
    this.#groups = new ScratchOperation(this.#groupReads);
    const limits = enforcesLimits ? new DraftLimiter(deps, shared.limits) : undefined;
    const draft = { catalog: this.#catalog, index: this.#index, shared, limits };
    this.#ingester = new LineProtocolIngester({ catalog, index, max: noCardinalityLimits, draft });
  }

  /** Parses a body. If its report has a rejected line, the draft must not be applied. */
  *add(source: LineIngestInput): Steps<void> {
    for (let at = 0; at < source.bytes.length;) {
      const open = this.#batchFor(source);
      const { batch } = open;
      const first = batch.rows;
      const next = this.#ingester.appendSlice({ tx: this.#groups, source, batch }, at, step);
      const earliest = earliestFrom(batch, first);
      if (earliest < this.earliestSecond(batch.policyId))
        this.#earliest.set(batch.policyId, earliest);
      open.countLines(next - at, source.bytes.length - next);
      at = next;
      yield;
    }
  }

  earliestSecond(policyId: number): number {
    return this.#earliest.get(policyId) ?? Infinity;
  }

  /** Counts the new values of each tag, if they are limited. */
  *countTagValues(): Steps<void> {
    if (!this.#shared.limits.limitsValues) return;
    const ids = Array.from(this.#catalog.used, ({ copy }) => copy.id);
    this.#newValues = yield* this.#index.countNewValues(ids);
  }

  /** Whether applyTo() can use the result of encode(). */
  get isEncoded(): boolean {
    return this.#encoded?.shift === this.#index.shift;
  }

  /** Encodes the rows with ids that are free now. applyTo() repeats this if they are taken. */
  *encode(): Steps<readonly WriteBatch[]> {
    const { shift } = this.#index;
    if (this.#encoded?.shift === shift) return this.#encoded.batches;
    yield* this.#index.encode(shift);
    for (const drafted of this.#batches) {
      if (!this.#index.isEmpty) drafted.renumber(shift);
      drafted.encode();
      yield;
    }
    const batches = this.#batches.map(({ batch }) => batch);
    this.#encoded = { shift, batches };
    return batches;
  }

  /**
   * Lets V8 optimize the code that appends points to a head, which the slices do not use. A process's
   * first large commit would otherwise take almost twice as long.
   */
  *warmUp(): Steps<void> {
    const batches = this.#encoded?.batches ?? [];
    const earlier = batchCounts.get(this.#shared) ?? 0;
    batchCounts.set(this.#shared, earlier + batches.length);
    const count = Math.min(WARM_UP_BATCHES_MAX - earlier, batches.length >> 1);
    if (count <= 0) return;
    const head = new HeadBuffer(0);
    for (const batch of batches.slice(0, count)) {
      head.append(batch);
      yield;
    }
  }

  /** Returns whether the measurements, series and shard groups that the draft used are unchanged. */
  isValidIn(view: ReadView): boolean {
    for (const { copy } of this.#catalog.used) if (!this.#index.isValidFor(copy.id)) return false;
    return this.#catalog.isValidIn(view) && this.#groupReads.areSameIn(view);
  }

  /** Whether nobody has changed the shard's index since the draft began. */
  get isAlone(): boolean {
    return this.#index.isAlone;
  }

  /** Returns whether the cardinality limits certainly allow the new series. */
  isWithinLimits(view: ReadView): boolean {
    if (this.#index.isEmpty) return true;
    this.#shared.clearStaleCaches();
    const { limits } = this.#shared;
    const areValuesAllowed =
      this.#newValues?.every((added) => limits.allowsValues(view, added)) ?? !limits.limitsValues;
    if (!areValuesAllowed) return false;
    const counts = new Map<number, [SeriesDatabase, number]>();
    for (const { database, copy } of this.#catalog.used) {
      const count = (counts.get(database.id)?.[1] ?? 0) + this.#index.newSeriesCount(copy.id);
      if (count > 0) counts.set(database.id, [database, count]);
    }
    return [...counts.values()].every((added) => limits.allowsSeries(...added));
  }

  /** Creates what the points need, and returns them for the caller to store. */
  applyTo(tx: Transaction): readonly WriteBatch[] {
    const batches = finishSteps(this.encode());
    this.#catalog.applyTo(tx);
    for (const [key, value] of this.#groups.writtenRows()) tx.put(key, value);
    if (this.#groups.hasWrites)
      for (const { original } of this.#catalog.used)
        if (original) this.#shared.forgetGroups(original);
    const { isAlone } = this.#index;
    this.#index.applyTo(tx);
    this.#shared.limits.countCreated(this.#newValues ?? [], isAlone);
    return batches;
  }

  release(): void {
    this.#index.release();
  }

  #batchFor({ policy, bytes }: LineIngestInput): DraftedBatch {
    const last = this.#open.get(policy.id);
    if (last?.isFull === false) return last;
    const open = new DraftedBatch(Math.min(bytes.length, step.bytes));
    open.batch.begin(policy);
    this.#open.set(policy.id, open);
    this.#batches.push(open);
    return open;
  }
}

function earliestFrom({ seconds, rows }: WriteBatch, first: number): number {
  let earliest = Infinity;
  for (let row = first; row < rows; row++) earliest = Math.min(earliest, seconds[row] as number);
  return earliest;
}
