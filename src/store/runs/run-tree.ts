/**
 * A base tree stored in runs, which are immutable sorted files. Each partition of the key space has
 * a few runs. Deleting data frees disk space: the files of a fully deleted partition are removed at
 * once, and other deleted rows are dropped by the next merge.
 *
 * write() creates one run for each affected partition, syncs the runs, and commits by replacing the
 * manifest. A crash leaves the state from either before or after the write. Files that the manifest
 * does not list are removed when the tree is opened.
 *
 *   new file ── a manifest lists it ──> in the tree ── a later one does not ──> retired
 *      └── crash: removed at open                        └── no readers are left ──> removed
 *
 * Changes are serialized by #exclusive(). After a failed commit, a crash could leave either
 * manifest, so the files of both are kept until a later commit is durable.
 */
import { assert } from "../../base/assert.ts";
import { logIndex } from "../../base/ids.ts";
import type { LogIndex } from "../../base/ids.ts";
import { keyBytesMax } from "../base-tree.ts";
import type {
  BaseTree,
  BaseTreeStats,
  Mutation,
  RangeScanOptions,
  Row,
  TreeSnapshot,
} from "../base-tree.ts";
import type { Key } from "../../base/key.ts";
import type { Disk } from "../../ports/disk.ts";
import type { SchedulerClock } from "../../ports/scheduler.ts";
import { ChainedRowIterator } from "../chained-rows.ts";
import type { ScanOpener } from "../chained-rows.ts";
import type { DamagedRowDescriber } from "../storage-damage.ts";
import type { RowKeyRange } from "../range-tombstones.ts";
import {
  isManifestName,
  loadManifest,
  temporaryManifestPath,
  readManifest,
  saveManifest,
} from "./manifest.ts";
import type { Manifest } from "./manifest.ts";
import { missingRunError, rejectRunsWithoutManifest } from "./missing-files.ts";
import {
  getFromPartition,
  partitionPrefixOf,
  scanPartitionRows,
  RunTreePartitionSet,
} from "./partitions.ts";
import type { PartitionRule } from "./partitions.ts";
import { RunBatchWriter } from "./run-batch.ts";
import type { RunTreeChange } from "./run-batch.ts";
import { RunFileStore } from "./run.ts";
import { RunMerger } from "./run-merger.ts";
import { RunTreeVersionTracker } from "./versions.ts";
import type { RunTreeVersion } from "./versions.ts";

/** If a partition has more runs than this, write() waits for merges to catch up. */
const runsMax = 40;

export interface RunTreeOptions {
  /** The allowed key prefixes, and how their keys are partitioned. */
  readonly rules: readonly PartitionRule[];
  /** The size of the page cache. */
  readonly cacheBytes?: number;
  /** Called when a merge fails. No data is lost, and the merge is retried later. */
  readonly onMergeError?: (error: unknown) => void;
  readonly nameDamage?: DamagedRowDescriber | undefined;
  /**
   * The clock whose scheduler paces writes and merges; by default the machine's. A simulation must
   * pass its own, or the number of ticks that a flush takes depends on the machine's load.
   */
  readonly clock?: SchedulerClock | undefined;
}

/**
 * Opens the tree in `directory`, which is created if necessary and must be locked by the caller.
 */
export async function openRunTree(
  disk: Disk,
  directory: string,
  options: RunTreeOptions,
): Promise<RunTree> {
  await disk.makeDirectory(directory);
  const files = new RunFileStore(disk, directory, options.cacheBytes);
  files.nameDamage = options.nameDamage;
  files.clock = options.clock;
  // Sync the directory before files of the previous manifest are removed. A process that was killed
  // during a commit may have renamed the manifest without making the rename durable.
  await disk.syncDirectory(directory);
  const names = await disk.list(directory);
  let manifest = await loadManifest(files);
  if (manifest === undefined) {
    rejectRunsWithoutManifest(directory, names);
    manifest = { appliedIndex: logIndex(0), nextId: 1, partitions: new RunTreePartitionSet([]) };
    await saveManifest(files, manifest, 0);
  }
  await reconcileFiles(files, names, manifest);
  return new RunTree(files, manifest, options);
}

export class RunTree implements BaseTree {
  readonly #files: RunFileStore;
  readonly #rules: readonly PartitionRule[];
  readonly #versions: RunTreeVersionTracker;
  #appliedIndex: LogIndex;
  #nextId: number;
  readonly #merger: RunMerger;
  /** The files of failed commits, which are removed after the next successful commit. */
  #leftFiles: string[] = [];
  #changing: Promise<void> = Promise.resolve();
  #isWriting = false;
  #isClosed = false;

