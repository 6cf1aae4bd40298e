/**
 * Implements `cronosdb export mongodb`, which copies buckets with their options and indexes to a
 * running MongoDB, or to a folder in mongodump's format:
 *
 *   <folder>/<database>/<collection>.bson            the concatenated documents
 *   <folder>/<database>/<collection>.metadata.json   options and indexes (a view's only file)
 */
import { createHash } from "node:crypto";
import { createWriteStream } from "node:fs";
import { mkdir, readdir, rename, rm, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { pipeline } from "node:stream/promises";
import type { Db, MongoClient } from "mongodb";
import { systemErrorCode } from "../../base/any-realm.ts";
import { CronosError, isCronosError } from "../../base/errors.ts";
import { printExtendedJson } from "../../bson/extended-json.ts";
import { copyCollection } from "./copy-collection.ts";
import { documentLabel, prepareInsertBatch } from "./insert-batch.ts";
import { readServerCollections } from "./mongo-collections.ts";
import type { MongoCollection } from "./mongo-collections.ts";
import { documentFrom } from "./document-fields.ts";
import { isMongoUrl, openMongodb, openCronosMongoClient } from "./mongo-connections.ts";
import type { MongoTransferFlags } from "./mongo-connections.ts";
import type { TransferProgressTracker } from "./transfer-progress-tracker.ts";

/**
 * File names are limited to 255 bytes, and mongorestore recognizes a truncated name by exactly this
 * length.
 */
const NAME_LENGTH_MAX = 238;

type Collections = AsyncIterable<MongoCollection>;

export async function exportMongodb(
  target: string,
  given: MongoTransferFlags,
  tally: TransferProgressTracker,
): Promise<void> {
  if (given.db !== undefined && given.namespace === undefined) {
    throw new CronosError("INVALID_ARGUMENT", "With --db say which namespace: --namespace name");
  }
  const from = await openCronosMongoClient(given);
  let to: MongoClient | undefined;
  try {
    const collections = collectionsOf(from, given, tally);
    if (!isMongoUrl(target)) return await writeFolder(target, collections, tally);
    to = await openMongodb(target);
    for await (const collection of collections) {
      const db = to.db(collection.database);
      await copyCollection(collection, { db, sender: senderTo(db, collection, tally) }, tally);
    }
  } finally {
    await Promise.all([from.close(), to?.close()]);
  }
}

async function* collectionsOf(
  from: MongoClient,
  { namespace, db }: MongoTransferFlags,
  tally: TransferProgressTracker,
): Collections {
  const selection = { wanted: namespace, tally, isMongodb: false };
  let count = 0;
  for await (const collection of readServerCollections(from, selection)) {
    count++;
    yield { ...collection, database: db ?? collection.database };
  }
  if (count === 0) throw new CronosError("NOT_FOUND", `No buckets in ${namespace ?? "the server"}`);
}

function senderTo(db: Db, collection: MongoCollection, tally: TransferProgressTracker) {
  return (batch: readonly Buffer[]) => {
    const { others, send } = prepareInsertBatch(collection, batch);
    const reason = "it has a value that the driver would change: export a folder";
    for (const document of others) tally.refuse(documentLabel(collection, document), reason);
    return () => send(db, tally);
  };
}

/** Writes the dump to a temporary folder and renames it when it is complete. */
async function writeFolder(
  folder: string,
  collections: Collections,
  tally: TransferProgressTracker,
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
    const code = isCronosError(cause) ? undefined : systemErrorCode(cause);
    if (code === undefined) throw cause;
    throw new CronosError("INVALID_ARGUMENT", `Cannot write ${folder}: ${code}`, { cause });
  }
}

async function writeCollection(
  folder: string,
  { database, name, type, options, indexes, documents }: MongoCollection,
  tally: TransferProgressTracker,
): Promise<void> {
  const own = join(folder, encodeURIComponent(database));
  await mkdir(own, { recursive: true });
  const path = join(own, fileName(name));
  const about = documentFrom({ options, indexes, collectionName: name, type });
  const text = printExtendedJson(about, { isCanonical: true });
  await writeFile(`${path}.metadata.json`, text, { flush: true });
  if (type === "view") return tally.note(`${database}.${name} is a view`);
  async function* counted(): AsyncGenerator<Buffer, void> {
    for await (const { document } of documents()) {
      yield document;
      tally.wrote(1);
    }
  }
  await pipeline(counted, createWriteStream(`${path}.bson`, { flush: true }));
}

/**
 * Encodes a collection's file name. As in mongodump, a long name is truncated and ends with its
 * hash. The metadata has the full name.
 */
function fileName(collection: string): string {
  const encoded = encodeURIComponent(collection);
  if (encoded.length <= NAME_LENGTH_MAX) return encoded;
  const end = `%24${createHash("sha1").update(collection).digest("base64url")}`;
  return encoded.slice(0, NAME_LENGTH_MAX - end.length) + end;
}
