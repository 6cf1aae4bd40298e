/** Connects the parts that one process needs for transactions over several shards. */
import type { LocalShardServices } from "../links/local-shard.ts";
import { TransactionPauser } from "../placement/transaction-pauser.ts";
import type { TransactionBranch, TransactionBranchDependencies } from "./branch.ts";
import { TransactionBranchServer } from "./branches.ts";
import { CommitOutcomeService } from "./commit-outcomes.ts";
import { CrossShardSnapshotService } from "./consistent-snapshots.ts";
import type { CoordinatorDependencies } from "./coordinator.ts";
import { CommitDecisionStore } from "./decisions.ts";
import { offerLongCommits } from "./long-commits.ts";
import { PreparedTransactionStore } from "./prepared.ts";
import type { PreparedTransactionCallbacks } from "./prepared.ts";

interface Dependencies
  extends
    PreparedTransactionCallbacks,
    Pick<TransactionBranchDependencies, "fetch" | "maps" | "storeAhead"> {
  /** A random id of this run of the process, which makes its transaction ids unique. */
  readonly run: string;
  readonly documentShardsOf: CoordinatorDependencies["documentShardsOf"];
}

export function createTransactionsHost(
  own: LocalShardServices,
  { run, documentShardsOf, ...models }: Dependencies,
): CoordinatorDependencies & Pick<TransactionBranchDependencies, "prepared"> {
  const open = new Map<string, TransactionBranch>();
  const abort = (id: string): void => open.get(id)?.rollback();
  const decisions = new CommitDecisionStore(own, { abort, prepared: () => prepared.ids });
  const prepared: PreparedTransactionStore = new PreparedTransactionStore(own, decisions, models);
  const prolongEverywhere = offerLongCommits(own, (id) => {
    open.get(id)?.prolong();
    prepared.prolong(id);
  });
  const parts = { open, decisions, prepared, prolongEverywhere };
  const branches = new TransactionBranchServer({ ...own, ...models, ...parts });
  let lastId = 0;
  let lastClient = 0;
  return {
    ...own,
    prepared,
    documentShardsOf,
    branches,
    outcomes: new CommitOutcomeService(own, branches.service),
    snapshots: new CrossShardSnapshotService({ ...own, open, prepared }),
    transactionPauser: new TransactionPauser(own),
    newId: () => run + (++lastId).toString(36),
    newClient: () => ++lastClient,
  };
}
