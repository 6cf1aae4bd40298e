/** Encodes the arguments of each bucket call as BSON, and decodes its reply. */
import { invalidArgumentError } from "../../../base/invalid-argument.ts";
import type { BucketScope } from "./bucket-api.ts";
import type { AnyDocument } from "./document-types.ts";
import type { BucketCallAlias, BucketCallName } from "./bucket-call-executor.ts";
import { decodeBsonToPlainObject } from "./read-plain.ts";
import { encodeArgumentsAsBson } from "./write-plain.ts";

export interface EncodedCall<Answer> {
  readonly operation: BucketCallName;
  readonly args: Buffer;
  readonly read: (answer: Buffer | undefined) => Answer;
}

/** One encoder for each operation, with the same parameters as the bucket's method. */
type Encoders = {
  readonly [Name in BucketCallName | BucketCallAlias]: (
    ...args: Parameters<BucketScope<AnyDocument>[Name]>
  ) => EncodedCall<ReturnType<BucketScope<AnyDocument>[Name]>>;
};

export const bucketCallEncoders: Encoders = {
  insert: (document) => encoded("insert", { document }),
  insertOne: (document) => bucketCallEncoders.insert(document),
  insertMany: (documents) => encoded("insertMany", { documents }),
  findOne: (filter, options) => encoded("findOne", { filter, options }),
  count: (filter, options) => encoded("count", { filter, options }),
  countDocuments: (filter, options) => bucketCallEncoders.count(filter, options),
  distinct: (path, filter, options) => {
    return encoded("distinct", { field: path, filter, options });
  },
  updateOne: (filter, update, options) => {
    checkOperators("updateOne", update);
    return encoded("updateOne", { filter, update, options });
  },
  updateMany: (filter, update, options) => {
    checkOperators("updateMany", update);
    return encoded("updateMany", { filter, update, options });
  },
  replaceOne: (filter, document, options) => {
    checkReplacement("replaceOne", document);
    return encoded("replaceOne", { filter, document, options });
  },
  deleteOne: (filter, options) => encoded("deleteOne", { filter, options }),
  deleteMany: (filter, options) => encoded("deleteMany", { filter, options }),
  findOneAndUpdate: (filter, update, options) => {
    checkOperators("findOneAndUpdate", update);
    return encoded("findOneAndUpdate", { filter, update, options });
  },
  findOneAndReplace: (filter, document, options) => {
    checkReplacement("findOneAndReplace", document);
    return encoded("findOneAndReplace", { filter, document, options });
  },
  findOneAndDelete: (filter, options) => encoded("findOneAndDelete", { filter, options }),
  searchVectors: (path, vector, options) => {
    const args = { field: path, vector: Array.from(vector), options };
    return encoded("searchVectors", args);
  },
  createIndex: (key, options) => encoded("createIndex", { key, options }),
  listIndexes: () => encoded("listIndexes", {}),
  dropIndex: (index) => encoded("dropIndex", { index }),
  drop: () => encoded("drop", {}),
};

type ReadReply = (reply: AnyDocument) => unknown;

const whole: ReadReply = (document) => document;
const field =
  (name: string): ReadReply =>
  (reply) =>
    reply[name];

/** The fields of the replies are listed in bucket-call-executor.ts. */
const replyReaders: Readonly<Record<BucketCallName, ReadReply>> = {
  insert: ({ ids }) => (ids as unknown[])[0],
  insertMany: field("ids"),
  findOne: whole,
  count: field("count"),
  distinct: field("values"),
  updateOne: outcomeOf,
  updateMany: outcomeOf,
  replaceOne: outcomeOf,
  deleteOne: field("deleted"),
  deleteMany: field("deleted"),
  findOneAndUpdate: whole,
  findOneAndReplace: whole,
  findOneAndDelete: whole,
  searchVectors: field("matches"),
  createIndex: field("name"),
  listIndexes: field("indexes"),
  dropIndex: () => undefined,
  drop: field("existed"),
};

/** Returns the result that the library's caller gets for a reply. */
export function decodeBucketReply(operation: BucketCallName, reply: Buffer | undefined): unknown {
  return reply && replyReaders[operation](decodeBsonToPlainObject(reply));
}

function encoded<Answer>(operation: BucketCallName, args: object): EncodedCall<Answer> {
  const bytes = encodeArgumentsAsBson(`bucket.${operation}()`, args);
  // The caller's document type is not checked at run time.
  return { operation, args: bytes, read: (reply) => decodeBucketReply(operation, reply) as Answer };
}

function outcomeOf({ matched, modified, upsertedId }: AnyDocument) {
  return { matched: Number(matched), modified: Number(modified), upsertedId };
}

/** Rejects an update without operators, which would replace the whole document. */
function checkOperators(call: string, update: object): void {
  if (Array.isArray(update)) return;
  const names = Object.keys(update);
  const wrong = names.find((name) => !name.startsWith("$"));
  if (names.length > 0 && wrong === undefined) return;
  const expected = 'operators, such as { $set: { name: "new" } }, or a pipeline';
  const argumentLabel = `bucket.${call}() update`;
  if (wrong === undefined) throw invalidArgumentError(argumentLabel, update, expected);
  throw invalidArgumentError(`${argumentLabel}.${wrong}`, Reflect.get(update, wrong), expected);
}

function checkReplacement(call: string, document: object): void {
  const operator = Object.keys(document).find((name) => name.startsWith("$"));
  if (operator === undefined) return;
  const value: unknown = Reflect.get(document, operator);
  const expected = "the fields of a document, and no operators";
  throw invalidArgumentError(`bucket.${call}() document.${operator}`, value, expected);
}
