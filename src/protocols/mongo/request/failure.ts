/**
 * Errors as MongoDB's clients know them: a number, its name, and labels that say whether the driver
 * tries again.
 */
import type { CronosError, ErrorCode } from "../../../base/errors.ts";
import { isCronosError, toCronosError } from "../../../base/errors.ts";
import { isPartlyApplied } from "../../../base/outcome.ts";
import { documentOf, isArray, isDocument } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import { encodeDocument } from "../../../bson/write.ts";
import { isQuotaRefusal } from "../../../engine/limits/subject.ts";
import { codeNameOf, mongoCodeOf, mongoCodes, mqlError } from "../../../mql/mql-error.ts";
import { no } from "./answer.ts";

/** For errors that have no code of MongoDB. */
const codesOf: Readonly<Record<ErrorCode, number>> = {
  INVALID_ARGUMENT: mongoCodes.BadValue,
  NOT_FOUND: mongoCodes.NamespaceNotFound,
  ALREADY_EXISTS: mongoCodes.NamespaceExists,
  TOO_LARGE: mongoCodes.BSONObjectTooLarge,
  OUT_OF_RANGE: mongoCodes.BadValue,
  UNAUTHENTICATED: mongoCodes.AuthenticationFailed,
  PERMISSION_DENIED: mongoCodes.Unauthorized,
  CONFLICT: mongoCodes.WriteConflict,
  DISK_FULL: mongoCodes.OutOfDiskSpace,
  READ_ONLY: mongoCodes.NotWritablePrimary,
  FENCED: mongoCodes.NotWritablePrimary,
  UNAVAILABLE: mongoCodes.ShutdownInProgress,
  OVERLOADED: mongoCodes.IngressRequestRateLimitExceeded,
  LIMIT_EXCEEDED: mongoCodes.IngressRequestRateLimitExceeded,
  TIMEOUT: mongoCodes.MaxTimeMSExpired,
  CORRUPTION: mongoCodes.UnknownError,
  LOCKED: mongoCodes.LockBusy,
  CLOSED: mongoCodes.InterruptedAtShutdown,
  IO: mongoCodes.InternalError,
  INTERNAL: mongoCodes.InternalError,
};

/**
 * The server cannot be reached, is not the right one, or not for long: another attempt may find one
 * that is. Of these only some occur here; fail points have all.
 */
const passing: ReadonlySet<number> = new Set([
  mongoCodes.HostUnreachable,
  mongoCodes.HostNotFound,
  mongoCodes.NetworkTimeout,
  mongoCodes.SocketException,
  mongoCodes.ShutdownInProgress,
  mongoCodes.PrimarySteppedDown,
  mongoCodes.ExceededTimeLimit,
  mongoCodes.NotWritablePrimary,
  mongoCodes.InterruptedAtShutdown,
  mongoCodes.InterruptedDueToReplStateChange,
  mongoCodes.NotPrimaryNoSecondaryOk,
  mongoCodes.NotPrimaryOrSecondary,
]);

/** After them the whole transaction can be tried again. */
const transient: ReadonlySet<number> = new Set([
  ...passing,
  mongoCodes.WriteConflict,
  mongoCodes.NoSuchTransaction,
  mongoCodes.LockTimeout,
  mongoCodes.SnapshotTooOld,
  mongoCodes.SnapshotUnavailable,
  mongoCodes.PreparedTransactionInProgress,
]);

/** After them a change stream can go on where it was. */
const resumable: ReadonlySet<number> = new Set([
  ...passing,
  mongoCodes.StaleShardVersion,
  mongoCodes.FailedToSatisfyReadPreference,
  mongoCodes.StaleEpoch,
  mongoCodes.RetryChangeStream,
  mongoCodes.StaleConfig,
]);

/** Facts about an error that clients read. */
const shownDetails = ["keyPattern", "keyValue", "errInfo", "violations"] as const;

/** Where the error came up. */
export interface FailurePlace {
  readonly isInTransaction?: boolean | undefined;
  /** The end of a transaction, which can be asked for again. */
  readonly isEnd?: boolean | undefined;
  /** It has a txnNumber and is no transaction. */
  readonly isRetryable?: boolean | undefined;
}

export function codeOf(error: unknown): number {
  const known = toCronosError(error);
  if (isQuotaRefusal(known)) return mongoCodes.QuotaExceeded;
  return mongoCodeOf(error) ?? codesOf[known.code];
}

