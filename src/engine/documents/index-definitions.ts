/** Creates, lists and drops indexes. */
import { must } from "../../base/assert.ts";
import { isCronosError } from "../../base/errors.ts";
import { finishSteps, wrapEachStep } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import { areEqual } from "../../bson/compare.ts";
import { isDocument } from "../../bson/types.ts";
import type { BsonDocument } from "../../bson/types.ts";
import { isOnlyOnShard, placementOf } from "../../models/documents/placement.ts";
import { mongoCodeOf, mongoErrorCodes, mqlError } from "../../mql/mql-error.ts";
import {
  withIndexBuildOutcome,
  decodeBucket,
  encodeBucket,
  withIndex,
} from "../../models/documents/bucket.ts";
import type { Bucket, Index } from "../../models/documents/bucket.ts";
import { dropIndexEntries } from "../../models/documents/catalog.ts";
import { isCollectionExpiryIndex } from "../../models/documents/collection-expiry-index.ts";
import {
  defaultIndexName,
  newIndexFromDefinition,
  INDEXES_PER_BUCKET_MAX,
  isIdKeyPattern,
} from "../../models/documents/define-index.ts";
import { lastIdKeyReadByBackfill } from "../../models/documents/index-backfill.ts";
import { readIndexBuildPosition } from "../../models/documents/rebuilt-index.ts";
import {
  UNIQUE_CHECK_POSITION_PREFIX,
  documentRowPrefix,
  ROW_PREFIX_BYTES,
  rowRangeOfPrefix,
} from "../../models/documents/rows.ts";
import { searchIndexNameOf } from "../../models/documents/vector/vector-index.ts";
import type { Timer } from "../../ports/clock.ts";
import { awaitWithTimeout } from "../../ports/sleep.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { SessionCallContext } from "../sessions/call-context.ts";
import { writeInOpenTransaction } from "../sessions/sliced-write.ts";
import type { BackfillIndexesRequest } from "./document-calls.ts";
import type { BaseBucketRequest, IndexInfo, IndexRequest, MaybePromise } from "./documents-api.ts";
import { finishIndexBuild, withoutIndex } from "./index-builder.ts";
import { withConflictChecks } from "./bucket-manager.ts";
import type { IndexBuilder } from "./index-builder.ts";
import {
  addAllEntries,
  buildInline,
  buildInSteps,
  hasFewDocuments,
  InlineBuildBudget,
  InlineBuildTooLong,
  readsDocuments,
} from "./inline-index-build.ts";
import { isPerDocumentError } from "./insert-documents.ts";
import type { DocumentWriteDependencies } from "./insert-documents.ts";
import { andThen } from "./maybe-promise.ts";
import { explicitIndexesOf } from "../../models/documents/collated-id-index.ts";

export interface IndexDependencies extends DocumentWriteDependencies {
  readonly builder: IndexBuilder;
}

export interface CreateIndexesResult {
  readonly before: number;
  readonly after: number;
  readonly isNewBucket: boolean;
}

/**
 * Creates all the indexes or none. If a build fails, times out or fills the disk, all new indexes
 * are dropped.
 */
export function createIndexes(
  deps: IndexDependencies,
  context: SessionCallContext,
  { bucket, indexes, maxTimeMs }: CreateIndexesRequest,
): MaybePromise<CreateIndexesResult> {
  return andThen(addIndexes(deps, context, { bucket, indexes }), ({ ids, added, created }) => {
    if (ids.length === 0) return created;
    const run = context.transaction === undefined ? build : buildInTransaction;
    return run(deps, context, { bucket, ids, added, maxTimeMs }).then(() => created);
  });
}

/**
 * Like createIndexes(), but does not wait for long builds. If a document cannot be indexed, the
 * index is kept in the state "failed".
 */
