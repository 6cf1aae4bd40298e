/**
 * Which transactions over several shards this shard has committed. The row of a decision is written
 * together with this shard's part; a transaction without one is not committed.
 *
 * A row is needed until no other shard has the transaction prepared, which is looked at from time
 * to time, for many at once.
 */
import { must } from "../../base/assert.ts";
import type { Service } from "../../cluster/links.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { OwnShard } from "../links/own-shard.ts";
import { decisionKind, noBytes, rowsOf } from "../../engine/layout/rows.ts";

const SWEEP_MS = 1_000;
const SWEEP_ROWS = 2_000;
const ROW_BYTES = 64;

interface Calls {
  outcome(id: string): boolean;
  prepared(): readonly string[];
}

export interface DecisionsHost {
  /** From now on this transaction cannot commit here. */
  abort(id: string): void;
  /** Ids of those that are prepared here. */
  prepared(): readonly string[];
}

export class Decisions {
  readonly #own: OwnShard;
  readonly #service: Service<Calls>;
  #isSweeping = false;

  constructor(own: OwnShard, host: DecisionsHost) {
    this.#own = own;
    this.#service = own.links.offer<Calls>("decisions", {
      outcome: async (_from, id) => {
        host.abort(id);
        const isCommitted = own.shard.tip.get(decisionKind + id) !== undefined;
        await own.shard.tipDurable();
        return isCommitted;
      },
      prepared: () => host.prepared(),
    });
    this.#sweepSoon();
  }

  commit(tx: Transaction, id: string): void {
    tx.useReserve(ROW_BYTES);
    tx.put(decisionKind + id, noBytes);
    this.#sweepSoon();
  }

  /** Whether the shard that decides has committed it. If not, it never will. */
  outcomeOf(id: string, decider: number): Promise<boolean> {
    return this.#service.call(decider, "outcome", id);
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
      const ids = rowsOf(shard.current, decisionKind, SWEEP_ROWS).map(([id]) => id);
      if (ids.length === 0) break;
      const asked = routes.map.shards.map((each) => this.#service.call(each, "prepared"));
      const needed = new Set((await Promise.all(asked)).flat());
      await shard.execute((tx) => {
        for (const id of ids) if (!needed.has(id)) tx.delete(decisionKind + id);
      });
      if (ids.length < SWEEP_ROWS || needed.has(must(ids[0]))) break;
    }
    this.#isSweeping = false;
    if (rowsOf(shard.tip, decisionKind, 1).length > 0) this.#sweepSoon();
  }
}
