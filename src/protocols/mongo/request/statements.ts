/** Statements of one command, done one after the other; those that fail are in its answer. */
import { partlyApplied } from "../../../base/outcome.ts";
import type { BsonDocument } from "../../../bson/types.ts";
import type { MaybePromise } from "../../../engine/documents/documents-api.ts";
import { mongoCodes, mqlError } from "../../../mql/mql-error.ts";
import { codeOf, writeError } from "./failure.ts";

/** Statements that one command may have. */
export const STATEMENTS_MAX = 100_000;
/** Errors that are no statement's fault: the command fails with them. */
const fatal: ReadonlySet<number> = new Set([
  mongoCodes.WriteConflict,
  mongoCodes.MaxTimeMSExpired,
  mongoCodes.NotWritablePrimary,
  mongoCodes.ShutdownInProgress,
  mongoCodes.InterruptedAtShutdown,
  mongoCodes.NoSuchTransaction,
  mongoCodes.IngressRequestRateLimitExceeded,
]);

/** The error of a statement as the answer has it. Throws it if the whole command has failed. */
export function statementError(index: number, error: unknown): BsonDocument {
  const code = codeOf(error);
  // Drivers send any command again after this code, which would repeat the earlier statements.
  const invitesRetry = code === mongoCodes.IngressRequestRateLimitExceeded;
  if (fatal.has(code)) throw invitesRetry && index > 0 ? partlyApplied(error) : error;
  return writeError(index, error);
}

export function checkCount(count: number): void {
  if (count > 0 && count <= STATEMENTS_MAX) return;
  const text = `Write batch sizes must be between 1 and ${STATEMENTS_MAX}`;
  throw mqlError("InvalidLength", `${text}. Got ${count} operations.`);
}

export interface Statements {
  readonly count: number;
  /** The rest is not done after one that fails. */
  readonly isOrdered: boolean;
  /** Does one of them. */
  readonly run: (index: number) => MaybePromise<void>;
}

/** Does them all; returns the errors. No promise is made unless a statement takes its time. */
export function runStatements({ count, isOrdered, run }: Statements): MaybePromise<BsonDocument[]> {
  const errors: BsonDocument[] = [];
  const from = (start: number): MaybePromise<BsonDocument[]> => {
    for (let index = start; index < count; index++) {
      try {
        const done = run(index);
        if (done instanceof Promise) {
          return done.then(
            () => from(index + 1),
            (error: unknown) => {
              errors.push(statementError(index, error));
              return isOrdered ? errors : from(index + 1);
            },
          );
        }
      } catch (error) {
        errors.push(statementError(index, error));
        if (isOrdered) return errors;
      }
    }
    return errors;
  };
  return from(0);
}
