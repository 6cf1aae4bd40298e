/**
 * Reads LMDB's file as of one commit, while this process or another one writes to it.
 *
 * LMDB never overwrites a page that an open reader can reach. So a reader that began at or before a
 * commit keeps all pages of that commit unchanged. The commit is described by the newer of the two
 * meta pages, and the copy has only its pages (live-pages.ts).
 *
 * A compaction replaces the file and then its lock file, which lists the readers. A reader of the old
 * file is safe, because nothing writes to that any more.
 */
import { statSync } from "node:fs";
import { join } from "node:path";
import type { Transaction } from "lmdb";
import { CronosError } from "../../base/errors.ts";
import type { Disk, DiskFile } from "../../ports/disk.ts";
import { openLmdbEnvironment, readMetadataNumber } from "./lmdb-environment.ts";
import type { LmdbEnvironment } from "./lmdb-environment.ts";
import { lmdbError } from "./lmdb-errors.ts";
import { decodeMetaPage, metaPageBytes } from "./lmdb-file.ts";
import type { LmdbMetaPage } from "./lmdb-file.ts";
import { readLivePages } from "./live-pages.ts";

/**
 * The maximum number of attempts to read a stable meta page. Writing one takes only microseconds.
 */
const READS_MAX = 1000;
const OPENS_MAX = 5;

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
   * This snapshot contains all records up to `appliedMin`, and nothing of those after `appliedMax`.
   * They differ during a flush, and if a writer commits while the snapshot is opened.
   */
  readonly appliedMin: number;
  readonly appliedMax: number;
  readonly #environment: LmdbEnvironment;
  readonly #reader: Transaction;
  readonly #file: DiskFile;
  readonly #commit: Commit;
  readonly #identity: FileIdentity;

  private constructor(
    environment: LmdbEnvironment,
    held: {
      reader: Transaction;
      file: DiskFile;
      commit: Commit;
      appliedMin: number;
      identity: FileIdentity;
    },
  ) {
    this.#environment = environment;
    this.#reader = held.reader;
    this.#file = held.file;
    this.#commit = held.commit;
    this.#identity = held.identity;
    this.appliedMin = held.appliedMin;
    this.appliedMax = Math.max(
      newestApplied(environment),
      readMetadataNumber(environment, "partial") ?? 0,
    );
  }

  /**
   * Pins the newest commit of the tree in `directory`, so that it stays readable. Throws NOT_FOUND
   * when there is no tree.
   */
  static async open(disk: Disk, directory: string): Promise<LmdbFileSnapshot> {
    for (let left = OPENS_MAX; left > 0; left--) {
      const snapshot = await LmdbFileSnapshot.#openUnlessReplaced(disk, directory);
      if (snapshot !== undefined) return snapshot;
    }
    throw replacedError(join(directory, "base.mdb"));
  }

  static async #openUnlessReplaced(
    disk: Disk,
    directory: string,
  ): Promise<LmdbFileSnapshot | undefined> {
    const before = identityOf(join(directory, "base.mdb"));
    const environment = openLmdbEnvironment(directory, { readOnly: true });
    let reader: Transaction | undefined;
    let file: DiskFile | undefined;
    try {
      const appliedMin = newestApplied(environment);
      environment.rows.resetReadTxn();
      reader = environment.rows.useReadTransaction();
      file = await disk.open(join(directory, "base.mdb"), { mode: "read" });
      const commit = await newestCommit(file);
      const identity = identityOf(environment.file);
      const held = { reader, file, commit, appliedMin, identity };
      const snapshot = new LmdbFileSnapshot(environment, held);
      if (identity.file === before.file && identity.lock === (before.lock ?? identity.lock))
        return snapshot;
      return snapshot.close().then(() => undefined);
    } catch (error) {
      reader?.done();
      await file?.close();
      await environment.root.close();
      throw lmdbError(error, "copy", environment.file);
    }
  }

  /**
   * Yields a file with the rows of this snapshot's commit, in pieces that reuse one buffer.
   * `pieceBytes` must be a multiple of twice the page size.
   */
  async *bytes(pieceBytes: number): AsyncGenerator<Buffer, void> {
    const { meta, bytes } = this.#commit;
    yield* readLivePages(this.#file, { ...meta, bytes }, pieceBytes);
    // The new file with the old lock file would have been read without protection.
    const [then, now] = [this.#identity, identityOf(this.#environment.file)];
    if (now.file === then.file && now.lock !== then.lock)
      throw replacedError(this.#environment.file);
  }

  async close(): Promise<void> {
    this.#reader.done();
    await this.#file.close();
    await this.#environment.root.close();
  }
}

/** The inodes of LMDB's file and its lock file. */
interface FileIdentity {
  readonly file: bigint | undefined;
  readonly lock: bigint | undefined;
}

function identityOf(file: string): FileIdentity {
  const inodeOf = (path: string) => statSync(path, { bigint: true, throwIfNoEntry: false })?.ino;
  return { file: inodeOf(file), lock: inodeOf(`${file}-lock`) };
}

function replacedError(file: string): CronosError {
  const state = "a compaction replaced it while it was being opened; try again";
  return new CronosError("UNAVAILABLE", `Cannot copy the base tree ${file}: ${state}`);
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
