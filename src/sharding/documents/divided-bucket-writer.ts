/** Routes updates, deletes and findAndModify to the shards of a divided bucket. */
import { assert } from "../../base/assert.ts";
import { crc16 } from "../../base/crc16.ts";
import { CronosError, isCronosError } from "../../base/errors.ts";
import { readField } from "../../bson/read.ts";
import { bsonDocumentFromFields } from "../../bson/types.ts";
import type { BsonDocument } from "../../bson/types.ts";
import { encodeDocument } from "../../bson/write.ts";
import { allSettledOrThrow } from "../../engine/common/all-settled-or-throw.ts";
import { documentIdOf } from "../../engine/documents/bucket-manager.ts";
import { firstDocument } from "../../engine/documents/document-cursor.ts";
import type {
  DeleteRequest,
  DeleteResult,
  UpdateOrDeleteRequest,
  UpdateRequest,
  UpdateResult,
} from "../../engine/documents/documents-api.ts";
import { searchInTurns } from "../../engine/documents/search-turns.ts";
import { timeLeft } from "../../engine/documents/time-limit.ts";
import { restrictFilterToIds } from "../../engine/documents/update-documents.ts";
import type { SessionCallContext } from "../../engine/sessions/call-context.ts";
import { placementOf, shardOfDocument, shardOfSlot } from "../../models/documents/placement.ts";
import type { BucketCallRouter, RoutedBucketContext } from "./bucket-call-router.ts";
import { sumOf } from "./divided-bucket-reader.ts";
import type { DividedBucketReader } from "./divided-bucket-reader.ts";
import { transactWithRetries, tryInCrossShardTransaction } from "./document-transactions.ts";
import type { DocumentResultOf } from "./document-shard-dependencies.ts";
import type { ShardKeyChangeResult } from "./key-change.ts";
import { MultiDocumentWriteByIds } from "./listed-writes.ts";
import type { BucketShardCall } from "./bucket-shard-call.ts";
import { needsCoordinatedSnapshots } from "./snapshot-reads.ts";
import { ShardWriteTally } from "./shard-write-tally.ts";

/** The maximum number of times that shards redirect an upsert to each other. */
const TRIES_MAX = 1_000;
/**
 * A sorted write is starved when it has lost this often and for this long. A few losses alone are
 * no sign of starvation, because the writes of other processes have their own queues.
 */
const STARVATION = { losses: 5, ms: 500 };

type ManyName = "update" | "delete";
type SingleName = ManyName | "findAndModify";
type SingleWriteRequest = Omit<UpdateOrDeleteRequest, "isMulti">;

export class DividedBucketWriter {
  readonly #routes: BucketCallRouter;
  readonly #reads: DividedBucketReader;

  constructor(routes: BucketCallRouter, reads: DividedBucketReader) {
    this.#routes = routes;
    this.#reads = reads;
  }

  async update(target: RoutedBucketContext, request: UpdateRequest): Promise<UpdateResult> {
    const call = { name: "update", request } as const;
    const shards = this.#shardsOf(target, request);
    if (!request.isMulti || shards.length === 1) return this.writeOne(target, call, shards);
    const all = await this.#onAll(target, shards, withoutUpsert(call));
    const matched = sumOf(all, (each) => each.matched);
    if (matched === 0 && this.#upsertNeedsTransaction(target, request)) {
      return this.#transact(target, (inside) => this.update(inside, request));
    }
    if (matched === 0 && request.isUpsert === true) return this.#upsert(target, shards, call);
    const changedIds = all.flatMap((each) => each.changedIds);
    return { matched, modified: changedIds.length, changedIds, upsertedId: undefined };
  }

  async delete(target: RoutedBucketContext, request: DeleteRequest): Promise<DeleteResult> {
    const call = { name: "delete", request } as const;
    const shards = this.#shardsOf(target, request);
    if (!request.isMulti || shards.length === 1) return this.writeOne(target, call, shards);
    const all = await this.#onAll(target, shards, call);
    return { deletedIds: all.flatMap((each) => each.deletedIds) };
  }

  /**
   * Writes one document. If the filter allows several shards, it finds the first match among them,
   * and then writes on the shard of that match.
   */
  async writeOne<Name extends SingleName>(
    target: RoutedBucketContext,
    call: BucketShardCall<Name>,
    shards = this.#shardsOf(target, call.request),
  ): Promise<DocumentResultOf<Name>> {
    if (shards.length === 1) return this.#upsert(target, shards, call);
    return target.context.interruptions.during((checkInterrupt) => {
      return this.#writeFirstMatch(target, call, { shards, checkInterrupt });
    });
  }

