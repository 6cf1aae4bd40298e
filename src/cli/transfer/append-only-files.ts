/**
 * Detects Redis append-only files. The import does not replay their commands, so it rejects a
 * source that contains any before writing a key. Since Redis 7, such a source is a directory with a
 * base file, incremental command files and a manifest.
 */
import { readdir, stat } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { appendOnlyFileError } from "./rdb-bytes.ts";
import { readRdb } from "./read-rdb.ts";
import { readSourceBytes } from "./source-bytes.ts";

/**
 * Returns the path of the dump to read. Throws INVALID_ARGUMENT if the source includes logged
 * commands.
 */
export async function resolveRdbPath(source: string): Promise<string> {
  const found = source === "-" ? undefined : await stat(source).catch(() => undefined);
  if (found?.isDirectory() === true) {
    const names = await readdir(source);
    const isAppendOnly = names.some((name) => /\.manifest$|^appendonly/.test(name));
    if (isAppendOnly) throw appendOnlyFileError();
  }
  // A pipe cannot be checked in advance, so readRdb() fails later when it reaches the commands.
  if (found?.isFile() !== true) return source;
  if (source.endsWith(".manifest")) throw appendOnlyFileError();
  const [, stem] = /^(.+)\.\d+\.base\.rdb$/.exec(basename(source)) ?? [];
  for (const name of stem === undefined ? [] : await readdir(dirname(source))) {
    if (!name.startsWith(`${stem}.`) || !name.endsWith(".incr.aof")) continue;
    if ((await stat(join(dirname(source), name))).size > 0) throw appendOnlyFileError();
  }
  if (await isPreamble(source)) {
    // Scan the whole file, which throws if commands follow the dump. One next() call does this,
    // because no key is in database -1.
    const keys = readRdb(readSourceBytes(source), { wanted: -1, onOther: () => {} });
    await keys[Symbol.asyncIterator]().next();
  }
  return source;
}

async function isPreamble(file: string): Promise<boolean> {
  for await (const part of readSourceBytes(file)) {
    return /aof-(?:preamble|base)\xc0[^\0]/.test(part.toString("latin1", 0, 512));
  }
  return false;
}
