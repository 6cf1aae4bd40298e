/** Implements `tx.namespace()`. */
import type { RemoteTransaction } from "../engine/library/async-transaction-api.ts";

/**
 * Returns a view of a transaction that calls `defaultName` for each use that names no namespace.
 * Undefined means the transaction's own default.
 */
export function transactionInNamespace(
  tx: RemoteTransaction,
  defaultName: () => string | undefined,
): RemoteTransaction {
  const choose = <Api>(own: Api, apiIn: (name: string) => Api): Api => {
    const name = defaultName();
    return name === undefined ? own : apiIn(name);
  };
  return {
    ...tx,
    get events() {
      return choose(tx.events, tx.eventsIn);
    },
    get jobs() {
      return choose(tx.jobs, tx.jobsIn);
    },
    get workflows() {
      return choose(tx.workflows, tx.workflowsIn);
    },
    keys: (namespace = defaultName()) => tx.keys(namespace),
    zmap: (namespace = defaultName()) => tx.zmap(namespace),
    bucket: (name, namespace = defaultName()) => tx.bucket(name, namespace),
  };
}
