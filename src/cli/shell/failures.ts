/** Defines the errors that end a shell command, and the exit status of each. */
import { CronosError, isCronosError } from "../../base/errors.ts";
import { NoConnection } from "../no-connection.ts";

export const statuses = {
  ok: 0,
  failed: 1,
  wrongUse: 2,
  noConnection: 3,
  /** The conventional status of a process that was terminated by SIGINT. */
  interrupted: 130,
} as const;

/** An error that the server returned. */
export class Refusal extends Error {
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
export class UnknownCommand extends Error {}

/** Thrown if the user presses Ctrl-C or declines a confirmation. */
export class Interrupted extends Error {}

/**
 * Thrown if the user quits the pager or the output pipe is closed. It does not count as a failure.
 */
export class ReadEnough extends Error {}

export function wrongUse(message: string): CronosError {
  return new CronosError("INVALID_ARGUMENT", message);
}

export function statusOf(error: unknown): number {
  if (error instanceof ReadEnough) return statuses.ok;
  if (error instanceof Interrupted) return statuses.interrupted;
  if (error instanceof NoConnection) return statuses.noConnection;
  const isWrong = error instanceof UnknownCommand || isCronosError(error, "INVALID_ARGUMENT");
  return isWrong ? statuses.wrongUse : statuses.failed;
}

/** Returns ": did you mean …?", or "" if there is no candidate. */
export function suggestion(meant: string | undefined): string {
  return meant === undefined ? "" : `: did you mean ${meant}?`;
}

/**
 * A catch handler for optional data. It returns undefined for HTTP 403 and 404, and rethrows other
 * errors.
 */
export function noneIfUnavailable(error: unknown): undefined {
  if (error instanceof Refusal && (error.status === 403 || error.status === 404)) return undefined;
  throw error;
}