  constructor(files: RunFileStore, manifest: Manifest, options: RunTreeOptions) {
    this.#files = files;
    this.#rules = options.rules;
    this.#versions = new RunTreeVersionTracker(files, manifest.partitions);
    this.#appliedIndex = manifest.appliedIndex;
    this.#nextId = manifest.nextId;
    this.#merger = new RunMerger({
      files,
      versions: this.#versions,
      nextId: () => this.#nextId++,
      commit: (plan) => this.#commitMerge(plan),
      onError: options.onMergeError ?? (() => {}),
    });
    this.#merger.consider(manifest.partitions.all());
  }

  get cacheBytes(): number {
    return this.#files.cache.bytes;
  }

  get appliedIndex(): LogIndex {
    return this.#appliedIndex;
  }

  get(key: Key): Uint8Array | undefined {
    return this.#get(this.#versions.newest, key);
  }

  range(start: Key, end: Key | undefined, options: RangeScanOptions = {}): Iterable<Row> {
    assert(!this.#isClosed, "Tree must not be read after close()");
    const span = { start, end };
    return new ChainedRowIterator(this.#heldParts(span, options), options);
  }

  async write(mutations: Iterable<Mutation>, appliedIndex: LogIndex): Promise<void> {
    assert(!this.#isClosed, "Tree must not be written after close()");
    assert(!this.#isWriting, "Only one write may run at a time");
    this.#isWriting = true;
    try {
      const change = await this.#exclusive(() => this.#write(mutations, appliedIndex));
      this.#merger.consider(change.partitions);
      if (change.partitions.some(({ entries }) => entries.length > runsMax)) await this.idle();
    } finally {
      this.#isWriting = false;
    }
  }

  /** Resolves when nothing is being merged. */
  idle(): Promise<void> {
    return this.#merger.idle();
  }

  snapshot(): TreeSnapshot {
    assert(!this.#isClosed, "Tree must not be read after close()");
    return new RunTreeSnapshot(this.#versions.hold(), {
      get: (version, key) => this.#get(version, key),
      range: (version, span, options) => {
        return new ChainedRowIterator(partsOf(version, span, options), options);
      },
      release: (version) => this.#versions.release(version),
      pinnedBytes: (version) => this.#versions.pinnedBytes(version),
    });
  }

  /**
   * Returns the tree's size and row count. Overwritten rows count more than once until they are
   * merged.
   */
  stats(): BaseTreeStats {
    let bytesOnDisk = this.#versions.retiredBytes;
    let bytesUsed = 0;
    let rows = 0;
    for (const { entries } of this.#versions.newest.partitions.all()) {
      for (const { run, hiddenRows, hiddenBytes } of entries) {
        const { fileBytes, puts, tombstones } = run.info;
        bytesOnDisk += fileBytes;
        bytesUsed += fileBytes - hiddenBytes;
        rows += puts - tombstones - hiddenRows;
      }
    }
    return { bytesOnDisk, bytesUsed, bytesReusable: 0, rows: Math.max(0, rows) };
  }

  /** Closes the tree. Snapshots that are still open must not be read afterwards. */
  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    await this.#merger.close();
    await this.#changing;
    await this.#versions.settled();
    this.#files.readers.closeAll();
  }

  #get(version: RunTreeVersion, key: Key): Uint8Array | undefined {
    assert(!this.#isClosed, "Tree must not be read after close()");
    if (key.length === 0 || key.length > keyBytesMax) return undefined;
    const partition = version.partitions.get(partitionPrefixOf(this.#rules, key));
    return partition === undefined ? undefined : getFromPartition(partition, key);
  }

  *#heldParts(span: RowKeyRange, options: RangeScanOptions): IterableIterator<ScanOpener> {
    const version = this.#versions.hold();
    try {
      yield* partsOf(version, span, options);
    } finally {
      this.#versions.release(version);
    }
  }

  async #write(mutations: Iterable<Mutation>, appliedIndex: LogIndex): Promise<RunTreeChange> {
    const batch = new RunBatchWriter({
      files: this.#files,
      rules: this.#rules,
      partitions: this.#versions.newest.partitions,
      nextId: () => this.#nextId++,
    });
    await batch.write(mutations);
    const change = batch.change();
    await this.#commit(change, appliedIndex);
    return change;
  }

  /** Commits the change that `plan` returns, if any, and returns whether there was one. */
  async #commitMerge(plan: () => RunTreeChange | undefined): Promise<boolean> {
    const change = await this.#exclusive(async () => {
      const planned = plan();
      if (planned !== undefined) await this.#commit(planned, this.#appliedIndex);
      return planned;
    });
    this.#merger.consider(change?.partitions ?? []);
    return change !== undefined;
  }

  /** Makes the change durable and visible to readers. Call this only inside #exclusive(). */
  async #commit(change: RunTreeChange, appliedIndex: LogIndex): Promise<void> {
    const { disk, directory } = this.#files;
    const partitions = this.#versions.newest.partitions.with(change.partitions);
    const attempt = this.#nextId++;
    const manifest = { appliedIndex, nextId: this.#nextId, partitions };
    try {
      if (change.added.length > 0) await disk.syncDirectory(directory);
      await saveManifest(this.#files, manifest, attempt);
    } catch (error) {
      this.#leftFiles.push(temporaryManifestPath(this.#files, attempt));
      for (const run of change.added) this.#leftFiles.push(run.path);
      throw error;
    }
    this.#appliedIndex = appliedIndex;
    this.#versions.install(partitions, change.added, change.removed);
    const left = this.#leftFiles;
    this.#leftFiles = [];
    for (const path of left) await disk.remove(path).catch(() => undefined);
  }

  /** Runs `change` when the changes before it are done. */
  #exclusive<T>(change: () => Promise<T>): Promise<T> {
    const done = this.#changing.then(change);
    this.#changing = done.then(
      () => undefined,
      () => undefined,
    );
    return done;
  }
}

