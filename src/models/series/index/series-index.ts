/**
 * The series index maps tags to ids, ids to tags, and a tag value to the series that have it.
 * index-rows.ts defines its rows. Memory holds only the series count of each measurement, the
 * hashes of new series and a Bloom filter of the others. That is a byte or two per series, so even
 * ten million series are cheap.
 *
 *   hash-index.ts     tags ─▶ id
 *   tag-block.ts      id ─▶ tags
 *   tag-segment.ts    tag key, value ─▶ ids
 *   series-tombstones.ts    ids of deleted series that are still in segments
 *
 * Read methods take a view: a snapshot, the tip (the newest state) or a transaction. Names are
 * ordinary strings unless noted, and ids are returned as ascending arrays (series-ids.ts). A
 * caller may pause between the steps of a read only if the view is a snapshot.
 */
import { assert, must } from "../../../base/assert.ts";
import { readKeyU32 } from "../../../base/key.ts";
import type { Steps } from "../../../base/steps.ts";
import type { DerivedState, Rebuild } from "../../../shard/shard-options.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView, Row } from "../../../store/base-tree.ts";
import { deleteMeasurementRows } from "../catalog/delete-measurement-rows.ts";
import { MeasurementIdMap } from "../catalog/measurement-id-map.ts";
import type { MeasurementIdRange } from "../catalog/measurement-id-map.ts";
import {
  zeroSeriesCounts,
  putSeriesCounts,
  readSeriesCounts,
  readSeriesTombstones,
  readSeriesTombstonesInSteps,
} from "./series-tombstones.ts";
import type { LiveAndDeletedSeriesCounts } from "./series-tombstones.ts";
import { readUnmergedHashes, SeriesHashIndex } from "./hash-index.ts";
import type { UnmergedHashes } from "./hash-index.ts";
import {
  indexCountersKey,
  indexPrefix,
  segmentPrefix,
  seriesCountPrefix,
  measurementIndexPrefixes,
  prefixUpperBound,
  tagSegmentsPrefix,
} from "./index-rows.ts";
import { distinctTagValues, readTagEntries } from "./tag-entries.ts";
import type { TagEntries, TagEntrySource } from "./tag-entries.ts";
import type { SeriesToCreate } from "./new-series.ts";
import { NewSeriesBuffer } from "./new-series.ts";
import { removeSeriesRows } from "./remove-series.ts";
import type { SeriesToRemove } from "./remove-series.ts";
import { shiftSegmentInKey } from "./renumber-rows.ts";
import { TagRenameMap } from "./tag-rename-map.ts";
import { seriesError } from "../catalog/series-error.ts";
import type { SeriesIds } from "./series-ids.ts";
import { subtractIds } from "./series-ids.ts";
import { subtractIdsInSteps } from "./series-id-steps.ts";
import { unionIdsInSteps } from "./series-id-union.ts";
import type { Tag } from "./series-tags.ts";
import {
  toBinaryString,
  isSameTags,
  sortedTags,
  TagsHasher,
  fromBinaryString,
} from "./series-tags.ts";
import { StoredTagReader } from "./stored-tags.ts";
import { TagSegmentMerger } from "./tag-segment-merger.ts";
import { seriesIdsWithTagValue, readTagSegments, listIndexedTagKeys } from "./tag-segment.ts";

/** The key and value of a tag. */
export interface TagKeyValue {
  readonly key: string;
  readonly value: string;
}

/**
 * Segments are rewritten when the tombstones reach PURGE_TOMBSTONES_MIN and 1/PURGE_DIVISOR of the
 * live series.
 */
const PURGE_TOMBSTONES_MIN = 4096;
const PURGE_DIVISOR = 4;

/** At startup, measurements with at least this many series are checked for segments to merge. */
const RESUMED_MIN = 10_000;

/** Runs one step of background work. Returns false if there is nothing left to do. */
export type BackgroundWorkStep = (tx: Transaction) => boolean;

/** Runs steps until the work is done or a step fails, and then resolves. */
export type BackgroundWorkRunner = (step: BackgroundWorkStep) => Promise<void>;

/** The maximum number of tag keys for which a sample series is cached. */
const SAMPLE_SERIES_MAX = 100_000;

