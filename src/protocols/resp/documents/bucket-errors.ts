/** Translates document errors to BUCKET errors, which start with a code that programs can match. */
import { isCronosError } from "../../../base/errors.ts";
import type { CronosError } from "../../../base/errors.ts";
import type { MaybePromise } from "../../../engine/documents/documents-api.ts";
import { Binary, bsonTypes, isArray, isDocument, ObjectId } from "../../../bson/types.ts";
import type { BsonValue } from "../../../bson/types.ts";
import { mongoCodeOf, mongoErrorCodes } from "../../../mql/mql-error.ts";
import { ReplyError } from "../reply-error.ts";
import { formatAsJson } from "./document-forms.ts";

/** The names of the BSON types in index schemas and BUCKET errors. */
const typeWords: ReadonlyMap<number, string> = new Map([
  [bsonTypes.double, "DOUBLE"],
  [bsonTypes.string, "STRING"],
  [bsonTypes.document, "DOCUMENT"],
  [bsonTypes.array, "ARRAY"],
  [bsonTypes.binary, "BINARY"],
  [bsonTypes.undefined, "UNDEFINED"],
  [bsonTypes.objectId, "OBJECT_ID"],
  [bsonTypes.boolean, "BOOLEAN"],
  [bsonTypes.date, "DATE_TIME"],
  [bsonTypes.null, "NULL"],
  [bsonTypes.regex, "REGULAR_EXPRESSION"],
  [bsonTypes.dbPointer, "DB_POINTER"],
  [bsonTypes.code, "JAVASCRIPT"],
  [bsonTypes.symbol, "SYMBOL"],
  [bsonTypes.codeWithScope, "JAVASCRIPT_WITH_SCOPE"],
  [bsonTypes.int32, "INT32"],
  [bsonTypes.timestamp, "TIMESTAMP"],
  [bsonTypes.int64, "INT64"],
  [bsonTypes.decimal128, "DECIMAL128"],
  [bsonTypes.minKey, "MIN_KEY"],
  [bsonTypes.maxKey, "MAX_KEY"],
]);

export function bsonTypeDisplayName(type: number): string {
  return typeWords.get(type) ?? "UNKNOWN";
}

export function noSuchBucketError(name: string): ReplyError {
  return new ReplyError(`NOSUCHBUCKET No such bucket: '${name}'`);
}

export function bucketBeingRemovedError(name: string): ReplyError {
  return new ReplyError(`BUCKETBEINGREMOVED Bucket '${name}' is being removed`);
}

export function noSuchIndexError(name: string): ReplyError {
  return new ReplyError(`NOSUCHINDEX No such index: '${name}'`);
}

/** Runs an operation on a bucket, and translates its errors to BUCKET errors. */
export function runTranslatingBucketErrors<T>(
  name: string,
  run: () => MaybePromise<T>,
): MaybePromise<T> {
  const fail = (error: unknown): never => {
    throw bucketError(error, name);
  };
  try {
    const result = run();
    return result instanceof Promise ? result.catch(fail) : result;
  } catch (error) {
    return fail(error);
  }
}

/** MongoDB's code for a regular expression that is not valid; it has no name. */
const BAD_PATTERN = 51091;

function bucketError(error: unknown, bucket: string): unknown {
  if (!isCronosError(error)) return error;
  switch (mongoCodeOf(error)) {
    case mongoErrorCodes.NamespaceNotFound:
      return noSuchBucketError(bucket);
    case mongoErrorCodes.NamespaceExists:
      return new ReplyError(`BUCKETALREADYEXISTS Bucket already exists: ${bucket}`);
    case mongoErrorCodes.DuplicateKey:
      return duplicateKey(error);
    case BAD_PATTERN: {
      const reason = error.message.replace("Regular expression is invalid: ", "");
      return new ReplyError(`ERR BQL parse error: Invalid $regex pattern: ${reason}`);
    }
    case mongoErrorCodes.TypeMismatch:
      return indexMismatch(error) ?? error;
    default:
      return error;
  }
}

function duplicateKey(error: CronosError): unknown {
  const { index } = error.details;
  const keyValue = error.details["keyValue"] as BsonValue | undefined;
  if (!isDocument(keyValue)) return error;
  const values = [...keyValue.values()].map(plain);
  if (index === "_id_") return new ReplyError(`DUPLICATEKEY Duplicate key: _id '${values[0]}'`);
  const names = [...keyValue.keys()].join(", ");
  const text = values.length === 1 ? values[0] : `[${values.join(", ")}]`;
  return new ReplyError(`DUPLICATEKEY Duplicate key: '${names}' ${text}`);
}

/** Formats an index value without quotes. */
function plain(value: BsonValue): string {
  if (typeof value === "string") return value;
  if (value instanceof ObjectId) return value.hex;
  if (value instanceof Binary) return `0x${value.bytes.toString("hex")}`;
  return isArray(value) ? `[${value.map(plain).join(", ")}]` : formatAsJson(value);
}

/** Returns the INDEXTYPE_MISMATCH error, or undefined if the mismatch does not concern an index. */
function indexMismatch({ details }: CronosError): ReplyError | undefined {
  const { index, path, expected, type } = details;
  if (typeof expected !== "number" || typeof type !== "number") return undefined;
  const wanted = bsonTypeDisplayName(expected);
  const found = bsonTypeDisplayName(type);
  return new ReplyError(
    `INDEXTYPE_MISMATCH Index type mismatch: index '${String(index)}' expects '${wanted}', ` +
      `but selector '${String(path)}' matched a value of type '${found}'`,
  );
}
