/**
 * Keeps _id unique in a bucket that is divided by another key. The shard of a new document:
 *
 *   1. reserves the id in memory (id-reservations.ts);
 *   2. looks the id up on the bucket's other shards. A shard that lacks the id revokes its own
 *      reservations of the id before it replies (id-lookups.ts);
 *   3. inserts the document if the reservation was not revoked, and otherwise repeats step 2.
 *
 * If two shards insert the same id, at least one receives the other's lookup after it has reserved
 * the id. That shard then either has the document, or loses its reservation. Reservations are not
 * stored, because a crash loses a reservation together with its write. In a transaction, the lookup
 * is a read that the commit validates.
 */
import { assert, must } from "../../base/assert.ts";
import { CronosError, isCronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import { outcomeOfFailedCall } from "../../base/outcome.ts";
import { findElement } from "../../bson/read.ts";
import { shardDownError } from "../../cluster/shard-link-manager.ts";
import type { ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import { allSettledOrThrow } from "../../engine/common/all-settled-or-throw.ts";
import { DocumentLockedError } from "../../engine/documents/document-locks.ts";
import type { MaybePromise, IdUniquenessCheck } from "../../engine/documents/documents-api.ts";
import type { SessionCallContext } from "../../engine/sessions/call-context.ts";
import {
  duplicateIdError,
  idFieldName,
  documentRowKey,
} from "../../models/documents/bucket-writer.ts";
import type { Bucket } from "../../models/documents/bucket.ts";
import { bucketMovedError, placementOf } from "../../models/documents/placement.ts";
import { isInternalError } from "../../shard/operation.ts";
import { RowsLockedError } from "../../shard/cross-shard-hooks.ts";
import { abortReasonProcessDown, transactionAbortedError } from "../links/local-shard.ts";
import type { DocumentShardDependencies } from "./document-shard-dependencies.ts";
import { readWriteSetOfRows } from "./id-lookups.ts";
import type {
  DuplicateIdLookupService,
  TransactionAddress,
  TransactionalIdLookupReply,
  TransactionalIdLookup,
} from "./id-lookups.ts";
import type { IdReservation } from "./id-reservations.ts";
import { decodeWireValue, encodeWireValue } from "./wire.ts";

/**
 * The name of the link service for _id lookups. Version 0.2.0 lacks it, and also lacks the features
 * of bucket-snapshot-registry.ts and listed-writes.ts.
 */
const SERVICE = "document ids";
/** The maximum number of ids in one lookup. The other shard checks them without yielding. */
const LOOKUP_IDS = 1_000;
/**
 * The maximum number of attempts. An attempt fails only if another client wants the same id or a
 * link is lost.
 */
const TRIES_MAX = 1_000;

interface Calls {
  find(rows: readonly Key[]): readonly Key[];
  findInTransaction(lookup: TransactionalIdLookup): unknown;
}

/** A call that may insert documents on this shard. */
export interface InsertContext {
  readonly context: SessionCallContext;
  readonly bucket: Bucket;
  readonly address: TransactionAddress | undefined;
}

interface Dependencies {
  readonly host: DocumentShardDependencies;
  readonly lookups: DuplicateIdLookupService;
  readonly service: ShardRpcClient<Calls>;
}

export class UniqueIdEnforcer {
  readonly #deps: Dependencies;

  constructor(host: DocumentShardDependencies, lookups: DuplicateIdLookupService) {
    const service = host.links.offer<Calls>(SERVICE, {
      find: (from, rows) => lookups.find(from, rows),
      findInTransaction: (from, lookup) =>
        lookups.findInTransaction(from, lookup).then(encodeWireValue),
    });
    this.#deps = { host, lookups, service };
  }

  /**
   * Returns whether all shards of the bucket offer _id lookups. That is false during a rolling
   * upgrade, while one of them runs version 0.2.0.
   */
  isSupported(bucket: Bucket): boolean {
    const { links } = this.#deps.host;
    return placementOf(bucket).shards.every((shard) =>
      links.shardSupports(shard, "uniqueDocumentIds"),
    );
  }

  /**
   * Calls `run` with an _id uniqueness check, to which `run` must pass each document that it
   * inserts.
   */
  withIdCheck<T>(
    call: InsertContext,
    run: (ids: IdUniquenessCheck) => MaybePromise<T>,
  ): MaybePromise<T> {
    const check = new IdCheck(this.#deps, call);
    let result: MaybePromise<T> | undefined;
    try {
      result = run(check);
      return result instanceof Promise ? result.finally(check.reservation.close) : result;
    } finally {
      if (!(result instanceof Promise)) check.reservation.close();
    }
  }
}

class IdCheck implements IdUniquenessCheck {
  readonly reservation: IdReservation;
  readonly #deps: Dependencies;
  readonly #call: InsertContext;
  readonly #generated: IdReservation | undefined;
  #mayHaveInserted = false;

  constructor(deps: Dependencies, call: InsertContext) {
    const { transaction } = call.context;
    assert(!transaction === !call.address, "A transaction on a part must have a coordinator");
    this.#deps = deps;
    this.#call = call;
    this.#generated = transaction && deps.lookups.generatedFor(transaction);
    this.reservation = deps.lookups.reservationsOf(transaction).open();
  }

  expect(documents: readonly Buffer[]): MaybePromise<void> {
    const given = documents.filter(
      (document) => findElement(document, 0, idFieldName) !== undefined,
    );
    for (const document of given) this.reservation.add(documentRowKey(this.#call.bucket, document));
    return given.length === 0 ? undefined : this.#decide();
  }

  check(document: Buffer, isGenerated: boolean): void {
    const { context, bucket } = this.#call;
    this.#checkNamespace();
    if (isGenerated) this.#generated?.add(documentRowKey(bucket, document), "free");
    const state = isGenerated ? "free" : this.reservation.add(documentRowKey(bucket, document));
    if (typeof state === "number") {
      const { code, message, details } = duplicateIdError(fullNameOf(this.#call), document);
      throw new CronosError(code, message, { details: { ...details, holder: state } });
    }
    assert(state !== "asking", "A call must not write while it waits for the other shards");
    // If the _id still needs a lookup on the other shards, throw to undo the write and rerun it
    // after the lookup. An atomic context skips this: it is always a trial run, which cannot wait
    // and is undone anyway.
    if (state === "undecided" && !context.isAtomic) {
      throw new DocumentLockedError(new RowsLockedError((run) => this.#decide().then(run)));
    }
    this.#mayHaveInserted = true;
  }

  /**
   * Has the call routed again if another namespace has taken the name meanwhile, because the lookups
   * concern the former bucket. An insert that has begun stays in its namespace.
   */
  #checkNamespace(): void {
    if (this.#mayHaveInserted) return;
    const { context, bucket } = this.#call;
    const namespace = this.#deps.host.parts.buckets.namespaceOf(context);
    if (namespace && namespace.id !== bucket.namespaceId) throw bucketMovedError(bucket.name);
  }

  /** Repeats the lookup on the other shards until each id is either free or taken. */
  async #decide(): Promise<void> {
    for (let tries = 0; tries < TRIES_MAX; tries++) {
      const rows = this.reservation.undecided;
      if (rows.length === 0) return this.#checkNamespace();
      for (let at = 0; at < rows.length; at += LOOKUP_IDS) {
        await this.#askWhenFree(rows.slice(at, at + LOOKUP_IDS));
      }
    }
    const text = `Other clients inserted the same _id into '${fullNameOf(this.#call)}'`;
    throw new CronosError("CONFLICT", `${text} ${TRIES_MAX} times`);
  }

  /**
   * Looks the _ids up on the other shards once no prepared transaction has locked their rows. Such
   * a transaction may insert one of them, and is past the point where it would revoke this call's
   * reservation.
   */
  #askWhenFree(rows: readonly Key[]): Promise<void> {
    const { held } = this.#deps.host;
    if (held.isEmpty || this.#call.address !== undefined) return this.#ask(rows);
    return held.whenFree(readWriteSetOfRows(rows, "writes"), () => this.#ask(rows));
  }

  async #ask(rows: readonly Key[]): Promise<void> {
    const { links } = this.#deps.host;
    const { bucket, address } = this.#call;
    const others = placementOf(bucket).shards.filter((shard) => shard !== links.own);
    this.reservation.ask(rows);
    const answers = await allSettledOrThrow(
      others.map((shard) => {
        if (address === undefined) return this.#find(shard, rows);
        return this.#findInTransaction(shard, { address, bucketId: bucket.id, rows });
      }),
    );
    const holders = new Map<Key, number>();
    for (const [at, taken] of answers.entries()) {
      for (const row of taken) holders.set(row, must(others[at]));
    }
    this.reservation.answer(rows, holders);
  }

  async #find(shard: number, rows: readonly Key[]): Promise<readonly Key[]> {
    const { host, service } = this.#deps;
    for (let tries = 0; tries < TRIES_MAX; tries++) {
      // Wait for the shard only if its link is down, not during a leader handover. The old leader
      // keeps replying, and waits for this write to finish before it hands over.
      if (host.links.linkToken(shard) === undefined) await host.links.whenUp(shard);
      if (!host.links.shardSupports(shard, "uniqueDocumentIds")) return [];
      try {
        return await service.call(shard, "find", rows);
      } catch (error) {
        if (outcomeOfFailedCall(error) !== "unknown") throw error;
      }
    }
    throw shardDownError(shard);
  }

  async #findInTransaction(shard: number, lookup: TransactionalIdLookup): Promise<readonly Key[]> {
    const { host, service, lookups } = this.#deps;
    const { context, bucket } = this.#call;
    const { address } = lookup;
    try {
      context.throwIfEnded();
      lookups.announceArrival(address, bucket.id);
      await host.branches.service.call(address.process, "enlist", address, shard, false);
      if (host.links.linkToken(shard) === undefined) await host.links.whenUp(shard);
      if (!host.links.shardSupports(shard, "uniqueDocumentIds")) return [];
      const answer = await service.call(shard, "findInTransaction", lookup);
      const { taken, changes } = decodeWireValue(answer) as TransactionalIdLookupReply;
      if (changes.length > 0) {
        const target = { namespace: context.namespace, bucket };
        context.write((tx) => host.parts.buckets.adoptChanges(tx, target, changes));
      }
      return taken;
    } catch (thrown) {
      if (isInternalError(thrown) || !isCronosError(thrown)) throw thrown;
      // Abort, because the lost reply may have carried change events that the transaction must
      // report.
      const error =
        thrown.code === "UNAVAILABLE" ? transactionAbortedError(abortReasonProcessDown) : thrown;
      must(context.transaction).end(error);
      throw error;
    }
  }
}

function fullNameOf({ context, bucket }: InsertContext): string {
  return `${context.namespaceName}.${bucket.name}`;
}
