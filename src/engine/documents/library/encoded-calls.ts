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
  insert: (document) => encoded("insert", { document }, ({ ids }) => (ids as unknown[])[0]),
  insertOne: (document) => bucketCallEncoders.insert(document),
  insertMany: (documents) => encoded("insertMany", { documents }, field("ids")),
  findOne: (filter, options) => encodedFind("findOne", { filter, options }),
  count: (filter, options) => encoded("count", { filter, options }, field("count")),
  countDocuments: (filter, options) => bucketCallEncoders.count(filter, options),
  distinct: (path, filter, options) => {
    return encoded("distinct", { field: path, filter, options }, field("values"));
  },
  updateOne: (filter, update, options) => {
    checkOperators("updateOne", update);
    return encoded("updateOne", { filter, update, options }, outcomeOf);
  },
  updateMany: (filter, update, options) => {
    checkOperators("updateMany", update);
    return encoded("updateMany", { filter, update, options }, outcomeOf);
  },
  replaceOne: (filter, document, options) => {
    checkReplacement("replaceOne", document);
    return encoded("replaceOne", { filter, document, options }, outcomeOf);
  },
  deleteOne: (filter, options) => encoded("deleteOne", { filter, options }, field("deleted")),
  deleteMany: (filter, options) => encoded("deleteMany", { filter, options }, field("deleted")),
  findOneAndUpdate: (filter, update, options) => {
    checkOperators("findOneAndUpdate", update);
    return encodedFind("findOneAndUpdate", { filter, update, options });
  },
  findOneAndReplace: (filter, document, options) => {
    checkReplacement("findOneAndReplace", document);
    return encodedFind("findOneAndReplace", { filter, document, options });
  },
  findOneAndDelete: (filter, options) => encodedFind("findOneAndDelete", { filter, options }),
  searchVectors: (path, vector, options) => {
    const args = { field: path, vector: Array.from(vector), options };
    return encoded("searchVectors", args, field("matches"));
  },
  createIndex: (key, options) => encoded("createIndex", { key, options }, field("name")),
  listIndexes: () => encoded("listIndexes", {}, field("indexes")),
  dropIndex: (index) => encoded("dropIndex", { index }, () => undefined),
  drop: () => encoded("drop", {}, field("existed")),
};

function encoded<Answer>(
  operation: BucketCallName,
  args: object,
  read: (answer: AnyDocument) => Answer,
): EncodedCall<Answer> {
  const bytes = encodeArgumentsAsBson(`bucket.${operation}()`, args);
  const readAnswer = (given: Buffer | undefined): Answer => {
    return read(given === undefined ? {} : decodeBsonToPlainObject(given));
  };
  return { operation, args: bytes, read: readAnswer };
}

/** Encodes a call whose reply is one document or nothing. */
function encodedFind<Row>(operation: BucketCallName, args: object): EncodedCall<Row | undefined> {
  const bytes = encodeArgumentsAsBson(`bucket.${operation}()`, args);
  const read = (given: Buffer | undefined): Row | undefined => {
    // The caller's `Row` type is not checked at run time.
    return given === undefined ? undefined : (decodeBsonToPlainObject(given) as Row);
  };
  return { operation, args: bytes, read };
}

/**
 * Returns a function that reads one field of a reply. The fields are listed in
 * bucket-call-executor.ts.
 */
function field<Answer>(name: string): (answer: AnyDocument) => Answer {
  return (answer) => answer[name] as Answer;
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
