/** Opens a backup file, or standard input, for reading. */
import { createReadStream } from "node:fs";
import { stat } from "node:fs/promises";
import { CronosError } from "../../base/errors.ts";
import type { NamedBackup } from "../../engine/backup/read-backup.ts";
import { RealClock } from "../../ports/real-clock.ts";
import { withProgress } from "./progress.ts";

const readBytes = 1024 * 1024;

export async function openBackup(path: string): Promise<NamedBackup> {
  const shown = { terminal: process.stderr, clock: new RealClock() };
  if (path === "-") {
    return { name: "<stdin>", chunks: withProgress(process.stdin, shown) };
  }
  const found = await stat(path).catch(() => undefined);
  if (found === undefined) throw new CronosError("NOT_FOUND", `There is no file ${path}`);
  if (found.isDirectory()) {
    const advice = "it is a directory: start a server on it, or on a copy of it";
    throw new CronosError("INVALID_ARGUMENT", `${path} is not a backup file: ${advice}`);
  }
  return { name: path, chunks: withProgress(readLazily(path), shown) };
}

/** Opens the file when it is first read, because a chain can have more files than may be open. */
async function* readLazily(path: string): AsyncGenerator<Uint8Array, void> {
  yield* createReadStream(path, { highWaterMark: readBytes });
}