export interface SeriesIndexOptions {
  /** Runs merges in the background. Without it, the index slows down as series are added. */
  readonly runWork?: BackgroundWorkRunner;
  /** The number of new hashes that triggers a merge, and of tombstones that triggers a purge. */
  readonly hashesMin?: number;
  readonly goneMin?: number;
  /** The result of readUnmergedHashes(), if it has been read already. */
  readonly hashes?: UnmergedHashes | undefined;
}

/** Receives each change that may affect the result of lookUp(), even if it is undone later. */
export interface SeriesIndexObserver {
  onCreated(series: SeriesToCreate): void;
  onAdopted(drafted: DraftedIndex): void;
  /** Series of the measurement were removed, or a tag was renamed. */
  onChanged(measurementId: number): void;
  onRebuilt(): void;
}

/** An index that began empty and has only created series, and a view of its rows. */
export interface DraftedIndex {
  readonly index: SeriesIndex;
  readonly view: ReadView;
}

export class SeriesIndex implements DerivedState {
  readonly rowPrefix = indexPrefix;
  readonly observers = new Set<SeriesIndexObserver>();
  readonly #counts = new MeasurementIdMap<LiveAndDeletedSeriesCounts>();
  readonly #new = new NewSeriesBuffer();
  readonly #stored = new StoredTagReader();
  readonly #renamed = new TagRenameMap();
  readonly #hasher = new TagsHasher();
  readonly #hashes: SeriesHashIndex;
  readonly #merger = new TagSegmentMerger({
    nextSegment: (tx) => this.#nextSegmentOf(tx),
    onPurged: (tx, measurementId, series) => this.#purged(tx, measurementId, series),
  });
  readonly #runWork: BackgroundWorkRunner | undefined;
  readonly #tombstonesMin: number;
  #isWorking = false;
  /** The series counts from before the current operation, which are restored if it is undone. */
  #before: Map<number, LiveAndDeletedSeriesCounts | undefined> | undefined;
  /**
   * A sample series for each measurement and tag key. Caching only the fact that the tag exists
   * would be wrong for older or newer views, whereas a sample can be checked in any view.
   */
  readonly #sampleSeries = new Map<string, number>();
  #nextId = 1;
  #nextSegment = 1;
  #generation = 0;
  #version = 0;

  /** The caller attaches the index to the shard so that it is rebuilt after a rollback. */
  constructor(view: ReadView, options: SeriesIndexOptions = {}) {
    const { runWork, hashesMin, goneMin = PURGE_TOMBSTONES_MIN } = options;
    const isAlive = (measurementId: number): boolean => this.#counts.has(measurementId);
    this.#hashes = new SeriesHashIndex({ isAlive, mergeMin: hashesMin });
    this.#runWork = runWork;
    this.#tombstonesMin = goneMin;
    this.rebuild(view, options.hashes);
  }

  /** A counter that changes whenever cached series ids may have become invalid. */
  get generation(): number {
    return this.#generation;
  }

  /** Changes whenever series are created or removed, a tag is renamed, or such a change is lost. */
  get version(): number {
    return this.#version;
  }

  /** The id of the newest series, or 0 if none was ever created. */
  get lastId(): number {
    return this.#nextId - 1;
  }

  /** Returns the ids of all series of a measurement. */
  seriesOf(view: ReadView, measurementId: number): Steps<SeriesIds> {
    return this.#idsOf(view, measurementId, { key: "", value: "" });
  }

  /**
   * Returns the series of a measurement whose ids are greater than `seriesId`. Ids only grow, so
   * this completes the result of seriesOf() for an earlier, durable view.
   */
  seriesAfter(view: ReadView, measurementId: number, seriesId: number): SeriesIds {
    return this.#stored.idsAfter(view, measurementId, seriesId);
  }

  /** Returns the number of series of a measurement without reading any rows. */
  seriesCount(measurementId: number): number {
    return this.#countsOf(measurementId).count;
  }

  /** Returns the ids of the series that have the given tag value. */
  seriesWithTag(view: ReadView, measurementId: number, tag: TagKeyValue): Steps<SeriesIds> {
    return this.#idsOf(view, measurementId, this.storedTag(measurementId, tag));
  }

  /** Converts a tag's key and value to the form that hasTagValue() takes. */
  storedTag(measurementId: number, { key, value }: TagKeyValue): TagKeyValue {
    return { key: this.#storedName(measurementId, key), value: toBinaryString(value) };
  }

  /** Returns the stored name of a tag, as a binary string. */
  #storedName(measurementId: number, key: string): string {
    return this.#renamed.storedName(measurementId, toBinaryString(key));
  }

  /** Converts a stored tag name, such as one in a SeriesToCreate, to the name that users see. */
  tagName(measurementId: number, stored: string): string {
    return fromBinaryString(this.#renamed.visibleName(measurementId, stored));
  }

  /** Returns whether any series has a tag value. Takes binary strings and the tag's stored name. */
  hasTagValue(view: ReadView, measurementId: number, names: TagKeyValue): boolean {
    const segments = readTagSegments(view, tagSegmentsPrefix(measurementId, names.key));
    let deleted: SeriesIds | undefined;
    // Each new series asks this, so reading all ids of a common value would take quadratic time.
    for (const ids of seriesIdsWithTagValue(view, segments, names.value)) {
      deleted ??= readSeriesTombstones(view, measurementId).ids;
      if (subtractIds(ids, deleted).length > 0) return true;
    }
    return false;
  }

  /** Returns the tag keys of a measurement in byte order. */
  tagKeys(view: ReadView, measurementId: number): string[] {
    const keys: Tag[] = [];
    for (const { key } of listIndexedTagKeys(view, measurementId)) {
      // Check that a series still has the tag, because all that had it may have been deleted.
      const isThere = key !== "" && this.#hasTag(view, measurementId, key);
      if (isThere) keys.push([key, ""]);
    }
    return this.#renamed.visibleTags(measurementId, keys).map(([key]) => fromBinaryString(key));
  }

  /**
   * Returns whether any series has the tag. Checking the cached sample series usually suffices, and
   * is cheaper than reading the tag's segments.
   */
  #hasTag(view: ReadView, measurementId: number, stored: string): boolean {
    const name = `${measurementId} ${stored}`;
    const seriesId = this.#sampleSeries.get(name);
    if (seriesId !== undefined) {
      const tags = this.#stored.get(view, measurementId, seriesId);
      if (tags?.some(([key]) => key === stored) === true) return true;
    }
    for (const entry of this.#entriesOf(view, measurementId, { stored, decode: String })) {
      if (entry === undefined) continue;
      if (this.#sampleSeries.size >= SAMPLE_SERIES_MAX) this.#sampleSeries.clear();
      this.#sampleSeries.set(name, entry.series()[0] as number);
      return true;
    }
    return false;
  }

  /** Yields each value of a tag once, in byte order. Both name and values are as stored. */
  valuesOfStored(view: ReadView, measurementId: number, stored: string): Iterable<string> {
    return distinctTagValues(this.#entriesOf(view, measurementId, { stored, decode: String }));
  }

  /** Yields the values of a tag with their series. */
  tagValues(view: ReadView, measurementId: number, key: string): TagEntries {
    const stored = this.#storedName(measurementId, key);
    return this.#entriesOf(view, measurementId, { stored, decode: fromBinaryString });
  }

  *#entriesOf(
    view: ReadView,
    measurementId: number,
    { stored, decode }: Pick<TagEntrySource, "decode"> & { readonly stored: string },
  ): TagEntries {
    const deletedIds = (yield* readSeriesTombstonesInSteps(view, measurementId)).ids;
    const segments = readTagSegments(view, tagSegmentsPrefix(measurementId, stored));
    yield* readTagEntries(view, { segments, deletedIds, decode });
  }

  /**
   * Returns the tags of a series in byte order of their keys, or undefined if it does not exist.
   */
  tagsOf(view: ReadView, measurementId: number, seriesId: number): readonly Tag[] | undefined {
    return this.binaryTagsOf(view, measurementId, seriesId)?.map(textTag);
  }

  /**
   * Works like tagsOf(), but returns binary strings. The array is valid only until the next call.
   */
  binaryTagsOf(view: ReadView, measurementId: number, id: number): readonly Tag[] | undefined {
    const tags = this.#stored.get(view, measurementId, id);
    return tags === undefined ? undefined : this.#renamed.visibleTags(measurementId, tags);
  }

  /**
   * Yields the tags of every series of a measurement in id order, as binary strings. Each array is
   * valid only until the iterator advances.
   */
  *tagsOfAll(view: ReadView, measurementId: number): Iterable<readonly Tag[]> {
    for (const tags of this.#stored.all(view, measurementId)) {
      yield this.#renamed.visibleTags(measurementId, tags);
    }
  }

  /**
   * Returns the id of the series with these tags (binary strings, in any order), or the argument
   * for create() if there is no such series. Series that are not flushed yet are visible only to
   * the operation that created them.
   */
  lookUp(view: ReadView, measurementId: number, tags: readonly Tag[]): number | SeriesToCreate {
    const sorted = sortedTags(this.#renamed.storedTags(measurementId, tags));
    const series = { measurementId, tags: sorted, hash: this.#hasher.hash(measurementId, sorted) };
    return this.find(view, series) || series;
  }

  /** Works like lookUp() for a result of another index. Returns 0 if there is no such series. */
  find(view: ReadView, series: SeriesToCreate): number {
    return this.#hashes.find(view, series, (id) => {
      const its = this.#storedTags(view, series.measurementId, id);
      return its !== undefined && isSameTags(its, series.tags);
    });
  }

  #storedTags(view: ReadView, measurementId: number, id: number): readonly Tag[] | undefined {
    return this.#new.tagsOf(id) ?? this.#stored.get(view, measurementId, id);
  }

  /**
   * Creates a series and returns its id. `series` must come from lookUp() in the same operation and
   * must not have been created since. The operation must call flush() before it ends.
   */
  create(tx: Transaction, series: SeriesToCreate): number {
    this.#beginChange(tx);
    const { measurementId, hash } = series;
    const { count, gone } = this.#countsOf(measurementId);
    const seriesId = this.#nextId++;
    this.#new.add(series, seriesId, count > 0);
    this.#hashes.add({ hash, measurementId, seriesId });
    this.#setCounts(measurementId, { count: count + 1, gone });
    for (const observer of this.observers) observer.onCreated(series);
    return seriesId;
  }

  /**
   * Creates all series of a drafted index, none of which may exist here. `rows` must come from
   * shiftIdsInRow() with the same `shift`.
   */
  adopt(
    tx: Transaction,
    drafted: DraftedIndex,
    { rows, shift }: { readonly rows: Iterable<Row>; readonly shift: number },
  ): void {
    assert(shift >= this.lastId, "Adopted series must get unused ids");
    const { index } = drafted;
    this.#beginChange(tx);
    for (const [key, value] of rows) {
      tx.put(shiftSegmentInKey(key, this.#nextSegment - 1), value);
      if (key.startsWith(segmentPrefix)) this.#merger.onSegment(key.slice(0, -4));
    }
    this.#hashes.addAll(index.#hashes, shift);
    this.#nextId = shift + index.#nextId;
    this.#nextSegment += index.#nextSegment - 1;
    index.#counts.forEach((added, measurementId) => {
      const { count, gone } = this.#countsOf(measurementId);
      this.#setCounts(measurementId, { count: count + added.count, gone });
    });
    this.#endChange(tx);
    for (const observer of this.observers) observer.onAdopted(drafted);
  }

  /** Returns whether this drafted index and another have a series in common. */
  sharesSeries(view: ReadView, other: DraftedIndex): boolean {
    return this.#hashes.intersects(other.index.#hashes, (measurementId, id, otherId) => {
      const tags = must(other.index.#storedTags(other.view, measurementId, otherId));
      return isSameTags(tags, must(this.#storedTags(view, measurementId, id)));
    });
  }

  /** Writes the rows of the series that the current operation has created. */
  flush(tx: Transaction): void {
    if (this.#before === undefined) return;
    const number = this.#nextSegment++;
    this.#new.flush(tx, { number, onSegment: (prefix) => this.#merger.onSegment(prefix) });
    this.#endChange(tx);
  }

  /** Removes series of a measurement, ignoring unknown ids, and returns the number removed. */
  removeSeries(tx: Transaction, measurementId: number, ids: SeriesIds): number {
    return this.removeDraftedSeries(tx, { measurementId, ids });
  }

  /** Works like removeSeries(), and leaves most of the work to a draft. */
  removeDraftedSeries(tx: Transaction, series: Omit<SeriesToRemove, "hashes">): number {
    const { measurementId } = series;
    this.#beginChange(tx);
    this.#invalidateCachedIds(tx, measurementId);
    const removed = removeSeriesRows(tx, { ...series, hashes: this.#hashes });
    const { count, gone } = this.#countsOf(measurementId);
    const after = { count: count - removed, gone: gone + removed };
    if (removed > 0) this.#setCounts(measurementId, after);
    this.#endChange(tx);
    return removed;
  }

  /** Renames a tag of a measurement. Throws if the new name is in use or the tag does not exist. */
  renameTag(tx: Transaction, measurementId: number, names: { from: string; to: string }): void {
    const from = toBinaryString(names.from);
    const to = toBinaryString(names.to);
    const isThere = (name: string): boolean => {
      return this.#hasTag(tx, measurementId, this.#renamed.storedName(measurementId, name));
    };
    if (!isThere(from)) throw seriesError("NOT_FOUND", `tag not found: ${names.from}`);
    if (from === to) return;
    if (to === "" || to === "time") {
      throw seriesError("INVALID_ARGUMENT", `invalid tag name: "${names.to}"`);
    }
    if (isThere(to)) {
      throw seriesError("ALREADY_EXISTS", `tag already exists: ${names.to}`);
    }
    this.#invalidateCachedIds(tx, measurementId);
    this.#renamed.rename(tx, measurementId, { from, to });
  }

  /** Removes all index data of a measurement. */
  removeMeasurement(tx: Transaction, measurementId: number): void {
    this.removeMeasurements(tx, [{ first: measurementId, last: measurementId }]);
  }

  removeMeasurements(tx: Transaction, ids: readonly MeasurementIdRange[]): void {
    this.#invalidateCachedIds(tx);
    deleteMeasurementRows(tx, ids, measurementIndexPrefixes);
    const observers = [...this.observers];
    for (const { first, last } of ids) {
      for (let id = first; id <= last; id++) {
        for (const observer of observers) observer.onChanged(id);
        this.#renamed.forget(tx, id);
      }
    }
    const removed = this.#counts.extract(ids);
    tx.onUndone(() => this.#counts.restore(removed));
    let series = 0;
    removed.forEach(({ count }) => (series += count));
    tx.onApplied(() => {
      this.#hashes.countRemoved(series);
      this.#scheduleWork();
    });
  }

  /** Reloads the in-memory state from the rows. */
  *prepareRebuild(snapshot: ReadView): Steps<Rebuild> {
    const hashes = yield* readUnmergedHashes(snapshot);
    return (view) => this.rebuild(view, hashes);
  }

  rebuild(view: ReadView, hashes?: UnmergedHashes): void {
    this.#before = undefined;
    this.#forgetIds();
    for (const observer of this.observers) observer.onRebuilt();
    this.#merger.clear();
    this.#counts.clear();
    [this.#nextId, this.#nextSegment] = readCounters(view.get(indexCountersKey));
    for (const [key, value] of view.range(seriesCountPrefix, prefixUpperBound(seriesCountPrefix))) {
      this.#counts.set(readKeyU32(key, seriesCountPrefix.length), readSeriesCounts(value));
    }
    this.#hashes.rebuild(view, hashes);
    this.#renamed.rebuild(view);
  }

  *#idsOf(view: ReadView, measurementId: number, { key, value }: TagKeyValue): Steps<SeriesIds> {
    const segments = readTagSegments(view, tagSegmentsPrefix(measurementId, key));
    const ids = yield* unionIdsInSteps(seriesIdsWithTagValue(view, segments, value));
    if (ids.length === 0) return ids;
    const deleted = yield* readSeriesTombstonesInSteps(view, measurementId);
    return yield* subtractIdsInSteps(ids, deleted.ids);
  }

  #countsOf(measurementId: number): LiveAndDeletedSeriesCounts {
    return this.#counts.get(measurementId) ?? zeroSeriesCounts;
  }

  /** Arranges for in-memory changes to be rolled back if the operation is undone. */
  #beginChange(tx: Transaction): void {
    this.#version++;
    if (this.#before !== undefined) return;
    const nextId = this.#nextId;
    const before = (this.#before = new Map<number, LiveAndDeletedSeriesCounts | undefined>());
    this.#hashes.begin(tx);
    tx.onUndone(() => {
      this.#nextId = nextId;
      for (const [id, counts] of before) {
        if (counts === undefined) this.#counts.delete(id);
        else this.#counts.set(id, counts);
      }
      this.#before = undefined;
      this.#forgetIds();
    });
  }

  #setCounts(measurementId: number, counts: LiveAndDeletedSeriesCounts): void {
    if (this.#before?.has(measurementId) === false) {
      this.#before.set(measurementId, this.#counts.get(measurementId));
    }
    this.#counts.set(measurementId, counts);
  }

  #endChange(tx: Transaction): void {
    this.#hashes.flush(tx);
    this.#putCounters(tx);
    for (const id of this.#before?.keys() ?? []) {
      const counts = this.#counts.get(id);
      if (counts === undefined) continue;
      putSeriesCounts(tx, id, counts);
      const { count, gone } = counts;
      if (gone >= this.#tombstonesMin && gone >= count / PURGE_DIVISOR) this.#merger.purge(id);
    }
    this.#before = undefined;
    this.#scheduleWork();
  }

  #putCounters(tx: Transaction): void {
    putCounters(tx, [this.#nextId, this.#nextSegment]);
  }

  #nextSegmentOf(tx: Transaction): number {
    const number = this.#nextSegment++;
    this.#putCounters(tx);
    return number;
  }

  #purged(tx: Transaction, measurementId: number, series: number): void {
    if (!this.#counts.has(measurementId)) return;
    this.#beginChange(tx);
    const { count, gone } = this.#countsOf(measurementId);
    this.#setCounts(measurementId, { count, gone: gone - series });
    this.#endChange(tx);
  }

  /** Resumes the merges that were unfinished when the previous process ended. */
  resumeWork(view: ReadView): void {
    this.#counts.forEach(({ count }, id) => {
      if (count < RESUMED_MIN) return;
      for (const { prefix } of listIndexedTagKeys(view, id)) this.#merger.consider(prefix);
    });
    this.#scheduleWork();
  }

  #scheduleWork(): void {
    if (this.#runWork === undefined || this.#isWorking) return;
    if (!this.#hashes.isWorkDue && !this.#merger.isDue) return;
    this.#isWorking = true;
    void this.#runWork((tx) => this.#work(tx)).finally(() => {
      this.#isWorking = false;
    });
  }

  #work(tx: Transaction): boolean {
    if (this.#hashes.isWorkDue) this.#hashes.mergeStep(tx);
    else if (this.#merger.isDue) this.#merger.step(tx);
    else return false;
    return true;
  }

  /** Observers are notified only if a measurement is given. */
  #invalidateCachedIds(tx: Transaction, measurementId?: number): void {
    if (measurementId !== undefined)
      for (const observer of this.observers) observer.onChanged(measurementId);
    this.#forgetIds();
    tx.onUndone(() => this.#forgetIds());
  }

  #forgetIds(): void {
    this.#new.clear();
    this.#stored.clear();
    this.#generation++;
    this.#version++;
  }
}

/** Returns the highest id that a series has had, or 0. */
export function readLastSeriesId(view: ReadView): number {
  return readCounters(view.get(indexCountersKey))[0] - 1;
}

/** Makes new series get ids above `lastId`. No index may be open on the shard. */
export function skipSeriesIds(tx: Transaction, lastId: number): void {
  const [nextId, nextSegment] = readCounters(tx.get(indexCountersKey));
  if (nextId <= lastId) putCounters(tx, [lastId + 1, nextSegment]);
}

type IndexCounters = readonly [nextId: number, nextSegment: number];

function putCounters(tx: Transaction, [nextId, nextSegment]: IndexCounters): void {
  const bytes = tx.reserve(indexCountersKey, 8);
  bytes.writeUInt32LE(nextId, 0);
  bytes.writeUInt32LE(nextSegment, 4);
}

function readCounters(value: Uint8Array | undefined): IndexCounters {
  if (value === undefined) return [1, 1];
  const bytes = Buffer.from(value.buffer, value.byteOffset, value.byteLength);
  return [bytes.readUInt32LE(0), bytes.readUInt32LE(4)];
}

function textTag([key, value]: Tag): Tag {
  return [fromBinaryString(key), fromBinaryString(value)];
}