  async #writeFirstMatch<Name extends SingleName>(
    target: RoutedBucketContext,
    call: BucketShardCall<Name>,
    { shards, checkInterrupt }: { shards: readonly number[]; checkInterrupt: () => void },
  ): Promise<DocumentResultOf<Name>> {
    const routes: BucketCallRouter = this.#routes;
    const request: SingleWriteRequest = call.request;
    const { bucket, sort, collation, hint, now } = request;
    const options = { bucket, sort, collation, hint, now, let: request.let, limit: 1 };
    const isSorted = sort !== undefined && sort.size > 0;
    const { clock, parts } = routes.host;
    // A transaction skips the queue, because a queued write may be waiting for its locks. The queue
    // differs from that of the local shard, whose write runs within this turn.
    const takesTurns = isSorted && target.context.transaction === undefined;
    const queue = takesTurns ? `route ${target.bucket.id}` : undefined;
    const { locks } = parts.buckets;
    const deadline = locks.deadlineOf(request.maxTimeMs);
    const inTime = (): BucketShardCall<Name> => {
      if (deadline === undefined) return call;
      return { ...call, request: { ...call.request, maxTimeMs: timeLeft(clock, deadline) } };
    };
    const advice = "add the shard key to the filter";
    const limits = { clock, deadline, check: checkInterrupt };
    const write = { ...limits, locks, queue, bucket, query: request, advice };
    let starvedAt = Number.POSITIVE_INFINITY;
    return searchInTurns(write, async ({ losses }): Promise<DocumentResultOf<Name> | undefined> => {
      if (losses === 1) starvedAt = clock.monotonic() + STARVATION.ms;
      if (takesTurns && losses >= STARVATION.losses && clock.monotonic() >= starvedAt) {
        // Faster writers take each match between the search and the write. The retries of a
        // transaction make them wait, so the write still gets the first match of all shards.
        const written = await tryInCrossShardTransaction(routes.host, target.context, (context) => {
          checkInterrupt();
          return this.#writeFirstMatch({ ...target, context }, inTime(), {
            shards,
            checkInterrupt,
          });
        });
        if (written !== undefined) return written.value;
        // The search is too long for a transaction, and must not block the others again.
        starvedAt = Number.POSITIVE_INFINITY;
      }
      const maxTimeMs = timeLeft(clock, deadline);
      const cursor = this.#reads.find(target, {
        ...options,
        ...effectiveFilter(request),
        maxTimeMs,
      });
      const found = await firstDocument(cursor);
      // Check whether an earlier attempt of this retryable write was applied. Do so after the
      // search, because that attempt may still be moving the document.
      const done = await this.#shardWithReceipt(target, shards, call);
      if (done !== undefined) return routes.send(target, done, call);
      checkInterrupt();
      if (found === undefined && this.#upsertNeedsTransaction(target, request)) {
        return this.#transact(target, (inside) => this.writeOne(inside, inTime(), shards));
      }
      if (found === undefined) return this.#upsert(target, shards, inTime());
      const owner = shardOfDocument(placementOf(target.bucket), found);
      // Restrict a sorted write to the document that was found. If another client changes it first,
      // the shard must not pick its own next match, because the next in sort order may be on
      // another shard.
      const only = isSorted && { ids: [documentIdOf(found)], filter: stillSorted(request, found) };
      const narrowed = { ...call, request: { ...inTime().request, ...only } };
      const result = await this.#send(target, owner, withoutUpsert(narrowed));
      return hasMatched(result) ? result : undefined;
    });
  }

  /** Returns the shard on which an earlier attempt of a retryable write was done, if any. */
  async #shardWithReceipt(
    target: RoutedBucketContext,
    shards: readonly number[],
    call: BucketShardCall<SingleName>,
  ) {
    if (call.request.once?.mayBeDone !== true) return undefined;
    const ask = (shard: number) => this.#routes.send(target, shard, { ...call, mode: "receipt" });
    return shards[
      (await allSettledOrThrow(shards.map(ask))).findIndex(({ isRepeated }) => isRepeated)
    ];
  }

  /**
   * Returns whether an upsert without a match must be repeated in a transaction. Two concurrent
   * upserts could insert documents with different shard keys. If their filter has the _id, the
   * uniqueness check catches that; otherwise only a transaction does.
   */
  #upsertNeedsTransaction(target: RoutedBucketContext, request: SingleWriteRequest): boolean {
    if (request.isUpsert !== true || !needsCoordinatedSnapshots(this.#routes, target)) return false;
    return !this.#reads.isById(target, request);
  }

  #transact<T>(
    target: RoutedBucketContext,
    write: (inside: RoutedBucketContext) => Promise<T>,
  ): Promise<T> {
    return transactWithRetries(this.#routes.host, target.context, (context) =>
      write({ ...target, context }),
    );
  }

  /**
   * Sends a write to one shard, and resends an upsert if that shard's error names another shard for
   * the document. Upserts with equal filters start on the same shard, so that they cannot both
   * insert.
   */
  async #upsert<Name extends SingleName>(
    target: RoutedBucketContext,
    shards: readonly number[],
    call: BucketShardCall<Name>,
  ): Promise<DocumentResultOf<Name>> {
    const hash = shards.length === 1 ? 0 : crc16(encodeDocument(call.request.filter));
    const { isUpsert = false, bucket }: SingleWriteRequest = call.request;
    let shard = shardOfSlot({ shards }, hash);
    for (let tries = 0; tries < TRIES_MAX; tries++) {
      try {
        return await this.#send(target, shard, call);
      } catch (error) {
        if (!isUpsert || !isCronosError(error)) throw error;
        // `owner` is the shard on which the new document belongs. `holder` is a shard that already
        // has a document with this _id, which may match the filter.
        const { owner, holder } = error.details;
        const next = owner ?? shards.find((each) => each === holder);
        if (typeof next !== "number") throw error;
        assert(next !== shard, "A shard must not redirect an upsert to itself");
        shard = next;
      }
    }
    throw keptChanging(bucket);
  }

  /**
   * Sends a write to a shard. If it would change a single document's shard key, it is repeated in a
   * transaction that moves the document.
   */
  async #send<Name extends SingleName>(
    target: RoutedBucketContext,
    shard: number,
    call: BucketShardCall<Name>,
  ) {
    const routes = this.#routes;
    const { context, bucket } = target;
    try {
      return await routes.send(target, shard, call);
    } catch (error) {
      const isMulti = "isMulti" in call.request && call.request.isMulti;
      if (isMulti || !isCronosError(error) || error.details["changesKey"] !== true) throw error;
    }
    const move = async (
      own: SessionCallContext,
      keepsSnapshot = true,
    ): Promise<DocumentResultOf<Name>> => {
      const inside = { ...target, context: own };
      const leaving = { ...call, mode: "leave", locksNewest: !keepsSnapshot } as const;
      const left: unknown = await routes.send(inside, shard, leaving);
      const { result, document } = left as ShardKeyChangeResult<DocumentResultOf<Name>>;
      if (document === undefined) return result;
      const request = { bucket: bucket.name, documents: [document] };
      const owner = shardOfDocument(placementOf(bucket), document);
      const staysOnShard = owner === shard;
      await routes.send(inside, owner, { name: "insert", request, mode: "arrive", staysOnShard });
      return result;
    };
    if (context.transaction === undefined) return transactWithRetries(routes.host, context, move);
    return routes.abortIfPartial(context, () => move(context));
  }

  #onAll<Name extends ManyName>(
    target: RoutedBucketContext,
    shards: readonly number[],
    call: BucketShardCall<Name>,
  ) {
    const routes = this.#routes;
    if (needsCoordinatedSnapshots(routes, target)) {
      return new MultiDocumentWriteByIds(routes, target, { shards, call }).run();
    }
    if (target.context.transaction !== undefined) {
      return routes.asOneStatement(target.context, (context) =>
        allSettledOrThrow(shards.map((shard) => routes.send({ ...target, context }, shard, call))),
      );
    }
    const tally = new ShardWriteTally();
    const writeOn = (shard: number) => tally.count(routes.send(target, shard, call));
    const writes = routes.writeToParts(target, () => shards.map(writeOn));
    return tally.finish(target.context, writes);
  }

  #shardsOf(target: RoutedBucketContext, request: SingleWriteRequest): readonly number[] {
    return this.#reads.shardsOf(target, { ...request, ...effectiveFilter(request) });
  }
}