export function startIndexBuilds(
  deps: IndexDependencies,
  context: SessionCallContext,
  { bucket, indexes }: CreateIndexesRequest,
): MaybePromise<void> {
  const defined = addIndexes(deps, context, { bucket, indexes, keepsFailed: true });
  return andThen(defined, ({ ids, added, isDeferred }) => {
    if (ids.length > 0 && context.transaction !== undefined) {
      return buildInTransaction(deps, context, { bucket, ids, added, keepsFailed: true });
    }
    const builds = ids.map((id) => deps.builder.build(id));
    if (builds.length === 0) return undefined;
    if (!isDeferred && isOnlyOnShard(deps.buckets.get(context.view(), context, bucket), 0))
      return undefined;
    const waitMs = isDeferred ? DEFERRED_BUILD_MS : SMALL_BUILD_MS;
    return awaitWithTimeout(deps.clock, waitMs, Promise.allSettled(builds)).then(() => {});
  });
}

/**
 * How long startIndexBuilds() waits for other shards, so that the index of a small bucket is ready
 * when it returns.
 */
const SMALL_BUILD_MS = 500;
/** The same for a slow build on a small bucket. It takes this long only if the disk stalls. */
const DEFERRED_BUILD_MS = 30_000;

interface Builds extends Pick<CreateIndexesRequest, "bucket" | "maxTimeMs" | "keepsFailed"> {
  /** The ids of the indexes to wait for. `added` lists the indexes that this request defined. */
  readonly ids: readonly number[];
  readonly added: readonly number[];
}

async function build(
  deps: IndexDependencies,
  context: SessionCallContext,
  builds: Builds,
): Promise<void> {
  const { ids, added, bucket, maxTimeMs } = builds;
  await context.settled();
  let timer: Timer | undefined;
  const expired = new Promise<never>((_, reject) => {
    const late = (): Error => mqlError("MaxTimeMSExpired", "operation exceeded time limit");
    if (maxTimeMs) timer = deps.clock.after(maxTimeMs, () => reject(late()));
  });
  try {
    await Promise.race([expired, Promise.all(ids.map((id) => deps.builder.buildForRequest(id)))]);
  } catch (error) {
    // Drop the new indexes only after a timeout, a full disk or a document error. After other
    // errors, such as a shutdown, the builds resume later.
    const isAtLimit = isCronosError(error, "TIMEOUT") || isCronosError(error, "DISK_FULL");
    if (!isPerDocumentError(error) && !isAtLimit) throw error;
    const left = deps.buckets.find(deps.shard.tip, context, bucket)?.indexes ?? [];
    for (const { id, name } of left) {
      if (added.includes(id)) dropIndexes(deps, context, { bucket, index: name });
    }
    throw error;
  } finally {
    timer?.cancel();
  }
}

/** Builds the indexes of a small bucket on its shards, within the call's transaction. */
async function buildInTransaction(
  deps: IndexDependencies,
  context: SessionCallContext,
  builds: Builds,
): Promise<void> {
  const { buckets } = deps;
  const { bucket: name, ids, keepsFailed = false } = builds;
  const namespace = context.namespace;
  const transaction = must(context.transaction);
  const bucket = buckets.get(transaction, context, name);
  const added = bucket.indexes.filter(({ id }) => ids.includes(id));
  try {
    const request = { bucket: name, definition: encodeBucket({ ...bucket, indexes: added }) };
    await must(buckets.router).calls.fillIndexes(context, request);
  } catch (error) {
    if (transaction.endedBy !== undefined) throw error;
    const isTooLarge = mongoCodeOf(error) === mongoErrorCodes.OperationNotSupportedInTransaction;
    const isKept = keepsFailed && isPerDocumentError(error) && !isTooLarge;
    const left = added.reduce((now, index) => {
      if (!isKept) return withoutIndex(now, index.id);
      return withIndex(now, withIndexBuildOutcome(index, "failed", error.message));
    }, bucket);
    context.write((tx) => buckets.catalog.save(tx, left));
    if (isKept) return;
    throw error;
  }
  transaction.savepoint(() => {
    for (const index of added) finishIndexBuild(deps, transaction, { namespace, bucket, index });
  });
}

