/** Reports the errors of commands that operate on a data directory. */
import { isCronosError, toCronosError } from "../base/errors.ts";
import type { CronosError } from "../base/errors.ts";
import { fileOwnershipError } from "../ports/no-access.ts";
import { exitCodes } from "../server/exit-codes.ts";

/** Returns the error to print, which names the directory's owner if that is another account. */
export async function toDataDirectoryError(thrown: unknown, dataDir: string): Promise<CronosError> {
  return (await fileOwnershipError(thrown, dataDir)) ?? toCronosError(thrown);
}

const userErrorCodes = ["NOT_FOUND", "ALREADY_EXISTS", "INVALID_ARGUMENT"] as const;

/** Prints that the action has failed; returns the exit status. */
export async function reportDataError(thrown: unknown, dataDir: string, action: string) {
  const error = await toDataDirectoryError(thrown, dataDir);
  process.stderr.write(`cronosdb: Cannot ${action}: ${error.message}\n`);
  if (isCronosError(error, "LOCKED")) return exitCodes.inUse;
  const isMistake = userErrorCodes.some((code) => isCronosError(error, code));
  return isMistake ? exitCodes.settings : exitCodes.fault;
}
