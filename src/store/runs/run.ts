/**
 * A run is an immutable file of sorted rows, tombstones and deleted ranges. Reads are synchronous.
 * Opening a run reads nothing from its file: pages are loaded on demand and kept in the page cache.
 *
 * Every page is verified when it is read from the file. A mismatch throws CORRUPTION with the file,
 * the offset and, for a lookup, the key.
 */
import { CronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import type { Disk } from "../../ports/disk.ts";
import type { SchedulerClock } from "../../ports/scheduler.ts";
import type { DamagedRowDescriber } from "../storage-damage.ts";
import { OrderedTree } from "../ordered-tree.ts";
import type { DeletedRanges } from "../range-tombstones.ts";
import { PageCache } from "./page-cache.ts";
import type { CachedPage, CachedPagesByOffset } from "./page-cache.ts";
import { decodePagePointer } from "./page-pointer.ts";
import type { PagePointer } from "./page-pointer.ts";
import {
  filterBlockMayContain,
  filterBlockIndex,
  locateFilterPage,
  isFilterPageIntact,
} from "./run-filter.ts";
import { decodeFooter, footerBytes } from "./run-footer.ts";
import type { RunFooter, RootPageLocation } from "./run-footer.ts";
import { RunPage } from "./run-page.ts";
import { RunFileReaderCache } from "./run-readers.ts";
import type { RunInfo } from "./run-writer.ts";

/** The default size of the page cache that all runs of a tree share. */
export const RUN_CACHE_BYTES = 32 * 1024 * 1024;

/** The directory, the open files and the page cache that the runs of a tree share. */
export class RunFileStore {
  readonly directory: string;
  readonly disk: Disk;
  readonly readers: RunFileReaderCache;
  readonly cache: PageCache;
  nameDamage: DamagedRowDescriber | undefined;
  /** See RunTreeOptions.clock. */
  clock: SchedulerClock | undefined;

  constructor(disk: Disk, directory: string, cacheBytes = RUN_CACHE_BYTES) {
    this.disk = disk;
    this.directory = directory;
    this.readers = new RunFileReaderCache(disk);
    this.cache = new PageCache(cacheBytes);
  }

  path(id: number): string {
    return `${this.directory}/${id}.run`;
  }
}

/** The position of a key in a run: the number of puts, tombstones and bytes that precede it. */
export interface KeyPositionInRun {
  readonly puts: number;
  readonly tombstones: number;
  readonly fileOffset: number;
}

export class SortedRunFile {
  readonly info: RunInfo;
  readonly path: string;
  readonly #files: RunFileStore;
  readonly #pages: CachedPagesByOffset<RunPage> = new Map();
  readonly #filterPages: CachedPagesByOffset<{ readonly bytes: Buffer }> = new Map();
  #footer: RunFooter | undefined = undefined;
  #hidden: DeletedRanges | undefined = undefined;

  constructor(files: RunFileStore, info: RunInfo) {
    this.#files = files;
    this.info = info;
    this.path = files.path(info.id);
  }

  get id(): number {
    return this.info.id;
  }

  get entryCount(): number {
    return this.info.puts + this.info.tombstones;
  }

  get root(): RootPageLocation {
    return this.footer.rows;
  }

  get footer(): RunFooter {
    return (this.#footer ??= this.#readFooter());
  }

  /** Returns the value, null for a tombstone, or undefined if the run has no entry for the key. */
  get(key: Key, hash: number): Uint8Array | null | undefined {
    const { firstKey, lastKey } = this.info;
    if (this.entryCount === 0 || key < firstKey || key > lastKey) return undefined;
    if (!this.#mayHold(key, hash)) return undefined;
    const { offset, pageBytes, depth } = this.footer.rows;
    let page = this.page(offset, pageBytes, key);
    for (let level = depth; level > 0; level--) {
      const entry = page.floor(key);
      if (entry < 0) return undefined;
      const at = page.valueStart(entry);
      const { bytes } = page;
      page = this.page(bytes.readUIntLE(at, 6), bytes.readUInt32LE(at + 6), key);
    }
    const entry = page.find(key);
    if (entry === page.count || !page.isAt(entry, key)) return undefined;
    return page.value(entry);
  }

  /**
   * Returns the numbers of puts, tombstones and bytes before `key`, or the run's totals if `key` is
   * undefined.
   */
  rank(key: Key | undefined): KeyPositionInRun {
    const { puts, tombstones, firstKey, lastKey } = this.info;
    if (this.entryCount === 0 || (key !== undefined && key <= firstKey)) {
      return { puts: 0, tombstones: 0, fileOffset: 0 };
    }
    const { rows, ranges, filterOffset, rangeCount } = this.footer;
    if (key === undefined || key > lastKey) {
      return { puts, tombstones, fileOffset: rangeCount > 0 ? ranges.offset : filterOffset };
    }
    let pointer: PagePointer = { ...rows, putsBefore: 0, tombstonesBefore: 0 };
    let page = this.page(pointer.offset, pointer.pageBytes, key);
    for (let level = rows.depth; level > 0; level--) {
      pointer = decodePagePointer(page.bytes, page.valueStart(Math.max(0, page.floor(key))));
      page = this.page(pointer.offset, pointer.pageBytes, key);
    }
    let deleted = 0;
    const entry = page.find(key);
    for (let before = 0; before < entry; before++) if (page.isTombstone(before)) deleted++;
    return {
      puts: pointer.putsBefore + entry - deleted,
      tombstones: pointer.tombstonesBefore + deleted,
      fileOffset: pointer.offset + Math.floor((pointer.pageBytes * entry) / page.count),
    };
  }

  /** The deleted ranges; undefined if there are none. */
  deletedRanges(): DeletedRanges | undefined {
    if (this.info.rangeCount === 0) return undefined;
    return (this.#hidden ??= this.#readHidden());
  }

  /** Returns a page from the cache or the file. `key` is only used in error messages. */
  page(offset: number, pageBytes: number, key?: Key): RunPage {
    const cached = this.#pages.get(offset);
    if (cached !== undefined) return used(cached);
    const page = this.readPage(offset, pageBytes, key);
    this.#files.cache.add(this.#pages, offset, page);
    return page;
  }

  /** Works like page(), but does not change the cache. Scans and merges use it. */
  uncachedPage(offset: number, pageBytes: number): RunPage {
    const cached = this.#pages.get(offset);
    return cached === undefined ? this.readPage(offset, pageBytes) : cached.page;
  }

  /** Reads a page from the file. */
  readPage(offset: number, pageBytes: number, key?: Key): RunPage {
    return this.checkedPage(this.#read(offset, pageBytes), offset, key);
  }

  /** Parses a page, and throws CORRUPTION if its checksum does not match. */
  checkedPage(bytes: Buffer, offset: number, key?: Key): RunPage {
    const page = RunPage.parse(bytes, offset);
    if (page !== undefined) return page;
    throw this.#corruption(`the checksum of the page at ${offset} does not match`, { offset, key });
  }

  /** Reads and verifies the filter page that contains `block`. */
  filterPage(block: number, key?: Key): Buffer {
    const { filterOffset, filterBlocks: blocks } = this.footer;
    const { offset, length } = locateFilterPage(block, { offset: filterOffset, blocks });
    const bytes = this.#read(offset, length);
    if (isFilterPageIntact(bytes, offset)) return bytes;
    throw this.#corruption(`the checksum of the filter at ${offset} does not match`, {
      offset,
      key,
    });
  }

  /** Drops the cached pages and closes the file, which can then be removed. */
  close(): void {
    this.#files.cache.remove(this.#pages);
    this.#files.cache.remove(this.#filterPages);
    this.#files.readers.close(this.path);
  }

  #mayHold(key: Key, hash: number): boolean {
    const { filterOffset: offset, filterBlocks: blocks } = this.footer;
    const block = filterBlockIndex(hash, blocks);
    const location = locateFilterPage(block, { offset, blocks });
    let cached = this.#filterPages.get(location.offset);
    if (cached === undefined) {
      const bytes = this.filterPage(block, key);
      cached = this.#files.cache.add(this.#filterPages, location.offset, { bytes });
    }
    return filterBlockMayContain(used(cached).bytes, location.blockAt, hash);
  }

  #readFooter(): RunFooter {
    const offset = this.info.fileBytes - footerBytes;
    const footer = decodeFooter(this.#read(offset, footerBytes));
    if (typeof footer === "string") throw this.#corruption(footer, { offset });
    if (footer.id !== this.id) throw this.#corruption(`it is run ${footer.id}`, { offset });
    return footer;
  }

  #readHidden(): DeletedRanges {
    const ranges = new OrderedTree<Key | null>();
    const visit = (root: RootPageLocation): void => {
      const page = this.readPage(root.offset, root.pageBytes);
      for (let entry = 0; entry < page.count; entry++) {
        if (root.depth > 0) {
          const child = decodePagePointer(page.bytes, page.valueStart(entry));
          visit({ ...child, depth: root.depth - 1 });
        } else {
          ranges.set(page.key(entry), page.view(entry)?.toString("latin1") ?? null);
        }
      }
    };
    visit(this.footer.ranges);
    return ranges.capture();
  }

  /**
   * Reads bytes from the file. A short read is padded with zeros, so that it fails the checksum.
   */
  #read(offset: number, length: number): Buffer {
    if (offset < 0 || offset + length > this.info.fileBytes) {
      throw this.#corruption(`a page offset, ${offset}, is outside of the file`, { offset });
    }
    const bytes = Buffer.allocUnsafeSlow(length);
    const count = this.#files.readers.read(this.path, bytes, offset);
    return count === length ? bytes : bytes.fill(0, count);
  }

  #corruption(what: string, location: { readonly offset: number; readonly key?: Key | undefined }) {
    const { path: file } = this;
    const keyHex = location.key === undefined ? undefined : keyHexOf(location.key);
    const name = this.#files.nameDamage?.({ file, key: location.key, problem: what });
    const aim = keyHex === undefined ? "" : ` for ${name ?? `the row ${keyHex}`}`;
    return new CronosError("CORRUPTION", `Cannot read ${file}${aim}: ${what}`, {
      details: { file, offset: location.offset, ...(keyHex === undefined ? {} : { keyHex }) },
    });
  }
}

function keyHexOf(key: Key): string {
  return Buffer.from(key, "latin1").toString("hex");
}

function used<P extends { readonly bytes: Buffer }>(cached: CachedPage<P>): P {
  cached.wasUsed = true;
  return cached.page;
}