/** Performs one shard's part of buildInTransaction(). */
export function backfillIndexesOnShard(
  deps: DocumentWriteDependencies,
  context: SessionCallContext,
  request: BackfillIndexesRequest,
): MaybePromise<void> {
  const { buckets } = deps;
  const { bucket: name, definition } = request;
  const { namespace } = context;
  return writeCheckedInSlices(deps, context, function* (tx) {
    for (const index of decodeBucket(definition, namespace.id, name).indexes) {
      const bucket = buckets.get(tx, context, name);
      if (!hasFewDocuments(tx, bucket)) throw tooLargeForTransaction(name);
      buckets.catalog.save(tx, withIndex(bucket, index));
      yield* addAllEntries(deps, tx, { namespace, name, index });
      // Shard 0 marks the index as ready only after all shards have succeeded.
      if (buckets.shard !== 0) finishIndexBuild(deps, tx, { namespace, bucket, index });
    }
  });
}

export interface CreateIndexesRequest extends Pick<BaseBucketRequest, "pausesIfLarge"> {
  readonly bucket: string;
  readonly indexes: readonly IndexRequest[];
  readonly keepsFailed?: boolean;
  readonly maxTimeMs?: number | undefined;
}

interface AddedIndexes extends Pick<Builds, "ids" | "added"> {
  readonly created: CreateIndexesResult;
  /** Whether the bucket is small, but building its indexes in one operation took too long. */
  readonly isDeferred: boolean;
}

/**
 * Defines the indexes, and builds them immediately if that is quick. The result's `ids` are the
 * indexes that remain to be built.
 */
function addIndexes(
  deps: IndexDependencies,
  context: SessionCallContext,
  request: CreateIndexesRequest,
): MaybePromise<AddedIndexes> {
  try {
    return defineIndexes(deps, context, { ...request, isDeferred: false });
  } catch (error) {
    if (!(error instanceof InlineBuildTooLong)) throw error;
  }
  const defer = () => defineIndexes(deps, context, { ...request, isDeferred: true });
  if (context.isAutocommit) return defer();
  // The background build cannot be part of a transaction.
  return writeCheckedInSlices(deps, context, function* (tx) {
    const { bucket: name, keepsFailed } = request;
    const defined = defer();
    for (const index of deps.buckets.get(tx, context, name).indexes) {
      if (!defined.ids.includes(index.id)) continue;
      yield* buildInSteps(deps, tx, { namespace: context.namespace, name, index, keepsFailed });
    }
    return { ...defined, ids: [] };
  });
}

function defineIndexes(
  deps: IndexDependencies,
  context: SessionCallContext,
  request: CreateIndexesRequest & Pick<AddedIndexes, "isDeferred">,
): AddedIndexes {
  const { bucket: name, indexes, keepsFailed = false, isDeferred } = request;
  const { buckets } = deps;
  const namespace = buckets.namespaceToWrite(context);
  return writeChecked(context, (tx) => {
    const before = buckets.findIn(tx, namespace, name);
    const bucket = before ?? buckets.create(tx, namespace, { name });
    const isHere = isOnlyOnShard(bucket, buckets.shard);
    const isSmall = isHere && !isDeferred && hasFewDocuments(tx, bucket);
    const isInside = !context.isAutocommit;
    const budget = context.isAtomic ? undefined : new InlineBuildBudget();
    const ids: number[] = [];
    const added: number[] = [];
    let now = withoutReplaced(tx, bucket, indexes);
    for (const wanted of indexes) {
      const there = now.indexes.find(({ name: known }) => known === nameOf(wanted));
      // A failed index is dropped so that it is built again.
      if (there?.state === "failed") now = withoutIndex(now, there.id);
      const index = define(now, wanted, () => buckets.catalog.allocateId(tx));
      if (index === undefined) {
        // Do not wait for a text or geo index that is being rebuilt, because its queries still work
        // during the rebuild.
        const isUsable = there?.isRebuilding === true && there.fields.length === 0;
        if (there?.state === "building" && !isInside && !isUsable) ids.push(there.id);
        continue;
      }
      if (!isSmall && !isDeferred && (context.isAtomic || (isInside && isHere)))
        throw tooLargeForTransaction(name);
      buckets.catalog.save(tx, withIndex(now, index));
      if (searchIndexNameOf(index) === undefined) added.push(index.id);
      if (!isSmall && readsDocuments(index)) ids.push(index.id);
      else buildInline(deps, tx, { namespace, name, index, keepsFailed, budget });
      now = buckets.findIn(tx, namespace, name) as Bucket;
    }
    const count = (each: Bucket): number => partsOf(each, undefined).length + 1;
    const isNewBucket = before === undefined;
    const created = { before: count(bucket), after: count(now), isNewBucket };
    return { created, ids, added, isDeferred };
  });
}

