/**
 * Checks whether this shard has the _ids that another shard wants to insert. See unique-ids.ts for
 * the protocol.
 */
import { must } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import { getOrCreate } from "../../base/maps.ts";
import type { MaybePromise } from "../../engine/documents/documents-api.ts";
import type { WrittenDocument } from "../../models/documents/bucket-writer.ts";
import { schedulerOf } from "../../ports/scheduler.ts";
import type { InteractiveTransaction } from "../../shard/interactive.ts";
import type { TransactionBranchAddress } from "../transactions/branches.ts";
import { DocumentReadWriteSet } from "../locks/document-read-write-set.ts";
import type { DocumentShardDependencies } from "./document-shard-dependencies.ts";
import { IdReservationTable } from "./id-reservations.ts";
import type { IdReservation } from "./id-reservations.ts";
import { idInsertLockName } from "./bucket-snapshot-registry.ts";
import type { BucketSnapshotRegistry } from "./bucket-snapshot-registry.ts";

export interface TransactionAddress extends TransactionBranchAddress {
  readonly isIsolated: boolean;
}

export interface TransactionalIdLookup {
  readonly address: TransactionAddress;
  readonly bucketId: number;
  readonly rows: readonly Key[];
}

export interface TransactionalIdLookupReply {
  readonly taken: readonly Key[];
  /**
   * The transaction's change events for the requested documents that this shard no longer has. The
   * requesting shard takes over reporting them to change streams.
   */
  readonly changes: readonly WrittenDocument[];
}

interface Outbox {
  catchUp(): Promise<unknown> | undefined;
}

type Host = DocumentShardDependencies & { readonly partSnapshots: BucketSnapshotRegistry };

export class DuplicateIdLookupService {
  readonly #host: Host;
  readonly #outbox: Outbox;
  readonly #autocommit = new IdReservationTable();
  /**
   * The _id reservations of each transaction, whose statements can run concurrently and compete for
   * an _id.
   */
  readonly #byTransaction = new WeakMap<InteractiveTransaction, IdReservationTable>();
  /** The ids that this shard has generated for open transactions. */
  readonly #generated = new IdReservationTable();
  readonly #generatedFor = new WeakMap<InteractiveTransaction, IdReservation>();
  /** Recently deleted rows. No other shard may insert such a row until its promise resolves. */
  readonly #deleted = new Map<Key, Promise<void>>();

  constructor(host: Host, outbox: Outbox) {
    this.#host = host;
    this.#outbox = outbox;
  }

  reservationsOf(transaction: InteractiveTransaction | undefined): IdReservationTable {
    if (transaction === undefined) return this.#autocommit;
    return getOrCreate(this.#byTransaction, transaction, () => new IdReservationTable());
  }

  /**
   * Returns the reservation for the _ids that this shard generated in a transaction. They need no
   * lookup on other shards, but the client learns them before the commit and could insert one
   * elsewhere. That revokes the reservation and makes the commit fail.
   */
  generatedFor(transaction: InteractiveTransaction): IdReservation {
    return getOrCreate(this.#generatedFor, transaction, () => {
      const reservation = this.#generated.open();
      transaction.onApplied(reservation.close);
      transaction.onUndone(reservation.close);
      transaction.checkAtCommit(() => {
        if (reservation.undecided.length === 0) return;
        throw new CronosError("CONFLICT", "Write conflict: another operation has inserted the _id");
      });
      return reservation;
    });
  }

