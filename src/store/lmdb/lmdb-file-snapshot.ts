/**
 * Reads LMDB's file as of one commit, while this process or another one writes to it.
 *
 * LMDB never overwrites a page that an open reader can reach. So a reader that began at or before a
 * commit keeps all pages of that commit unchanged. Other pages may change while they are copied,
 * which is harmless. The commit is described by the newer of the two meta pages. The copy has that
 * page in both positions, because the other meta page may belong to a later commit by then.
 */
import { join } from "node:path";
import type { Transaction } from "lmdb";
import { CronosError } from "../../base/errors.ts";
import type { Disk, DiskFile } from "../../ports/disk.ts";
import { openLmdbEnvironment, readMetadataNumber } from "./lmdb-environment.ts";
import type { LmdbEnvironment } from "./lmdb-environment.ts";
import { lmdbError } from "./lmdb-errors.ts";
import { decodeMetaPage, metaPageBytes } from "./lmdb-file.ts";
import type { LmdbMetaPage } from "./lmdb-file.ts";

/**
 * The maximum number of attempts to read a stable meta page. Writing one takes only microseconds.
 */
const READS_MAX = 1000;

interface Commit {
  readonly meta: LmdbMetaPage;
  /**
   * The raw bytes of LMDB's meta page, the header that describes a commit, without the unused rest
   * of the page.
   */
  readonly bytes: Buffer;
}

export class LmdbFileSnapshot {
  /**
   * The last log record that this snapshot contains has an index between `appliedMin` and
   * `appliedMax`. Only bounds are known, because a writer may commit while the snapshot is opened.
   */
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

  /**
   * Pins the newest commit of the tree in `directory`, so that it stays readable. Throws NOT_FOUND
   * when there is no tree.
   */
  static async open(disk: Disk, directory: string): Promise<LmdbFileSnapshot> {
    const environment = openLmdbEnvironment(directory, { readOnly: true });
    let reader: Transaction | undefined;
    let file: DiskFile | undefined;
    try {
      const appliedMin = newestApplied(environment);
      environment.rows.resetReadTxn();
      reader = environment.rows.useReadTransaction();
      file = await disk.open(join(directory, "base.mdb"), { mode: "read" });
      const commit = await newestCommit(file);
      return new LmdbFileSnapshot(environment, { reader, file, commit, appliedMin });
    } catch (error) {
      reader?.done();
      await file?.close();
      await environment.root.close();
      throw lmdbError(error, "copy", environment.file);
    }
  }

  /** The size of LMDB's file as of the commit that this snapshot reads. */
  get byteLength(): number {
    const { pageBytes, lastPage } = this.#commit.meta;
    return pageBytes * (lastPage + 1);
  }

  /**
   * Yields the file's contents as of this snapshot's commit, in pieces that reuse one buffer.
   * `pieceBytes` must be a multiple of the page size.
   */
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
      // Stop at a short read. An intact file can be shorter than its page count, because LMDB never
      // writes trailing pages that it allocated and freed again.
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
  return readMetadataNumber(environment, "applied") ?? 0;
}

/**
 * Reads the newer meta page. It may be written concurrently, so it is read until two reads agree.
 */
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
  const bytes = Buffer.alloc(metaPageBytes);
  await file.read(bytes, position);
  const meta = decodeMetaPage(bytes);
  if (meta !== undefined) return { meta, bytes };
  throw new CronosError("CORRUPTION", `Base tree ${file.path} is damaged: it has no LMDB header`, {
    details: { file: file.path },
  });
}
