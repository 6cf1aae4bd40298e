/**
 * Converts errors to MongoDB's format: a numeric code, its name, and labels that determine whether
 * the driver retries.
 */
import type { CronosError, ErrorCode } from "../../../base/errors.ts";
import { isCronosError, toCronosError } from "../../../base/errors.ts";
import { isPartlyApplied } from "../../../base/outcome.ts";
import { bsonDocumentFromFields, isArray, isDocument } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import { encodeDocument } from "../../../bson/write.ts";
import { isQuotaRefusal } from "../../../engine/limits/subject.ts";
import { codeNameOf, mongoCodeOf, mongoCodes, mqlError } from "../../../mql/mql-error.ts";
import { okFalse } from "./reply.ts";

/** The MongoDB code to use for an error that does not carry one. */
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
 * The codes for a server that is unreachable, not the primary, or shutting down, after which a
 * retry may reach another server. Some of them occur only through fail points.
 */
const retryableCodes: ReadonlySet<number> = new Set([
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

/** The codes after which a whole transaction can be retried. */
const transient: ReadonlySet<number> = new Set([
  ...retryableCodes,
  mongoCodes.WriteConflict,
  mongoCodes.NoSuchTransaction,
  mongoCodes.LockTimeout,
  mongoCodes.SnapshotTooOld,
  mongoCodes.SnapshotUnavailable,
  mongoCodes.PreparedTransactionInProgress,
]);

/** The codes after which a change stream can resume. */
const resumable: ReadonlySet<number> = new Set([
  ...retryableCodes,
  mongoCodes.StaleShardVersion,
  mongoCodes.FailedToSatisfyReadPreference,
  mongoCodes.StaleEpoch,
  mongoCodes.RetryChangeStream,
  mongoCodes.StaleConfig,
]);

/** The error details that are copied into replies, because clients read them. */
const shownDetails = ["keyPattern", "keyValue", "errInfo", "violations"] as const;

/** The properties of a failed command that determine its error labels. */
export interface ErrorContext {
  readonly isInTransaction?: boolean | undefined;
  /** Whether the command is commitTransaction or abortTransaction, which can be retried. */
  readonly isEnd?: boolean | undefined;
  /**
   * Whether the command is a retryable write, which has a txnNumber but is not in a transaction.
   */
  readonly isRetryable?: boolean | undefined;
}

export function toMongoCode(error: unknown): number {
  const known = toCronosError(error);
  if (isQuotaRefusal(known)) return mongoCodes.QuotaExceeded;
  return mongoCodeOf(error) ?? codesOf[known.code];
}

/** Adds the label that makes drivers resume a change stream, if the error's code is resumable. */
export function toChangeStreamError(error: unknown): CronosError {
  const code = toMongoCode(error);
  const known = toCronosError(error);
  if (!resumable.has(code)) return known;
  const details = { ...known.details, errorLabels: ["ResumableChangeStreamError"] };
  return mqlError(code, known.message, { details, kind: known.code });
}

/**
 * Converts a conflict in a snapshot read to SnapshotTooOld. Such a conflict means that the snapshot
 * was lost, for example when a bucket moved.
 */
export function toSnapshotError(error: unknown): unknown {
  if (!isCronosError(error) || toMongoCode(error) !== mongoCodes.WriteConflict) return error;
  const why = String(error.details["why"] ?? error.message);
  return mqlError("SnapshotTooOld", `Snapshot is no longer available, start a new session: ${why}`);
}

/** Returns whether an error is caused by a bug or a system failure rather than by the request. */
export function isInternalError(error: unknown): boolean {
  return mongoCodeOf(error) === undefined && toCronosError(error).kind === "internal";
}

/** Builds the reply for a failed command. */
export function errorReply(error: unknown, place: ErrorContext = {}): BsonDocument {
  const code = toMongoCode(error);
  const { message, details } = toCronosError(error);
  const given = details["errorLabels"] as BsonValue | undefined;
  const labels = isArray(given) ? given : (limitLabels(error, place) ?? errorLabelsOf(code, place));
  return bsonDocumentFromFields({
    ok: okFalse,
    errmsg: textOf(code, message),
    code,
    codeName: codeNameOf(code),
    ...detailsOf(error),
    errorLabels: labels.length === 0 ? undefined : labels,
  });
}

/**
 * Returns the labels for an overload or limit error after which the command must not simply be
 * resent. Returns undefined if the usual labels apply.
 */
function limitLabels(error: unknown, place: ErrorContext): readonly string[] | undefined {
  if (place.isInTransaction !== true) {
    const isOverload = toMongoCode(error) === mongoCodes.IngressRequestRateLimitExceeded;
    const wouldRepeat = isPartlyApplied(error) && place.isRetryable !== true;
    return isOverload && wouldRepeat ? ["SystemOverloadedError"] : undefined;
  }
  // Never ask the driver to rerun the transaction after a rejected commit, because an earlier
  // attempt of that commit may have succeeded.
  if (place.isEnd === true || !isCronosError(error, "LIMIT_EXCEEDED")) return undefined;
  // Exceeding a limit aborts the transaction. Let the driver rerun it, unless the limit is a quota.
  return isQuotaRefusal(error) ? [] : ["SystemOverloadedError", "TransientTransactionError"];
}

/** Returns the error labels for the code of a command error or a write concern error. */
export function errorLabelsOf(code: number, place: ErrorContext): readonly string[] {
  if (code === mongoCodes.ChangeStreamFatalError || code === mongoCodes.ChangeStreamHistoryLost) {
    return ["NonResumableChangeStreamError"];
  }
  if (code === mongoCodes.IngressRequestRateLimitExceeded) {
    return ["SystemOverloadedError", "RetryableError"];
  }
  if (place.isEnd === true && retryableCodes.has(code)) {
    // Drivers add the label UnknownTransactionCommitResult themselves.
    return ["RetryableWriteError"];
  }
  if (place.isInTransaction === true) {
    return transient.has(code) ? ["TransientTransactionError"] : [];
  }
  return place.isRetryable === true && retryableCodes.has(code) ? ["RetryableWriteError"] : [];
}

/** Builds the entry in `writeErrors` for a failed statement. */
export function toWriteErrorEntry(index: number, error: unknown): BsonDocument {
  const code = toMongoCode(error);
  const { message } = toCronosError(error);
  return bsonDocumentFromFields({
    index,
    code,
    errmsg: textOf(code, message),
    ...detailsOf(error),
  });
}

/** The maximum total size of `errInfo` in the errors of one command. */
const INFO_BYTES_MAX = 1024 * 1024;

/** Removes `errInfo` from the remaining write errors once its total size reaches the limit. */
export function limitErrInfoSize(errors: readonly BsonDocument[]): readonly BsonDocument[] {
  let bytes = 0;
  return errors.map((error) => {
    const info = error.get("errInfo");
    if (!isDocument(info)) return error;
    // If there is only one error, it keeps its `errInfo` whatever the size.
    if (bytes < INFO_BYTES_MAX) bytes += encodeDocument(info).length;
    if (bytes < INFO_BYTES_MAX || errors.length === 1) return error;
    return new Map([...error].filter(([name]) => name !== "errInfo"));
  });
}

/**
 * Returns the error message without the reason for a failed validation, which MongoDB gives only in
 * `errInfo`.
 */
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
