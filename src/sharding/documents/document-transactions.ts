/** Transactions over shards for sessions that use only documents, and so have no coordinator. */
import { isCronosError } from "../../base/errors.ts";
import { META } from "../../cluster/slot-map.ts";
import type { MaybePromise } from "../../engine/documents/documents-api.ts";
import type { CallContext } from "../../engine/sessions/call-context.ts";
import type { Session, Transactions } from "../../engine/sessions/session.ts";
import type { Timer } from "../../ports/clock.ts";
import { notRun, processGone, voided } from "../links/own-shard.ts";
import { Coordinator } from "../transactions/coordinator.ts";
import type { DocumentsHost } from "./documents-host.ts";

/** Each try fails only because another client has succeeded, or a bucket has moved. */
const TRIES_MAX = 100;
/** How long the shards remember a conflict, so that the client's retry gets a turn. */
const RETRY_MS_MAX = 5_000;

const awaitingRetry = new WeakMap<Session, { coordinator: Coordinator; timer: Timer }>();

/** For one transaction of a client of the meta shard. */
export function coordinatedTransaction(host: DocumentsHost, session: Session): Transactions {
  const kept = awaitingRetry.get(session);
  kept?.timer.cancel();
  awaitingRetry.delete(session);
  const coordinator = kept?.coordinator ?? new Coordinator(host, session);
  return {
    async begin(isExclusive) {
      try {
        await coordinator.begin(isExclusive, true);
        // Snapshot isolation would not notice that it reads half of another transaction.
        if (isExclusive !== true && !coordinator.isAligned) throw voided(processGone);
        coordinator.use(META, false);
      } catch (error) {
        coordinator.close();
        throw error;
      }
    },
    async commit(own, token) {
      try {
        const place = await coordinator.commit(own, token);
        coordinator.close();
        return place;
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

function keepForRetry({ clock }: DocumentsHost, session: Session, coordinator: Coordinator): void {
  const expire = (): void => {
    // Closing would roll back a transaction that the session has begun without this coordinator.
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

/** Runs work as a transaction of its own, again after conflicts. */
export async function transact<T>(
  host: DocumentsHost,
  outer: CallContext,
  work: (context: CallContext, isAligned: boolean) => MaybePromise<T>,
): Promise<T> {
  const session = host.openSession();
  session.enterNamespace(outer.namespaceName);
  await outer.settled();
  const coordinator = new Coordinator(host, session);
  let aligns = false;
  try {
    for (let tries = 1; ; tries++) {
      try {
        await coordinator.begin(false, aligns);
        const result = await work(session.context, coordinator.isAligned);
        await coordinator.end();
        return result;
      } catch (error) {
        // Separate snapshots can show a document both before and after it has changed its shard.
        const isDoubtful = isCronosError(error, "ALREADY_EXISTS") && !coordinator.isAligned;
        aligns ||= isDoubtful;
        coordinator.rollback();
        const mayPass = isDoubtful || isCronosError(error, "CONFLICT");
        if (!mayPass || tries === TRIES_MAX) throw notRun(error);
      }
    }
  } finally {
    coordinator.close();
  }
}
