/**
 * Provides cross-shard transactions for sessions that use only documents, and so have no
 * coordinator of their own.
 */
import { isCronosError } from "../../base/errors.ts";
import type { MaybePromise } from "../../engine/documents/documents-api.ts";
import { OWN_TRANSACTION_ATTEMPTS_MAX } from "../../engine/documents/own-transaction.ts";
import type { SessionCallContext } from "../../engine/sessions/call-context.ts";
import type { Session, TransactionControl } from "../../engine/sessions/session.ts";
import type { Timer } from "../../ports/clock.ts";
import {
  convertAbortToNotRunError,
  abortReasonProcessDown,
  isOutcomeUnknown,
  transactionAbortedError,
} from "../links/local-shard.ts";
import { ConflictHistory } from "../transactions/conflict-history.ts";
import { CrossShardCoordinator } from "../transactions/coordinator.ts";
import type { SnapshotScope } from "../transactions/coordinator.ts";
import type { DocumentShardDependencies } from "./document-shard-dependencies.ts";

/**
 * The maximum number of attempts. An attempt fails only if another client has committed or a bucket
 * has moved.
 */
const TRIES_MAX = 100;
/**
 * How long a coordinator stays open after a conflict. Meanwhile, the shards remember the conflict
 * and give the client's retry priority.
 */
const RETRY_MS_MAX = 5_000;

const awaitingRetry = new WeakMap<Session, { coordinator: CrossShardCoordinator; timer: Timer }>();

/**
 * Returns the begin, commit and rollback calls for one cross-shard transaction of a session. By
 * default, it begins with one snapshot of all shards.
 */
export function createCoordinatedTransaction(
  host: DocumentShardDependencies,
  session: Session,
  within?: { namespace: string; scopeOf(coordinator: CrossShardCoordinator): SnapshotScope },
): TransactionControl & { readonly coordinator: CrossShardCoordinator } {
  const kept = awaitingRetry.get(session);
  kept?.timer.cancel();
  awaitingRetry.delete(session);
  const coordinator = kept?.coordinator ?? new CrossShardCoordinator(host, session);
  return {
    coordinator,
    begin: (isExclusive = false) =>
      host.transactionPauser.admit(coordinator, within?.namespace, async () => {
        try {
          await host.documents.whenDefined(within !== undefined);
          const scope = within?.scopeOf(coordinator) ?? "all";
          await coordinator.beginAdmitted(isExclusive, scope);
          // Abort if there is no consistent snapshot of these shards, because the transaction could
          // read half of another transaction unnoticed.
          if (!isExclusive && scope !== "none" && !coordinator.isAligned)
            throw transactionAbortedError(abortReasonProcessDown);
          coordinator.use(host.links.own, false);
        } catch (error) {
          coordinator.close();
          throw error;
        }
      }),
    async commit(own, token) {
      try {
        const position = await coordinator.commit(own, token);
        coordinator.close();
        return position;
      } catch (error) {
        if (isCronosError(error, "CONFLICT")) keepForRetry(host, session, coordinator);
        else coordinator.close();
        throw error;
      }
    },
    rollback() {
      if (!awaitingRetry.has(session)) coordinator.close();
    },
    outcomeOf: (token) => coordinator.outcomeOf(token),
  };
}

function keepForRetry(
  { clock }: DocumentShardDependencies,
  session: Session,
  coordinator: CrossShardCoordinator,
): void {
  const expire = (): void => {
    // Postpone closing the coordinator while the session has an open transaction. Closing would
    // roll it back, even if it began without this coordinator.
    if (session.transaction !== undefined && session.transaction.endedBy === undefined) {
      kept.timer = clock.after(RETRY_MS_MAX, expire);
      return;
    }
    if (awaitingRetry.get(session) === kept) awaitingRetry.delete(session);
    coordinator.close();
  };
  const kept = { coordinator, timer: clock.after(RETRY_MS_MAX, expire) };
  awaitingRetry.set(session, kept);
}

function contextLike(outer: SessionCallContext, session: Session): SessionCallContext {
  return session.context.requiringNamespace(outer.requiresNamespace);
}

/** Runs `work` in a new transaction, and retries it after conflicts. */
export async function transactWithRetries<T>(
  host: DocumentShardDependencies,
  outer: SessionCallContext,
  work: (context: SessionCallContext, isAligned: boolean) => MaybePromise<T>,
): Promise<T> {
  const session = host.openSession();
  session.enterNamespace(outer.namespaceName);
  await outer.settled();
  const coordinator = new CrossShardCoordinator(host, session);
  coordinator.isImplicit = true;
  let aligns = false;
  try {
    for (let tries = 1; ; tries++) {
      try {
        await coordinator.begin(false, aligns ? "all" : "none");
        const result = await work(contextLike(outer, session), coordinator.isAligned);
        await coordinator.end();
        return result;
      } catch (error) {
        // Retry a duplicate key error with a consistent snapshot. Separate snapshots can show a
        // document on both its old and its new shard.
        const isDoubtful = isCronosError(error, "ALREADY_EXISTS") && !coordinator.isAligned;
        aligns ||= isDoubtful;
        coordinator.rollback();
        const mayPass = isDoubtful || isCronosError(error, "CONFLICT");
        if (!mayPass || tries === TRIES_MAX) throw convertAbortToNotRunError(error);
      }
    }
  } finally {
    coordinator.close();
  }
}

/** Works like tryInOwnTransaction() on any shards. */
export async function tryInCrossShardTransaction<T>(
  host: DocumentShardDependencies,
  outer: SessionCallContext,
  work: (context: SessionCallContext) => MaybePromise<T>,
): Promise<{ readonly value: T } | undefined> {
  await outer.settled();
  const session = host.openSession();
  session.enterNamespace(outer.namespaceName);
  const conflicts = new ConflictHistory({ reservesAtOnce: true });
  const coordinator = new CrossShardCoordinator(host, session, conflicts);
  coordinator.isImplicit = true;
  let scope: SnapshotScope = "none";
  try {
    // A commit stops at its first conflict, so each attempt may protect only one more shard.
    const last = OWN_TRANSACTION_ATTEMPTS_MAX + coordinator.map.shards.length - 1;
    for (let attempt = 0; attempt <= last; attempt++) {
      try {
        await coordinator.begin(attempt === last, scope);
        const value = await work(contextLike(outer, session));
        await coordinator.end();
        return { value };
      } catch (error) {
        const { isAligned } = coordinator;
        coordinator.rollback();
        if (isCronosError(error, "CONFLICT")) continue;
        const isLimit = isCronosError(error, "TOO_LARGE") || isCronosError(error, "OVERLOADED");
        if (isLimit && !isOutcomeUnknown(error)) break;
        // An error can reveal a write that is not durable yet.
        outer.seeNewest();
        // Separate snapshots can show a document on both its old and its new shard.
        if (!isCronosError(error, "ALREADY_EXISTS") || isAligned) throw error;
        scope = "all";
      }
    }
    return undefined;
  } finally {
    coordinator.close();
  }
}
