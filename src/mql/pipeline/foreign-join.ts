/**
 * Joins a batch of local documents with a foreign collection in one query. With an index, this
 * costs no more than one query per document. Without an index, the collection is scanned only once
 * per batch.
 */
import { pushToMapList } from "../../base/maps.ts";
import { countCpuWork } from "../../base/work-meter.ts";
import { orderedKeyOfRaw } from "../../bson/ordered-key.ts";
import { findElement } from "../../bson/read.ts";
import { bsonTypes, isArray } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import { compileFilterNode } from "../filter/compile-filter.ts";
import type { FilterNode } from "../filter/filter-node.ts";
import type { Filter } from "../filter/filter.ts";
import { isLargeRawValue, isLargeValue, LARGE_VALUE_BYTES } from "../large-values.ts";
import type { MqlDocument } from "../mql-document.ts";
import { toEncodedDocument, isDecoded } from "../mql-document.ts";
import {
  tryWithoutYielding,
  shouldYieldToEventLoop,
  computeInSlices,
  workBudgetExceeded,
} from "../pauses.ts";
import type { QueryContext } from "../query-context.ts";
import type { MemoryReservation } from "../memory-reservation.ts";
import type { PausableIterable, Pausable } from "../steps.ts";
import type { FieldPath } from "./field-path.ts";
import {
  encodeGroupKey,
  encodeGroupKeyIfSmall,
  encodeGroupKeyInSteps,
  isSlowToCompare,
} from "./group-key.ts";
import { estimateDocumentMemory } from "./stage-memory.ts";
import {
  isArrayIndex,
  buildJoinFilter,
  joinKeysAtPath,
  joinKeysAtPathInSteps,
} from "./join-values.ts";
import { shouldYieldAfterDocument } from "./stage.ts";

/**
 * The maximum number of values in one query. It is limited because query planning cannot yield to
 * the event loop.
 */
const VALUES_MAX = 16_384;
/** The CPU cost, in `cpuWorkMeter` units, of building a value's key and later its index range. */
const VALUE_WORK = 32;
/** The CPU cost, in `cpuWorkMeter` units, of building a key and looking it up. */
const KEY_WORK = 8;
/** The CPU cost, in `cpuWorkMeter` units, of calling a filter. */
const TEST_WORK = 4;

/** Returns the foreign documents that match a filter. */
export type FindForeignDocuments = (filter: FilterNode) => PausableIterable<MqlDocument>;

export interface JoinCondition {
  readonly local: FieldPath;
  readonly foreign: FieldPath;
  readonly context: QueryContext;
}

export interface ForeignSearchOptions {
  readonly find: FindForeignDocuments;
  readonly bytesMax: number;
  readonly part?: MemoryReservation | undefined;
}

/**
 * Returns the matching foreign documents for each local document, or undefined if the batch has too
 * many values or its matches exceed `bytesMax`.
 */
export function* findJoinMatchesForBatch(
  documents: readonly MqlDocument[],
  rule: JoinCondition,
  search: ForeignSearchOptions,
): Pausable<readonly MqlDocument[][] | undefined> {
  const { find, bytesMax, part } = search;
  const sought = new JoinValueIndex(rule);
  for (const [at, document] of documents.entries()) {
    const isLarge = !isDecoded(document) && document.length > LARGE_VALUE_BYTES;
    const values = isLarge
      ? yield* joinKeysAtPathInSteps(document, rule.local)
      : joinKeysAtPath(document, rule.local);
    if (sought.count + values.length > VALUES_MAX) {
      return documents.length > 1 ? undefined : yield* joinInParts(values, rule, search);
    }
    const isLong = values.length === 1 ? isSlowToCompare(values[0] ?? null) : isLargeValue(values);
    sought.add(values, at, isLong ? yield* keysOf(values, rule.context) : undefined);
    if (shouldYieldToEventLoop()) yield undefined;
  }
  const results: MqlDocument[][] = documents.map(() => []);
  let held = 0;
  for (const found of find(sought.filter)) {
    if (found === undefined || shouldYieldAfterDocument(found)) yield undefined;
    if (found === undefined) continue;
    const localIndexes =
      sought.matchingIndexesFromBytes(found) ?? (yield* sought.matchingIndexes(found));
    for (const at of localIndexes) results[at]?.push(found);
    held += localIndexes.length * estimateDocumentMemory(found);
    if (held > bytesMax) return undefined;
    part?.set(held);
  }
  return results;
}

/** Joins one document that has too many values for one query. */
function* joinInParts(
  values: readonly BsonValue[],
  rule: JoinCondition,
  { find, bytesMax, part }: ForeignSearchOptions,
): Pausable<readonly MqlDocument[][] | undefined> {
  const sought = new JoinValueIndex(rule);
  const parts: (readonly BsonValue[])[] = [];
  for (let at = 0; at < values.length; at += VALUES_MAX) {
    const own = values.slice(at, at + VALUES_MAX);
    sought.add(own, parts.push(own) - 1, yield* keysOf(own, rule.context));
    yield undefined;
  }
  const results: MqlDocument[] = [];
  let held = 0;
  for (const [at, own] of parts.entries()) {
    for (const found of find(buildJoinFilter(rule.foreign.join("."), own))) {
      if (found === undefined || shouldYieldAfterDocument(found)) yield undefined;
      // Several queries may return the same document. Only the first of them keeps it.
      if (found === undefined || Math.min(...(yield* sought.matchingIndexes(found))) !== at)
        continue;
      results.push(found);
      if ((held += estimateDocumentMemory(found)) > bytesMax) return undefined;
      part?.set(held);
    }
    yield undefined;
  }
  return [results];
}

