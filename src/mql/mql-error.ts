/**
 * Creates the errors of the query language. Each carries MongoDB's error code in its details, for
 * clients that check the code.
 */
import { CronosError, isCronosError } from "../base/errors.ts";
import type { ErrorCode } from "../base/errors.ts";

/** MongoDB's codes by their names. */
export const mongoErrorCodes = {
  InternalError: 1,
  BadValue: 2,
  NoSuchKey: 4,
  GraphContainsCycle: 5,
  HostUnreachable: 6,
  HostNotFound: 7,
  UnknownError: 8,
  FailedToParse: 9,
  CannotMutateObject: 10,
  UserNotFound: 11,
  UnsupportedFormat: 12,
  Unauthorized: 13,
  TypeMismatch: 14,
  Overflow: 15,
  InvalidLength: 16,
  ProtocolError: 17,
  AuthenticationFailed: 18,
  IllegalOperation: 20,
  EmptyArrayOperation: 21,
  InvalidBSON: 22,
  NamespaceNotFound: 26,
  IndexNotFound: 27,
  AmbiguousIndexKeyPattern: 181,
  PathNotViable: 28,
  NonExistentPath: 29,
  InvalidPath: 30,
  RoleNotFound: 31,
  CannotBackfillArray: 34,
  ConflictingUpdateOperators: 40,
  CursorNotFound: 43,
  NamespaceExists: 48,
  MaxTimeMSExpired: 50,
  DollarPrefixedFieldName: 52,
  InvalidIdField: 53,
  NotSingleValueField: 54,
  InvalidDBRef: 55,
  EmptyFieldName: 56,
  DottedFieldName: 57,
  CommandNotFound: 59,
  ImmutableField: 66,
  CannotCreateIndex: 67,
  IndexAlreadyExists: 68,
  InvalidOptions: 72,
  InvalidNamespace: 73,
  IndexOptionsConflict: 85,
  IndexKeySpecsConflict: 86,
  StaleShardVersion: 63,
  StaleConfig: 13388,
  NotWritablePrimary: 10107,
  InterruptedAtShutdown: 11600,
  ShutdownInProgress: 91,
  LockBusy: 46,
  NoMatchingDocument: 47,
  InvalidReplicaSetConfig: 93,
  OperationFailed: 96,
  UnsatisfiableWriteConcern: 100,
  WriteConflict: 112,
  CommandNotSupported: 115,
  ConflictingOperationInProgress: 117,
  DocumentValidationFailure: 121,
  CappedPositionLost: 136,
  ExceededMemoryLimit: 146,
  JSInterpreterFailure: 139,
  DurationOverflow: 159,
  ViewDepthLimitExceeded: 165,
  CommandNotSupportedOnView: 166,
  OptionNotSupportedOnView: 167,
  InvalidPipelineOperator: 168,
  CannotIndexParallelArrays: 171,
  QueryPlanKilled: 175,
  ClientMetadataCannotBeMutated: 186,
  InvalidResumeToken: 260,
  InvalidIndexSpecificationOption: 197,
  NoQueryExecutionPlans: 291,
  QueryExceededMemoryLimitNoDiskUseAllowed: 292,
  IncompleteTransactionHistory: 217,
  TransactionTooOld: 225,
  ConversionFailure: 241,
  NoSuchTransaction: 251,
  TransactionCommitted: 256,
  OperationNotSupportedInTransaction: 263,
  FailedToSatisfyReadPreference: 133,
  StaleEpoch: 150,
  LockTimeout: 24,
  SnapshotTooOld: 239,
  SnapshotUnavailable: 246,
  PreparedTransactionInProgress: 267,
  QueryFeatureNotAllowed: 224,
  RetryChangeStream: 234,
  ChangeStreamFatalError: 280,
  MaxSubPipelineDepthExceeded: 285,
  ChangeStreamHistoryLost: 286,
  APIVersionError: 322,
  APIStrictError: 323,
  MechanismUnavailable: 334,
  UnsupportedOpQueryCommand: 352,
  CannotConvertIndexToUnique: 359,
  IngressRequestRateLimitExceeded: 462,
  BSONObjectTooLarge: 10334,
  DuplicateKey: 11000,
  UnknownReplWriteConcern: 79,
  NetworkTimeout: 89,
  PrimarySteppedDown: 189,
  CursorKilled: 237,
  ExceededTimeLimit: 262,
  WriteConcernFailed: 64,
  SocketException: 9001,
  Interrupted: 11601,
  InterruptedDueToReplStateChange: 11602,
  QuotaExceeded: 12501,
  NotPrimaryNoSecondaryOk: 13435,
  NotPrimaryOrSecondary: 13436,
  OutOfDiskSpace: 14031,
  SearchNotEnabled: 31082,
  IDLFailedToParse: 40414,
  IDLUnknownField: 40415,
  NotARetryableWriteCommand: 50768,
} as const;

export type MongoCodeName = keyof typeof mongoErrorCodes;

const namesByCode: ReadonlyMap<number, string> = new Map(
  Object.entries(mongoErrorCodes).map(([name, code]) => [code, name]),
);

/** Returns the name of a code. An unnamed code becomes "Location" followed by its number. */
export function codeNameOf(code: number): string {
  return namesByCode.get(code) ?? `Location${code}`;
}

export interface MqlErrorOptions {
  /** Additional fields for the error reply, such as keyPattern and keyValue. */
  readonly details?: Readonly<Record<string, unknown>>;
  /** The CronosDB error code. The default is INVALID_ARGUMENT. */
  readonly kind?: ErrorCode;
}

/** Creates an error with a MongoDB code, given as a number or a name. */
export function mqlError(
  code: MongoCodeName | number,
  message: string,
  { details, kind = "INVALID_ARGUMENT" }: MqlErrorOptions = {},
): CronosError {
  const mongoCode = typeof code === "number" ? code : mongoErrorCodes[code];
  return new CronosError(kind, message, { details: { ...details, mongoCode } });
}

/** Returns the MongoDB code of an error, or undefined if it has none. */
export function mongoCodeOf(error: unknown): number | undefined {
  if (!isCronosError(error)) return undefined;
  const { mongoCode } = error.details;
  return typeof mongoCode === "number" ? mongoCode : undefined;
}

/** The error for a value that is not one of the choices of a field. */
export function invalidEnumValueError(field: string, value: string): CronosError {
  const text = `Enumeration value '${value}' for field '${field}' is not a valid value.`;
  return mqlError("BadValue", text);
}
