/**
 * Reads and writes the contents of the LOCK file, which identifies the holder of a directory's
 * lock:
 *
 *   pid      process id, as the holder itself sees it
 *   started  boot id and start time of that process in clock ticks; empty where unknown
 *   host     name of its machine or container
 *   socket   name of the socket in the directory on which it listens (lock-socket.ts)
 *   owner    id of the supervisor that would restart the holder; users must stop this process
 *
 * The socket shows whether the holder is alive. If there is no socket, as in the files of old
 * versions, both the process id and the start time are checked, because process ids are reused.
 */
import * as fs from "node:fs/promises";
import { hostname } from "node:os";
import { systemErrorCode } from "../base/any-realm.ts";
import { CronosError } from "../base/errors.ts";
import { tryOrUndefined } from "../base/or-undefined.ts";
import { isListening } from "./lock-socket.ts";

export interface LockHolder {
  readonly pid: number;
  readonly started: string;
  readonly host?: string;
  readonly socket?: string;
  readonly owner?: number;
}

let ownOwner: Pick<LockHolder, "owner"> = {};

/** Records the supervising process `owner` in all locks that this process takes from now on. */
export function setLockOwnerPid(owner: number): void {
  ownOwner = { owner };
}

/** The valid socket names. Any other name in a LOCK file is never connected to or removed. */
const socketNames = /^LOCK\.[0-9a-f]{8}$/;

/** Returns the contents of the LOCK file for this process. */
export async function lockTextForThisProcess(socket: string | undefined): Promise<string> {
  const { pid } = process;
  const started = (await startOf(pid)) ?? "";
  const own: LockHolder = { pid, started, host: hostname(), ...ownOwner };
  return JSON.stringify(socket === undefined ? own : { ...own, socket });
}

/**
 * Shortens the lock text so that it fits into a symbolic link that needs no disk block (59 bytes on
 * ext4). The socket name is enough to check whether the holder is alive.
 */
export function shortenLockTextForSymlink(text: string): string {
  const { pid, socket } = parseLockHolder(text) ?? {};
  return socket === undefined ? text : JSON.stringify({ pid, started: "", socket });
}

/** Parses a LOCK file. Returns undefined if the text is invalid or incomplete. */
export function parseLockHolder(text: string): LockHolder | undefined {
  const parsed = tryOrUndefined(() => JSON.parse(text) as Readonly<Record<string, unknown>> | null);
  const { pid, started, host, socket, owner } = parsed ?? {};
  if (typeof pid !== "number" || !Number.isSafeInteger(pid) || pid <= 0) return undefined;
  if (typeof started !== "string") return undefined;
  return {
    pid,
    started,
    ...(typeof host === "string" ? { host } : {}),
    ...(typeof socket === "string" && socketNames.test(socket) ? { socket } : {}),
    ...(typeof owner === "number" ? { owner } : {}),
  };
}

/** Throws LOCKED if the holder that `text` names is alive. */
export async function throwIfHolderAlive(directory: string, text: string): Promise<void> {
  const holder = parseLockHolder(text);
  if (holder === undefined) return;
  const { host, socket } = holder;
  const pid = holder.owner ?? holder.pid;
  const isRunningHere = await isRunning(holder);
  const isAlive = socket === undefined ? isRunningHere : await isListening(directory, socket);
  if (!isAlive) return;
  let who = pid === process.pid ? "this process" : `process ${pid}`;
  if (!isRunningHere) who = `process ${pid} of another container (host name ${host})`;
  const copied = socket === undefined ? "; a copy opens once the file LOCK in it is removed" : "";
  throw new CronosError(
    "LOCKED",
    `Directory ${directory} cannot be locked: held by ${who}. ` +
      `Close it there, or use another directory${copied}. ` +
      "Programs can share a directory if all of them open it with { shared: true }",
    { details: { directory, pid, host } },
  );
}

/**
 * Returns whether the holder's process is running. Processes in other containers are not visible.
 */
async function isRunning(holder: LockHolder): Promise<boolean> {
  try {
    process.kill(holder.pid, 0);
  } catch (error) {
    // EPERM means that the process exists but belongs to another user.
    if (systemErrorCode(error) !== "EPERM") return false;
  }
  const started = await startOf(holder.pid);
  return started === undefined || holder.started === "" || started === holder.started;
}

/** Boot id and start time of a process; undefined where the system does not provide them. */
async function startOf(pid: number): Promise<string | undefined> {
  const bootId = await readFileIfExists("/proc/sys/kernel/random/boot_id");
  const stat = await readFileIfExists(`/proc/${pid}/stat`);
  if (bootId === undefined || stat === undefined) return undefined;
  // The start time is field 22. Count from the end of field 2, which may contain spaces and
  // parentheses.
  const startTicks = stat.slice(stat.lastIndexOf(")") + 2).split(" ")[19];
  return startTicks === undefined ? undefined : `${bootId.trim()} ${startTicks}`;
}

/**
 * Returns a file's contents or a dangling symbolic link's target, or undefined if the path is
 * missing.
 */
export async function readFileIfExists(path: string): Promise<string | undefined> {
  try {
    return await fs.readFile(path, "utf8");
  } catch (error) {
    const code = systemErrorCode(error);
    if (code === "ENOENT") return fs.readlink(path).catch(() => undefined);
    if (code === "ESRCH") return undefined;
    throw error;
  }
}
