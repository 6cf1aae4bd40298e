/**
 * The services of the local shard that the sharding code depends on, with helpers that bypass
 * quotas and create the errors of aborted transactions.
 */
import { CronosError, isCronosError } from "../../base/errors.ts";
import { notRunError, outcomeOfFailedCall } from "../../base/outcome.ts";
import type { ShardLinkManager } from "../../cluster/shard-link-manager.ts";
import type { Log } from "../../log/log.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Shard } from "../../shard/shard.ts";
import { RowsLockedError } from "../../shard/cross-shard-hooks.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { SharedKeyspaceServices } from "../../engine/keys/shared-keyspace-services.ts";
import type { NamespacesService } from "../../engine/keys/namespaces-service.ts";
import type { ZMapWatchRegistry } from "../../engine/keys/zmap-watch-registry.ts";
import type { Session } from "../../engine/sessions/session.ts";
import type { RowLockTable } from "../locks/row-locks.ts";
import type { KeyLockTable } from "../locks/key-locks.ts";
import type { MoveGate } from "../routing/move-gate.ts";
import type { SlotRoutingTable } from "../routing/routes.ts";
import type { RetryingTaskRunner } from "./retrying-task-runner.ts";
import type { CatalogFeed } from "./catalog-feed.ts";

/** The services that an open engine provides. */
export interface LocalShardDependencies {
  readonly shard: Shard;
  readonly log: Pick<Log, "sync">;
  readonly clock: Clock;
  readonly keys: SharedKeyspaceServices;
  readonly namespaces: NamespacesService;
  readonly zmapWatches: ZMapWatchRegistry;
  readonly openSession: () => Session;
  readonly warn: (message: string) => void;
}

export interface LocalShardServices extends LocalShardDependencies {
  readonly links: ShardLinkManager;
  readonly feed: CatalogFeed;
  readonly gate: MoveGate;
  readonly locks: KeyLockTable;
  readonly held: RowLockTable;
  readonly routes: SlotRoutingTable;
  readonly tasks: RetryingTaskRunner;
}

/**
 * Calls `run` with quota checks disabled. It is for writes of data that has already passed a quota
 * check.
 */
export function withoutQuotas<T>(shard: Shard, run: () => T): T {
  const { guard } = shard;
  shard.guard = shard.admittedGuard;
  try {
    return run();
  } finally {
    shard.guard = guard;
  }
}

/** Works like Shard.execute(), with quota checks disabled. */
export async function executeWithoutQuotas<T>(
  shard: Shard,
  operation: (tx: Transaction) => T,
): Promise<T> {
  await shard.backpressure();
  const run = async (): Promise<T> => {
    const result = withoutQuotas(shard, () => shard.run(operation));
    await shard.operationDone();
    return result;
  };
  return run().catch((error: unknown) => {
    return error instanceof RowsLockedError ? error.rerun(run) : Promise.reject(error);
  });
}

/**
 * Returns the CONFLICT error for a transaction that was aborted by an outside event, such as a
 * restart or a move.
 */
export function transactionAbortedError(reason: string): CronosError {
  const text = `Transaction not committed: ${reason}. Run it again`;
  return new CronosError("CONFLICT", text, { details: { reason: "void", why: reason } });
}

/** Clients recognise this text, and wait for the shard: see run-transaction.ts. */
export function abortedByShardDownError(shard: number): CronosError {
  return transactionAbortedError(`shard ${shard} was not running`);
}

/**
 * Converts the abort of an implicit transaction into a "not run" error, because its client expects
 * no conflicts. Returns other errors unchanged.
 */
export function convertAbortToNotRunError(error: unknown): unknown {
  const why = abortReasonOf(error);
  if (typeof why !== "string") return error;
  return notRunError(`Nothing was done, send it again: ${why}`, { why });
}

function abortReasonOf(error: unknown): unknown {
  if (isCronosError(error, "CONFLICT")) return error.details["why"];
  const isReplaced = isCronosError(error, "NOT_FOUND") && error.details["isReplaced"] === true;
  return isReplaced ? abortReasonNamespacesChanged : undefined;
}

/** Returns whether a transaction was aborted because a path now refers to another namespace. */
export function isAbortedByNamespaceChange(error: unknown): boolean {
  if (!isCronosError(error)) return false;
  return (abortReasonOf(error) ?? error.details["why"]) === abortReasonNamespacesChanged;
}

export function isOutcomeUnknown(error: unknown): boolean {
  return outcomeOfFailedCall(error) === "unknown";
}

/**
 * Converts the error of a call whose outcome is unknown into a "transaction aborted" error. This is
 * valid only before the deciding shard is asked to commit, because until then a lost reply means
 * that the transaction will not commit.
 */
export function convertUnknownOutcomeToAbort(error: unknown): unknown {
  return isOutcomeUnknown(error) ? transactionAbortedError(abortReasonProcessDown) : error;
}

/**
 * The reason given to a statement whose transaction has already ended. It lists several causes,
 * because the actual one is not known there.
 */
export const abortReasonAlreadyEnded =
  "it was aborted, or its client or one of its shards has disconnected";
export const abortReasonProcessDown = "a process of the database has ended or does not answer";
export const abortReasonSlotsMoved = "slots were reassigned to other shards";
export const abortReasonNamespacesChanged = "namespaces were changed meanwhile";
export const abortReasonLocksNeeded = "it needs keys that it has not locked";
export const abortReasonKeysReserved = "another transaction has reserved its keys";
export const abortReasonBucketMoved = "one of its buckets has moved";
export const abortReasonTopicsChanged = "its topics were changed or moved meanwhile";
