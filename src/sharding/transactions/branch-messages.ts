/**
 * The requests and replies with which a coordinator begins and ends a branch, which is one shard's
 * part of a transaction (branch.ts).
 */
import type { Key } from "../../base/key.ts";
import type { ElementRow } from "../../models/keys/key-transfer.ts";
import type { CommitPosition } from "../../shard/interactive-host.ts";
import type { StoredKeyRangeSet } from "../../shard/retry-priorities.ts";
import type { PreparedUsage, UsageByShard } from "../../shard/write-usage.ts";
import type { SessionNamespace } from "../../engine/common/session-namespace.ts";
import type { KeyLockRequest } from "../locks/key-locks.ts";

export interface BranchBeginRequest {
  /** The transaction's id, which is the same on all shards. */
  readonly id: string;
  /** The version of the slot map that the transaction uses. */
  readonly version: number;
  /** Whether its last attempt had a conflict on any shard. */
  readonly isRetry?: boolean | undefined;
  /** Whether the server has begun it for a single write on documents. */
  readonly isImplicit?: boolean | undefined;
  /** For the report of a long commit. */
  readonly requestOrigin?: string | undefined;
  readonly lock?: KeyLockRequest | undefined;
  /**
   * The client's namespace as the coordinator resolves it, if `lock` covers all keys. Otherwise
   * nothing would notice that two shards resolve its name differently while it is moved.
   */
  readonly namespace?: SessionNamespace | undefined;
  /**
   * Whether to abort if a transaction has reserved a key of `lock` (row-reservations.ts). An
   * exclusive transaction aborts for any reserved namespace.
   */
  readonly respectsReservations?: boolean;
  /** The namespace whose documents the transaction may write. They are reserved with it. */
  readonly documentsOf?: number | undefined;
  readonly isExclusive?: boolean;
  /** For a retry with priority on this shard, its conflicts on all shards (conflict-history.ts). */
  readonly conflicts?: number;
  /**
   * Whether to lock all documents and events along with `lock`, because the transaction may use
   * them on this shard.
   */
  readonly claimsAll?: boolean;
  /**
   * The lock names of events and documents to wait for along with `lock`. An earlier attempt of the
   * transaction needed them (see TransactionBranch.hold()) and found them locked.
   */
  readonly names?: StoredKeyRangeSet | undefined;
  /**
   * The purpose of a transaction with `lock`, if it is an EXEC or moves keys to their new owner.
   */
  readonly purpose?: "exec" | "move" | undefined;
  /** Whether the coordinator may be silent for long. See TransactionBranch.prolong(). */
  readonly isLong?: boolean;
}

export interface BranchCommitRequest {
  readonly token?: Key | undefined;
  /** The bytes to store with the token. */
  readonly receipt?: Uint8Array | undefined;
  /**
   * "writers" if other shards have prepared the transaction, and "readers" if this shard only
   * validates its reads. It is absent if no other shard takes part.
   */
  readonly among?: "writers" | "readers" | undefined;
  /** Whether the transaction is read-only and has a consistent snapshot of all shards. */
  readonly isAligned?: boolean;
  /**
   * The highest-priority commit stamp that the other shards returned when they prepared. This shard
   * uses it if it outranks its own. See `commitStampPriorities`.
   */
  readonly stamp?: PrioritizedCommitStamp | undefined;
  /** What the prepared shards add to quotas, caches and full disks. This shard checks the total. */
  readonly usage?: UsageByShard | undefined;
}

/** The reply to a prepare that has asked for the usage, if the shard has any to report. */
export interface StampAndUsage {
  readonly stamp: PrioritizedCommitStamp | undefined;
  readonly usage: PreparedUsage;
}

export type PrepareResult = PrioritizedCommitStamp | StampAndUsage | undefined;

/** A transaction's commit stamp on one shard, with its priority. See `commitStampPriorities`. */
export interface PrioritizedCommitStamp {
  readonly bytes: Uint8Array;
  readonly claim: number;
}

export interface CommitResult {
  readonly place: CommitPosition | undefined;
  /** The replies of the commands that ran at commit. */
  readonly results: readonly Buffer[];
}

/** What decides, besides its lock, for which reservations a transaction waits. */
export type ReservationWaiter = Pick<BranchBeginRequest, "isExclusive" | "documentsOf">;

/** Rows of a key that are sent ahead of its header. See moves/incoming-elements.ts. */
export interface ArrivingElements {
  readonly name: Key;
  readonly rows: readonly ElementRow[];
  readonly prefix?: Key | undefined;
  /** Whether the key may exist. The prefix must then have a new collection id. */
  readonly replaces?: boolean;
}
