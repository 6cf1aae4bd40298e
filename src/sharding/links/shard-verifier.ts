/**
 * Makes the other shards read all their rows in order to detect corruption. See verify-rows.ts.
 */
import { CronosError, isCronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import type { ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import { verifyRowsForTimeSlice } from "../../engine/admin/verify-rows.ts";
import type { LocalShardServices } from "./local-shard.ts";
import { storedShardCount } from "../../engine/layout/rows.ts";

interface Calls {
  slice(from: Key): Key | undefined;
}

export class ShardVerifier {
  readonly #own: LocalShardServices;
  readonly #service: ShardRpcClient<Calls>;

  constructor(own: LocalShardServices) {
    this.#own = own;
    this.#service = own.links.offer<Calls>("rows", {
      slice: (_from, from) => verifyRowsForTimeSlice(own.shard.current, from),
    });
  }

  /**
   * Verifies all shards other than the meta shard, on which it runs. Returns false if
   * `shouldContinue` stopped it early. Rejects with CORRUPTION, or with UNAVAILABLE if a shard is
   * down.
   */
  async verifyOthers(shouldContinue: () => boolean): Promise<boolean> {
    const { links, shard: meta } = this.#own;
    for (let shard = META_SHARD + 1; shard < storedShardCount(meta.tip); shard++) {
      for (let from: Key | undefined = ""; from !== undefined;) {
        if (!shouldContinue()) return false;
        await links.whenUp(shard);
        from = await this.#service.call(shard, "slice", from).catch((error: unknown) => {
          if (!isCronosError(error, "CORRUPTION")) throw error;
          throw new CronosError("CORRUPTION", `Shard ${shard}: ${error.message}`, { cause: error });
        });
      }
    }
    return true;
  }
}
