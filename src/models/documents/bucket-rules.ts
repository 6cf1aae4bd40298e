/**
 * Compiles the parts of a bucket definition that apply to each document: index keys, partial
 * filters and the validator. The result is cached per definition.
 */
import type { Key } from "../../base/key.ts";
import type { Collation } from "../../mql/collation.ts";
import { LARGE_VALUE_BYTES } from "../../mql/large-values.ts";
import { makeCollation } from "../../mql/make-collation.ts";
import type { TextAndGeoIndexes } from "../../mql/filter/search-indexes.ts";
import { shouldYieldAfter } from "../../mql/pauses.ts";
import type { Pausable } from "../../mql/steps.ts";
import { indexStoresEntryRows } from "./bucket.ts";
import type { Bucket, Index } from "./bucket.ts";
import { KEY_WORK, IndexKeyExtractor } from "./index-keys.ts";
import type { DocumentIndexKeys } from "./index-keys.ts";
import { PartialFilter } from "./partial-filter.ts";
import type { PreparedEntries } from "./prepared-entries.ts";
import { usableTextAndGeoIndexes } from "./search-definition.ts";
import { createFieldsEqualPredicate } from "./search/same-fields.ts";
import { createSearchKeyExtractor } from "./search/search-keys.ts";
import type { SearchKeyExtractor } from "./search/search-keys.ts";
import { DocumentValidator } from "./validator.ts";
import { VectorRowWriter } from "./vector/vector-row-writer.ts";

const noKeys: DocumentIndexKeys = {
  keys: [],
  multikey: undefined,
  hasLongKeys: false,
  isMissing: true,
};

/** How a write changes the keys of a document in one index. */
export interface IndexKeyChange {
  /** The keys after the write. */
  readonly found: DocumentIndexKeys;
  readonly added: readonly Key[];
  readonly removed: readonly Key[];
}

type DocumentVersions = Pick<PreparedEntries, "before" | "after">;

export class CompiledIndexRules {
  readonly index: Index;
  readonly finder: IndexKeyExtractor;
  readonly collation: Collation | undefined;
  /** The key extractor of a text or geo index. Such an index has no `fields`. */
  readonly search: SearchKeyExtractor | undefined;
  /** The partial filter, if it should be evaluated in steps. */
  readonly slowFilter: PartialFilter | undefined;
  readonly #partial: PartialFilter | undefined;
  #hasSameFields: ((a: Buffer, b: Buffer) => boolean) | undefined;
  /** The results of prepare(). The changes are keyed by the new document. */
  #preparedKeys: WeakMap<Buffer, DocumentIndexKeys> | undefined;
  #preparedChanges: WeakMap<Buffer, IndexKeyChange & { readonly before: Buffer }> | undefined;

  constructor(index: Index) {
    this.index = index;
    const { collation, partialFilter } = index;
    this.collation = collation && makeCollation(collation);
    const fold = this.collation;
    this.finder = new IndexKeyExtractor(index, fold && ((text) => fold.foldText(text)));
    this.search = createSearchKeyExtractor(index);
    // A partial filter uses the collation of its index.
    this.#partial = partialFilter && PartialFilter.of(partialFilter, fold);
    this.slowFilter = this.#partial?.isSlow === true ? this.#partial : undefined;
  }

