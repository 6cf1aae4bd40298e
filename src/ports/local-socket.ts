/** Local sockets: files on Unix, and named pipes on Windows. Callers name both by a path. */
import { createHash } from "node:crypto";
import * as fs from "node:fs/promises";
import { join, resolve } from "node:path";
import { currentPlatform } from "./platform.ts";
import { createPrivateTempDirectory, removeDirectory } from "./real-directories.ts";

/**
 * Socket paths are limited to 103 bytes on macOS and 107 on Linux. Node silently truncates longer
 * ones.
 */
const pathBytesMax = 100;

/**
 * Returns the listen() and connect() address for a socket whose path is in a private temporary
 * directory.
 */
export function socketAddress(path: string): string {
  return currentPlatform().hasNamedPipes ? pipeName(path) : path;
}

/** Removes the socket of a process that has ended. */
export function removeSocket(path: string): Promise<void> {
  return fs.rm(path, { force: true });
}

/**
 * Calls `use` with an address for a socket in any directory, however long its path is and however
 * it is spelled. The address is valid only during the call.
 */
export async function withSocketAddress<T>(
  directory: string,
  name: string,
  use: (address: string) => Promise<T>,
): Promise<T> {
  const { hasNamedPipes, hasProc } = currentPlatform();
  if (hasNamedPipes) {
    const { dev, ino } = await fs.stat(directory, { bigint: true });
    return use(pipeName(`${dev}/${ino}/${name}`));
  }
  const path = join(directory, name);
  if (Buffer.byteLength(path) <= pathBytesMax) return use(path);
  const withAlias = hasProc ? withDescriptorAlias : withLinkAlias;
  return withAlias(directory, (alias) => use(`${alias}/${name}`));
}

/**
 * Shortens the path through /proc/self/fd. This writes nothing, so it also works on a full disk.
 */
async function withDescriptorAlias<T>(
  directory: string,
  use: (alias: string) => Promise<T>,
): Promise<T> {
  const opened = await fs.open(directory, "r");
  try {
    const alias = `/proc/self/fd/${opened.fd}`;
    // Check that the /proc path exists, or a missing /proc would look like a missing socket.
    await fs.access(alias);
    return await use(alias);
  } finally {
    await opened.close();
  }
}

async function withLinkAlias<T>(directory: string, use: (alias: string) => Promise<T>): Promise<T> {
  const parent = createPrivateTempDirectory();
  try {
    const alias = join(parent, "d");
    await fs.symlink(resolve(directory), alias);
    return await use(alias);
  } finally {
    removeDirectory(parent);
  }
}

function pipeName(identity: string): string {
  const hash = createHash("sha256").update(identity).digest("hex").slice(0, 32);
  return `\\\\.\\pipe\\cronosdb-${hash}`;
}