/** Drops the existing parts of each search index that `added` redefines. */
function withoutReplaced(tx: Transaction, bucket: Bucket, added: readonly IndexRequest[]): Bucket {
  const names = new Set(added.flatMap((request) => searchIndexNameOf(request) ?? []));
  let now = bucket;
  for (const index of bucket.indexes) {
    const name = searchIndexNameOf(index);
    if (name === undefined || !names.has(name)) continue;
    dropIndexEntries(tx, index.id);
    now = withoutIndex(now, index.id);
  }
  return now;
}

function writeChecked<T>(context: SessionCallContext, operation: (tx: Transaction) => T): T {
  return context.write((tx) => withConflictChecks(tx, () => operation(tx)));
}

/** Pauses between the steps in an open transaction. All of them are undone if one throws. */
function writeCheckedInSlices<T>(
  { clock }: DocumentWriteDependencies,
  context: SessionCallContext,
  steps: (tx: Transaction) => Steps<T>,
): MaybePromise<T> {
  if (context.isAtomic || context.transaction === undefined)
    return writeChecked(context, (tx) => finishSteps(steps(tx)));
  return writeInOpenTransaction(context, clock, (tx) =>
    wrapEachStep(steps(tx), (step) => withConflictChecks(tx, step)),
  );
}

function nameOf({ name, key }: IndexRequest): string {
  return name ?? defaultIndexName(key);
}

function define(bucket: Bucket, request: IndexRequest, newId: () => number): Index | undefined {
  const index = newIndexFromDefinition(bucket, request);
  if (index === undefined) return undefined;
  if (explicitIndexesOf(bucket).length + 1 >= INDEXES_PER_BUCKET_MAX) {
    const text = `Add index fails, too many indexes for ${bucket.name}: ${INDEXES_PER_BUCKET_MAX} at most`;
    throw mqlError("CannotCreateIndex", text);
  }
  return { ...index, id: newId() };
}

function tooLargeForTransaction(name: string): Error {
  return mqlError(
    "OperationNotSupportedInTransaction",
    `Cannot create new indexes on existing collection ${name} in a multi-document transaction.`,
  );
}

export function listIndexes(
  deps: IndexDependencies,
  context: SessionCallContext,
  name: string,
): readonly IndexInfo[] {
  const view = context.view();
  const bucket = deps.buckets.get(view, context, name);
  const known = listed.get(bucket);
  if (known !== undefined) return known;
  const overallProgress = (index: Index): number => {
    const elsewhere = deps.buckets.router?.progressOf(index.id) ?? 0;
    const { shards } = placementOf(bucket);
    return Math.min(1, (indexBuildProgress(view, bucket, index) + elsewhere) / shards.length);
  };
  const indexes = explicitIndexesOf(bucket).map((index) => ({
    ...index,
    isMultikey: index.fields.some(({ isMultikey }) => isMultikey),
    progress: index.state === "ready" ? 1 : overallProgress(index),
  }));
  if (indexes.every(({ state }) => state === "ready")) listed.set(bucket, indexes);
  return indexes;
}

/**
 * Caches listIndexes(), which every SORTBY calls. `Bucket` objects are immutable, so entries never
 * become stale.
 */
const listed = new WeakMap<Bucket, readonly IndexInfo[]>();