  /**
   * Keeps other shards from reusing deleted ids too early. A crash could undo a deletion that is
   * not durable, and a read that is still taking its snapshots could see both the deleted document
   * and its successor on another shard.
   */
  noteDeleted(rows: readonly Key[]): void {
    const { shard, partSnapshots } = this.#host;
    const forget = (): void => {
      for (const row of rows) if (this.#deleted.get(row) === settled) this.#deleted.delete(row);
    };
    const durable = shard.tipDurable();
    const settled = durable.then(() => partSnapshots.whenComplete()).then(forget, forget);
    for (const row of rows) this.#deleted.set(row, settled);
  }

  /**
   * Returns the subset of `rows` that exist on this shard. Shard `from` may then insert the rest.
   */
  find(from: number, rows: readonly Key[], hasYielded = false): MaybePromise<readonly Key[]> {
    const { shard, held } = this.#host;
    const again = () => this.find(from, rows, hasYielded);
    const footprint = held.isEmpty ? undefined : readWriteSetOfRows(rows, "reads");
    if (footprint && !held.isFree(footprint)) return held.whenFree(footprint, again);
    // Reading `current` fails if this process is no longer the leader.
    const { current, tip } = shard;
    const { taken, absent } = divide(rows, (row) => tip.get(row) !== undefined);
    const rivals = hasYielded ? undefined : this.#waitForCompeting(from, this.#autocommit, absent);
    if (rivals !== undefined) return rivals.then(() => this.find(from, rows, true));
    const deleted = absent.find((row) => this.#deleted.has(row));
    if (deleted !== undefined) return must(this.#deleted.get(deleted)).then(again);
    this.#revoke(absent);
    const isDurable = taken.every((row) => current.get(row) !== undefined);
    const sent = this.#outbox.catchUp();
    if (isDurable && sent === undefined) return taken;
    return Promise.all([sent, isDurable || shard.tipDurable()]).then(() => taken);
  }

  /**
   * Returns which of the requested documents exist on this shard. They are read in the caller's
   * transaction, so that its commit checks that the others are still absent.
   */
  async findInTransaction(
    from: number,
    lookup: TransactionalIdLookup,
  ): Promise<TransactionalIdLookupReply> {
    const { branches, parts } = this.#host;
    const { address, bucketId, rows } = lookup;
    const transaction = branches.transactionAt(address);
    const reservations = this.reservationsOf(transaction);
    if (parts.changes.hasWatchedScopes) {
      // Wait until earlier changes of these documents are in their change log, so that
      // they precede the transaction's changes.
      await transaction.pending?.settled;
      await this.#outbox.catchUp();
    }
    // A read would make this shard's part of a large insert run to its end in one step.
    const nextSlice = schedulerOf(this.#host.clock).join();
    while (transaction.completePausedWrite !== undefined) await transaction.pause(nextSlice);
    await this.#waitForCompeting(from, reservations, rows);
    const { taken, absent } = transaction.checked(() => {
      return divide(rows, (row) => transaction.get(row) !== undefined);
    });
    if (address.isIsolated) parts.buckets.locks.lockRows(transaction, absent);
    reservations.revoke(absent);
    transaction.checkAtCommit(() => this.#revoke(absent));
    this.announceArrival(address, bucketId);
    return { taken, changes: parts.buckets.uncommitted.take(transaction, absent) };
  }

  /**
   * Records that the transaction adds an _id to the bucket, which makes its commit wait while a
   * read of the bucket takes its snapshots.
   */
  announceArrival({ process, client, id }: TransactionBranchAddress, bucketId: number): void {
    this.#host.branches.find(process, client)?.hold(idInsertLockName(bucketId, id));
  }

  /**
   * Waits for local reservations of the rows if this shard's number is lower than `from`. Giving
   * the lower shard priority keeps two shards from revoking each other's reservations forever.
   */
  #waitForCompeting(from: number, reservations: IdReservationTable, rows: readonly Key[]) {
    if (from < this.#host.links.own) return undefined;
    const rivals = reservations.holding(rows);
    if (rivals.size === 0) return undefined;
    return Promise.all(Array.from(rivals, (rival) => rival.whenClosed()));
  }

  #revoke(rows: readonly Key[]): void {
    this.#autocommit.revoke(rows);
    this.#generated.revoke(rows);
  }
}

export function readWriteSetOfRows(
  rows: readonly Key[],
  use: "reads" | "writes",
): DocumentReadWriteSet {
  return new DocumentReadWriteSet({ [use]: { keys: rows, ranges: [] } });
}

function divide(rows: readonly Key[], exists: (row: Key) => boolean) {
  const taken: Key[] = [];
  const absent: Key[] = [];
  for (const row of rows) (exists(row) ? taken : absent).push(row);
  return { taken, absent };
}
