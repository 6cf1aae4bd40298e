/** The ways in which a command ends early, and the exit status of each. */
import { CronosError, isCronosError } from "../../base/errors.ts";
import { NoConnection } from "../no-connection.ts";

export const statuses = {
  ok: 0,
  failed: 1,
  wrongUse: 2,
  noConnection: 3,
  /** What a shell reports for a process that SIGINT ended. */
  interrupted: 130,
} as const;

/** The server has answered, with an error. */
export class Refusal extends Error {
  /** Of HTTP; 0 for an error in a reply or a result. */
  readonly status: number;
  /** When to come back, if the server says so. */
  readonly waitMs: number | undefined;

  constructor(message: string, status = 0, waitMs?: number) {
    super(message);
    this.waitMs = waitMs;
    this.status = status;
  }
}

/** No language of the shell has such a command. */
export class UnknownCommand extends Error {}

/** The user has ended the command: Ctrl-C, or no to a question. */
export class Interrupted extends Error {}

/** The reader wants no more: q in the pager, or a pipe that is closed. Not a failure. */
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

/** ": did you mean …?", if there is a candidate. */
export function suggestion(meant: string | undefined): string {
  return meant === undefined ? "" : `: did you mean ${meant}?`;
}

/** For optional details: ignores that they do not exist, or that the user may not read them. */
export function noneIfUnavailable(error: unknown): undefined {
  if (error instanceof Refusal && (error.status === 403 || error.status === 404)) return undefined;
  throw error;
}
