/**
 * Reads the entries of a run in order, for a merge. Leaves are read ahead asynchronously in large
 * chunks, and bypass the page cache.
 */
import { must } from "../../base/assert.ts";
import type { Key } from "../../base/key.ts";
import type { Disk, DiskFile } from "../../ports/disk.ts";
import { decodePagePointer } from "./page-pointer.ts";
import type { SortedRunFile } from "./run.ts";
import type { RootPageLocation } from "./run-footer.ts";
import type { RunPage } from "./run-page.ts";

/** The size of the read-ahead buffer. */
const aheadBytes = 512 * 1024;

type PageLocation = Pick<RootPageLocation, "offset" | "pageBytes">;

export class RunMergeCursor {
  readonly run: SortedRunFile;
  /** The current entry's key; undefined at the end. */
  key: Key | undefined = undefined;
  readonly #file: DiskFile;
  readonly #leaves: Iterator<PageLocation>;
  #page: RunPage | undefined = undefined;
  #entry = 0;
  #ahead = Buffer.alloc(0);
  #aheadAt = 0;

  /** Opens the run and moves to its first entry. */
  static async open(disk: Disk, run: SortedRunFile): Promise<RunMergeCursor> {
    const source = new RunMergeCursor(run, await disk.open(run.path, { mode: "read" }));
    try {
      await source.nextPage();
    } catch (error) {
      await source.close();
      throw error;
    }
    return source;
  }

  private constructor(run: SortedRunFile, file: DiskFile) {
    this.run = run;
    this.#file = file;
    this.#leaves = leavesOf(run);
  }

  /** The value's bytes, valid until the cursor moves; null for a tombstone. */
  get value(): Buffer | null {
    return must(this.#page).view(this.#entry);
  }

  /** Moves to the next entry of the page. If it returns false, the caller must await nextPage(). */
  advance(): boolean {
    const page = must(this.#page);
    this.#entry++;
    if (this.#entry === page.count) return false;
    this.key = page.key(this.#entry);
    return true;
  }

  async nextPage(): Promise<void> {
    const step = this.#leaves.next();
    if (step.done === true) {
      this.#page = undefined;
      this.key = undefined;
      return;
    }
    this.#page = await this.#readLeaf(step.value);
    this.#entry = 0;
    this.key = this.#page.key(0);
  }

  close(): Promise<void> {
    return this.#file.close();
  }

  async #readLeaf({ offset, pageBytes }: PageLocation): Promise<RunPage> {
    let at = offset - this.#aheadAt;
    if (at < 0 || at + pageBytes > this.#ahead.length) {
      const bytes = Buffer.allocUnsafeSlow(Math.max(aheadBytes, pageBytes));
      const count = await this.#file.read(bytes, offset);
      this.#ahead = bytes.fill(0, count);
      this.#aheadAt = offset;
      at = 0;
    }
    return this.run.checkedPage(this.#ahead.subarray(at, at + pageBytes), offset);
  }
}

function leavesOf(run: SortedRunFile): Iterator<PageLocation> {
  return run.entryCount === 0 ? [].values() : leavesBelow(run, run.root);
}

function* leavesBelow(
  run: SortedRunFile,
  { offset, pageBytes, depth }: RootPageLocation,
): IterableIterator<PageLocation> {
  if (depth === 0) {
    yield { offset, pageBytes };
    return;
  }
  const page = run.uncachedPage(offset, pageBytes);
  for (let entry = 0; entry < page.count; entry++) {
    const child = decodePagePointer(page.bytes, page.valueStart(entry));
    yield* leavesBelow(run, { ...child, depth: depth - 1 });
  }
}
