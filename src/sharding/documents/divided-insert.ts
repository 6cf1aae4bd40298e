/**
 * Inserts documents into a divided bucket. An unordered insert runs on each shard independently. An
 * ordered or atomic insert that needs several shards uses a transaction, so that no document after
 * a failed document is stored.
 */
import { assert, must } from "../../base/assert.ts";
import { crc16, HASH_SLOT_COUNT } from "../../base/crc16.ts";
import { isCronosError } from "../../base/errors.ts";
import type { CronosError } from "../../base/errors.ts";
import { keyToBytes } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { pushToMapList } from "../../base/maps.ts";
import { isPartlyApplied, partlyAppliedError } from "../../base/outcome.ts";
import { finishSteps, mapInSteps, StepMeter } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import { findElement } from "../../bson/read.ts";
import type { BsonValue } from "../../bson/types.ts";
import { lostResponseError } from "../../cluster/shard-link.ts";
import { allSettledOrThrow } from "../../engine/common/all-settled-or-throw.ts";
import type {
  FailedStatement,
  InsertRequest,
  InsertResult,
  MaybePromise,
} from "../../engine/documents/documents-api.ts";
import { isPerDocumentError } from "../../engine/documents/insert-documents.ts";
import { isOutOfSpace, listStoppedAsFailed } from "../../engine/documents/stopped-insert.ts";
import { documentIdKey, idFieldName } from "../../models/documents/bucket-writer.ts";
import { encodeWatchedScope } from "../../models/documents/change-scope.ts";
import {
  isDividedByNonIdKey,
  placementOf,
  shardOfDocument,
  shardOfSlot,
} from "../../models/documents/placement.ts";
import type { BucketShardLayout } from "../../models/documents/placement.ts";
import { runInSlices, runSlice } from "../../ports/run-slice.ts";
import type { BucketCallRouter, RoutedBucketContext } from "./bucket-call-router.ts";
import { sumOf } from "./divided-bucket-reader.ts";
import { transactWithRetries } from "./document-transactions.ts";

/**
 * The maximum number of documents in one transaction of an ordered insert. Up to about this size, a
 * prepared transaction locks individual rows instead of whole key ranges.
 */
const STEP_DOCUMENTS = 1_000;
const STEP_BYTES = 4 * 1024 * 1024;

/** The positions of documents in the request, by shard. */
type Groups = ReadonlyMap<number, readonly number[]>;
type Outcome = readonly [positions: readonly number[], result: InsertResult];

/** Thrown to roll back an insert's transaction when one of its documents could not be inserted. */
class InsertStoppedError extends Error {
  readonly at: FailedStatement;

  constructor(at: FailedStatement) {
    super(at.error.message);
    this.at = at;
  }
}

export function insertIntoDividedBucket(
  routes: BucketCallRouter,
  target: RoutedBucketContext,
  request: InsertRequest,
): MaybePromise<InsertResult> {
  const { clock } = routes.host;
  const steps = assignShards(routes, target, request);
  const step =
    request.mayPause === true && !target.context.isAtomic ? runSlice(steps, clock) : undefined;
  const insert = ({ owners, repeats, only }: ShardAssignment): MaybePromise<InsertResult> => {
    if (only !== undefined) return routes.runOn(target, only, { name: "insert", request });
    return new DividedInsert(routes, target, { request, owners }).run(repeats);
  };
  if (step === undefined) return insert(finishSteps(steps));
  return step.done === true ? insert(step.value) : runInSlices(steps, clock).then(insert);
}

interface ShardAssignment {
  /** The shard of each document. */
  readonly owners: readonly number[];
  /** See repeatedIds(). */
  readonly repeats: ReadonlyMap<number, number>;
  /** The shard of all documents, if they have the same. */
  readonly only?: number;
}

function* assignShards(
  routes: BucketCallRouter,
  target: RoutedBucketContext,
  request: InsertRequest,
): Steps<ShardAssignment> {
  const { once, documents } = request;
  const layout = placementOf(target.bucket);
  // For documents that can go to any shard, derive the shard from the retryable write's session and
  // number, so that a retry chooses the same one.
  const any = once ? crc16(keyToBytes(once.session)) + Number(once.number % 64n) : undefined;
  const free = shardOfSlot(layout, any ?? routes.host.parts.random.below(HASH_SLOT_COUNT));
  const owners = yield* mapInSteps(documents, (each) => shardOfNewDocument(layout, each) ?? free);
  const [first = free] = owners;
  if (owners.every((owner) => owner === first)) return { owners, repeats: new Map(), only: first };
  const repeats = isDividedByNonIdKey(target.bucket) ? yield* repeatedIds(documents) : new Map();
  if (request.isOrdered !== false || request.isAtomic === true) {
    // Send a document that repeats an _id to the shard of the earlier document with that _id. That
    // shard reports the duplicate, which stops an ordered or atomic insert.
    for (const [at, earlier] of repeats) owners[at] = must(owners[earlier]);
  }
  return { owners, repeats };
}

