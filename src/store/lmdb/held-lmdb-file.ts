/**
 * Reads LMDB's file as it was at one commit, while another process, or this one, writes to it.
 *
 * LMDB writes a page anew wherever it likes but where a reader may still look. So with a reader
 * that began at or before a commit, all pages of that commit stay as they are; others may change
 * while they are read, which does no harm. The commit is what the newer of the two meta pages
 * describes: in the copy both are that page, since the other one may be of a later commit.
 */
import { join } from "node:path";
import type { Transaction } from "lmdb";
import { CronosError } from "../../base/errors.ts";
import type { Disk, DiskFile } from "../../ports/disk.ts";
import { openEnvironment, readMeta } from "./lmdb-environment.ts";
import type { LmdbEnvironment } from "./lmdb-environment.ts";
import { lmdbError } from "./lmdb-errors.ts";
import { decodeMeta, metaBytes } from "./lmdb-file.ts";
import type { LmdbMeta } from "./lmdb-file.ts";

/** A meta page is written within microseconds. */
const READS_MAX = 1000;

interface Commit {
  readonly meta: LmdbMeta;
  /** The meta page, up to its last field. */
  readonly bytes: Buffer;
}

export class HeldLmdbFile {
  /** The tree has at least the records up to the first and at most those up to the second. */
  readonly appliedMin: number;
  readonly appliedMax: number;
  readonly #environment: LmdbEnvironment;
  readonly #reader: Transaction;
  readonly #file: DiskFile;
  readonly #commit: Commit;

  private constructor(
    environment: LmdbEnvironment,
    held: { reader: Transaction; file: DiskFile; commit: Commit; appliedMin: number },
  ) {
    this.#environment = environment;
    this.#reader = held.reader;
    this.#file = held.file;
    this.#commit = held.commit;
    this.appliedMin = held.appliedMin;
    this.appliedMax = newestApplied(environment);
  }

  /** Holds the newest commit of the tree in `directory`. Throws NOT_FOUND when there is no tree. */
  static async open(disk: Disk, directory: string): Promise<HeldLmdbFile> {
    const environment = openEnvironment(directory, { readOnly: true });
    let reader: Transaction | undefined;
    let file: DiskFile | undefined;
    try {
      const appliedMin = newestApplied(environment);
      environment.rows.resetReadTxn();
      reader = environment.rows.useReadTransaction();
      file = await disk.open(join(directory, "base.mdb"), { mode: "read" });
      const commit = await newestCommit(file);
      return new HeldLmdbFile(environment, { reader, file, commit, appliedMin });
    } catch (error) {
      reader?.done();
      await file?.close();
      await environment.root.close();
      throw lmdbError(error, "copy", environment.file);
    }
  }

  /** Size of the copy. */
  get byteLength(): number {
    const { pageBytes, lastPage } = this.#commit.meta;
    return pageBytes * (lastPage + 1);
  }

  /** The bytes of the copy, in one buffer of `pieceBytes`, a multiple of all page sizes. */
  async *bytes(pieceBytes: number): AsyncGenerator<Buffer, void> {
    const { meta, bytes } = this.#commit;
    const buffer = Buffer.allocUnsafeSlow(pieceBytes);
    for (let at = 0; at < this.byteLength; at += pieceBytes) {
      const piece = buffer.subarray(0, this.byteLength - at);
      const count = await this.#file.read(piece, at);
      for (const page of at === 0 ? [0, 1] : []) {
        bytes.copy(piece, page * meta.pageBytes);
        piece.writeBigUInt64LE(BigInt(page), page * meta.pageBytes);
      }
      yield piece.subarray(0, count);
      // Pages at the end that were taken and given back are never written.
      if (count < piece.length) return;
    }
  }

  async close(): Promise<void> {
    this.#reader.done();
    await this.#file.close();
    await this.#environment.root.close();
  }
}

function newestApplied(environment: LmdbEnvironment): number {
  environment.rows.resetReadTxn();
  return readMeta(environment, "applied") ?? 0;
}

/** What the newer meta page says, read twice alike: it may be written at this moment. */
async function newestCommit(file: DiskFile): Promise<Commit> {
  let before: Buffer | undefined;
  for (let reads = 0; reads < READS_MAX; reads++) {
    const first = await metaAt(file, 0);
    const second = await metaAt(file, first.meta.pageBytes);
    const newest = second.meta.transaction > first.meta.transaction ? second : first;
    if (before?.equals(newest.bytes) === true) return newest;
    before = newest.bytes;
  }
  throw new CronosError("UNAVAILABLE", `Base tree ${file.path} changes too fast to be copied`);
}

async function metaAt(file: DiskFile, position: number): Promise<Commit> {
  const bytes = Buffer.alloc(metaBytes);
  await file.read(bytes, position);
  const meta = decodeMeta(bytes);
  if (meta !== undefined) return { meta, bytes };
  throw new CronosError("CORRUPTION", `Base tree ${file.path} is damaged: it has no LMDB header`, {
    details: { file: file.path },
  });
}
