/** Keeps an LMDB commit readable, for snapshots or as a fallback in case the next commit fails. */
import type { Transaction } from "lmdb";
import type { CronosError } from "../../base/errors.ts";
import type { LmdbEnvironment } from "./lmdb-environment.ts";

export class PinnedCommit {
  /** The file of the commit, which a compaction may have replaced since. */
  readonly environment: LmdbEnvironment;
  readonly transaction: Transaction;
  holders = 0;
  /** The open scans of this commit, which must be closed before LMDB's file is closed. */
  readonly scans = new Set<{ return(): unknown }>();
  #lost: CronosError | undefined;

  constructor(environment: LmdbEnvironment) {
    this.environment = environment;
    this.transaction = environment.rows.useReadTransaction();
  }

  /** Throws when the commit cannot be read any more. */
  check(): void {
    if (this.#lost !== undefined) throw this.#lost;
  }

  /**
   * Closes the scans and the read transaction, and makes further reads throw `error`. Reading a
   * closed file would crash the process.
   */
  invalidate(error: CronosError): void {
    for (const scan of this.scans) scan.return();
    this.transaction.done();
    this.#lost = error;
  }
}
