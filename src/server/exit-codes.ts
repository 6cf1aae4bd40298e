/**
 * Exit statuses of `cronosdb`, for scripts and service managers; see docs/operations/running.md.
 */
import { isCronosError } from "../base/errors.ts";

export const exitCodes = {
  /** The server was stopped on request, or the command succeeded. */
  ok: 0,
  /** An unexpected error occurred, or `inspect` found damage. */
  fault: 1,
  /** A flag, variable or file has an invalid value: a restart without a change fails again. */
  settings: 2,
  /** The data directory or a port is in use: another process has to stop first. */
  inUse: 3,
} as const;

/** Returns the exit status for an error that prevented the server from starting. */
export function exitCodeForStartupError(error: unknown): number {
  if (isCronosError(error, "INVALID_ARGUMENT")) return exitCodes.settings;
  if (isCronosError(error, "LOCKED") || isCronosError(error, "UNAVAILABLE")) return exitCodes.inUse;
  return exitCodes.fault;
}