/** Estimates the progress of a build, from 0 to 1, from the ids that it has read and written. */
export function indexBuildProgress(view: ReadView, bucket: Bucket, index: Index): number {
  const written = readIndexBuildPosition(view, index);
  if (written?.startsWith(UNIQUE_CHECK_POSITION_PREFIX) === true) return 1;
  const { start, end } = rowRangeOfPrefix(documentRowPrefix(bucket.id));
  const [first] = view.range(start, end, { limit: 1 });
  const [last] = view.range(start, end, { limit: 1, reverse: true });
  if (first === undefined || last === undefined) return 0;
  const share = (at: string | undefined): number => {
    if (at === undefined) return 0;
    return fractionBetweenKeys(
      first[0].slice(ROW_PREFIX_BYTES),
      last[0].slice(ROW_PREFIX_BYTES),
      at,
    );
  };
  return (share(written) + share(lastIdKeyReadByBackfill(view, index.id) ?? written)) / 2;
}

const KEY_DIGITS = 6;

/**
 * Returns the position of `at` between two keys, from 0 to 1, using the bytes after their common
 * prefix.
 */
function fractionBetweenKeys(first: string, last: string, at: string): number {
  let common = 0;
  while (common < first.length && first[common] === last[common]) common++;
  const number = (key: string): number => {
    let value = 0;
    for (let digit = 0; digit < KEY_DIGITS; digit++) {
      value = value * 256 + (common + digit < key.length ? key.charCodeAt(common + digit) : 0);
    }
    return value;
  };
  const low = number(first);
  const high = number(last);
  if (high <= low) return 0;
  return Math.min(Math.max((number(at) - low) / (high - low), 0), 1);
}

/** Returns the previous number of indexes, including the index on _id. */
export function dropIndexes(
  deps: IndexDependencies,
  context: SessionCallContext,
  { bucket: name, index }: { readonly bucket: string; readonly index: string | BsonDocument },
): number {
  const { buckets } = deps;
  const namespace = buckets.namespaceOf(context);
  return writeChecked(context, (tx) => {
    const bucket = namespace && buckets.findIn(tx, namespace, name);
    if (namespace === undefined || bucket === undefined) {
      throw mqlError("NamespaceNotFound", `ns not found ${context.namespaceName}.${name}`, {
        kind: "NOT_FOUND",
      });
    }
    const named = index === "*" ? undefined : requireIndex(bucket, index);
    const owner = named && searchIndexNameOf(named);
    const doomed = named === undefined || owner !== undefined ? partsOf(bucket, owner) : [named];
    let now = bucket;
    for (const each of doomed) {
      dropIndexEntries(tx, each.id);
      now = withoutIndex(now, each.id);
      // Change feeds never reported the creation of search indexes and unfinished indexes, so skip
      // their drop too.
      if (owner !== undefined || (each.state !== "ready" && each.isRebuilding !== true)) continue;
      const change = { kind: "dropIndexes", was: { index: each } } as const;
      buckets.recordDefinitionChange(tx, { namespace, bucket }, change);
    }
    buckets.catalog.save(tx, now);
    tx.useReserve();
    return partsOf(bucket, undefined).length + 1;
  });
}

/** Returns the parts of the named search index, or the ordinary indexes if `name` is undefined. */
function partsOf(bucket: Bucket, name: string | undefined): readonly Index[] {
  return explicitIndexesOf(bucket).filter((index) => {
    return searchIndexNameOf(index) === name && !isCollectionExpiryIndex(bucket.settings, index);
  });
}

/** Returns the index with this name or key. Throws IndexNotFound if there is none. */
export function requireIndex(bucket: Bucket, index: string | BsonDocument): Index {
  if (index === "_id_" || (isDocument(index) && isIdKeyPattern(index))) {
    throw mqlError("InvalidOptions", "cannot drop _id index");
  }
  const found = isDocument(index)
    ? partsOf(bucket, undefined).filter(({ key }) => areEqual(key, index))
    : bucket.indexes.filter(({ name }) => name === index);
  if (found.length > 1) {
    const text = "indexes found for key, identify by name instead";
    throw mqlError("AmbiguousIndexKeyPattern", `${found.length} ${text}`);
  }
  const [only] = found;
  if (only !== undefined) return only;
  const isName = typeof index === "string";
  const text = isName ? `index not found with name [${index}]` : "can't find index";
  throw mqlError("IndexNotFound", text, { kind: "NOT_FOUND" });
}
