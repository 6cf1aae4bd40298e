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
import { codeNameOf, mongoCodeOf, mongoErrorCodes, mqlError } from "../../../mql/mql-error.ts";
import { replyOkFailure } from "./reply.ts";

/** The MongoDB code to use for an error that does not carry one. */
const codesOf: Readonly<Record<ErrorCode, number>> = {
  INVALID_ARGUMENT: mongoErrorCodes.BadValue,
  NOT_FOUND: mongoErrorCodes.NamespaceNotFound,
  ALREADY_EXISTS: mongoErrorCodes.NamespaceExists,
  TOO_LARGE: mongoErrorCodes.BSONObjectTooLarge,
  OUT_OF_RANGE: mongoErrorCodes.BadValue,
  EXPECTATION_FAILED: mongoErrorCodes.BadValue,
  UNAUTHENTICATED: mongoErrorCodes.AuthenticationFailed,
  PERMISSION_DENIED: mongoErrorCodes.Unauthorized,
  CONFLICT: mongoErrorCodes.WriteConflict,
  DISK_FULL: mongoErrorCodes.OutOfDiskSpace,
  READ_ONLY: mongoErrorCodes.NotWritablePrimary,
  FENCED: mongoErrorCodes.NotWritablePrimary,
  // Drivers retry after this code and keep their connections. See asNodeUnavailable().
  UNAVAILABLE: mongoErrorCodes.HostUnreachable,
  OVERLOADED: mongoErrorCodes.IngressRequestRateLimitExceeded,
  LIMIT_EXCEEDED: mongoErrorCodes.IngressRequestRateLimitExceeded,
  TIMEOUT: mongoErrorCodes.MaxTimeMSExpired,
  CORRUPTION: mongoErrorCodes.UnknownError,
  LOCKED: mongoErrorCodes.LockBusy,
  CLOSED: mongoErrorCodes.InterruptedAtShutdown,
  IO: mongoErrorCodes.InternalError,
  INTERNAL: mongoErrorCodes.InternalError,
};

/**
 * The codes for a server that is unreachable, not the primary, or shutting down, after which a
 * retry may reach another server. Some of them occur only through fail points.
 */
const retryableCodes: ReadonlySet<number> = new Set([
  mongoErrorCodes.HostUnreachable,
  mongoErrorCodes.HostNotFound,
  mongoErrorCodes.NetworkTimeout,
  mongoErrorCodes.SocketException,
  mongoErrorCodes.ShutdownInProgress,
  mongoErrorCodes.PrimarySteppedDown,
  mongoErrorCodes.ExceededTimeLimit,
  mongoErrorCodes.NotWritablePrimary,
  mongoErrorCodes.InterruptedAtShutdown,
  mongoErrorCodes.InterruptedDueToReplStateChange,
  mongoErrorCodes.NotPrimaryNoSecondaryOk,
  mongoErrorCodes.NotPrimaryOrSecondary,
]);

/** The codes after which a whole transaction can be retried. */
const transient: ReadonlySet<number> = new Set([
  ...retryableCodes,
  mongoErrorCodes.WriteConflict,
  mongoErrorCodes.NoSuchTransaction,
  mongoErrorCodes.LockTimeout,
  mongoErrorCodes.SnapshotTooOld,
  mongoErrorCodes.SnapshotUnavailable,
  mongoErrorCodes.PreparedTransactionInProgress,
]);

/** The codes after which a change stream can resume. */
const resumable: ReadonlySet<number> = new Set([
  ...retryableCodes,
  mongoErrorCodes.StaleShardVersion,
  mongoErrorCodes.FailedToSatisfyReadPreference,
  mongoErrorCodes.StaleEpoch,
  mongoErrorCodes.RetryChangeStream,
  mongoErrorCodes.StaleConfig,
]);

/** The error details that are copied into replies, because clients read them. */
const shownDetails = ["keyPattern", "keyValue", "errInfo", "violations"] as const;

/** The properties of a failed command that determine its error labels. */
export interface ErrorLabelContext {
  readonly isInTransaction?: boolean | undefined;
  /** Whether the command is commitTransaction or abortTransaction, which can be retried. */
  readonly isEnd?: boolean | undefined;
  /**
   * Whether the command is a retryable write, which has a txnNumber but is not in a transaction.
   */
  readonly isRetryable?: boolean | undefined;
}

export function toMongoErrorCode(error: unknown): number {
  const known = toCronosError(error);
  if (isQuotaRefusal(known)) return mongoErrorCodes.QuotaExceeded;
  if (known.details["isNotLeader"] === true) return mongoErrorCodes.NotWritablePrimary;
  return mongoCodeOf(error) ?? codesOf[known.code];
}

/**
 * Converts UNAVAILABLE for a node that can serve no command at all. Drivers then close all their
 * connections to the node, and select a server again before they retry.
 */
export function asNodeUnavailable(error: unknown): unknown {
  if (!isCronosError(error, "UNAVAILABLE")) return error;
  return mqlError("ShutdownInProgress", error.message, {
    details: error.details,
    kind: error.code,
  });
}

