/** Inserts documents over the MongoDB protocol, which accepts any field names. */
import { BSON, MongoServerError } from "mongodb";
import type { Db } from "mongodb";
import { printExtendedValue } from "../../bson/extended-json.ts";
import { readField } from "../../bson/read.ts";
import { toDriverDocument } from "./driver-document.ts";
import type { MongoCollection } from "./mongo-collections.ts";
import type { TransferProgressTracker } from "./transfer-progress-tracker.ts";

const UNAUTHORIZED = 13;
const SHOWN_MAX = 100;

interface InsertReply {
  readonly n: number;
  readonly writeErrors?: readonly { readonly index: number; readonly errmsg: string }[];
}

export interface PreparedBatch {
  /** The documents that are not sent, because the driver would change their bytes. */
  readonly others: readonly Buffer[];
  /** Sends the batch and returns the documents whose _id already exists. */
  readonly send: (db: Db, tally: TransferProgressTracker) => Promise<Buffer[]>;
}

export function prepareInsertBatch(
  collection: MongoCollection,
  batch: readonly Buffer[],
): PreparedBatch {
  const others: Buffer[] = [];
  const sent = batch.flatMap((bytes) => {
    const document = toDriverDocument(bytes);
    if (bytes.equals(BSON.serialize(document))) return [{ bytes, document }];
    others.push(bytes);
    return [];
  });
  const send = async (db: Db, tally: TransferProgressTracker): Promise<Buffer[]> => {
    if (sent.length === 0) return [];
    const { n, writeErrors = [] } = await insert(
      db,
      collection,
      sent.map((each) => each.document),
    );
    tally.wrote(n);
    return writeErrors.flatMap(({ index, errmsg }) => {
      const bytes = sent[index]?.bytes;
      if (bytes === undefined) return [];
      if (/ index: _id_ /.test(errmsg)) return [bytes];
      tally.refuse(documentLabel(collection, bytes), errmsg);
      return [];
    });
  };
  return { others, send };
}

/**
 * Inserts the documents, bypassing validation because they may predate the collection's validator.
 */
async function insert(
  db: Db,
  { name, options }: MongoCollection,
  documents: readonly unknown[],
): Promise<InsertReply> {
  const command = { insert: name, documents, ordered: false };
  if (options.has("validator")) {
    try {
      return (await db.command({ ...command, bypassDocumentValidation: true })) as InsertReply;
    } catch (error) {
      // If the user may not bypass validation, retry without the bypass, so that valid documents
      // are still copied.
      if (!(error instanceof MongoServerError && error.code === UNAUTHORIZED)) throw error;
    }
  }
  return (await db.command(command)) as InsertReply;
}

/** Names a document in messages. */
export function documentLabel({ database, name }: MongoCollection, document: Buffer): string {
  const id = printExtendedValue(readField(document, "_id") ?? null);
  const shown = id.length > SHOWN_MAX ? `${id.slice(0, SHOWN_MAX)}…` : id;
  return `Document ${shown} of ${database}.${name}`;
}
