/** Runs the statements of a write command in sequence, and collects their errors for the reply. */
import { partlyAppliedError } from "../../../base/outcome.ts";
import type { BsonDocument } from "../../../bson/types.ts";
import type { MaybePromise } from "../../../engine/documents/documents-api.ts";
import { andThen } from "../../../engine/documents/maybe-promise.ts";
import { appliedCountsOf } from "../../../engine/documents/write-progress.ts";
import type { AppliedCounts } from "../../../engine/documents/write-progress.ts";
import { mongoErrorCodes, mqlError } from "../../../mql/mql-error.ts";
import type { CommandCall } from "../command.ts";
import { toMongoErrorCode, toWriteErrorEntry } from "./failure.ts";

/** The maximum number of statements in one command. */
export const COMMAND_STATEMENTS_MAX = 100_000;
/** The error codes that fail the whole command rather than a single statement. */
const fatal: ReadonlySet<number> = new Set([
  mongoErrorCodes.WriteConflict,
  mongoErrorCodes.MaxTimeMSExpired,
  mongoErrorCodes.NotWritablePrimary,
  mongoErrorCodes.HostUnreachable,
  mongoErrorCodes.InterruptedAtShutdown,
  mongoErrorCodes.NoSuchTransaction,
  mongoErrorCodes.IngressRequestRateLimitExceeded,
]);

/**
 * Returns the `writeErrors` entry for a statement's error, or throws if the error fails the whole
 * command.
 */
export function toWriteErrorOrRethrow(index: number, error: unknown): BsonDocument {
  const code = toMongoErrorCode(error);
  // Drivers resend the whole command after a rate limit error. If earlier statements have run, mark
  // the error as partly applied so that they are not repeated.
  const invitesRetry = code === mongoErrorCodes.IngressRequestRateLimitExceeded;
  if (fatal.has(code)) throw invitesRetry && index > 0 ? partlyAppliedError(error) : error;
  return toWriteErrorEntry(index, error);
}

export function checkStatementCount(count: number): void {
  if (count > 0 && count <= COMMAND_STATEMENTS_MAX) return;
  const text = `Write batch sizes must be between 1 and ${COMMAND_STATEMENTS_MAX}`;
  throw mqlError("InvalidLength", `${text}. Got ${count} operations.`);
}

export interface StatementBatch {
  readonly count: number;
  /** Whether to stop at the first statement that fails. */
  readonly isOrdered: boolean;
  /** Runs the statement at `index`. */
  readonly run: (index: number) => MaybePromise<void>;
  /** Receives what a failed statement had applied before it failed. */
  readonly onFailed: (applied: AppliedCounts, index: number) => void;
}

/** Parses all statements in time slices. A malformed one fails the command before any write. */
export function parseStatements<T>(
  { client, context }: CommandCall,
  encoded: readonly Buffer[],
  parse: (bytes: Buffer) => T,
): MaybePromise<readonly T[]> {
  const parsed: T[] = [];
  const run = (index: number): boolean => {
    parsed.push(parse(encoded[index] as Buffer));
    return true;
  };
  const done = client.server.documents.inSlices(context, { count: encoded.length, run });
  return andThen(done, () => parsed);
}

/** Runs the statements in time slices, and returns their errors. */
export function runStatements(
  { client, context }: CommandCall,
  { count, isOrdered, run, onFailed }: StatementBatch,
): MaybePromise<BsonDocument[]> {
  const errors: BsonDocument[] = [];
  const fail = (index: number, error: unknown): boolean => {
    errors.push(toWriteErrorOrRethrow(index, error));
    const applied = appliedCountsOf(error);
    // A reply with `writeErrors` must have counts, so fail the whole command if they are unknown.
    if (applied === undefined) throw error;
    onFailed(applied, index);
    return !isOrdered;
  };
  const runOne = (index: number): MaybePromise<boolean> => {
    try {
      const done = run(index);
      if (!(done instanceof Promise)) return true;
      return done.then(
        () => true,
        (error: unknown) => fail(index, error),
      );
    } catch (error) {
      return fail(index, error);
    }
  };
  return andThen(client.server.documents.inSlices(context, { count, run: runOne }), () => errors);
}
