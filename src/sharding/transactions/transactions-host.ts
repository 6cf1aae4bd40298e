/** Connects the parts that one process needs for transactions over several shards. */
import type { LocalShard } from "../links/local-shard.ts";
import type { TransactionBranch, BranchHost } from "./branch.ts";
import { TransactionBranches } from "./branches.ts";
import { ConsistentSnapshots } from "./consistent-snapshots.ts";
import type { CoordinatorHost } from "./coordinator.ts";
import { CommitDecisions } from "./decisions.ts";
import { PreparedTransactions } from "./prepared.ts";
import type { PreparedCallbacks } from "./prepared.ts";

interface Dependencies extends PreparedCallbacks, Pick<BranchHost, "fetch" | "maps"> {
  /** A random id of this run of the process, which makes its transaction ids unique. */
  readonly run: string;
  readonly hasSpreadDocuments: () => boolean;
}

export function createTransactionsHost(
  own: LocalShard,
  { run, hasSpreadDocuments, ...models }: Dependencies,
): CoordinatorHost & Pick<BranchHost, "prepared"> {
  const open = new Map<string, TransactionBranch>();
  const abort = (id: string): void => open.get(id)?.rollback();
  const decisions = new CommitDecisions(own, { abort, prepared: () => prepared.ids });
  const prepared: PreparedTransactions = new PreparedTransactions(own, decisions, models);
  let lastId = 0;
  let lastClient = 0;
  return {
    ...own,
    prepared,
    hasRemoteBuckets: hasSpreadDocuments,
    branches: new TransactionBranches({ ...own, ...models, open, decisions, prepared }),
    snapshots: new ConsistentSnapshots({ ...own, open, prepared }),
    newId: () => run + (++lastId).toString(36),
    newClient: () => ++lastClient,
  };
}
