/**
 * Append-only files of Redis. Their commands are not replayed, so a source that has any is refused
 * before a key is written. Since Redis 7 they are a folder: a base file, files of later commands,
 * and a manifest that names them.
 */
import { readdir, stat } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { hasCommands } from "./rdb-bytes.ts";
import { readRdb } from "./read-rdb.ts";
import { sourceBytes } from "./source-bytes.ts";

/** The dump to read for this source. Throws INVALID_ARGUMENT if commands belong to it. */
export async function dumpOf(source: string): Promise<string> {
  const found = source === "-" ? undefined : await stat(source).catch(() => undefined);
  if (found?.isDirectory() === true) {
    const names = await readdir(source);
    const isAppendOnly = names.some((name) => /\.manifest$|^appendonly/.test(name));
    if (isAppendOnly) throw hasCommands();
  }
  // A pipe can be read only once. readRdb() fails when it reaches the commands.
  if (found?.isFile() !== true) return source;
  if (source.endsWith(".manifest")) throw hasCommands();
  const [, stem] = /^(.+)\.\d+\.base\.rdb$/.exec(basename(source)) ?? [];
  for (const name of stem === undefined ? [] : await readdir(dirname(source))) {
    if (!name.startsWith(`${stem}.`) || !name.endsWith(".incr.aof")) continue;
    if ((await stat(join(dirname(source), name))).size > 0) throw hasCommands();
  }
  if (await isPreamble(source)) {
    // No database is wanted, so the first step reads to the end.
    const keys = readRdb(sourceBytes(source), { wanted: -1, onOther: () => {} });
    await keys[Symbol.asyncIterator]().next();
  }
  return source;
}

async function isPreamble(file: string): Promise<boolean> {
  for await (const part of sourceBytes(file)) {
    return /aof-(?:preamble|base)\xc0[^\0]/.test(part.toString("latin1", 0, 512));
  }
  return false;
}
