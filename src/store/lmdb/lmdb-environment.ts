/**
 * Opens the LMDB environment of a base tree. It consists of the file `base.mdb` and LMDB's lock
 * file, and has two databases. docs/design/formats/base-tree.md describes the bytes.
 *
 *   rows   the rows
 *   meta   "format" (the format version) and "applied" (the applied index), as decimal text
 *
 * The reasons for the settings:
 *
 *   - overlappingSync is off. LMDB's standard order (pages, sync, meta page, sync) ensures that the
 *     newest meta page never refers to pages that a power failure has lost. These syncs run in the
 *     background, since writers wait only for the log.
 *   - eventTurnBatching is off, so that only an explicit batch is a transaction and its promise
 *     reports every failure.
 *   - txnStartThreshold delays the writer thread until a batch is complete. Feeding it row by row
 *     would cost a wake-up and a cache miss per row.
 *   - noMemInit is off because it writes uninitialized memory to disk, and the cache is off because
 *     it keeps rows on the heap.
 */
import { join } from "node:path";
import { open } from "lmdb";
import type { Database, RootDatabase, RootDatabaseOptions } from "lmdb";
import { CronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import { checkFreeDescriptors } from "../../ports/open-files.ts";
import type { DamagedRowDescriber } from "../storage-damage.ts";
import { isDiskAlmostFull, lmdbError } from "./lmdb-errors.ts";
import { checkLmdbFile, syncDirectory } from "./lmdb-file.ts";
import { initialMemoryMapBytes } from "./map-size.ts";
import { latin1KeyEncoder, RowCodec } from "./row-codec.ts";

/**
 * An LMDB database whose reads return only a value's stored size. The caller then gets the value
 * itself from RowCodec.take().
 */
export type RowDatabase = Database<Buffer | number, Key>;

/**
 * The size of LMDB's reader table, at 64 bytes per slot. If it is full, nothing can be read or
 * written.
 */
const readersMax = 4096;
/**
 * The maximum number of LMDB commits that snapshots may keep readable. Each takes a slot in LMDB's
 * reader table, and the remaining slots are for other reads and for writes.
 */
export const pinnedCommitsMax = readersMax - 64;

/**
 * The number of free file descriptors required for opening. LMDB opens three files, and lmdb-js
 * crashes with a segmentation fault if that fails. The rest is a margin for other threads, which
 * may open files after the check.
 */
const descriptorsMin = 32;

/**
 * Format 2 has the same layout as format 1. The new number locks out older CronosDB releases, which
 * look for the log under its former name and would open the database without the log's records.
 */
const formatVersion = 2;
const formatBefore = 1;

export interface LmdbEnvironment {
  readonly file: string;
  readonly root: RootDatabase;
  readonly codec: RowCodec;
  readonly rows: RowDatabase;
  readonly meta: RowDatabase;
}

export interface LmdbEnvironmentOptions {
  readonly readOnly?: boolean;
  readonly nameDamage?: DamagedRowDescriber | undefined;
  /** The initial size of the memory map. The default is proportional to the file's size. */
  readonly mapBytes?: number;
}

/** Opens the environment in a directory that exists; creates the file unless `readOnly`. */
export function openLmdbEnvironment(
  directory: string,
  options: LmdbEnvironmentOptions = {},
): LmdbEnvironment {
  const file = join(directory, "base.mdb");
  const { readOnly = false } = options;
  try {
    const state = checkLmdbFile(file, readOnly);
    if (readOnly && state === "missing") {
      throw new CronosError("NOT_FOUND", `Cannot open the base tree ${file}: there is none`);
    }
    const codec = new RowCodec(file, options.nameDamage);
    const rootSettings = {
      path: file,
      noSubdir: true,
      readOnly,
      overlappingSync: false,
      eventTurnBatching: false,
      txnStartThreshold: Number.MAX_SAFE_INTEGER,
      // These two options are missing from the types of lmdb-js. They enable the count of written
      // pages and set the mode of new files.
      trackMetrics: true,
      permissionsMode: 0o600,
      maxDbs: 2,
      maxReaders: readersMax,
      mapSize: options.mapBytes ?? initialMemoryMapBytes(file),
    };
    checkFreeDescriptors(descriptorsMin, `Cannot open the base tree ${file}`);
    const root = open(rootSettings);
    const settings: RootDatabaseOptions = { keyEncoder: latin1KeyEncoder, encoder: codec };
    const rows = root.openDB<Buffer | number, Key>({ ...settings, name: "rows" });
    const meta = root.openDB<Buffer | number, Key>({ ...settings, name: "meta" });
    const environment = { file, root, codec, rows, meta };
    checkFormat(environment, readOnly);
    if (state === "missing") syncDirectory(directory);
    return environment;
  } catch (error) {
    throw lmdbError(error, "open the base tree", file);
  }
}

/** Returns the number that is stored under `name` in the meta database. */
export function readMetadataNumber(
  { meta, codec }: LmdbEnvironment,
  name: string,
): number | undefined {
  const size = meta.get(name);
  if (typeof size !== "number") return undefined;
  return Number(codec.take(name, size).toString("latin1"));
}

/** Writes a number to the meta database as part of the current batch. */
export function putMetadataNumber(
  { meta, codec }: LmdbEnvironment,
  name: string,
  value: number,
): void {
  void meta.put(name, codec.store(name, Buffer.from(String(value), "latin1")));
}

function checkFormat(environment: LmdbEnvironment, readOnly: boolean): void {
  const { file, root } = environment;
  const found = readMetadataNumber(environment, "format");
  if (found === formatVersion) return;
  if (found !== undefined && found !== formatBefore) {
    void root.close();
    throw new CronosError(
      "CORRUPTION",
      `Cannot open the base tree ${file}: it has format ${found}, not ${formatVersion}`,
      { details: { file, format: found } },
    );
  }
  // On a full disk, the format upgrade is postponed until the next start.
  if (readOnly || (found === formatBefore && isDiskAlmostFull(file))) return;
  root.transactionSync(() => putMetadataNumber(environment, "format", formatVersion));
}
