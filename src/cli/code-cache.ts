/**
 * Loads a CommonJS script with V8's code cache. The cache is saved after the start, so it holds
 * every function that the start runs, and later starts compile none of them.
 *
 * A cache file:
 *
 *   0   4  CRC-32 of all that follows, little-endian; V8 does not check its data, and would crash
 *   4  32  SHA-256 of the script's size and times; V8 compares only the length of the source
 *   36  n  V8's data
 *
 * The cache is executable, so it is used only in a directory that no other user can write to. No
 * failure of the cache is an error: the script is then compiled as usual.
 */
import { createHash } from "node:crypto";
import {
  closeSync,
  fstatSync,
  lstatSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import type { Stats } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { dirname, isAbsolute, join } from "node:path";
import { Script } from "node:vm";
import { crc32 } from "node:zlib";
import { tryOrUndefined } from "../base/or-undefined.ts";

const CHECKSUM_BYTES = 4;
/**
 * The maximum number of cache files. Each installation and Node version has its own, of a few
 * megabytes each.
 */
const FILES_MAX = 16;
const WRITABLE_BY_OTHERS = 0o022;

export interface CacheOptions {
  /** The cache directory, or undefined to disable caching. */
  readonly directory: string | undefined;
  /** A name that separates the caches for different uses of the same script. */
  readonly variant: string;
}

export interface LoadedScript {
  readonly exports: unknown;
  readonly isFromCache: boolean;
  /** Stores the functions that have been compiled so far, unless there is a cache already. */
  saveCache(): void;
}

/** Returns the cache directory, or undefined if caching is disabled. */
export function cacheDirectory(environment: NodeJS.ProcessEnv): string | undefined {
  const { NODE_DISABLE_COMPILE_CACHE: isOff, XDG_CACHE_HOME: chosen = "", HOME = "" } = environment;
  if (isOff !== undefined) return undefined;
  if (isAbsolute(chosen)) return join(chosen, "cronosdb");
  // Use ~/.cache only if it exists. A service's home is often its data directory, which must stay
  // empty for a restore.
  const usual = join(HOME, ".cache");
  const isUsable = isAbsolute(usual) && tryOrUndefined(() => isPrivate(statSync(usual)));
  if (isUsable) return join(usual, "cronosdb");
  return join(tmpdir(), `cronosdb-cache-${process.geteuid?.() ?? "user"}`);
}

/** Runs the script at `path`, which must be ASCII, and returns its exports. */
export function loadScript(path: string, { directory, variant }: CacheOptions): LoadedScript {
  const require = createRequire(path);
  // Bypass the cache if source maps are on, because Node applies them only to modules that it
  // loads.
  if (directory === undefined || process.sourceMapsEnabled) {
    return { exports: require(path), isFromCache: false, saveCache: () => {} };
  }
  const file = new CacheFile(directory, path, variant);
  const cachedData = tryOrUndefined(() => file.read());
  const source = `(function (module, exports, require) {${readFileSync(path, "latin1")}\n})`;
  const script = new Script(source, { filename: path, ...(cachedData && { cachedData }) });
  const module = { exports: {} };
  const run = script.runInThisContext() as (...parameters: unknown[]) => void;
  run(module, module.exports, require);
  const isFromCache = script.cachedDataRejected === false;
  const save = (): void => {
    // Keep a cache that was written in the meantime. A server's shard processes are ready before
    // their supervisor, and have compiled more of the code.
    if (cachedData === undefined && tryOrUndefined(() => file.read()) !== undefined) return;
    file.write(() => script.createCachedData());
  };
  return {
    exports: module.exports,
    isFromCache,
    saveCache: () => (isFromCache ? undefined : tryOrUndefined(save)),
  };
}

class CacheFile {
  readonly #path: string;
  readonly #stamp: Buffer;

  constructor(directory: string, script: string, variant: string) {
    const { size, mtimeMs, ctimeMs } = statSync(script);
    this.#stamp = sha256([size, mtimeMs, ctimeMs]);
    // Hash Node's options into the file name, because a cache is valid for only one set of V8
    // flags.
    const options = [process.execArgv, process.env["NODE_OPTIONS"]];
    const name = sha256([script, process.version, process.arch, options]).toString("hex", 0, 12);
    this.#path = join(directory, `${variant}-${name}`);
  }

  /** Returns V8's cached data if it is intact and matches this version of the script. */
  read(): Buffer | undefined {
    const bytes = isPrivateDirectory(dirname(this.#path)) && readPrivateFile(this.#path);
    if (!bytes) return undefined;
    const body = bytes.subarray(CHECKSUM_BYTES);
    const isCurrent = body.subarray(0, this.#stamp.length).equals(this.#stamp);
    if (!isCurrent || crc32(body) !== bytes.readUInt32LE(0)) return undefined;
    return body.subarray(this.#stamp.length);
  }

  write(makeData: () => Buffer): void {
    const directory = dirname(this.#path);
    mkdirSync(directory, { recursive: true, mode: 0o700 });
    if (!isPrivateDirectory(directory)) return;
    const bytes = Buffer.concat([Buffer.alloc(CHECKSUM_BYTES), this.#stamp, makeData()]);
    bytes.writeUInt32LE(crc32(bytes.subarray(CHECKSUM_BYTES)), 0);
    const temporary = `${this.#path}.${process.pid}`;
    try {
      writeFileSync(temporary, bytes, { mode: 0o600, flag: "wx" });
      renameSync(temporary, this.#path);
    } finally {
      rmSync(temporary, { force: true });
    }
    removeOldest(directory);
  }
}

/**
 * Returns true if only the current user can write to the file. Windows has no user ids, but its
 * profile folders are private by default.
 */
function isPrivate({ uid, mode }: Stats): boolean {
  const user = process.geteuid?.();
  return user === undefined || (uid === user && (mode & WRITABLE_BY_OTHERS) === 0);
}

function isPrivateDirectory(path: string): boolean {
  const stats = lstatSync(path);
  return stats.isDirectory() && isPrivate(stats);
}

/**
 * Reads a file if it is private. The check uses the open descriptor, because a parent directory may
 * have been replaced since it was checked.
 */
function readPrivateFile(path: string): Buffer | undefined {
  const descriptor = openSync(path, "r");
  try {
    return isPrivate(fstatSync(descriptor)) ? readFileSync(descriptor) : undefined;
  } finally {
    closeSync(descriptor);
  }
}

function removeOldest(directory: string): void {
  const files = readdirSync(directory)
    .map((name) => join(directory, name))
    .map((path) => ({ path, writtenMs: statSync(path).mtimeMs }))
    .sort((a, b) => b.writtenMs - a.writtenMs);
  for (const { path } of files.slice(FILES_MAX)) rmSync(path);
}

function sha256(values: readonly unknown[]): Buffer {
  return createHash("sha256").update(JSON.stringify(values)).digest();
}