/**
 * Maps the position of each document with a repeated _id to the position of the previous document
 * with that _id.
 */
function* repeatedIds(documents: readonly Buffer[]): Steps<Map<number, number>> {
  const meter = new StepMeter();
  const last = new Map<Key, number>();
  const repeats = new Map<number, number>();
  for (const [at, document] of documents.entries()) {
    if (meter.add(0)) yield;
    if (findElement(document, 0, idFieldName) === undefined) continue;
    const idKey = documentIdKey(document);
    const earlier = last.get(idKey);
    if (earlier !== undefined) repeats.set(at, earlier);
    last.set(idKey, at);
  }
  return repeats;
}

/**
 * Returns the shard for a new document. Returns undefined if any shard can handle it, because the
 * shard key is invalid or includes an _id that the shard will generate.
 */
export function shardOfNewDocument(
  layout: BucketShardLayout,
  document: Buffer,
): number | undefined {
  if (layout.key?.has("_id") && findElement(document, 0, idFieldName) === undefined)
    return undefined;
  try {
    return shardOfDocument(layout, document);
  } catch (error) {
    if (!isPerDocumentError(error)) throw error;
    return undefined;
  }
}

class DividedInsert {
  readonly #routes: BucketCallRouter;
  readonly #target: RoutedBucketContext;
  readonly #request: InsertRequest;
  readonly #owners: readonly number[];

  constructor(
    routes: BucketCallRouter,
    target: RoutedBucketContext,
    { request, owners }: { readonly request: InsertRequest; readonly owners: readonly number[] },
  ) {
    this.#routes = routes;
    this.#target = target;
    this.#request = request;
    this.#owners = owners;
  }

