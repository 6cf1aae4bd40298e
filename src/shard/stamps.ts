/**
 * Generates the commit stamps of a shard. A stamp has 10 bytes, big-endian:
 *
 *   0  6  version: the index of the record, plus the shard's version offset
 *   6  4  the number of earlier operations in the same record
 *
 * The version offset is 0 until data moves in from a shard with higher versions, because stamps for
 * that data must keep growing. The offset is stored in a row as a big-endian u48.
 */
import { encodeKeyU8 } from "../base/key.ts";
import type { Key } from "../base/key.ts";
import type { ReadView } from "../store/base-tree.ts";
import type { GroupCommit } from "./group-commit.ts";
import type { Transaction } from "./transaction.ts";

/**
 * The key of the row that stores the version offset, which is added to the log index in commit
 * stamps. It shares its prefix with the rows in engine/layout/rows.ts.
 */
const versionOffsetKey: Key = `X${encodeKeyU8(11)}`;
const VERSION_BYTES = 6;

export function versionOfCommitStamp(stamp: Uint8Array): number {
  return Buffer.from(stamp.buffer, stamp.byteOffset, VERSION_BYTES).readUIntBE(0, VERSION_BYTES);
}

export class CommitStampGenerator {
  readonly #shard: { readonly tip: ReadView };
  readonly #commits: Pick<GroupCommit, "nextIndex" | "open">;
  /**
   * False once the row at `versionOffsetKey` is known to be absent. Most shards have no such row,
   * and so look for it only once.
   */
  #mayHaveOffset = true;
  #given: Uint8Array | undefined;

  constructor(shard: { readonly tip: ReadView }, commits: Pick<GroupCommit, "nextIndex" | "open">) {
    this.#shard = shard;
    this.#commits = commits;
  }

  /** Returns the stamp of the running operation, or of the next operation that writes. */
  readonly next = (): Uint8Array => {
    if (this.#given !== undefined) return this.#given;
    const bytes = Buffer.allocUnsafe(10);
    bytes.writeUIntBE(this.versionOf(this.#commits.nextIndex), 0, VERSION_BYTES);
    bytes.writeUInt32BE(this.#commits.open.operations, VERSION_BYTES);
    return bytes;
  };

  versionOf(index: number): number {
    const row = this.#mayHaveOffset ? this.#shard.tip.get(versionOffsetKey) : undefined;
    if (row !== undefined) return index + versionOfCommitStamp(row);
    this.#mayHaveOffset = false;
    return index;
  }

  /** Calls `run`, whose operations use the preassigned `stamp` if it is defined. */
  withStamp<T>(stamp: Uint8Array | undefined, run: () => T): T {
    this.#given = stamp;
    try {
      return run();
    } finally {
      this.#given = undefined;
    }
  }

  /** Ensures that all operations after `tx` get stamps greater than `stamp`. */
  advancePast(tx: Transaction, stamp: Uint8Array): void {
    const version = versionOfCommitStamp(stamp);
    const { nextIndex } = this.#commits;
    if (this.versionOf(nextIndex) > version) return;
    tx.reserve(versionOffsetKey, VERSION_BYTES).writeUIntBE(
      version + 1 - nextIndex,
      0,
      VERSION_BYTES,
    );
    tx.onApplied(() => void (this.#mayHaveOffset = true));
  }
}
