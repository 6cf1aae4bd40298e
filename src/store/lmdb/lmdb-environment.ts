/**
 * The LMDB environment of a base tree: one file, `base.mdb` (and LMDB's lock file beside it), with
 * two databases. docs/design/formats/base-tree.md has the bytes.
 *
 *   rows   the rows
 *   meta   "format": the version of this format; "applied": the applied index; both as decimal text
 *
 * Settings and why:
 * - overlappingSync off: LMDB's own order (pages, sync, meta page, sync), so that the newest meta
 *   page never names pages that a power cut lost. The log has its own sync; this one is in the
 *   background.
 * - eventTurnBatching off: only an explicit batch is a transaction, so its promise tells all
 *   failures.
 * - txnStartThreshold: the writing thread starts when a batch is complete. Following it row by row
 *   costs a wake-up and a cache miss for each.
 * - no noMemInit (it would write uninitialized memory to disk), no cache (rows would stay in the
 *   heap).
 */
import { join } from "node:path";
import { open } from "lmdb";
import type { Database, RootDatabase, RootDatabaseOptions } from "lmdb";
import { CronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import { checkFreeDescriptors } from "../../ports/open-files.ts";
import type { NameDamage } from "../name-damage.ts";
import { isAlmostFull, lmdbError } from "./lmdb-errors.ts";
import { checkFile, syncDirectory } from "./lmdb-file.ts";
import { mapBytesFor } from "./map-size.ts";
import { latin1Keys, RowCodec } from "./row-codec.ts";

/** A database whose values are read through the codec: what it returns is their stored size. */
export type RowDatabase = Database<Buffer | number, Key>;

/** Places for readers, 64 bytes each. Without a free one nothing can be read or written. */
const readersMax = 4096;
/** Commits that snapshots may hold, each with a reader; the rest is for other reads, and writes. */
export const pinsMax = readersMax - 64;

/**
 * LMDB opens three files, and lmdb-js ends the process with a segmentation fault if that fails. The
 * rest is for other threads, which may open files between the check and LMDB's calls.
 */
const descriptorsMin = 32;

/**
 * 2 has the same bytes as 1. It keeps versions away that would look for the log under its old name,
 * find none, and open the database without what is in it.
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

export interface EnvironmentOptions {
  readonly readOnly?: boolean;
  readonly nameDamage?: NameDamage | undefined;
  /** Size of the first memory map; by default in proportion to the file. */
  readonly mapBytes?: number;
}

/** Opens the environment in a directory that exists; creates the file unless `readOnly`. */
export function openEnvironment(
  directory: string,
  options: EnvironmentOptions = {},
): LmdbEnvironment {
  const file = join(directory, "base.mdb");
  const { readOnly = false } = options;
  try {
    const state = checkFile(file, readOnly);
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
      // Not in the types of lmdb-js: it counts the pages that are written; and mode of new files.
      trackMetrics: true,
      permissionsMode: 0o600,
      maxDbs: 2,
      maxReaders: readersMax,
      mapSize: options.mapBytes ?? mapBytesFor(file),
    };
    checkFreeDescriptors(descriptorsMin, `Cannot open the base tree ${file}`);
    const root = open(rootSettings);
    const settings: RootDatabaseOptions = { keyEncoder: latin1Keys, encoder: codec };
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

/** The number under `name` in the meta database. */
export function readMeta({ meta, codec }: LmdbEnvironment, name: string): number | undefined {
  const size = meta.get(name);
  if (typeof size !== "number") return undefined;
  return Number(codec.take(name, size).toString("latin1"));
}

/** Puts the number under `name` into the batch that is being made. */
export function putMeta({ meta, codec }: LmdbEnvironment, name: string, value: number): void {
  void meta.put(name, codec.store(name, Buffer.from(String(value), "latin1")));
}

function checkFormat(environment: LmdbEnvironment, readOnly: boolean): void {
  const { file, root } = environment;
  const found = readMeta(environment, "format");
  if (found === formatVersion) return;
  if (found !== undefined && found !== formatBefore) {
    void root.close();
    throw new CronosError(
      "CORRUPTION",
      `Cannot open the base tree ${file}: it has format ${found}, not ${formatVersion}`,
      { details: { file, format: found } },
    );
  }
  // On a full disk it has time until the next start.
  if (readOnly || (found === formatBefore && isAlmostFull(file))) return;
  root.transactionSync(() => putMeta(environment, "format", formatVersion));
}
