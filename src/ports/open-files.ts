/** Detects and explains failures that are caused by the limit on open file descriptors. */
import { closeSync, openSync, readFileSync } from "node:fs";
import { isError, systemErrorCode } from "../base/any-realm.ts";
import { CronosError } from "../base/errors.ts";
import { tryOrUndefined } from "../base/or-undefined.ts";

const advice: Readonly<Record<string, string>> = {
  EMFILE:
    "this process is at its limit of open files; raise the limit (ulimit -n, or LimitNOFILE in " +
    "systemd), or open fewer databases at once: each needs at least 7 files",
  ENFILE: "the system is at its limit of open files; raise the limit (sysctl fs.file-max)",
};

/** The limit that is assumed on systems that do not report it. */
const USUAL_FILE_LIMIT = 1024;

/** Returns the number of files that this process may have open. */
export function readOpenFileLimit(): number {
  const limits = tryOrUndefined(() => readFileSync("/proc/self/limits", "latin1")) ?? "";
  return Number(/^Max open files +(\d+)/m.exec(limits)?.[1] ?? USUAL_FILE_LIMIT);
}

export function isOutOfDescriptors(thrown: unknown): boolean {
  return Object.hasOwn(advice, systemErrorCode(thrown) ?? "");
}

/**
 * Returns an OVERLOADED error with advice, or undefined if the open-file limit did not cause
 * `thrown`.
 */
export function openFileLimitError(thrown: unknown, attempt: string): CronosError | undefined {
  if (!isError(thrown)) return undefined;
  const state = advice[systemErrorCode(thrown) ?? ""];
  if (state === undefined) return openFileLimitError(thrown.cause, attempt);
  return new CronosError("OVERLOADED", `${attempt}: ${state}`, { cause: thrown });
}

/** Throws OVERLOADED if the limit does not allow `count` more files. */
export function checkFreeDescriptors(count: number, attempt: string): void {
  const descriptors: number[] = [];
  try {
    while (descriptors.length < count) descriptors.push(openSync(process.execPath, "r"));
  } catch (thrown) {
    // The probe opens the executable because a chroot may lack /dev/null. Unrelated errors are
    // ignored.
    const error = openFileLimitError(thrown, attempt);
    if (error !== undefined) throw error;
  } finally {
    for (const descriptor of descriptors) closeSync(descriptor);
  }
}
