/**
 * Checks the consistency of a bucket: every document is stored under its _id, every ready index has
 * exactly the expected entries, and the statistics match the documents.
 */
import { asBuffer } from "../../base/as-buffer.ts";
import type { Key } from "../../base/key.ts";
import { computeYieldingIfSlow } from "../../mql/pauses.ts";
import type { PausableIterable } from "../../mql/steps.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { rangeWithStops } from "../../store/tombstone-limited-scan.ts";
import { compiledRulesOfBucket } from "./bucket-rules.ts";
import type { CompiledIndexRules } from "./bucket-rules.ts";
import { documentIdKey } from "./bucket-writer.ts";
import type { Bucket } from "./bucket.ts";
import { readBucketTotals } from "./bucket-totals.ts";
import type { BucketTotals } from "./bucket-totals.ts";
import { documentRowPrefix, indexEntryPrefix, ROW_PREFIX_BYTES, rowRangeOfPrefix } from "./rows.ts";

/** The number of rows that the check reads before it yields to other work. */
const STEP_ROWS = 64;

export interface IndexCheckResult {
  readonly name: string;
  /** The number of entries in the index. */
  readonly keys: number;
  /** The number of expected entries that are not in the index. */
  readonly missing: number;
  /** The number of entries that belong to no document. */
  readonly extra: number;
}

export interface BucketCheckResult {
  /** The totals that the check counted. The next field has the stored totals. */
  readonly found: BucketTotals;
  readonly figures: BucketTotals;
  /** The number of documents whose row key does not match their _id. */
  readonly misplaced: number;
  /** The number of documents that the validator would reject. */
  readonly invalid: number;
  readonly indexes: readonly IndexCheckResult[];
}

interface Expected {
  readonly rules: CompiledIndexRules;
  keys: number;
  missing: number;
}

/** Checks a bucket incrementally and yields the result as the last step. */
export function* checkBucketIntegrity(
  view: ReadView,
  bucket: Bucket,
): PausableIterable<BucketCheckResult> {
  const rules = compiledRulesOfBucket(bucket);
  const expected = rules.withEntries
    .filter(({ index }) => index.state === "ready")
    .map((each): Expected => ({ rules: each, keys: 0, missing: 0 }));
  let documents = 0;
  let bytes = 0;
  let misplaced = 0;
  let invalid = 0;
  let steps = 0;
  for (const stored of rangeWithStops(view, rowRangeOfPrefix(documentRowPrefix(bucket.id)))) {
    if (++steps % STEP_ROWS === 0) yield undefined;
    if (stored === undefined) continue;
    const [row, value] = stored;
    documents++;
    const document = asBuffer(value);
    bytes += document.length;
    const idKey = row.slice(ROW_PREFIX_BYTES);
    if (documentIdKey(document) !== idKey) misplaced++;
    if (rules.validator && !(yield* computeYieldingIfSlow(rules.validator.matches, document)))
      invalid++;
    for (const filter of rules.slowFilters) yield* filter.prepareInSteps(document);
    for (const each of expected) lookForEntries(view, each, { document, idKey });
  }
  const indexes: IndexCheckResult[] = [];
  for (const {
    rules: { index },
    keys: wanted,
    missing,
  } of expected) {
    const entries = rowRangeOfPrefix(indexEntryPrefix(index.id));
    let keys = 0;
    for (const entry of rangeWithStops(view, entries)) {
      if (++steps % STEP_ROWS === 0) yield undefined;
      if (entry !== undefined) keys++;
    }
    indexes.push({ name: index.name, keys, missing, extra: keys - (wanted - missing) });
  }
  const found = { documents, bytes };
  yield { found, figures: readBucketTotals(view, bucket.id), misplaced, invalid, indexes };
}

function lookForEntries(
  view: ReadView,
  expected: Expected,
  { document, idKey }: { readonly document: Buffer; readonly idKey: Key },
): void {
  const head = indexEntryPrefix(expected.rules.index.id);
  for (const key of expected.rules.storedKeysOf(document)) {
    expected.keys++;
    if (view.get(head + key + idKey) === undefined) expected.missing++;
  }
}
