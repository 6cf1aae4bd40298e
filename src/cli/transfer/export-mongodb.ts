/**
 * `cronosdb export mongodb`: buckets with their options and indexes into a running MongoDB, or into
 * a folder as mongodump writes it:
 *
 *   <folder>/<database>/<collection>.bson            the documents, one after the other
 *   <folder>/<database>/<collection>.metadata.json   options and indexes; all that a view has
 */
import { mkdir, readdir, rename, rm } from "node:fs/promises";
import { join, resolve } from "node:path";
import { BSON } from "mongodb";
import type { Db, MongoClient } from "mongodb";
import { systemCode } from "../../base/any-realm.ts";
import { CronosError, isCronosError } from "../../base/errors.ts";
import { copyCollection } from "./copy-collection.ts";
import { driverDocument } from "./driver-document.ts";
import { serverCollections } from "./mongo-collections.ts";
import type { MongoCollection } from "./mongo-collections.ts";
import { isMongoUrl, openMongodb, openOwnMongo } from "./mongo-links.ts";
import type { MongoGiven } from "./mongo-links.ts";
import { withOutput } from "./output.ts";
import type { TransferTally } from "./transfer-tally.ts";

type Collections = AsyncIterable<MongoCollection>;

export async function exportMongodb(
  target: string,
  given: MongoGiven,
  tally: TransferTally,
): Promise<void> {
  if (given.db !== undefined && given.namespace === undefined) {
    throw new CronosError("INVALID_ARGUMENT", "With --db say which namespace: --namespace name");
  }
  const from = await openOwnMongo(given);
  let to: MongoClient | undefined;
  try {
    if (!isMongoUrl(target)) return await writeFolder(target, collectionsOf(from, given), tally);
    to = await openMongodb(target);
    for await (const collection of collectionsOf(from, given)) {
      const db = to.db(collection.database);
      await copyCollection(collection, { db, sender: senderTo(db, collection.name, tally) }, tally);
    }
  } finally {
    await Promise.all([from.close(), to?.close()]);
  }
}

async function* collectionsOf(from: MongoClient, { namespace, db }: MongoGiven): Collections {
  let count = 0;
  for await (const collection of serverCollections(from, namespace)) {
    count++;
    yield { ...collection, database: db ?? collection.database };
  }
  if (count === 0) throw new CronosError("NOT_FOUND", `No buckets in ${namespace ?? "the server"}`);
}

interface InsertAnswer {
  readonly n: number;
  readonly writeErrors?: readonly { readonly errmsg: string }[];
}

/** Documents that are there already are skipped. */
function senderTo(db: Db, name: string, tally: TransferTally) {
  const place = `A document of ${db.databaseName}.${name}`;
  return (batch: readonly Buffer[]) => {
    const documents = batch.flatMap((bytes) => {
      const document = driverDocument(bytes);
      if (bytes.equals(BSON.serialize(document))) return [document];
      tally.refuse(place, "it has a value that the driver would change: export a folder");
      return [];
    });
    return async (): Promise<void> => {
      if (documents.length === 0) return;
      const answer = await db.command({ insert: name, documents, ordered: false });
      const { n, writeErrors = [] } = answer as InsertAnswer;
      for (const { errmsg } of writeErrors) {
        if (/ index: _id_ /.test(errmsg)) tally.skipped++;
        else tally.refuse(place, errmsg);
      }
      tally.wrote(n);
    };
  };
}

/** The folder appears when it is complete. */
async function writeFolder(
  folder: string,
  collections: Collections,
  tally: TransferTally,
): Promise<void> {
  if ((await readdir(folder).catch(() => [])).length > 0) {
    throw new CronosError("INVALID_ARGUMENT", `Folder ${folder} is not empty: name a new one`);
  }
  const partial = `${resolve(folder)}.${process.pid}.part`;
  try {
    for await (const collection of collections) await writeCollection(partial, collection, tally);
    await rename(partial, folder);
  } catch (cause) {
    await rm(partial, { recursive: true, force: true }).catch(() => {});
    const code = isCronosError(cause) ? undefined : systemCode(cause);
    if (code === undefined) throw cause;
    throw new CronosError("INVALID_ARGUMENT", `Cannot write ${folder}: ${code}`, { cause });
  }
}

async function writeCollection(
  folder: string,
  { database, name, type, options, indexes, documents }: MongoCollection,
  tally: TransferTally,
): Promise<void> {
  const own = join(folder, encodeURIComponent(database));
  await mkdir(own, { recursive: true });
  const path = join(own, encodeURIComponent(name));
  const about = { options, indexes, collectionName: name, type };
  const text = BSON.EJSON.stringify(about, { relaxed: false });
  await withOutput(`${path}.metadata.json`, (write) => write(text));
  if (type === "view") return tally.note(`${database}.${name} is a view`);
  await withOutput(`${path}.bson`, async (write) => {
    for await (const { document } of documents()) {
      await write(document);
      tally.wrote(1);
    }
  });
}
