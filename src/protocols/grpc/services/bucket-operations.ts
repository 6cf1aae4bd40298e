/**
 * Calls on documents: the operations bucket.* of DataService. Their arguments are the name of the
 * bucket and a document in BSON, which engine/documents/library/document-source.ts describes.
 */
import { checkDocument } from "../../../bson/read.ts";
import { callNames } from "../../../engine/documents/library/document-source.ts";
import type { CallName } from "../../../engine/documents/library/document-source.ts";
import { bytesOf } from "../../../engine/keys/zmap-scope.ts";
import type { DataArguments } from "../messages/data-arguments.ts";
import type { DataOperation, DataScope } from "./data-operation.ts";

/** For each call the command of RESP that does the same, with its categories. */
const commands: Readonly<Record<CallName, string>> = {
  insert: "bucket.insert write document slow",
  insertMany: "bucket.insert write document slow",
  findOne: "bucket.query read document slow",
  count: "bucket.count read document slow",
  distinct: "bucket.distinct read document slow",
  updateOne: "bucket.update write document slow",
  updateMany: "bucket.update write document slow",
  replaceOne: "bucket.update write document slow",
  deleteOne: "bucket.delete write document slow",
  deleteMany: "bucket.delete write document slow",
  findOneAndUpdate: "bucket.findandmodify write document slow",
  findOneAndReplace: "bucket.findandmodify write document slow",
  findOneAndDelete: "bucket.findandmodify write document slow",
  createIndex: "bucket.index|create write document slow",
  listIndexes: "bucket.index|list read document slow observe",
  dropIndex: "bucket.index|drop write document slow",
  drop: "bucket.purge write document slow",
};

export const bucketOperations: Readonly<Record<string, DataOperation>> = Object.fromEntries(
  callNames.map((name) => {
    const run: DataOperation["run"] = (scope, args) => callBucket(name, scope, args);
    return [`bucket.${name}`, { ...asCommand(commands[name]), run }] as const;
  }),
);

async function callBucket(
  operation: CallName,
  { database, namespace }: DataScope,
  args: DataArguments,
): Promise<Buffer | undefined> {
  const call = { bucket: args.text(0), operation, args: checkedArguments(args.bytes(1)) };
  return database.documentsIn(namespace).call(call);
}

/** A document in BSON from a client. Throws INVALID_ARGUMENT unless it is valid. */
export function checkedArguments(given: Uint8Array | string): Buffer {
  const bytes = bytesOf(given);
  const document = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  checkDocument(document);
  return document;
}

/** What rules for users say about a command; the key is the name of the bucket. */
export function asCommand(row: string): Omit<DataOperation, "run"> {
  const [command = "", ...categories] = row.split(" ");
  return { command, categories, keys: "first", namespaces: "the request's" };
}
