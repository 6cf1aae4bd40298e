/**
 * Compiles the parts of a bucket definition that apply to each document: index keys, partial
 * filters and the validator. The result is cached per definition.
 */
import type { Key } from "../../base/key.ts";
import type { Collation } from "../../mql/collation.ts";
import { compileFilter } from "../../mql/filter/compile-filter.ts";
import type { Filter } from "../../mql/filter/filter.ts";
import { makeCollation } from "../../mql/make-collation.ts";
import type { TextAndGeoIndexes } from "../../mql/filter/search-indexes.ts";
import { indexStoresEntryRows } from "./bucket.ts";
import type { Bucket, Index } from "./bucket.ts";
import { IndexKeyExtractor } from "./index-keys.ts";
import type { DocumentIndexKeys } from "./index-keys.ts";
import { usableTextAndGeoIndexes } from "./search-definition.ts";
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

export class CompiledIndexRules {
  readonly index: Index;
  readonly finder: IndexKeyExtractor;
  readonly collation: Collation | undefined;
  /** The key extractor of a text or geo index. Such an index has no `fields`. */
  readonly search: SearchKeyExtractor | undefined;
  readonly #partial: Filter | undefined;

  constructor(index: Index) {
    this.index = index;
    const { collation, partialFilter } = index;
    this.collation = collation && makeCollation(collation);
    const fold = this.collation;
    this.finder = new IndexKeyExtractor(index, fold && ((text) => fold.foldText(text)));
    this.search = createSearchKeyExtractor(index);
    // A partial filter uses the collation of its index.
    this.#partial = partialFilter && compileFilter(partialFilter, { now: 0, collation: fold });
  }

  /** Returns the document's keys in the index, or no keys if the index excludes the document. */
  keysOf(document: Buffer): DocumentIndexKeys {
    const { fields, isSparse } = this.index;
    if (this.#partial?.matches(document) === false) return noKeys;
    if (this.search !== undefined) {
      const keys = this.search.keysOf(document);
      return { keys, multikey: undefined, hasLongKeys: false, isMissing: keys.length === 0 };
    }
    if (fields.length === 0) return noKeys;
    const found = this.finder.keysOf(document);
    return isSparse && found.isMissing ? noKeys : found;
  }

  /**
   * Returns true if a cheap test shows that both documents have the same keys, and false if the
   * keys may differ. This saves work for text and geo indexes, whose keys are expensive to compute.
   */
  hasSameKeys(a: Buffer, b: Buffer): boolean {
    if (this.search?.hasSameSource(a, b) !== true) return false;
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

/** Returns the validator that a write has to pass, if any. */
export function validatorOf(
  bucket: Bucket | undefined,
  isBypassed = false,
): DocumentValidator | undefined {
  return bucket === undefined || isBypassed ? undefined : compiledRulesOfBucket(bucket).validator;
}

/** Up to this many keys are searched linearly instead of through a Set. */
const LINEAR_SEARCH_MAX = 16;

/** Returns the elements of `keys` that are not in `others`. */
export function keysNotIn(keys: readonly Key[], others: readonly Key[]): readonly Key[] {
  if (others.length === 0) return keys;
  if (others.length <= LINEAR_SEARCH_MAX) return keys.filter((key) => !others.includes(key));
  const all = new Set(others);
  return keys.filter((key) => !all.has(key));
}