function* keysOf(values: readonly BsonValue[], { collation }: QueryContext): Pausable<string[]> {
  const keys: string[] = [];
  for (const value of values) {
    keys.push(
      encodeGroupKeyIfSmall(value, collation) ?? (yield* encodeGroupKeyInSteps(value, collation)),
    );
    countCpuWork(KEY_WORK);
    if (shouldYieldToEventLoop()) yield undefined;
  }
  return keys;
}

const noIndexes: readonly number[] = [];

/**
 * The join values of a batch of local documents, indexed to find which of them a foreign document
 * matches.
 */
class JoinValueIndex {
  readonly #rule: JoinCondition;
  readonly #path: string;
  readonly #isPlain: boolean;
  /**
   * The name of the foreign field, if it is top-level and there is no collation, so that it can be
   * matched without decoding.
   */
  readonly #name: Buffer | undefined;
  readonly #values: BsonValue[] = [];
  /** Maps the key of each join value to the indexes of the local documents that have it. */
  readonly #byKey = new Map<string, number[]>();
  /**
   * The filters of local documents that a key lookup cannot handle, such as those with null or
   * array values.
   */
  readonly #tests: { readonly at: number; readonly filter: Filter }[] = [];
  /** The local documents whose join value is null or missing. They share one filter. */
  readonly #withNull: number[] = [];
  #nullFilter: Filter | undefined;

  constructor(rule: JoinCondition) {
    const { foreign, context } = rule;
    this.#rule = rule;
    this.#path = foreign.join(".");
    this.#isPlain = !foreign.some(isArrayIndex);
    const isRaw = foreign.length === 1 && context.collation === undefined;
    this.#name = isRaw ? Buffer.from(this.#path, "utf8") : undefined;
  }

  get count(): number {
    return this.#values.length;
  }

  get filter(): FilterNode {
    return buildJoinFilter(this.#path, this.#values);
  }

  /**
   * Adds the join values of the local document with index `at`. `keys` optionally holds their
   * precomputed keys.
   */
  add(own: readonly BsonValue[], at: number, keys?: readonly string[]): void {
    const { context } = this.#rule;
    countCpuWork(VALUE_WORK * (1 + own.length));
    if (own.every((each) => each === null)) {
      if (this.#withNull.push(at) > 1) return;
      this.#nullFilter = compileFilterNode(buildJoinFilter(this.#path, []), context);
      this.#values.push(null);
    } else if (this.#isPlain && own.every((each) => each !== null && !isArray(each))) {
      for (let each = 0; each < own.length; each++) {
        const value = own[each] as BsonValue;
        const key = keys?.[each] ?? encodeGroupKey(value, context.collation);
        const localIndexes = this.#byKey.get(key);
        if (localIndexes === undefined) this.#values.push(value);
        if (localIndexes?.at(-1) !== at) pushToMapList(this.#byKey, key, at);
      }
    } else {
      this.#tests.push({
        at,
        filter: compileFilterNode(buildJoinFilter(this.#path, own), context),
      });
      for (const value of own) this.#values.push(value);
    }
  }

  /**
   * Returns the indexes of the local documents that a foreign document matches, without duplicates.
   */
  *matchingIndexes(found: MqlDocument): Pausable<readonly number[]> {
    const { foreign, context } = this.#rule;
    const { collation } = context;
    const equal = new Set<number>();
    for (const value of this.#byKey.size === 0
      ? []
      : yield* joinKeysAtPathInSteps(found, foreign)) {
      const key =
        encodeGroupKeyIfSmall(value, collation) ?? (yield* encodeGroupKeyInSteps(value, collation));
      for (const at of this.#byKey.get(key) ?? noIndexes) equal.add(at);
      countCpuWork(KEY_WORK);
      if (shouldYieldToEventLoop()) yield undefined;
    }
    if (this.#tests.length === 0) return this.#withNulls(found, [...equal]);
    const bytes = toEncodedDocument(found);
    for (const { at, filter } of this.#tests) {
      const result = tryWithoutYielding(filter.matches, bytes);
      if (result === workBudgetExceeded ? yield* computeInSlices(filter.matches, bytes) : result)
        equal.add(at);
      countCpuWork(TEST_WORK);
      if (shouldYieldToEventLoop()) yield undefined;
    }
    return this.#withNulls(bytes, [...equal]);
  }

  /**
   * The fast path of matchingIndexes() for a small value in a top-level field. Returns undefined if
   * it does not apply.
   */
  matchingIndexesFromBytes(found: MqlDocument): readonly number[] | undefined {
    if (this.#name === undefined || this.#tests.length > 0 || isDecoded(found)) return undefined;
    const raw = findElement(found, 0, this.#name);
    if (raw === undefined) return this.#withNulls(found, noIndexes);
    if (raw.type === bsonTypes.array || isLargeRawValue(raw)) return undefined;
    return this.#withNulls(found, this.#byKey.get(orderedKeyOfRaw(raw)) ?? noIndexes);
  }

  /** Adds the local documents without a join value, if the foreign document matches null. */
  #withNulls(found: MqlDocument, equal: readonly number[]): readonly number[] {
    const isNull = this.#nullFilter?.matches(toEncodedDocument(found)) === true;
    const localIndexes = isNull ? equal.concat(this.#withNull) : equal;
    countCpuWork(localIndexes.length);
    return localIndexes;
  }
}
