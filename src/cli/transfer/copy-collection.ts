/**
 * Copies a collection to a server that speaks MongoDB's protocol: options, documents, indexes.
 * Indexes come last: building one is quicker than keeping it up to date.
 */
import { MongoServerError } from "mongodb";
import type { Db, Document } from "mongodb";
import { END_MARK } from "./checkpoint.ts";
import { DOCUMENTS_MAX } from "./document-sink.ts";
import type { MongoCollection } from "./mongo-collections.ts";
import { OneAhead } from "./one-ahead.ts";
import type { TransferTally } from "./transfer-tally.ts";

const BATCH_BYTES = 2 * 1024 * 1024;
/** NamespaceExists. */
const existsCode = 48;

export interface CollectionTarget {
  /** Undefined: nothing is created. */
  readonly db: Db | undefined;
  /** Prepares documents while those before them are on their way, and returns what sends them. */
  readonly sender: (documents: readonly Buffer[]) => () => Promise<void>;
}

export async function copyCollection(
  collection: MongoCollection,
  { db, sender }: CollectionTarget,
  tally: TransferTally,
): Promise<void> {
  const { database, name, type, options, indexes } = collection;
  const place = `${database}.${name}`;
  if (type === "packed") {
    const reason = "a dump has time series in a form of their own: import from the running server";
    return tally.refuse(place, reason);
  }
  const attempt = async (what: string, command: Document): Promise<void> => {
    try {
      await db?.command(command);
    } catch (error) {
      if (!(error instanceof MongoServerError)) throw error;
      // It was made by an earlier run.
      if (error.code !== existsCode) tally.refuse(what, error.message);
    }
  };
  const { uuid: _, timeseries, ...kept } = options;
  if (timeseries !== undefined) tally.note(`${place} is an ordinary collection now`);
  const isThere = (await db?.listCollections({ name }).toArray())?.length === 1;
  if (!isThere) await attempt(`Collection ${place}`, { create: name, ...kept });
  if (type === "view") return tally.note(`${place} is a view`);
  await copyDocuments(collection, sender, tally);
  for (const index of indexes.map(withoutCollection)) {
    if (String(index["name"]) === "_id_") continue;
    const command = { createIndexes: name, indexes: [index] };
    await attempt(`Index ${String(index["name"])} of ${place}`, command);
  }
}

async function copyDocuments(
  { database, name, documents }: MongoCollection,
  sender: CollectionTarget["sender"],
  { checkpoint }: TransferTally,
): Promise<void> {
  const part = `${database}.${name}`;
  const after = checkpoint.markOf(part);
  if (after === END_MARK) return;
  const ahead = new OneAhead();
  let [batch, bytes]: [Buffer[], number] = [[], 0];
  let markOfLast: (() => string) | undefined;
  const flush = async (): Promise<void> => {
    const [send, mark] = [sender(batch), markOfLast?.()];
    [batch, bytes] = [[], 0];
    await ahead.send(async () => {
      await send();
      if (mark !== undefined) checkpoint.reach(part, mark);
    });
  };
  for await (const { document, mark } of documents(after)) {
    // One of 16 MB goes alone.
    const isFull = batch.length >= DOCUMENTS_MAX || bytes + document.length > BATCH_BYTES;
    if (isFull && batch.length > 0) await flush();
    batch.push(document);
    bytes += document.length;
    markOfLast = mark;
  }
  if (batch.length > 0) await flush();
  await ahead.end();
  checkpoint.reach(part, END_MARK);
}

/** Old versions wrote the collection into its indexes. */
function withoutCollection({ ns: _, ...index }: Document): Document {
  return index;
}
