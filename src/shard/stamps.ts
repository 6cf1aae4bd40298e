/**
 * The stamps of a shard's commits, 10 bytes big-endian:
 *
 *   0  6  version: the index of the record, plus the shard's lead
 *   6  4  operations that wrote to the record before
 *
 * The lead is 0 until data comes from a shard with higher versions, whose stamps must keep growing.
 * Its row has it as u48, big-endian.
 */
import { keyU8 } from "../base/key.ts";
import type { Key } from "../base/key.ts";
import type { ReadView } from "../store/base-tree.ts";
import type { GroupCommit } from "./group-commit.ts";
import type { Transaction } from "./transaction.ts";

/** Among the rows of engine/layout/rows.ts. */
const leadKey: Key = `X${keyU8(11)}`;
const VERSION_BYTES = 6;

export function versionOfStamp(stamp: Uint8Array): number {
  return Buffer.from(stamp.buffer, stamp.byteOffset, VERSION_BYTES).readUIntBE(0, VERSION_BYTES);
}

export class Stamps {
  readonly #shard: { readonly tip: ReadView };
  readonly #commits: Pick<GroupCommit, "nextIndex" | "open">;
  /** Most shards never have the row, and look for it only once. */
  #mayLead = true;
  #given: Uint8Array | undefined;

  constructor(shard: { readonly tip: ReadView }, commits: Pick<GroupCommit, "nextIndex" | "open">) {
    this.#shard = shard;
    this.#commits = commits;
  }

  /** That of the operation that is running, or that writes next. */
  readonly next = (): Uint8Array => {
    if (this.#given !== undefined) return this.#given;
    const bytes = Buffer.allocUnsafe(10);
    bytes.writeUIntBE(this.versionOf(this.#commits.nextIndex), 0, VERSION_BYTES);
    bytes.writeUInt32BE(this.#commits.open.operations, VERSION_BYTES);
    return bytes;
  };

  versionOf(index: number): number {
    const row = this.#mayLead ? this.#shard.tip.get(leadKey) : undefined;
    if (row !== undefined) return index + versionOfStamp(row);
    this.#mayLead = false;
    return index;
  }

  /** Runs operations of a transaction that has its stamp already, if it has. */
  as<T>(stamp: Uint8Array | undefined, run: () => T): T {
    this.#given = stamp;
    try {
      return run();
    } finally {
      this.#given = undefined;
    }
  }

  /** Operations after this one get greater stamps than the one that is given. */
  pass(tx: Transaction, stamp: Uint8Array): void {
    const version = versionOfStamp(stamp);
    const { nextIndex } = this.#commits;
    if (this.versionOf(nextIndex) > version) return;
    tx.reserve(leadKey, VERSION_BYTES).writeUIntBE(version + 1 - nextIndex, 0, VERSION_BYTES);
    tx.onApplied(() => void (this.#mayLead = true));
  }
}