function effectiveFilter({ filter, ids }: SingleWriteRequest): { readonly filter: BsonDocument } {
  return { filter: ids === undefined ? filter : restrictFilterToIds(filter, ids) };
}

/**
 * Returns the filter with an added condition: the sort fields still have the values that they have
 * in `document`.
 */
function stillSorted({ filter, sort }: SingleWriteRequest, document: Buffer): BsonDocument {
  const paths = [...(sort?.keys() ?? [])].filter((path) => !path.startsWith("$"));
  const fields = paths.flatMap((path) => path.split(".", 1));
  const $literal = fields.map((field) => readField(document, field) ?? null);
  const $expr = bsonDocumentFromFields({
    $eq: [fields.map((field) => `$${field}`), bsonDocumentFromFields({ $literal })],
  });
  return bsonDocumentFromFields({ $and: [filter, bsonDocumentFromFields({ $expr })] });
}

function withoutUpsert<Name extends SingleName>(
  call: BucketShardCall<Name>,
): BucketShardCall<Name> {
  return { ...call, request: { ...call.request, isUpsert: false } };
}

function keptChanging(bucket: string): CronosError {
  const text = `Other clients changed the matching document of '${bucket}' ${TRIES_MAX} times`;
  return new CronosError("CONFLICT", `${text}: add the shard key to the filter`);
}

function hasMatched(result: DocumentResultOf<SingleName>): boolean {
  return ("matched" in result ? result.matched : result.deletedIds.length) > 0;
}
