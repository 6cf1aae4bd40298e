/**
 * Finds the outcomes of commit tokens on several shards.
 *
 * A token that a user has chosen is stored on the meta shard, so that its second use is refused
 * wherever that transaction runs. A single-use token of the library is stored on the commit-point
 * shard instead, and a lookup asks all shards: each one that lacks it records it as aborted.
 */
import type { Key } from "../../base/key.ts";
import type { ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import { allSettledOrThrow } from "../../engine/common/all-settled-or-throw.ts";
import {
  adoptCommitOutcomes,
  isSingleUseToken,
  readCommitOutcomeRows,
} from "../../models/commits/commit-tokens.ts";
import type { CommitOutcome, CommitOutcomeRow } from "../../models/commits/commit-tokens.ts";
import { executeWithoutQuotas } from "../links/local-shard.ts";
import type { LocalShardServices } from "../links/local-shard.ts";
import type { TransactionBranchCalls } from "./branches.ts";

interface Calls {
  find(token: Key): CommitOutcome;
  page(after: Key): readonly CommitOutcomeRow[];
}

export class CommitOutcomeService {
  readonly #own: LocalShardServices;
  readonly #branches: ShardRpcClient<TransactionBranchCalls>;
  readonly #service: ShardRpcClient<Calls>;

  constructor(own: LocalShardServices, branches: ShardRpcClient<TransactionBranchCalls>) {
    this.#own = own;
    this.#branches = branches;
    this.#service = own.links.offer<Calls>("commit outcomes", {
      find: (_from, token) => own.openSession().outcomeOf(token),
      page: async (_from, after) => {
        await own.shard.tipDurable();
        return readCommitOutcomeRows(own.shard.current, after);
      },
    });
  }

  /** Whether a commit with this token must involve the meta shard. */
  isStoredOnMeta(token: Key): boolean {
    return !isSingleUseToken(token) || !this.#own.links.supports("lazyTransactions");
  }

  /** Resolves as soon as a shard reports the commit. An abort is final only if all report it. */
  find(token: Key): Promise<CommitOutcome> {
    const shards = isSingleUseToken(token) ? this.#own.routes.map.shards : [META_SHARD];
    return new Promise((resolve, reject) => {
      const lookups = shards.map(async (shard) => {
        const outcome = await this.#findOn(shard, token);
        if (outcome.stamp !== undefined) resolve(outcome);
      });
      allSettledOrThrow(lookups).then(() => resolve({ stamp: undefined }), reject);
    });
  }

  /** Copies the outcomes of a shard that has no data left, and is about to leave the slot map. */
  async takeOver(leaving: number): Promise<void> {
    const { shard, links } = this.#own;
    if (!links.supports("lazyTransactions")) return;
    for (let after: Key | undefined = ""; after !== undefined;) {
      const rows: readonly CommitOutcomeRow[] = await this.#service.call(leaving, "page", after);
      if (rows.length > 0) await executeWithoutQuotas(shard, (tx) => adoptCommitOutcomes(tx, rows));
      after = rows.at(-1)?.[0];
    }
  }

  async #findOn(shard: number, token: Key): Promise<CommitOutcome> {
    const { links } = this.#own;
    await links.whenUp(shard);
    if (shard === links.own || links.supports("lazyTransactions"))
      return this.#service.call(shard, "find", token);
    return { stamp: await this.#branches.call(shard, "stampOf", token) };
  }
}
