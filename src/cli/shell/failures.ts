/** Defines the errors that end a shell command, and the exit status of each. */
import { CronosError, isCronosError } from "../../base/errors.ts";
import { ConnectionError } from "../connection-error.ts";

export const shellExitCodes = {
  ok: 0,
  failed: 1,
  wrongUse: 2,
  noConnection: 3,
  /** The conventional status of a process that was terminated by SIGINT. */
  interrupted: 130,
} as const;

/** An error that the server returned. */
export class ServerError extends Error {
  /** The HTTP status, or 0 for an error in a RESP reply or a query result. */
  readonly status: number;
  /** The delay from the server's Retry-After header, if there is one. */
  readonly waitMs: number | undefined;

  constructor(message: string, status = 0, waitMs?: number) {
    super(message);
    this.waitMs = waitMs;
    this.status = status;
  }
}

/** Thrown if the input is not a built-in, Redis or InfluxQL command. */
export class UnknownCommandError extends Error {}

/** Thrown if the user presses Ctrl-C or declines a confirmation. */
export class InterruptedError extends Error {}

/**
 * Thrown if the user quits the pager or the output pipe is closed. It does not count as a failure.
 */
export class OutputClosedError extends Error {}

export function usageError(message: string): CronosError {
  return new CronosError("INVALID_ARGUMENT", message);
}

export function exitCodeOf(error: unknown): number {
  if (error instanceof OutputClosedError) return shellExitCodes.ok;
  if (error instanceof InterruptedError) return shellExitCodes.interrupted;
  if (error instanceof ConnectionError) return shellExitCodes.noConnection;
  const isWrong = error instanceof UnknownCommandError || isCronosError(error, "INVALID_ARGUMENT");
  return isWrong ? shellExitCodes.wrongUse : shellExitCodes.failed;
}

/** Returns ": did you mean …?", or "" if there is no candidate. */
export function didYouMeanSuffix(meant: string | undefined): string {
  return meant === undefined ? "" : `: did you mean ${meant}?`;
}

/**
 * A catch handler for optional data. It returns undefined for HTTP 403 and 404, and rethrows other
 * errors.
 */
export function ignoreForbiddenOrNotFound(error: unknown): undefined {
  if (error instanceof ServerError && (error.status === 403 || error.status === 404))
    return undefined;
  throw error;
}
