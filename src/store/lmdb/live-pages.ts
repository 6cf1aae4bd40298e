/**
 * Reads the pages that one LMDB commit uses, and renumbers them so that they form a file without
 * free pages. LMDB's own compacting copy can only write to a file, and backups are streams.
 *
 *   result = two meta pages, branch and leaf pages in their old order, overflow pages
 *
 * Only branch pages and large values are read out of order. lmdb-pages.ts lists the fields.
 */
import { CronosError } from "../../base/errors.ts";
import type { DiskFile } from "../../ports/disk.ts";
import { metaDatabaseOffsets, metaLastPageOffset, metaTransactionOffset } from "./lmdb-file.ts";
import {
  childOfNode,
  databaseBytes,
  decodeDatabase,
  isBranchPage,
  isTreePage,
  nodeOffsets,
  referenceOfNode,
  rootOffsetInDatabase,
  zeroUnusedSpace,
} from "./lmdb-pages.ts";
import type { LmdbDatabase } from "./lmdb-pages.ts";
import { PageNumbering } from "./page-numbering.ts";

const META_PAGES = 2;
/**
 * The copy starts again at this transaction id. With a later id and an empty tree of free pages,
 * lmdb-js crashes in the first commit that frees many pages.
 */
const FIRST_TRANSACTION = 1n;

export interface CommitToCopy {
  readonly pageBytes: number;
  readonly lastPage: number;
  /** The start of the commit's meta page. */
  readonly bytes: Buffer;
}

/** Large values that follow each other in the file, and are therefore read together. */
interface ValueRun {
  readonly first: number;
  count: number;
  /** The first page of each value, counted from `first`. */
  readonly starts: number[];
}

/** Yields pieces of at most `pieceBytes`, a multiple of the page size, that reuse one buffer. */
export async function* readLivePages(
  file: DiskFile,
  commit: CommitToCopy,
  pieceBytes: number,
): AsyncGenerator<Buffer, void> {
  const copy = new LivePageCopy(file, commit, pieceBytes);
  await copy.findTreePages();
  yield copy.metaPages();
  yield* copy.treePages();
  yield* copy.overflowPages();
}

class LivePageCopy {
  readonly #file: DiskFile;
  readonly #commit: CommitToCopy;
  readonly #buffer: Buffer;
  readonly #numbering: PageNumbering;
  /** The number of overflow pages according to the databases' counters. */
  #overflowCount = 0;
  /** These are read again, because a list of all large values would grow with the database. */
  readonly #leavesWithValues: PageNumbering;
  #overflowFound = 0;

  constructor(file: DiskFile, commit: CommitToCopy, pieceBytes: number) {
    this.#file = file;
    this.#commit = commit;
    this.#buffer = Buffer.allocUnsafeSlow(pieceBytes);
    this.#numbering = new PageNumbering(commit.lastPage + 1, META_PAGES);
    this.#leavesWithValues = new PageNumbering(commit.lastPage + 1, META_PAGES);
  }

  async findTreePages(): Promise<void> {
    await this.#addDatabase(decodeDatabase(this.#commit.bytes, metaDatabaseOffsets.main), true);
    this.#numbering.finish();
  }

  metaPages(): Buffer {
    const { pageBytes, bytes } = this.#commit;
    const pages = this.#buffer.subarray(0, META_PAGES * pageBytes).fill(0);
    bytes.copy(pages);
    // Empty the tree of free pages. Its first six bytes hold the page size and the file's flags.
    const { free, main } = metaDatabaseOffsets;
    pages.fill(0, free + 6, free + rootOffsetInDatabase);
    pages.fill(0xff, free + rootOffsetInDatabase, free + databaseBytes);
    this.#renumberRoot(pages, main);
    const lastPage = this.#numbering.end + this.#overflowCount - 1;
    pages.writeBigUInt64LE(BigInt(lastPage), metaLastPageOffset);
    pages.writeBigUInt64LE(FIRST_TRANSACTION, metaTransactionOffset);
    pages.copy(pages, pageBytes, 0, pageBytes);
    pages.writeBigUInt64LE(0n, 0);
    pages.writeBigUInt64LE(1n, pageBytes);
    return pages;
  }