interface SnapshotReader {
  get(version: RunTreeVersion, key: Key): Uint8Array | undefined;
  range(version: RunTreeVersion, span: RowKeyRange, options: RangeScanOptions): Iterable<Row>;
  release(version: RunTreeVersion): void;
  pinnedBytes(version: RunTreeVersion): number;
}

class RunTreeSnapshot implements TreeSnapshot {
  #version: RunTreeVersion | undefined;
  readonly #reader: SnapshotReader;

  constructor(version: RunTreeVersion, reader: SnapshotReader) {
    this.#version = version;
    this.#reader = reader;
  }

  get pinnedBytes(): number {
    return this.#reader.pinnedBytes(this.#held());
  }

  get(key: Key): Uint8Array | undefined {
    return this.#reader.get(this.#held(), key);
  }

  range(start: Key, end: Key | undefined, options: RangeScanOptions = {}): Iterable<Row> {
    return this.#reader.range(this.#held(), { start, end }, options);
  }

  release(): void {
    const version = this.#version;
    this.#version = undefined;
    if (version !== undefined) this.#reader.release(version);
  }

  #held(): RunTreeVersion {
    assert(this.#version !== undefined, "Snapshot must not be read after its release");
    return this.#version;
  }
}

function* partsOf(
  version: RunTreeVersion,
  span: RowKeyRange,
  options: RangeScanOptions,
): IterableIterator<ScanOpener> {
  const { reverse = false } = options;
  if (span.end !== undefined && span.end <= span.start) return;
  for (const partition of version.partitions.within(span, reverse)) {
    yield (limit) => scanPartitionRows(partition, span, { reverse, limit });
  }
}

/** Returns the names of the run files that the manifest in `directory` lists. */
export async function listRunFiles(disk: Disk, directory: string): Promise<string[]> {
  return [...((await readRunManifestListing(disk, directory))?.names ?? [])];
}

export interface RunManifestListing {
  /** The names of the run files. */
  readonly names: ReadonlySet<string>;
  readonly appliedIndex: LogIndex;
  /** The raw contents of the manifest file. */
  readonly bytes: Buffer;
}

/** Reads the manifest in `directory`. Returns undefined if there is none. */
export async function readRunManifestListing(
  disk: Disk,
  directory: string,
): Promise<RunManifestListing | undefined> {
  const read = await readManifest(new RunFileStore(disk, directory));
  if (read === undefined) return undefined;
  const { manifest, bytes } = read;
  return { names: namesOf(manifest), appliedIndex: manifest.appliedIndex, bytes };
}

function namesOf({ partitions }: Manifest): Set<string> {
  const names = new Set<string>();
  for (const { entries } of partitions.all()) {
    for (const { run } of entries) names.add(`${run.id}.run`);
  }
  return names;
}

/** Removes files that the manifest does not list. Throws CORRUPTION if a listed file is missing. */
async function reconcileFiles(
  files: RunFileStore,
  names: readonly string[],
  manifest: Manifest,
): Promise<void> {
  const { disk, directory } = files;
  const known = namesOf(manifest);
  const there = new Set(names);
  const missing = [...known].find((name) => !there.has(name));
  if (missing !== undefined) throw missingRunError(directory, missing);
  const left = names.filter((name) => !known.has(name) && !isManifestName(name));
  const leftRuns = left.filter((name) => name.endsWith(".run"));
  // Remove temporary manifests that were never renamed.
  for (const name of left) if (!leftRuns.includes(name)) await disk.remove(`${directory}/${name}`);
  if (leftRuns.length === 0) return;
  // Write the manifest again before removing the run files that it does not list. The previous
  // process may have exited because the directory sync after renaming this manifest failed. The
  // rename then stays visible, but no later sync makes it durable, so a power loss would bring back
  // the older manifest, which needs these files.
  await saveManifest(files, manifest, 0);
  for (const name of leftRuns) await disk.remove(`${directory}/${name}`);
}
