/** Transactions over shards for sessions that use only documents, and so have no coordinator. */
import { isCronosError } from "../../base/errors.ts";
import { META } from "../../cluster/slot-map.ts";
import type { AtomicWork } from "../../engine/documents/document-calls.ts";
import type { Session, Transactions } from "../../engine/sessions/session.ts";
import { notRun, processGone, voided } from "../links/own-shard.ts";
import { Coordinator } from "../transactions/coordinator.ts";
import { sessionIn } from "./documents-host.ts";
import type { DocumentsHost } from "./documents-host.ts";

/** Each try fails only because another client has succeeded, or a bucket has moved. */
const TRIES_MAX = 100;

/** For one transaction of a client of the meta shard. */
export function coordinatedTransaction(host: DocumentsHost, session: Session): Transactions {
  const coordinator = new Coordinator(host, session);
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
    commit: (own, token) => coordinator.commit(own, token).finally(() => coordinator.close()),
    rollback: () => coordinator.close(),
    outcomeOf: (token) => coordinator.outcomeOf(token),
  };
}

/** Runs work as a transaction of its own, again after conflicts. */
export async function transact<T>(
  host: DocumentsHost,
  outer: Session,
  work: AtomicWork<T>,
): Promise<T> {
  const session = sessionIn(host, outer.namespaceName);
  await outer.settled();
  const coordinator = new Coordinator(host, session);
  try {
    for (let tries = 1; ; tries++) {
      try {
        await coordinator.begin(false, false);
        const result = await work(session);
        await coordinator.end();
        return result;
      } catch (error) {
        coordinator.rollback();
        if (!isCronosError(error, "CONFLICT") || tries === TRIES_MAX) throw notRun(error);
      }
    }
  } finally {
    coordinator.close();
  }
}
