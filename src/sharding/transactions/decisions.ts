/**
 * Records the cross-shard transactions that this shard has committed as their commit-point shard. A
 * decision row is written together with this shard's writes; a transaction without one is not
 * committed.
 *
 * A row is needed until no other shard has the transaction prepared. A periodic sweep checks this
 * for many rows at once.
 */
import { must } from "../../base/assert.ts";
import type { ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { LocalShardServices } from "../links/local-shard.ts";
import { commitDecisionPrefix, noBytes, rowsWithPrefix } from "../../engine/layout/rows.ts";

const SWEEP_MS = 1_000;
const SWEEP_ROWS = 2_000;
const ROW_BYTES = 64;

interface Calls {
  outcome(id: string): boolean;
  prepared(): readonly string[];
}

export interface CommitDecisionCallbacks {
  /** Rolls back this shard's part of the transaction, so that it can no longer commit. */
  abort(id: string): void;
  /** Returns the ids of the transactions that are prepared on this shard. */
  prepared(): readonly string[];
}

export class CommitDecisionStore {
  readonly #own: LocalShardServices;
  readonly #service: ShardRpcClient<Calls>;
  #isSweeping = false;

  constructor(own: LocalShardServices, host: CommitDecisionCallbacks) {
    this.#own = own;
    this.#service = own.links.offer<Calls>("decisions", {
      outcome: async (_from, id) => {
        host.abort(id);
        const isCommitted = own.shard.tip.get(commitDecisionPrefix + id) !== undefined;
        await own.shard.tipDurable();
        return isCommitted;
      },
      prepared: () => host.prepared(),
    });
    this.#sweepSoon();
  }

  commit(tx: Transaction, id: string): void {
    tx.useReserve(ROW_BYTES);
    tx.put(commitDecisionPrefix + id, noBytes);
    this.#sweepSoon();
  }

  /**
   * Asks the shard that decides the transaction whether it has committed. If it has not, that shard
   * aborts it, so the answer is final.
   */
  outcomeOf(id: string, commitPointShard: number): Promise<boolean> {
    return this.#service.call(commitPointShard, "outcome", id);
  }

  #sweepSoon(): void {
    if (this.#isSweeping) return;
    this.#isSweeping = true;
    this.#own.clock.after(SWEEP_MS, () => {
      void this.#own.tasks.retryUntilDone("Removing old commit decisions", () => this.#forget());
    });
  }

  async #forget(): Promise<void> {
    const { shard, routes } = this.#own;
    for (;;) {
      const ids = rowsWithPrefix(shard.current, commitDecisionPrefix, SWEEP_ROWS).map(([id]) => id);
      if (ids.length === 0) break;
      const requests = routes.map.shards.map((each) => this.#service.call(each, "prepared"));
      const needed = new Set((await Promise.all(requests)).flat());
      await shard.execute((tx) => {
        for (const id of ids) if (!needed.has(id)) tx.delete(commitDecisionPrefix + id);
      });
      if (ids.length < SWEEP_ROWS || needed.has(must(ids[0]))) break;
    }
    this.#isSweeping = false;
    if (rowsWithPrefix(shard.tip, commitDecisionPrefix, 1).length > 0) this.#sweepSoon();
  }
}
