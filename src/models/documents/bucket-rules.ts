/**
 * What the definition of a bucket asks of its documents, ready to be applied: keys of its indexes,
 * partial filters, the validator. Made once for each definition.
 */
import type { Key } from "../../base/key.ts";
import type { Collation } from "../../mql/collation.ts";
import { compileFilter } from "../../mql/filter/compile-filter.ts";
import type { Filter } from "../../mql/filter/filter.ts";
import { makeCollation } from "../../mql/make-collation.ts";
import type { SearchIndexes } from "../../mql/filter/search-indexes.ts";
import { hasEntries } from "./bucket.ts";
import type { Bucket, Index } from "./bucket.ts";
import { KeyFinder } from "./index-keys.ts";
import type { DocumentKeys } from "./index-keys.ts";
import { searchIndexesOf } from "./search-definition.ts";
import { searchKeysOf } from "./search/search-keys.ts";
import type { SearchKeys } from "./search/search-keys.ts";
import { Validator } from "./validator.ts";
import { VectorRows } from "./vector/vector-rows.ts";

const noKeys: DocumentKeys = {
  keys: [],
  multikey: undefined,
  hasLongKeys: false,
  isMissing: true,
};

export class IndexRules {
  readonly index: Index;
  readonly finder: KeyFinder;
  readonly collation: Collation | undefined;
  /** Of a text or geo index, which has no `fields`. */
  readonly search: SearchKeys | undefined;
  readonly #partial: Filter | undefined;

  constructor(index: Index) {
    this.index = index;
    const { collation, partialFilter } = index;
    this.collation = collation && makeCollation(collation);
    const fold = this.collation;
    this.finder = new KeyFinder(index, fold && ((text) => fold.foldText(text)));
    this.search = searchKeysOf(index);
    // A partial filter compares as its index does.
    this.#partial = partialFilter && compileFilter(partialFilter, { now: 0, collation: fold });
  }

  /** The keys that a document has in the index: none if the index leaves it out. */
  keysOf(document: Buffer): DocumentKeys {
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

  /** A quick test, for the indexes whose keys are expensive. False: the keys may differ. */
  hasSameKeys(a: Buffer, b: Buffer): boolean {
    if (this.search?.hasSameSource(a, b) !== true) return false;
    return this.#partial?.matches(a) === this.#partial?.matches(b);
  }

  /**
   * The keys that a stored document has. One that a new index cannot take has none, so that it can
   * still be changed and deleted.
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

export class BucketRules {
  /** Ordinary indexes. */
  readonly indexes: readonly IndexRules[];
  /** Text and geo indexes. */
  readonly searches: readonly IndexRules[];
  /** Both: all that have entries. */
  readonly withEntries: readonly IndexRules[];
  readonly vectors: readonly VectorRows[];
  /** For $text, $near and $geoNear. */
  readonly searchIndexes: SearchIndexes;
  readonly validator: Validator | undefined;
  #plain: ReadonlyMap<string, Index> | undefined;

  constructor(bucket: Bucket) {
    const { indexes } = bucket;
    this.withEntries = indexes
      .filter((index) => hasEntries(index) && index.state !== "failed")
      .map((index) => new IndexRules(index));
    this.indexes = this.withEntries.filter(({ search }) => search === undefined);
    this.searches = this.withEntries.filter(({ search }) => search !== undefined);
    this.vectors = VectorRows.of(indexes);
    this.searchIndexes = searchIndexesOf(indexes);
    this.validator = Validator.of(bucket);
  }

  /**
   * The shortest index that begins with a path, if each document has one entry there whose key is
   * its value. Sparse ones are among them.
   */
  plainIndexOn(path: string): Index | undefined {
    this.#plain ??= plainIndexes(this.indexes);
    return this.#plain.get(path);
  }
}

function plainIndexes(rules: readonly IndexRules[]): ReadonlyMap<string, Index> {
  const plain = new Map<string, Index>();
  for (const { index } of rules) {
    const { fields, partialFilter, collation } = index;
    const [first] = fields;
    if (first === undefined || index.state !== "ready" || index.isHidden) continue;
    if (partialFilter !== undefined || collation !== undefined || index.hasLongKeys) continue;
    if (fields.some(({ isMultikey }) => isMultikey)) continue;
    const other = plain.get(first.path);
    if (other === undefined || fields.length < other.fields.length) plain.set(first.path, index);
  }
  return plain;
}

const known = new WeakMap<Bucket, BucketRules>();

export function rulesOf(bucket: Bucket): BucketRules {
  let rules = known.get(bucket);
  if (rules === undefined) {
    rules = new BucketRules(bucket);
    known.set(bucket, rules);
  }
  return rules;
}

/** The validator that a write has to pass. */
export function validatorOf(bucket: Bucket | undefined, isBypassed = false): Validator | undefined {
  return bucket === undefined || isBypassed ? undefined : rulesOf(bucket).validator;
}

/** So few are compared one by one. */
const FEW = 16;

/** Keys that are only in the first of two sets. */
export function without(keys: readonly Key[], others: readonly Key[]): readonly Key[] {
  if (others.length === 0) return keys;
  if (others.length <= FEW) return keys.filter((key) => !others.includes(key));
  const all = new Set(others);
  return keys.filter((key) => !all.has(key));
}
