/** Updates and deletes in a divided bucket. */
import { crc16 } from "../../base/crc16.ts";
import { CronosError, isCronosError } from "../../base/errors.ts";
import { readField } from "../../bson/read.ts";
import { documentOf } from "../../bson/types.ts";
import type { BsonDocument } from "../../bson/types.ts";
import { encodeDocument } from "../../bson/write.ts";
import { allEnded } from "../../engine/common/all-ended.ts";
import { idOf } from "../../engine/documents/buckets.ts";
import { firstDocument } from "../../engine/documents/document-cursor.ts";
import type { DeleteRequest, DeleteResult } from "../../engine/documents/documents-api.ts";
import type { ModifyRequest, UpdateRequest } from "../../engine/documents/documents-api.ts";
import type { UpdateResult } from "../../engine/documents/documents-api.ts";
import { withIds } from "../../engine/documents/update-documents.ts";
import type { CallContext } from "../../engine/sessions/call-context.ts";
import { placementOf, shardOfDocument, shardOfSlot } from "../../models/documents/placement.ts";
import type { BucketRoutes, Target } from "./bucket-routes.ts";
import { sumOf } from "./divided-reads.ts";
import type { DividedReads } from "./divided-reads.ts";
import { transact } from "./document-transactions.ts";
import type { ResultOf } from "./documents-host.ts";
import type { Left } from "./key-change.ts";
import type { PartCall } from "./part-server.ts";

/** How often a single document is looked for again that others have changed meanwhile. */
const TRIES_MAX = 1_000;

type SingleName = "update" | "delete" | "findAndModify";
type Single = Omit<ModifyRequest, "isMulti">;

export class DividedWrites {
  readonly #routes: BucketRoutes;
  readonly #reads: DividedReads;
  /** The last of the sorted writes that wait to try again, by bucket id. */
  readonly #lastTurns = new Map<number, Promise<unknown>>();

  constructor(routes: BucketRoutes, reads: DividedReads) {
    [this.#routes, this.#reads] = [routes, reads];
  }

  async update(target: Target, request: UpdateRequest): Promise<UpdateResult> {
    const call = { name: "update", request } as const;
    const shards = this.#shardsOf(target, request);
    if (!request.isMulti || shards.length === 1) return this.one(target, call, shards);
    const all = await this.#onAll(target, shards, withoutUpsert(call));
    const matched = sumOf(all, (each) => each.matched);
    if (matched === 0 && request.isUpsert === true) return this.#upsert(target, shards, call);
    const changedIds = all.flatMap((each) => each.changedIds);
    return { matched, modified: changedIds.length, changedIds, upsertedId: undefined };
  }

  async delete(target: Target, request: DeleteRequest): Promise<DeleteResult> {
    const call = { name: "delete", request } as const;
    const shards = this.#shardsOf(target, request);
    if (!request.isMulti || shards.length === 1) return this.one(target, call, shards);
    const all = await this.#onAll(target, shards, call);
    return { deletedIds: all.flatMap((each) => each.deletedIds) };
  }

  /** Without the shard key, it finds the first match on all shards, and then writes on that one. */
  async one<Name extends SingleName>(
    target: Target,
    call: PartCall<Name>,
    shards = this.#shardsOf(target, call.request),
  ): Promise<ResultOf<Name>> {
    if (shards.length === 1) return this.#upsert(target, shards, call);
    return target.context.interruptions.during((checkInterrupt) => {
      return this.#first(target, call, { shards, checkInterrupt });
    });
  }

  async #first<Name extends SingleName>(
    target: Target,
    call: PartCall<Name>,
    { shards, checkInterrupt }: { shards: readonly number[]; checkInterrupt: () => void },
  ): Promise<ResultOf<Name>> {
    const [routes, request]: [BucketRoutes, Single] = [this.#routes, call.request];
    if (request.once?.mayBeDone === true) {
      const asked = shards.map((shard) => routes.send(target, shard, { ...call, mode: "receipt" }));
      const done = shards[(await allEnded(asked)).findIndex(({ isRepeated }) => isRepeated)];
      if (done !== undefined) return routes.send(target, done, call);
    }
    const { bucket, sort, collation, hint, maxTimeMs } = request;
    const options = { bucket, sort, collation, hint, maxTimeMs, let: request.let, limit: 1 };
    const isSorted = sort !== undefined && sort.size > 0;
    const attempt = async (tries: number): Promise<ResultOf<Name>> => {
      const cursor = this.#reads.find(target, { ...options, ...selected(request) });
      const found = await firstDocument(cursor);
      checkInterrupt();
      if (found === undefined) return this.#upsert(target, shards, call);
      const owner = shardOfDocument(placementOf(target.bucket), found);
      // If another client takes this document, the next in the order may be on another shard.
      const only = isSorted && { ids: [idOf(found)], filter: stillSorted(request, found) };
      const narrowed = { ...call, request: { ...call.request, ...only } };
      const result = await this.#send(target, owner, withoutUpsert(narrowed));
      if (hasMatched(result)) return result;
      if (isSorted && tries === 1) return this.#inTurn(target, () => attempt(2));
      if (tries < TRIES_MAX) return attempt(tries + 1);
      const text = `Other clients changed the matching document of '${bucket}' ${TRIES_MAX} times`;
      throw new CronosError("CONFLICT", `${text}: add the shard key to the filter`);
    };
    const isContended = isSorted && this.#lastTurns.has(target.bucket.id);
    return isContended ? this.#inTurn(target, () => attempt(2)) : attempt(1);
  }

  /** Writes that compete for the first document would take quadratic work if they ran together. */
  #inTurn<T>({ bucket: { id }, context }: Target, write: () => Promise<T>): Promise<T> {
    // An earlier write may be waiting for this transaction's locks.
    if (context.transaction !== undefined) return write();
    const turn = this.#lastTurns.get(id)?.then(write, write) ?? write();
    this.#lastTurns.set(id, turn);
    return turn.finally(() => this.#lastTurns.get(id) === turn && this.#lastTurns.delete(id));
  }

  /** Equal filters choose the same shard, so two such upserts cannot both insert. */
  async #upsert<Name extends SingleName>(
    target: Target,
    shards: readonly number[],
    call: PartCall<Name>,
  ): Promise<ResultOf<Name>> {
    const hash = shards.length === 1 ? 0 : crc16(encodeDocument(call.request.filter));
    try {
      return await this.#send(target, shardOfSlot({ shards }, hash), call);
    } catch (error) {
      // The update has set the shard key of the new document.
      const owner = isCronosError(error) ? error.details["owner"] : undefined;
      if (typeof owner !== "number") throw error;
      return await this.#send(target, owner, call);
    }
  }