  async run(repeats: ReadonlyMap<number, number>): Promise<InsertResult> {
    const { isAtomic = false, isOrdered = true } = this.#request;
    const target = this.#target;
    if (isOrdered && !isAtomic) return this.#inOrder();
    if (!isAtomic && repeats.size > 0) {
      const outcomes = await this.#routes.writeToParts(target, () => [this.#inRounds(repeats)]);
      return mergeResults(outcomes.flat());
    }
    const groups = this.#groups(0, this.#owners.length);
    if (isAtomic && target.context.transaction === undefined) {
      return mergeResults(await this.#transact(groups));
    }
    // Find duplicates with a trial run before an atomic insert writes anything. A client's
    // transaction continues after a duplicate key error, and would keep what the other shards had
    // inserted.
    if (isAtomic) await allSettledOrThrow(this.#send(target, groups, "trial"));
    return mergeResults(await this.#routes.writeToParts(target, () => this.#send(target, groups)));
  }

  /**
   * Sends documents with the same _id in successive rounds, so that the first valid document is
   * stored, as on a single shard.
   */
  async #inRounds(repeats: ReadonlyMap<number, number>): Promise<Outcome[]> {
    const rounds: Map<number, number[]>[] = [];
    const roundOf: number[] = [];
    for (const [at, owner] of this.#owners.entries()) {
      const earlier = repeats.get(at) ?? at;
      const round = (roundOf[earlier] ?? 0) + (this.#owners[earlier] === owner ? 0 : 1);
      roundOf.push(round);
      pushToMapList((rounds[round] ??= new Map()), owner, at);
    }
    const outcomes: Outcome[] = [];
    for (const groups of rounds) {
      outcomes.push(...(await allSettledOrThrow(this.#send(this.#target, groups))));
    }
    return outcomes;
  }

  async #inOrder(): Promise<InsertResult> {
    const outcomes: Outcome[] = [];
    let start = 0;
    let limit = this.#owners.length;
    let failed: readonly FailedStatement[] = [];
    while (start < limit) {
      const end = this.#stepEnd(start, limit);
      const groups = this.#groups(start, end);
      try {
        const isOne = groups.size === 1;
        const step = isOne
          ? allSettledOrThrow(this.#send(this.#target, groups))
          : this.#transact(groups);
        outcomes.push(...(await step));
        if (outcomes.at(-1)?.[1].failed.length) return mergeResults(outcomes);
        start = end;
      } catch (error) {
        if (error instanceof InsertStoppedError) {
          limit = error.at.index;
          failed = [error.at];
        } else if (this.#isReportedStop(this.#target, error)) {
          return { ...mergeResults(outcomes), failed: [{ index: start, error }] };
        } else throw start > 0 ? this.#afterSteps(error) : error;
      }
    }
    return { ...mergeResults(outcomes), failed };
  }

  /** Returns true if a step stored nothing for lack of space, and the result should report that. */
  #isReportedStop({ context }: RoutedBucketContext, error: unknown): error is CronosError {
    const reportsStop = this.#request.reportsStop === true && context.isAutocommit;
    return reportsStop && isOutOfSpace(error) && !isPartlyApplied(error);
  }

  #afterSteps(error: unknown): unknown {
    if (this.#target.context.transaction !== undefined) return error;
    return isCronosError(error, "UNAVAILABLE") ? lostResponseError() : partlyAppliedError(error);
  }

  /**
   * Returns the end position of the next group of documents that an ordered insert writes together.
   * A group is limited to one shard in a client's transaction, which cannot undo a single group,
   * and in a watched bucket, whose change streams would report the group shard by shard instead of
   * in order.
   */
  #stepEnd(start: number, limit: number): number {
    const owners = this.#owners;
    const { documents } = this.#request;
    const { context, namespace, bucket } = this.#target;
    const history = this.#routes.host.parts.changes.retainedHistory(
      encodeWatchedScope(namespace, bucket.name),
    );
    const isOnOne = context.transaction !== undefined || history !== undefined;
    let end = start + 1;
    let bytes = must(documents[start]).length;
    for (; end < limit && end - start < STEP_DOCUMENTS; end++) {
      bytes += must(documents[end]).length;
      if (bytes > STEP_BYTES || (isOnOne && owners[end] !== owners[start])) break;
    }
    return end;
  }

  #transact(groups: Groups): Promise<Outcome[]> {
    return transactWithRetries(this.#routes.host, this.#target.context, async (context) => {
      const outcomes = await allSettledOrThrow(this.#send({ ...this.#target, context }, groups));
      const [failed] = mergeResults(outcomes).failed;
      if (failed !== undefined) throw new InsertStoppedError(failed);
      return outcomes;
    });
  }

  #groups(start: number, end: number): Groups {
    const groups = new Map<number, number[]>();
    for (let at = start; at < end; at++) pushToMapList(groups, this.#owners[at] as number, at);
    return groups;
  }

  #send(target: RoutedBucketContext, groups: Groups, mode?: "trial"): Promise<Outcome>[] {
    return Array.from(groups, async ([shard, positions]): Promise<Outcome> => {
      const documents = positions.map((at) => this.#request.documents[at] as Buffer);
      const request = { ...this.#request, documents, positions };
      const sent = this.#routes.send(target, shard, { name: "insert", request, mode });
      const result = await sent.catch((error: unknown): InsertResult => {
        if (!this.#isReportedStop(target, error)) throw error;
        return { ids: [], inserted: 0, failed: [], stoppedAt: { index: 0, error } };
      });
      // A trial only throws or succeeds, and has no result.
      return [positions, mode === "trial" ? result : listStoppedAsFailed(result, request)];
    });
  }
}

/** Merges the results of the shards, in the order of the request. */
function mergeResults(outcomes: readonly Outcome[]): InsertResult {
  const ids: (BsonValue | undefined)[] = [];
  const failed: FailedStatement[] = [];
  const repeated: number[] = [];
  for (const [positions, result] of outcomes) {
    const reported = result.inserted + result.failed.length;
    assert(reported <= positions.length, "A part must report each document at most once");
    if (result.ids.length > 0) {
      const skipped = new Set(result.failed.map(({ index }) => index));
      const done = positions.filter((_, at) => !skipped.has(at));
      for (let at = 0; at < done.length; at++) ids[done[at] as number] = result.ids[at];
    }
    for (const each of result.failed) failed.push({ ...each, index: must(positions[each.index]) });
    for (const at of result.repeated ?? []) repeated.push(must(positions[at]));
  }
  return {
    ids: ids.filter((id) => id !== undefined),
    inserted: sumOf(outcomes, ([, { inserted }]) => inserted),
    failed: failed.sort((a, b) => a.index - b.index),
    repeated: repeated.length === 0 ? undefined : repeated.sort((a, b) => a - b),
  };
}
