/**
 * Runs a multi-document update or delete on a bucket whose documents can change shards meanwhile.
 * Like a long write on one shard, it lists the matching ids in a snapshot, and checks the filter
 * again when it writes. Each id is sent to one shard at a time, so no document is written twice.
 * Ids that a shard no longer has are looked up again, so no document is missed.
 */
import { assert, must } from "../../base/assert.ts";
import { CronosError, isCronosError } from "../../base/errors.ts";
import { awaitAllWrites, partlyAppliedError } from "../../base/outcome.ts";
import { encodeOrderedKey } from "../../bson/ordered-key.ts";
import { bsonDocumentFromFields } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import { lostResponseError } from "../../cluster/shard-link.ts";
import { allSettledOrThrow } from "../../engine/common/all-settled-or-throw.ts";
import { documentIdOf } from "../../engine/documents/bucket-manager.ts";
import type { DocumentCursor, FindRequest } from "../../engine/documents/documents-api.ts";
import { restrictFilterToIds } from "../../engine/documents/update-documents.ts";
import { mqlError } from "../../mql/mql-error.ts";
import type { BucketCallRouter, RoutedBucketContext } from "./bucket-call-router.ts";
import type { DocumentResultOf } from "./document-shard-dependencies.ts";
import { readShardsAtSnapshot } from "./snapshot-reads.ts";
import type { MultiShardCall } from "./snapshot-reads.ts";
import { ShardWriteTally } from "./shard-write-tally.ts";

/** The maximum number and total size of the ids in one call. */
const LIST_IDS = 5_000;
const LIST_BYTES = 1024 * 1024;
/**
 * The maximum number of times that documents are located and then written. Another round is needed
 * only if another client has moved one of them to a different shard in between.
 */
const ROUNDS_MAX = 1_000;

const onlyId = bsonDocumentFromFields({ _id: 1 });
const simple = bsonDocumentFromFields({ locale: "simple" });

type IdList = readonly BsonValue[];

export class MultiDocumentWriteByIds<Name extends "update" | "delete"> {
  readonly #routes: BucketCallRouter;
  readonly #target: RoutedBucketContext;
  readonly #write: MultiShardCall<Name>;
  readonly #startedAt: number;
  readonly #results: DocumentResultOf<Name>[] = [];
  readonly #tally = new ShardWriteTally();
  #checkInterrupt = (): void => {};

  constructor(routes: BucketCallRouter, target: RoutedBucketContext, write: MultiShardCall<Name>) {
    this.#routes = routes;
    this.#target = target;
    this.#write = write;
    this.#startedAt = routes.host.clock.monotonic();
  }

  /**
   * Returns the results of all calls to the shards. If it rejects, some of the writes may have been
   * applied.
   */
  run(): Promise<DocumentResultOf<Name>[]> {
    const write = this.#target.context.interruptions.during(async (checkInterrupt) => {
      this.#checkInterrupt = checkInterrupt;
      const { filter: given, ids, collation, hint, now, let: variables } = this.#write.call.request;
      const filter = ids === undefined ? given : restrictFilterToIds(given, ids);
      const lists = await this.#list({ filter, collation, hint, now, let: variables });
      // If nothing matches, still send one empty list of ids, so that an invalid update fails.
      if (lists.flat().length === 0) must(lists[0]).push([]);
      await this.#writeAll(lists, 1).catch((error: unknown) => {
        if (isCronosError(error, "UNAVAILABLE")) throw lostResponseError();
        throw this.#results.length > 0 ? partlyAppliedError(error) : error;
      });
      return this.#results;
    });
    return this.#tally.finish(this.#target.context, write);
  }

  /**
   * Returns the ids of the matching documents, in batches for each shard. All ids are read at once,
   * so that the snapshots are released before anything is written.
   */
  async #list(query: Omit<FindRequest, "bucket">): Promise<IdList[][]> {
    const bucket = this.#target.bucket.name;
    const request = { ...query, bucket, projection: onlyId, maxTimeMs: this.#timeLeft() };
    const read = { shards: this.#write.shards, call: { name: "find", request } } as const;
    const cursors = await readShardsAtSnapshot(this.#routes, this.#target, read);
    return allSettledOrThrow(
      cursors.map((cursor) => idListsOf(cursor).finally(() => cursor.close())),
    );
  }

  async #writeAll(lists: readonly IdList[][], round: number): Promise<void> {
    const writes = this.#write.shards.map(async (shard, at) => {
      const missing: IdList[] = [];
      for (const ids of must(lists[at])) missing.push(await this.#writeOn(shard, ids));
      return missing.filter((ids) => ids.length > 0);
    });
    for (const ids of (await awaitAllWrites(writes)).flat()) {
      if (round === ROUNDS_MAX) throw keptMoving(this.#target.bucket.name);
      const found = await this.#list({
        filter: restrictFilterToIds(new Map(), ids),
        collation: simple,
      });
      const wanted = new Set(ids.map(encodeOrderedKey));
      const areWanted = found.flat(2).every((id) => wanted.has(encodeOrderedKey(id)));
      assert(areWanted, "Only documents that were not written may be listed again");
      await this.#writeAll(found, round + 1);
    }
  }

  /** Writes the listed documents on one shard, and returns the ids that the shard no longer has. */
  async #writeOn(shard: number, ids: IdList): Promise<IdList> {
    const { call } = this.#write;
    const request = { ...call.request, ids, isListed: true, maxTimeMs: this.#timeLeft() };
    const sent = this.#routes.send(this.#target, shard, { ...call, request });
    const result = await this.#tally.count(sent);
    this.#results.push(result);
    return result.missingIds ?? [];
  }

  /** Returns the rest of `maxTimeMs`. Throws if the write was interrupted or has timed out. */
  #timeLeft(): number | undefined {
    this.#checkInterrupt();
    const { maxTimeMs } = this.#write.call.request;
    if (!maxTimeMs) return undefined;
    const left = this.#startedAt + maxTimeMs - this.#routes.host.clock.monotonic();
    if (left <= 0) throw mqlError("MaxTimeMSExpired", "operation exceeded time limit");
    return Math.ceil(left);
  }
}

async function idListsOf(cursor: DocumentCursor): Promise<IdList[]> {
  const lists: IdList[] = [];
  while (!cursor.isExhausted)
    lists.push((await cursor.next(LIST_IDS, LIST_BYTES)).map(documentIdOf));
  return lists;
}

function keptMoving(bucket: string): CronosError {
  const text = `Other clients changed the shard key of a document of '${bucket}'`;
  return new CronosError("CONFLICT", `${text} ${ROUNDS_MAX} times: the write is incomplete`);
}