  treePages(): AsyncGenerator<Buffer, void> {
    return this.#readPages(this.#numbering, this.#buffer, (page, number) => {
      this.#renumberTreePage(page, number);
    });
  }

  async *overflowPages(): AsyncGenerator<Buffer, void> {
    const { pageBytes } = this.#commit;
    const buffer = this.#buffer;
    let number = this.#numbering.end;
    let length = 0;
    for await (const { first, count, starts } of this.#valueRuns()) {
      for (let done = 0; done < count;) {
        const part = buffer.subarray(length, length + (count - done) * pageBytes);
        await this.#read(part, first + done);
        const end = done + part.length / pageBytes;
        while ((starts[0] ?? end) < end) {
          const start = starts.shift() as number;
          const page = part.subarray((start - done) * pageBytes);
          this.#renumberHeader(page, { from: first + start, to: number + start });
        }
        done = end;
        length += part.length;
        if (length < buffer.length) continue;
        yield buffer;
        length = 0;
      }
      number += count;
    }
    if (length > 0) yield buffer.subarray(0, length);
    if (this.#overflowFound !== this.#overflowCount)
      throw this.#damaged(`it has ${this.#overflowFound} of ${this.#overflowCount} overflow pages`);
  }

  /** Yields the large values in the order in which treePages() has numbered them. */
  async *#valueRuns(): AsyncGenerator<ValueRun, void> {
    const runs: ValueRun[] = [];
    const buffer = Buffer.allocUnsafeSlow(this.#buffer.length);
    const leaves = this.#readPages(this.#leavesWithValues, buffer, (page) => addValues(runs, page));
    while ((await leaves.next()).done !== true) yield* runs.splice(0);
  }

  /** Yields the wanted pages in ascending order and in pieces, after it has visited each page. */
  async *#readPages(
    wanted: PageNumbering,
    buffer: Buffer,
    visit: (page: Buffer, number: number) => void,
  ): AsyncGenerator<Buffer, void> {
    const { pageBytes, lastPage } = this.#commit;
    for (let first = META_PAGES; first <= lastPage;) {
      if (!wanted.has(first)) {
        first++;
        continue;
      }
      let end = Math.min(lastPage + 1, first + buffer.length / pageBytes);
      while (!wanted.has(end - 1)) end--;
      await this.#read(buffer.subarray(0, (end - first) * pageBytes), first);
      let length = 0;
      for (let number = first; number < end; number++) {
        if (!wanted.has(number)) continue;
        const at = (number - first) * pageBytes;
        if (at > length) buffer.copyWithin(length, at, at + pageBytes);
        visit(buffer.subarray(length, (length += pageBytes)), number);
      }
      yield buffer.subarray(0, length);
      first = end;
    }
  }

  /** Only the leaves of the main database are read here, because they name the other databases. */
  async #addDatabase(database: LmdbDatabase, isMain: boolean): Promise<void> {
    this.#overflowCount += database.overflowPages;
    const visit = async (number: number, level: number): Promise<void> => {
      const page = Buffer.allocUnsafe(this.#commit.pageBytes);
      await this.#read(page, number);
      this.#checkTreePage(page, number);
      if (isBranchPage(page) !== level < database.depth) throw this.#damagedPage(number);
      for (const node of nodeOffsets(page)) {
        if (isBranchPage(page)) {
          const child = childOfNode(page, node);
          this.#add(child);
          if (isMain || level + 1 < database.depth) await visit(child, level + 1);
          continue;
        }
        const reference = referenceOfNode(page, node);
        if (reference?.kind === "database")
          await this.#addDatabase(decodeDatabase(page, reference.at), false);
      }
    };
    if (database.root === undefined) return;
    this.#add(database.root);
    await visit(database.root, 1);
  }

  #add(number: number): void {
    if (!this.#numbering.add(number)) throw this.#damagedPage(number);
  }

  #renumberTreePage(page: Buffer, number: number): void {
    this.#checkTreePage(page, number);
    this.#renumberHeader(page, { from: number, to: this.#numbering.of(number) });
    zeroUnusedSpace(page);
    const isBranch = isBranchPage(page);
    for (const node of nodeOffsets(page)) {
      if (isBranch) {
        page.writeUIntLE(this.#numbering.of(childOfNode(page, node)), node, 6);
        continue;
      }
      const reference = referenceOfNode(page, node);
      if (reference?.kind === "database") this.#renumberRoot(page, reference.at);
      else if (reference !== undefined) {
        this.#leavesWithValues.add(number);
        this.#renumberValue(page, reference.at);
      }
    }
  }

  #renumberRoot(page: Buffer, at: number): void {
    const { root } = decodeDatabase(page, at);
    if (root !== undefined)
      page.writeBigUInt64LE(BigInt(this.#numbering.of(root)), at + rootOffsetInDatabase);
  }

  #renumberValue(page: Buffer, at: number): void {
    const { count } = pagesOfValue(page, at);
    page.writeBigUInt64LE(BigInt(this.#numbering.end + this.#overflowFound), at);
    page.writeBigUInt64LE(FIRST_TRANSACTION, at + 8);
    this.#overflowFound += count;
  }

  #renumberHeader(page: Buffer, { from, to }: { from: number; to: number }): void {
    if (page.readBigUInt64LE(0) !== BigInt(from)) throw this.#damagedPage(from);
    page.writeBigUInt64LE(BigInt(to), 0);
    page.writeBigUInt64LE(FIRST_TRANSACTION, 8);
  }

  #checkTreePage(page: Buffer, number: number): void {
    if (!isTreePage(page)) throw this.#damagedPage(number);
  }

  async #read(pages: Buffer, first: number): Promise<void> {
    const { pageBytes, lastPage } = this.#commit;
    const count = first > lastPage ? 0 : await this.#file.read(pages, first * pageBytes);
    if (count < pages.length) throw this.#damaged(`it ends before page ${first} does`);
  }

  #damagedPage(number: number): CronosError {
    return this.#damaged(`page ${number} is damaged`);
  }

  #damaged(problem: string): CronosError {
    const { path } = this.#file;
    return new CronosError("CORRUPTION", `Cannot copy the base tree ${path}: ${problem}`, {
      details: { file: path },
    });
  }
}

function addValues(runs: ValueRun[], leaf: Buffer): void {
  for (const node of nodeOffsets(leaf)) {
    const reference = referenceOfNode(leaf, node);
    if (reference === undefined || reference.kind === "database") continue;
    const { first, count } = pagesOfValue(leaf, reference.at);
    const last = runs.at(-1);
    if (last !== undefined && last.first + last.count === first) {
      last.starts.push(last.count);
      last.count += count;
    } else runs.push({ first, count, starts: [0] });
  }
}

function pagesOfValue(leaf: Buffer, at: number): Pick<ValueRun, "first" | "count"> {
  return { first: Number(leaf.readBigUInt64LE(at)), count: Number(leaf.readBigUInt64LE(at + 16)) };
}
