/**
 * The exclusive lock of a directory: a file LOCK that names its holder (lock-holder.ts).
 *
 * Node has no flock(2), so the file outlives a process that is killed. The lock of a dead holder is
 * taken over; its socket shows whether it is dead (lock-socket.ts).
 *
 * The file appears whole or not at all (written beside, then link(2), which refuses to replace).
 * By the time it does, its holder listens. A full disk has no block for it: there it is a symbolic
 * link to a short form of the text.
 *
 * A stale lock is replaced by one process only. Otherwise the second of two that found it could
 * replace the lock of the first. The process that creates the file LOCK.after-<hash of the stale
 * text> may, if LOCK still has that text then, and does so by renaming that file to LOCK. If it
 * died before, the file is a stale lock itself, and the next one succeeds to it in the same way.
 *
 * Known limit: other machines that share the directory over a network look dead.
 */
import { createHash, randomUUID } from "node:crypto";
import * as fs from "node:fs/promises";
import { join, resolve } from "node:path";
import { isError, systemCode } from "../base/any-realm.ts";
import { CronosError } from "../base/errors.ts";
import {
  ownLockText,
  parseLockHolder,
  readIfThere,
  refuseIfAlive,
  shortLockText,
} from "./lock-holder.ts";
import { listenIn } from "./lock-socket.ts";
import { isOutOfDescriptors } from "./open-files.ts";
import { privateFile } from "./real-disk-modes.ts";

export interface LockOptions {
  /** Called when the holder can be recognized only by its process id. */
  readonly warn?: ((message: string) => void) | undefined;
  readonly listen?: typeof listenIn;
}

/** The properties that identify the holder of a lock. */
interface Sign {
  readonly text: string;
  /** Why there is no socket. */
  readonly missing?: string;
  readonly end: () => Promise<void>;
}

/**
 * A lock may just be released or replaced at the first attempts; after more of them other processes
 * compete for it.
 */
const attemptsMax = 10;

/** Takes the lock of `directory`; see Disk.lockDirectory. */
export async function lockDirectory(
  directory: string,
  { warn, listen = listenIn }: LockOptions = {},
): Promise<() => Promise<void>> {
  // The program may change its working directory before it releases the lock.
  const path = join(resolve(directory), "LOCK");
  // Before anything is written, so that a live holder is reported even on a read-only or full disk.
  let stale = await staleLock(directory, path);
  const sign = await signIn(resolve(directory), listen);
  try {
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      const isOurs =
        stale === undefined
          ? await createWhole(path, sign.text)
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

async function signIn(directory: string, listen: typeof listenIn): Promise<Sign> {
  const none = async (): Promise<void> => {};
  const socket = `LOCK.${randomUUID().slice(0, 8)}`;
  const text = await ownLockText(socket);
  try {
    return { text, end: await listen(directory, socket) };
  } catch (error) {
    // A temporary shortage is no reason for a weaker lock.
    if (isOutOfDescriptors(error)) throw error;
    const missing = isError(error) ? error.message : String(error);
    return { text: await ownLockText(undefined), missing, end: none };
  }
}

function warningOf(directory: string, reason: string): string {
  return (
    `Directory ${directory} cannot hold the socket that detects other users (${reason}): ` +
    "a server in another container that opens it as well is not detected, and would destroy it"
  );
}

/** The text of a lock whose holder is dead; undefined when there is none. */
async function staleLock(directory: string, path: string): Promise<string | undefined> {
  const found = await readIfThere(path);
  if (found !== undefined) await refuseIfAlive(directory, found);
  return found;
}

/** Creates the file with all its text; false if it exists. */
async function createWhole(path: string, text: string): Promise<boolean> {
  const draft = `${path}.${randomUUID()}`;
  try {
    await fs.writeFile(draft, text, { flag: "wx", mode: privateFile });
    await fs.link(draft, path);
    return true;
  } catch (error) {
    const code = systemCode(error);
    if (code === "EEXIST") return false;
    if (code !== "ENOSPC" && code !== "EDQUOT") throw error;
    return await createLink(path, shortLockText(text));
  } finally {
    await fs.rm(draft, { force: true });
  }
}

async function createLink(path: string, text: string): Promise<boolean> {
  try {
    await fs.symlink(text, path);
    return true;
  } catch (error) {
    if (systemCode(error) === "EEXIST") return false;
    throw error;
  }
}

/** Replaces a stale lock with `text`; false if another process was faster. */
async function takeOver(
  directory: string,
  { path, stale, text }: { readonly path: string; readonly stale: string; readonly text: string },
): Promise<boolean> {
  const dead = [stale];
  const claims: string[] = [];
  for (let last = stale; dead.length <= attemptsMax; dead.push(last)) {
    const claim = `${path}.after-${hashOf(last)}`;
    if (await createWhole(claim, text)) {
      if ((await readIfThere(path)) !== stale) {
        await fs.unlink(claim);
        return false;
      }
      await fs.rename(claim, path);
      await removeRemains(resolve(directory), { dead, claims });
      return true;
    }
    const successor = await readIfThere(claim);
    if (successor === undefined) return false;
    await refuseIfAlive(directory, successor);
    claims.push(claim);
    last = successor;
  }
  return false;
}

async function removeRemains(
  directory: string,
  { dead, claims }: { readonly dead: readonly string[]; readonly claims: readonly string[] },
): Promise<void> {
  const sockets = dead.flatMap((text) => parseLockHolder(text)?.socket ?? []);
  const paths = [...claims, ...sockets.map((name) => join(directory, name))];
  for (const path of paths) await fs.rm(path, { force: true });
}

async function release(path: string, { text, end }: Sign): Promise<void> {
  try {
    const found = await readIfThere(path);
    if (found === text || found === shortLockText(text)) await fs.unlink(path);
  } finally {
    // If the file stays, as at the limit of open files, it is stale without its socket.
    await end();
  }
}

function hashOf(text: string): string {
  return createHash("sha256").update(text).digest("hex").slice(0, 16);
}
