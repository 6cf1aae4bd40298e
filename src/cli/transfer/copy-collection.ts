/**
 * Copies a collection to a server that speaks MongoDB's protocol: options, documents, indexes.
 * Indexes come last: building one is quicker than keeping it up to date.
 */
import { MongoServerError } from "mongodb";
import type { Db, Document } from "mongodb";
import { END_MARK } from "./checkpoint.ts";
import { DOCUMENTS_MAX } from "./document-sink.ts";
import { documentPlace } from "./insert-batch.ts";
import type { MongoCollection } from "./mongo-collections.ts";
import { asOrdinary, withOwnId } from "./mongo-timeseries.ts";
import { OneAhead } from "./one-ahead.ts";
import { compareWithStored } from "./stored-documents.ts";
import type { TransferTally } from "./transfer-tally.ts";

const BATCH_BYTES = 2 * 1024 * 1024;
/** NamespaceExists. */
const existsCode = 48;

export interface CollectionTarget {
  /** Gets the options and indexes. */
  readonly db: Db;
  /** Has the documents that are there already, if that is not `db`. */
  readonly stored?: Db | undefined;
  /**
   * Prepares documents while those before them are on their way, and returns what sends them. That
   * resolves with those whose _id is taken.
   */
  readonly sender: (documents: readonly Buffer[]) => () => Promise<readonly Buffer[]>;
}

export async function copyCollection(
  collection: MongoCollection,
  target: CollectionTarget,
  tally: TransferTally,
): Promise<void> {
  const { db } = target;
  const { database, name, type } = collection;
  const { options, indexes } = asOrdinary(collection);
  const place = `${database}.${name}`;
  if (type === "packed") {
    const reason = "a dump has time series in a form of their own: import from the running server";
    return tally.refuse(place, reason);
  }
  const attempt = async (what: string, command: Document): Promise<boolean> => {
    try {
      await db.command(command);
    } catch (error) {
      if (!(error instanceof MongoServerError)) throw error;
      // It was made by an earlier run.
      if (error.code === existsCode) return true;
      tally.refuse(what, error.message);
      return false;
    }
    return true;
  };
  const { uuid: _, ...kept } = options;
  if (isTimeseries(collection)) tally.note(`${place} is an ordinary collection now`);
  const isThere = (await db.listCollections({ name }).toArray()).length === 1;
  const isMade = isThere || (await attempt(`Collection ${place}`, { create: name, ...kept }));
  if (type === "view") return isMade ? tally.note(`${place} is a view`) : undefined;
  await copyDocuments(collection, target, tally);
  for (const index of indexes.map(withoutCollection)) {
    if (String(index["name"]) === "_id_") continue;
    // Without a collation it would get that of the collection. MongoDB does not list "simple".
    const simple = options["collation"] === undefined ? {} : { collation: { locale: "simple" } };
    const command = { createIndexes: name, indexes: [{ ...simple, ...index }] };
    await attempt(`Index ${String(index["name"])} of ${place}`, command);
  }
}

async function copyDocuments(
  collection: MongoCollection,
  target: CollectionTarget,
  tally: TransferTally,
): Promise<void> {
  const { database, name, documents } = collection;
  const { checkpoint } = tally;
  const part = `${database}.${name}`;
  const after = checkpoint.markOf(part);
  if (after === END_MARK) return;
  const ahead = new OneAhead();
  let [batch, bytes]: [Buffer[], number] = [[], 0];
  let markOfLast: (() => string) | undefined;
  const flush = async (): Promise<void> => {
    const [send, mark] = [target.sender(batch), markOfLast?.()];
    [batch, bytes] = [[], 0];
    await ahead.send(async () => {
      await settleTaken(await send(), { collection, target }, tally);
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

/** A document whose _id is taken is skipped only if the stored one is the same. */
async function settleTaken(
  taken: readonly Buffer[],
  { collection, target }: Readonly<{ collection: MongoCollection; target: CollectionTarget }>,
  tally: TransferTally,
): Promise<void> {
  if (taken.length === 0) return;
  const { database, name } = collection;
  const found = await compareWithStored((target.stored ?? target.db).collection(name), taken);
  // A taken _id that is not found equals another one in the collation of the collection.
  const others = found === undefined ? [] : [...found.different, ...found.missing];
  tally.skipped += taken.length - others.length;
  if (others.length > 0 && isTimeseries(collection)) {
    const place = `${database}.${name}`;
    tally.note(`Measurements of ${place} that share an _id get {id, digest} as their _id`);
    const there = await target.sender(others.map(withOwnId))();
    tally.skipped += there.length;
    return;
  }
  for (const each of others) {
    tally.refuse(documentPlace(collection, each), "another document has its _id");
  }
}

function isTimeseries({ options }: MongoCollection): boolean {
  return options["timeseries"] !== undefined;
}

/** Old versions wrote the collection into its indexes. */
function withoutCollection({ ns: _, ...index }: Document): Document {
  return index;
}