  /** Returns the document's keys in the index, or no keys if the index excludes the document. */
  keysOf(document: Buffer): DocumentIndexKeys {
    const prepared = this.#preparedKeys?.get(document);
    if (prepared !== undefined) return prepared;
    if (this.#excludes(document)) return noKeys;
    if (this.search !== undefined) return searchKeys(this.search.keysOf(document));
    return this.#unlessSparse(this.finder.keysOf(document));
  }

  *keysInSteps(document: Buffer): Pausable<DocumentIndexKeys> {
    const { search, slowFilter } = this;
    if (slowFilter !== undefined) yield* slowFilter.prepareInSteps(document);
    if (this.#excludes(document)) return noKeys;
    if (search !== undefined) return searchKeys(yield* search.keysInSteps(document));
    const found = this.finder.keysOrSteps(document);
    return this.#unlessSparse("multikey" in found ? found : yield* found);
  }

  /** Works like keysInSteps(), but throws if a new index rejects the stored document. */
  *checkedKeysInSteps(document: Buffer): Pausable<DocumentIndexKeys> {
    const { search, index, slowFilter } = this;
    if (slowFilter !== undefined) yield* slowFilter.prepareInSteps(document);
    if (search !== undefined && index.isRebuilding !== true) {
      if (search.prepareCheck) yield* search.prepareCheck(document);
      search.check(document);
    }
    return yield* this.keysInSteps(document);
  }

  #excludes(document: Buffer): boolean {
    if (this.#partial?.matches(document) === false) return true;
    return this.search === undefined && this.index.fields.length === 0;
  }

  #unlessSparse(found: DocumentIndexKeys): DocumentIndexKeys {
    return this.index.isSparse && found.isMissing ? noKeys : found;
  }

  /** Returns the change from `before` to `after`, or undefined if a cheap test shows none. */
  changeOf(before: Buffer | undefined, after: Buffer): IndexKeyChange | undefined {
    const prepared = this.#preparedChanges?.get(after);
    if (prepared !== undefined && prepared.before === before) return prepared;
    if (before !== undefined && this.hasSameKeys(before, after)) return undefined;
    const found = this.keysOf(after);
    const old = before === undefined ? noKeys.keys : this.storedKeysOf(before);
    return { found, added: keysNotIn(found.keys, old), removed: keysNotIn(old, found.keys) };
  }

  /**
   * Precomputes keysOf() and changeOf() for an insert, update or delete. The results stay in memory
   * as long as these Buffer objects do.
   */
  *prepare(before: Buffer | undefined, after: Buffer | undefined): Pausable<void> {
    if (before && this.slowFilter) yield* this.slowFilter.prepareInSteps(before);
    if (after && this.slowFilter) yield* this.slowFilter.prepareInSteps(after);
    if (before && after && this.hasSameKeys(before, after)) return;
    if (after && this.search?.prepareCheck) yield* this.search.prepareCheck(after);
    for (const document of [after, before]) {
      if (document === undefined || this.#preparedKeys?.has(document) === true) continue;
      const keys = yield* this.keysInSteps(document);
      (this.#preparedKeys ??= new WeakMap()).set(document, keys);
    }
    if (before === undefined || after === undefined) return;
    if (this.#preparedChanges?.get(after)?.before === before) return;
    const found = this.keysOf(after);
    const old = this.keysOf(before).keys;
    const added = yield* keysNotInSteps(found.keys, old);
    const removed = yield* keysNotInSteps(old, found.keys);
    (this.#preparedChanges ??= new WeakMap()).set(after, { before, found, added, removed });
  }

  /** Saves prepare() the work that it has done for other versions with the same keys. */
  reuse(earlier: DocumentVersions, { before, after }: DocumentVersions): void {
    const keepsBefore = this.#reuseKeys(earlier.before, before);
    const keepsAfter = this.#reuseKeys(earlier.after, after);
    const change = earlier.after && this.#preparedChanges?.get(earlier.after);
    if (change === undefined || change.before !== earlier.before) return;
    if (before && after && keepsBefore && keepsAfter)
      this.#preparedChanges?.set(after, { ...change, before });
  }

  #reuseKeys(earlier: Buffer | undefined, document: Buffer | undefined): boolean {
    const keys = earlier && this.#preparedKeys?.get(earlier);
    if (!earlier || !keys || !document || !this.hasSameKeys(earlier, document)) return false;
    this.#preparedKeys?.set(document, keys);
    return true;
  }

  /** Returns what prepare() has computed for these Buffer objects, if anything. */
  preparedChangeOf(
    before: Buffer | undefined,
    after: Buffer | undefined,
  ): Omit<IndexKeyChange, "found"> | undefined {
    if (before !== undefined && after !== undefined) {
      const change = this.#preparedChanges?.get(after);
      return change?.before === before ? change : undefined;
    }
    const added = after ? this.#preparedKeys?.get(after)?.keys : [];
    const removed = before ? this.#preparedKeys?.get(before)?.keys : [];
    return added && removed && { added, removed };
  }

  #hasSameSource(a: Buffer, b: Buffer): boolean {
    if (this.search !== undefined) return this.search.hasSameSource(a, b);
    const { fields, state } = this.index;
    // An index that is being built may not have checked the stored document yet.
    if (a.length <= LARGE_VALUE_BYTES || state !== "ready") return false;
    if (!fields.some(({ isMultikey }) => isMultikey)) return false;
    this.#hasSameFields ??= createFieldsEqualPredicate(fields.map(({ path }) => path));
    return this.#hasSameFields(a, b);
  }

  /**
   * Returns true if a cheap test shows that both documents have the same keys, and false if the
   * keys may differ. This saves work for text, shapes and long arrays, whose keys are expensive.
   */
  hasSameKeys(a: Buffer, b: Buffer): boolean {
    if (!this.#hasSameSource(a, b)) return false;
    return this.#partial?.matches(a) === this.#partial?.matches(b);
  }

  /**
   * Returns the keys of a stored document. If an index that is being built rejects the document, no
   * keys are returned, so that the document can still be updated and deleted.
   */
  storedKeysOf(document: Buffer): readonly Key[] {
    try {
      return this.keysOf(document).keys;
    } catch (error) {
      if (this.index.state !== "building") throw error;
      return noKeys.keys;
    }
  }
}

function searchKeys(keys: readonly Key[]): DocumentIndexKeys {
  return { keys, multikey: undefined, hasLongKeys: false, isMissing: keys.length === 0 };
}

export class CompiledBucketRules {
  /** The ordinary indexes on field values. */
  readonly indexes: readonly CompiledIndexRules[];
  /** Text and geo indexes. */
  readonly searches: readonly CompiledIndexRules[];
  /** All indexes that have entries: the union of `indexes` and `searches`. */
  readonly withEntries: readonly CompiledIndexRules[];
  readonly vectors: readonly VectorRowWriter[];
  /** The index definitions that $text, $near and $geoNear need. */
  readonly searchIndexes: TextAndGeoIndexes;
  readonly validator: DocumentValidator | undefined;
  readonly slowFilters: readonly PartialFilter[];
  /** It is only set during the synchronous call that may use it. */
  preparedEntries: PreparedEntries | undefined;
  #plain: ReadonlyMap<string, Index> | undefined;

  constructor(bucket: Bucket) {
    const { indexes } = bucket;
    this.withEntries = indexes
      .filter((index) => indexStoresEntryRows(index) && index.state !== "failed")
      .map((index) => new CompiledIndexRules(index));
    this.indexes = this.withEntries.filter(({ search }) => search === undefined);
    this.searches = this.withEntries.filter(({ search }) => search !== undefined);
    this.vectors = VectorRowWriter.of(indexes);
    this.searchIndexes = usableTextAndGeoIndexes(indexes);
    this.validator = DocumentValidator.of(bucket);
    this.slowFilters = this.withEntries.flatMap(({ slowFilter }) => slowFilter ?? []);
  }

  /**
   * Returns the index with the fewest fields that starts with `path`, if it has one entry per
   * document, keyed by the unmodified value. The index may be sparse.
   */
  plainIndexOn(path: string): Index | undefined {
    this.#plain ??= plainIndexes(this.indexes);
    return this.#plain.get(path);
  }
}

function plainIndexes(rules: readonly CompiledIndexRules[]): ReadonlyMap<string, Index> {
  const shortest = new Map<string, Index>();
  for (const { index } of rules) {
    const [first] = index.fields;
    if (first === undefined || index.state !== "ready" || index.isHidden) continue;
    const other = shortest.get(first.path);
    const isShorter = other === undefined || index.fields.length < other.fields.length;
    if (isShorter) shortest.set(first.path, index);
  }
  // The planner prefers the shortest index even if it is not plain, and another has another order.
  return new Map([...shortest].filter(([, index]) => isPlainIndex(index)));
}

function isPlainIndex({ fields, partialFilter, collation, hasLongKeys }: Index): boolean {
  if (partialFilter !== undefined || collation !== undefined || hasLongKeys) return false;
  return !fields.some(({ isMultikey }) => isMultikey);
}

const rulesCache = new WeakMap<Bucket, CompiledBucketRules>();

export function compiledRulesOfBucket(bucket: Bucket): CompiledBucketRules {
  let rules = rulesCache.get(bucket);
  if (rules === undefined) {
    rules = new CompiledBucketRules(bucket);
    rulesCache.set(bucket, rules);
  }
  return rules;
}

/** Up to this many keys are searched linearly instead of through a Set. */
const LINEAR_SEARCH_MAX = 16;

/** Returns the elements of `keys` that are not in `others`. */
export function keysNotIn(keys: readonly Key[], others: readonly Key[]): readonly Key[] {
  if (keys.length === 0 || others.length === 0) return keys;
  if (others.length <= LINEAR_SEARCH_MAX) return keys.filter((key) => !others.includes(key));
  const all = new Set(others);
  return keys.filter((key) => !all.has(key));
}

function* keysNotInSteps(keys: readonly Key[], others: readonly Key[]): Pausable<readonly Key[]> {
  const all = new Set<Key>();
  for (const key of others) {
    all.add(key);
    if (shouldYieldAfter(KEY_WORK)) yield;
  }
  const missing: Key[] = [];
  for (const key of keys) {
    if (!all.has(key)) missing.push(key);
    if (shouldYieldAfter(KEY_WORK)) yield;
  }
  return missing;
}
