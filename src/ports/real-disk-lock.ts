/**
 * Locks a directory exclusively with a LOCK file that names the holder (lock-holder.ts).
 *
 * Node has no flock(2), so the file outlives a killed process. The holder's socket shows whether it
 * is still alive (lock-socket.ts), and a dead holder's lock is taken over.
 *
 * The file is created atomically: it is written under a temporary name and then published with
 * link(2), which fails if LOCK exists. The holder is already listening by then. On a full disk,
 * LOCK is instead a symbolic link whose target is a short form of the text.
 *
 * Only one process may replace a stale lock, or a second process could overwrite the first one's
 * new lock. The winner is the process that creates LOCK.after-<hash of the stale text>. If LOCK
 * still has the stale text, the winner renames its file to LOCK. If the winner dies first, its file
 * is itself a stale lock, which the next process takes over in the same way.
 *
 * Known limitation: a holder on another machine, which shares the directory over a network, appears
 * dead.
 */
import { createHash, randomUUID } from "node:crypto";
import * as fs from "node:fs/promises";
import { join, resolve } from "node:path";
import { isError, systemErrorCode } from "../base/any-realm.ts";
import { CronosError } from "../base/errors.ts";
import {
  lockTextForThisProcess,
  parseLockHolder,
  readFileIfExists,
  throwIfHolderAlive,
  shortenLockTextForSymlink,
} from "./lock-holder.ts";
import { listenOnLockSocket } from "./lock-socket.ts";
import { isOutOfDescriptors } from "./open-files.ts";
import { privateFileMode } from "./real-disk-modes.ts";

export interface LockOptions {
  /** Called when the holder can be recognized only by its process id. */
  readonly warn?: ((message: string) => void) | undefined;
  readonly listen?: typeof listenOnLockSocket;
}

/** The properties that identify the holder of a lock. */
interface HolderIdentity {
  readonly text: string;
  /** The reason why the socket could not be created, if it is missing. */
  readonly missing?: string;
  readonly end: () => Promise<void>;
}

/**
 * The maximum number of attempts. A few can fail because the lock is just being released or
 * replaced; more failures mean that other processes are competing for it.
 */
const attemptsMax = 10;

/** Takes the lock of `directory`; see Disk.lockDirectory. */
export async function lockDirectory(
  directory: string,
  { warn, listen = listenOnLockSocket }: LockOptions = {},
): Promise<() => Promise<void>> {
  // Use an absolute path, because the working directory may change before the lock is released.
  const path = join(resolve(directory), "LOCK");
  // Check before writing anything, so that a live holder is reported even on a read-only or full
  // disk.
  let stale = await staleLock(directory, path);
  const sign = await createHolderIdentity(resolve(directory), listen);
  try {
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      const isOurs =
        stale === undefined
          ? await createAtomically(path, sign.text)
          : await takeOver(directory, { path, stale, text: sign.text });
      if (isOurs) {
        if (sign.missing !== undefined) warn?.(warningOf(directory, sign.missing));
        return () => release(path, sign);
      }
      stale = await staleLock(directory, path);
    }
    throw new CronosError(
      "LOCKED",
      `Directory ${directory} cannot be locked: other processes are trying to lock it. Open it ` +
        "in only one",
      { details: { directory } },
    );
  } catch (error) {
    await sign.end();
    throw error;
  }
}

async function createHolderIdentity(
  directory: string,
  listen: typeof listenOnLockSocket,
): Promise<HolderIdentity> {
  const none = async (): Promise<void> => {};
  const socket = `LOCK.${randomUUID().slice(0, 8)}`;
  const text = await lockTextForThisProcess(socket);
  try {
    return { text, end: await listen(directory, socket) };
  } catch (error) {
    // Running out of file descriptors is temporary, so do not fall back to a lock without a socket.
    if (isOutOfDescriptors(error)) throw error;
    const missing = isError(error) ? error.message : String(error);
    return { text: await lockTextForThisProcess(undefined), missing, end: none };
  }
}

function warningOf(directory: string, reason: string): string {
  return (
    `Directory ${directory} cannot hold the socket that detects other users (${reason}): ` +
    "a server in another container that opens it as well is not detected, and would destroy it"
  );
}

/**
 * Returns the text of a stale lock, or undefined if there is no lock. Throws if the holder is
 * alive.
 */
async function staleLock(directory: string, path: string): Promise<string | undefined> {
  const found = await readFileIfExists(path);
  if (found !== undefined) await throwIfHolderAlive(directory, found);
  return found;
}

/** Atomically creates the file with its contents. Returns false if the file already exists. */
async function createAtomically(path: string, text: string): Promise<boolean> {
  const draft = `${path}.${randomUUID()}`;
  try {
    await fs.writeFile(draft, text, { flag: "wx", mode: privateFileMode });
    await fs.link(draft, path);
    return true;
  } catch (error) {
    const code = systemErrorCode(error);
    if (code === "EEXIST") return false;
    if (code !== "ENOSPC" && code !== "EDQUOT") throw error;
    return await createLink(path, shortenLockTextForSymlink(text));
  } finally {
    await fs.rm(draft, { force: true });
  }
}

async function createLink(path: string, text: string): Promise<boolean> {
  try {
    await fs.symlink(text, path);
    return true;
  } catch (error) {
    if (systemErrorCode(error) === "EEXIST") return false;
    throw error;
  }
}

/** Replaces a stale lock with `text`. Returns false if another process won the race. */
async function takeOver(
  directory: string,
  { path, stale, text }: { readonly path: string; readonly stale: string; readonly text: string },
): Promise<boolean> {
  const dead = [stale];
  const claims: string[] = [];
  for (let last = stale; dead.length <= attemptsMax; dead.push(last)) {
    const claim = `${path}.after-${hashOf(last)}`;
    if (await createAtomically(claim, text)) {
      if ((await readFileIfExists(path)) !== stale) {
        await fs.unlink(claim);
        return false;
      }
      await fs.rename(claim, path);
      await removeLeftoverFiles(resolve(directory), { dead, claims });
      return true;
    }
    const successor = await readFileIfExists(claim);
    if (successor === undefined) return false;
    await throwIfHolderAlive(directory, successor);
    claims.push(claim);
    last = successor;
  }
  return false;
}

async function removeLeftoverFiles(
  directory: string,
  { dead, claims }: { readonly dead: readonly string[]; readonly claims: readonly string[] },
): Promise<void> {
  const sockets = dead.flatMap((text) => parseLockHolder(text)?.socket ?? []);
  const paths = [...claims, ...sockets.map((name) => join(directory, name))];
  for (const path of paths) await fs.rm(path, { force: true });
}

async function release(path: string, { text, end }: HolderIdentity): Promise<void> {
  try {
    const found = await readFileIfExists(path);
    if (found === text || found === shortenLockTextForSymlink(text)) await fs.unlink(path);
  } finally {
    // Closing the socket makes the lock stale even if the file could not be removed, as on EMFILE.
    await end();
  }
}

function hashOf(text: string): string {
  return createHash("sha256").update(text).digest("hex").slice(0, 16);
}