/** Adds the label that makes drivers resume a change stream, if the error's code is resumable. */
export function toChangeStreamError(error: unknown): CronosError {
  const code = toMongoErrorCode(error);
  const known = toCronosError(error);
  if (!resumable.has(code)) return known;
  const details = { ...known.details, errorLabels: ["ResumableChangeStreamError"] };
  return mqlError(code, known.message, { details, kind: known.code });
}

/**
 * Converts a conflict in a snapshot read to SnapshotTooOld. Such a conflict means that the snapshot
 * was lost, for example when a bucket moved.
 */
export function conflictToSnapshotTooOld(error: unknown): unknown {
  if (!isCronosError(error) || toMongoErrorCode(error) !== mongoErrorCodes.WriteConflict)
    return error;
  const why = String(error.details["why"] ?? error.message);
  return mqlError("SnapshotTooOld", `Snapshot is no longer available, start a new session: ${why}`);
}

/** Returns whether an error is caused by a bug or a system failure rather than by the request. */
export function isInternalError(error: unknown): boolean {
  return mongoCodeOf(error) === undefined && toCronosError(error).kind === "internal";
}

/** Builds the reply for a failed command. */
export function errorReply(error: unknown, labelContext: ErrorLabelContext = {}): BsonDocument {
  const code = toMongoErrorCode(error);
  const { message, details } = toCronosError(error);
  const given = details["errorLabels"] as BsonValue | undefined;
  const labels = isArray(given)
    ? given
    : (limitLabels(error, labelContext) ?? errorLabelsOf(code, labelContext));
  return bsonDocumentFromFields({
    ok: replyOkFailure,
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
function limitLabels(
  error: unknown,
  labelContext: ErrorLabelContext,
): readonly string[] | undefined {
  const isOverload = toMongoErrorCode(error) === mongoErrorCodes.IngressRequestRateLimitExceeded;
  if (labelContext.isInTransaction !== true) {
    const wouldRepeat = isPartlyApplied(error) && labelContext.isRetryable !== true;
    return isOverload && wouldRepeat ? ["SystemOverloadedError"] : undefined;
  }
  // Never ask the driver to rerun the transaction after a rejected commit, because an earlier
  // attempt of that commit may have succeeded.
  const isLimit = isCronosError(error, "LIMIT_EXCEEDED");
  if (labelContext.isEnd === true || !(isLimit || isOverload)) return undefined;
  // A failed statement aborts the transaction. Let the driver rerun it, unless the limit is a quota.
  return isLimit && isQuotaRefusal(error)
    ? []
    : ["SystemOverloadedError", "TransientTransactionError"];
}

/** Returns the error labels for the code of a command error or a write concern error. */
export function errorLabelsOf(code: number, labelContext: ErrorLabelContext): readonly string[] {
  if (
    code === mongoErrorCodes.ChangeStreamFatalError ||
    code === mongoErrorCodes.ChangeStreamHistoryLost
  ) {
    return ["NonResumableChangeStreamError"];
  }
  if (code === mongoErrorCodes.IngressRequestRateLimitExceeded) {
    return ["SystemOverloadedError", "RetryableError"];
  }
  if (labelContext.isEnd === true && retryableCodes.has(code)) {
    // Drivers add the label UnknownTransactionCommitResult themselves.
    return ["RetryableWriteError"];
  }
  if (labelContext.isInTransaction === true) {
    return transient.has(code) ? ["TransientTransactionError"] : [];
  }
  return labelContext.isRetryable === true && retryableCodes.has(code)
    ? ["RetryableWriteError"]
    : [];
}

/** Builds the entry in `writeErrors` for a failed statement. */
export function toWriteErrorEntry(index: number, error: unknown): BsonDocument {
  const code = toMongoErrorCode(error);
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
  // If there is only one error, it keeps its `errInfo` whatever the size.
  if (errors.length === 1) return errors;
  let bytes = 0;
  return errors.map((error) => {
    const info = error.get("errInfo");
    if (!isDocument(info)) return error;
    if (bytes < INFO_BYTES_MAX) bytes += encodeDocument(info).length;
    if (bytes < INFO_BYTES_MAX) return error;
    return new Map([...error].filter(([name]) => name !== "errInfo"));
  });
}

/** The number of write errors after which repeated messages are left out. */
const FULL_MESSAGES_MAX = 1_000;

/** Empties repeated messages, so that a reply has room for 100,000 errors about a full disk. */
export function limitRepeatedMessages(errors: readonly BsonDocument[]): readonly BsonDocument[] {
  const seen = new Set<BsonValue | undefined>();
  return errors.map((error, at) => {
    const code = error.get("code");
    const isOutOfSpace =
      code === mongoErrorCodes.OutOfDiskSpace || code === mongoErrorCodes.QuotaExceeded;
    if (!isOutOfSpace) return error;
    const message = error.get("errmsg");
    if (at >= FULL_MESSAGES_MAX && seen.has(message)) return new Map(error).set("errmsg", "");
    seen.add(message);
    return error;
  });
}

/**
 * Returns the error message without the reason for a failed validation, which MongoDB gives only in
 * `errInfo`.
 */
function textOf(code: number, message: string): string {
  if (code !== mongoErrorCodes.DocumentValidationFailure) return message;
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
