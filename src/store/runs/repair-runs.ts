/**
 * Repairs the run files of a closed tree in place, for `cronosdb repair`:
 *
 *   one wrong byte in any page   is corrected, using the checksum to locate it
 *   a damaged filter page        is replaced by a page that matches every key
 *   a damaged page of rows       is emptied, if the loss is accepted
 *   a missing file, or a file    is removed from the manifest, if the loss is accepted
 *   without a valid footer
 *
 * Other damage, for example to an inner page, is not repaired.
 */
import { crc32 } from "node:zlib";
import { isError } from "../../base/any-realm.ts";
import { isCronosError } from "../../base/errors.ts";
import { findCorruptByte } from "../../base/corrupt-byte.ts";
import type { Disk } from "../../ports/disk.ts";
import { modifyFileAndSync } from "../../ports/whole-file.ts";
import { loadManifest, temporaryManifestPath, saveManifest } from "./manifest.ts";
import type { Manifest } from "./manifest.ts";
import { decodePagePointer } from "./page-pointer.ts";
import type { RunTreePartition, PartitionRun } from "./partitions.ts";
import { locateFilterPage, firstBlocksOfFilterPages } from "./run-filter.ts";
import { RunFileStore } from "./run.ts";
import type { SortedRunFile } from "./run.ts";
import type { RootPageLocation } from "./run-footer.ts";
import { RunPage } from "./run-page.ts";
import { nextStorageSlice } from "./slices.ts";

const checksumBytes = 4;

export interface RunRepairReport {
  readonly repaired: readonly string[];
  readonly lost: readonly string[];
}

/** Repairs all runs. Without `acceptLoss`, repairs that would lose rows are only reported. */
export async function repairRuns(
  disk: Disk,
  directory: string,
  acceptLoss: boolean,
): Promise<RunRepairReport> {
  const mender = new RunRepairer(disk, acceptLoss);
  if (!(await disk.exists(directory))) return mender;
  const files = new RunFileStore(disk, directory);
  try {
    const manifest = await loadManifest(files);
    const changed: RunTreePartition[] = [];
    for (const { prefix, entries } of manifest?.partitions.all() ?? []) {
      const left: PartitionRun[] = [];
      for (const entry of entries) if (await mender.repair(entry.run)) left.push(entry);
      if (left.length < entries.length) changed.push({ prefix, entries: left });
    }
    if (manifest !== undefined && changed.length > 0 && acceptLoss) {
      await replaceManifest(files, { ...manifest, partitions: manifest.partitions.with(changed) });
    }
  } finally {
    files.readers.closeAll();
  }
  return mender;
}

/** Saves a new manifest. Files that it no longer lists are removed when the tree is next opened. */
async function replaceManifest(files: RunFileStore, manifest: Manifest): Promise<void> {
  const attempt = manifest.nextId;
  const path = temporaryManifestPath(files, attempt);
  // Remove a leftover temporary file, which may be longer than the new manifest.
  if (await files.disk.exists(path)) await files.disk.remove(path);
  await saveManifest(files, manifest, attempt);
}

/** Returns the reason why the file cannot be read at all, or undefined if its footer is intact. */
function unusable(run: SortedRunFile): string | undefined {
  try {
    void run.footer;
    return undefined;
  } catch (error) {
    if (isCronosError(error, "CORRUPTION")) return "its end is damaged, or missing";
    if (isError(error) && "code" in error && error.code === "ENOENT") return "the file is missing";
    throw error;
  }
}

interface PageLocation {
  readonly offset: number;
  readonly length: number;
}

class RunRepairer implements RunRepairReport {
  readonly repaired: string[] = [];
  readonly lost: string[] = [];
  readonly #disk: Disk;
  readonly #acceptLoss: boolean;

  constructor(disk: Disk, acceptLoss: boolean) {
    this.#disk = disk;
    this.#acceptLoss = acceptLoss;
  }

  /** Repairs one run, and returns whether it is usable. */
  async repair(run: SortedRunFile): Promise<boolean> {
    const reason = unusable(run);
    if (reason !== undefined) {
      run.close();
      this.lost.push(`Points in ${run.path}, up to ${run.info.puts} rows: ${reason}`);
      return false;
    }
    const { rows, ranges, filterOffset, filterBlocks: blocks } = run.footer;
    await this.#repairPages(run, rows);
    await this.#repairPages(run, ranges);
    for (const block of firstBlocksOfFilterPages(blocks)) {
      const location = locateFilterPage(block, { offset: filterOffset, blocks });
      const bytes = await this.#read(run, location);
      if (isIntact(bytes, location) || (await this.#repairByte(run, location, bytes))) continue;
      await this.#write(run, location, bytes.fill(0xff));
      this.repaired.push(`${run.path}: its filter at ${location.offset} lets every key pass`);
    }
    run.close();
    return true;
  }

  async #repairPages(
    run: SortedRunFile,
    { offset, pageBytes: length, depth }: RootPageLocation,
  ): Promise<void> {
    if (length === 0) return;
    await nextStorageSlice();
    const location = { offset, length };
    const bytes = await this.#read(run, location);
    if (!isIntact(bytes, location) && !(await this.#repairByte(run, location, bytes))) {
      const isLeaf = depth === 0;
      const rest = isLeaf ? "" : " and later, which cannot be read: restore them from a copy";
      this.lost.push(`Points at ${offset} of ${run.path}${rest}`);
      if (isLeaf && this.#acceptLoss) await this.#write(run, location, bytes.fill(0));
      return;
    }
    const page = depth === 0 ? undefined : RunPage.parse(bytes, offset);
    if (page === undefined) return;
    for (let entry = 0; entry < page.count; entry++) {
      const child = decodePagePointer(page.bytes, page.valueStart(entry));
      await this.#repairPages(run, { ...child, depth: depth - 1 });
    }
  }

  /**
   * Corrects the page on disk and in `bytes` if exactly one byte is wrong. Returns whether it did.
   */
  async #repairByte(run: SortedRunFile, location: PageLocation, bytes: Buffer): Promise<boolean> {
    const end = bytes.length - checksumBytes;
    const stored = bytes.readUInt32LE(end);
    const wrong = findCorruptByte(bytes.subarray(0, end), stored, location.offset >>> 0);
    if (wrong === undefined) return false;
    if (wrong !== "checksum") bytes[wrong.at] = wrong.right;
    await this.#write(run, location, bytes);
    this.repaired.push(`${run.path}: one wrong byte at ${location.offset} was corrected`);
    return true;
  }

  async #read(run: SortedRunFile, { offset, length }: PageLocation): Promise<Buffer> {
    const bytes = Buffer.alloc(length);
    const file = await this.#disk.open(run.path, { mode: "read" });
    await file.read(bytes, offset).finally(() => file.close());
    return bytes;
  }

  /** Writes the page with its checksum. */
  async #write(run: SortedRunFile, location: PageLocation, bytes: Buffer): Promise<void> {
    const end = bytes.length - checksumBytes;
    bytes.writeUInt32LE(crc32(bytes.subarray(0, end), location.offset >>> 0), end);
    await modifyFileAndSync(this.#disk, run.path, (file) => file.write([bytes], location.offset));
  }
}

function isIntact(bytes: Buffer, { offset }: PageLocation): boolean {
  const end = bytes.length - checksumBytes;
  return end >= 0 && crc32(bytes.subarray(0, end), offset >>> 0) === bytes.readUInt32LE(end);
}