/** An error of a change stream: drivers open it again if it has the label. */
export function ofChangeStream(error: unknown): CronosError {
  const code = codeOf(error);
  const known = toCronosError(error);
  if (!resumable.has(code)) return known;
  const details = { ...known.details, errorLabels: ["ResumableChangeStreamError"] };
  return mqlError(code, known.message, { details, kind: known.code });
}

/** An error of a read from a snapshot. A conflict means that it was lost, as by a bucket's move. */
export function ofSnapshot(error: unknown): unknown {
  if (!isCronosError(error) || codeOf(error) !== mongoCodes.WriteConflict) return error;
  const why = String(error.details["why"] ?? error.message);
  return mqlError("SnapshotTooOld", `Snapshot is no longer available, start a new session: ${why}`);
}

/** Whether it is a fault of ours, or of the machine. */
export function isUnexpected(error: unknown): boolean {
  return mongoCodeOf(error) === undefined && toCronosError(error).kind === "internal";
}

/** The answer of a command that failed. */
export function failureAnswer(error: unknown, place: FailurePlace = {}): BsonDocument {
  const code = codeOf(error);
  const { message, details } = toCronosError(error);
  const given = details["errorLabels"] as BsonValue | undefined;
  const labels = isArray(given) ? given : (limitLabels(error, place) ?? labelsOf(code, place));
  return documentOf({
    ok: no,
    errmsg: textOf(code, message),
    code,
    codeName: codeNameOf(code),
    ...detailsOf(error),
    errorLabels: labels.length === 0 ? undefined : labels,
  });
}

/** The labels of a limit's error where the command must not simply be sent again. */
function limitLabels(error: unknown, place: FailurePlace): readonly string[] | undefined {
  if (place.isInTransaction !== true) {
    const isOverload = codeOf(error) === mongoCodes.IngressRequestRateLimitExceeded;
    const wouldRepeat = isPartlyApplied(error) && place.isRetryable !== true;
    return isOverload && wouldRepeat ? ["SystemOverloadedError"] : undefined;
  }
  // An earlier attempt of a commit may have succeeded, so the transaction must not run again.
  if (place.isEnd === true || !isCronosError(error, "LIMIT_EXCEEDED")) return undefined;
  // The limit has ended the transaction.
  return isQuotaRefusal(error) ? [] : ["SystemOverloadedError", "TransientTransactionError"];
}

/** For a code, also that of a write concern. */
export function labelsOf(code: number, place: FailurePlace): readonly string[] {
  if (code === mongoCodes.ChangeStreamFatalError || code === mongoCodes.ChangeStreamHistoryLost) {
    return ["NonResumableChangeStreamError"];
  }
  if (code === mongoCodes.IngressRequestRateLimitExceeded) {
    return ["SystemOverloadedError", "RetryableError"];
  }
  if (place.isEnd === true && passing.has(code)) {
    // Drivers add that the result of a commit is unknown.
    return ["RetryableWriteError"];
  }
  if (place.isInTransaction === true) {
    return transient.has(code) ? ["TransientTransactionError"] : [];
  }
  return place.isRetryable === true && passing.has(code) ? ["RetryableWriteError"] : [];
}

/** An error of one statement of many. */
export function writeError(index: number, error: unknown): BsonDocument {
  const code = codeOf(error);
  const { message } = toCronosError(error);
  return documentOf({ index, code, errmsg: textOf(code, message), ...detailsOf(error) });
}

/** Bytes of `errInfo` in the errors of one command. */
const INFO_BYTES_MAX = 1024 * 1024;

/** Errors of statements, of which the last ones have no `errInfo` if it would be too much. */
export function withinRoom(errors: readonly BsonDocument[]): readonly BsonDocument[] {
  let bytes = 0;
  return errors.map((error) => {
    const info = error.get("errInfo");
    if (!isDocument(info)) return error;
    // One error may have all that its document has.
    if (bytes < INFO_BYTES_MAX) bytes += encodeDocument(info).length;
    if (bytes < INFO_BYTES_MAX || errors.length === 1) return error;
    return new Map([...error].filter(([name]) => name !== "errInfo"));
  });
}

/** MongoDB gives the reason of a failed validation in `errInfo` only. */
function textOf(code: number, message: string): string {
  if (code !== mongoCodes.DocumentValidationFailure) return message;
  return message.replace(/(failed validation): [^]*/, "$1");
}

function detailsOf(error: unknown): Readonly<Record<string, BsonValue>> {
  const { details } = toCronosError(error);
  return Object.fromEntries(
    shownDetails.flatMap((name) => {
      const value = details[name] as BsonValue | undefined;
      return isDocument(value) || isArray(value) ? [[name, value]] : [];
    }),
  );
}