  /** An update of one document that changes its shard key is repeated as a transaction. */
  async #send<Name extends SingleName>(target: Target, shard: number, call: PartCall<Name>) {
    const [routes, { context, bucket }] = [this.#routes, target];
    try {
      return await routes.send(target, shard, call);
    } catch (error) {
      const isMulti = "isMulti" in call.request && call.request.isMulti;
      if (isMulti || !isCronosError(error) || error.details["changesKey"] !== true) throw error;
    }
    const move = async (own: CallContext): Promise<ResultOf<Name>> => {
      const inside = { ...target, context: own };
      const left: unknown = await routes.send(inside, shard, { ...call, mode: "leave" });
      const { result, document } = left as Left<ResultOf<Name>>;
      if (document === undefined) return result;
      const request = { bucket: bucket.name, documents: [document] };
      const owner = shardOfDocument(placementOf(bucket), document);
      await routes.send(inside, owner, { name: "insert", request, mode: "arrive" });
      return result;
    };
    if (context.transaction === undefined) return transact(routes.host, context, move);
    return routes.orEnd(context, () => move(context));
  }

  #onAll<Name extends SingleName>(target: Target, shards: readonly number[], call: PartCall<Name>) {
    const routes = this.#routes;
    return routes.together(target, () => shards.map((shard) => routes.send(target, shard, call)));
  }

  #shardsOf(target: Target, request: Single): readonly number[] {
    return this.#reads.shardsOf(target, { ...request, ...selected(request) });
  }
}

function selected({ filter, ids }: Single): { readonly filter: BsonDocument } {
  return { filter: ids === undefined ? filter : withIds(filter, ids) };
}

/** The filter, for as long as the document keeps the values that it was sorted by. */
function stillSorted({ filter, sort }: Single, document: Buffer): BsonDocument {
  const paths = [...(sort?.keys() ?? [])].filter((path) => !path.startsWith("$"));
  const fields = paths.flatMap((path) => path.split(".", 1));
  const $literal = fields.map((field) => readField(document, field) ?? null);
  const $expr = documentOf({ $eq: [fields.map((field) => `$${field}`), documentOf({ $literal })] });
  return documentOf({ $and: [filter, documentOf({ $expr })] });
}

function withoutUpsert<Name extends SingleName>(call: PartCall<Name>): PartCall<Name> {
  return { ...call, request: { ...call.request, isUpsert: false } };
}

function hasMatched(result: ResultOf<SingleName>): boolean {
  return ("matched" in result ? result.matched : result.deletedIds.length) > 0;
}
