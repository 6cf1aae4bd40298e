/**
 * Frees log space on request. A flush succeeds even if the log cannot be trimmed afterwards, because
 * its rows are on disk (shard/flusher.ts). A compaction exists only for that trim, so it must fail.
 */
import { must } from "../../base/assert.ts";
import type { CronosError } from "../../base/errors.ts";
import { deliveryIdSecretKey } from "../../models/events/topics/rows.ts";
import type { Shard } from "../../shard/shard.ts";
import type { ShardOptions } from "../../shard/shard-options.ts";
import type { Transaction } from "../../shard/transaction.ts";

export class LogCompactor {
  /** The error of the trim after the latest flush. */
  #failure: CronosError | undefined;

  /** Returns options with which the shard also reports its trims to this object. */
  observe(options: ShardOptions): ShardOptions {
    return {
      ...options,
      onFlush: (durationMs) => {
        this.#failure = undefined;
        options.onFlush?.(durationMs);
      },
      onTrimError: (cause) => {
        this.#failure = cause;
        options.onTrimError?.(cause);
      },
    };
  }

  async compact(shard: Shard): Promise<void> {
    // Only a flush that has rows to write repeats a failed trim.
    if (this.#failure !== undefined) await shard.execute(rewriteOneRow);
    await shard.flush();
    if (this.#failure !== undefined) throw this.#failure;
  }
}

/** Stores a row that every shard has with its current value, even on a full disk. */
function rewriteOneRow(tx: Transaction): void {
  tx.useReserve();
  tx.put(deliveryIdSecretKey, Buffer.from(must(tx.get(deliveryIdSecretKey))));
}
