/**
 * Implements `cronosdb import mongodb`. Collections and indexes are created over the MongoDB
 * protocol, which supports all their options. Documents are sent over HTTP, which is faster. They
 * use the MongoDB protocol only if they must bypass a validator, are large, or have a field that
 * Extended JSON would mistake for a type.
 */
import type { Db, MongoClient } from "mongodb";
import { must } from "../../base/assert.ts";
import { CronosError, isCronosError } from "../../base/errors.ts";
import { printExtendedJson } from "../../bson/extended-json.ts";
import { DOCUMENT_BYTES_MAX, withIdFirst } from "../../models/documents/bucket-writer.ts";
import { copyCollection } from "./copy-collection.ts";
import type { CollectionCopyDestination } from "./copy-collection.ts";
import { pluralize } from "./pluralize.ts";
import { sendDocuments } from "./document-import-writer.ts";
import { documentLabel, prepareInsertBatch } from "./insert-batch.ts";
import { readDumpCollections, readServerCollections } from "./mongo-collections.ts";
import type { MongoCollection } from "./mongo-collections.ts";
import { isAccountCollection } from "./mongo-internals.ts";
import { isMongoUrl, openMongodb, openCronosMongoClient } from "./mongo-connections.ts";
import type { MongoTransferFlags } from "./mongo-connections.ts";
import { createDryRunTarget } from "./mongo-prediction.ts";
import type { MongoScratchDatabase } from "./mongo-scratch-database.ts";
import { reportUnappliedOplog } from "./oplog-file.ts";
import { TransferHttpClient } from "./transfer-http-client.ts";
import type { TransferProgressTracker } from "./transfer-progress-tracker.ts";

/**
 * The largest document that is sure to fit into the server's 32 MB line limit as JSON, which can be
 * 16 times larger than BSON.
 */
const PLAIN_BYTES_MAX = 2 * 1024 * 1024;
const LINE_BYTES_MAX = 32 * 1024 * 1024;
const DRY_RUN_WAIT_MS = 2_000;

export async function importMongodb(
  source: string,
  given: MongoTransferFlags,
  tally: TransferProgressTracker,
): Promise<void> {
  const { db: database, dryRun: isDryRun = false } = given;
  if (given.namespace !== undefined && database === undefined) {
    throw new CronosError("INVALID_ARGUMENT", "With --namespace say which database: --db name");
  }
  const from = isMongoUrl(source) ? await openMongodb(source) : undefined;
  let to: MongoClient | undefined;
  let rehearsal: MongoScratchDatabase | undefined;
  try {
    to = await (isDryRun ? openIfRunning(given, tally) : openCronosMongoClient(given));
    if (isDryRun)
      rehearsal = await (await import("./mongo-scratch-database.ts")).openScratchDatabase();
    const link = new TransferHttpClient(given);
    const selection = { wanted: database, tally, isMongodb: true };
    const collections = from
      ? readServerCollections(from, selection)
      : readDumpCollections(source, selection);
    let count = 0;
    for await (const collection of collections) {
      count++;
      if (isAccountCollection(collection.name)) {
        await refuseAccounts(collection, tally);
        continue;
      }
      const namespace = given.namespace ?? collection.database;
      const renamed = { ...collection, database: namespace };
      const db = must(rehearsal?.client ?? to).db(namespace);
      const stored = to?.db(namespace);
      const target: CollectionCopyDestination = isDryRun
        ? await createDryRunTarget({ db, stored, tally }, renamed)
        : { db, sender: senderTo({ db, link, tally }, renamed) };
      const sender: CollectionCopyDestination["sender"] = (batch) => {
        return target.sender(batch.filter((each) => isStorable(each, renamed, tally)));
      };
      await copyCollection(renamed, { ...target, sender }, tally);
    }
    if (count + tally.refused === 0) {
      throw new CronosError("NOT_FOUND", `No collections in ${database ?? "it"}`);
    }
    if (from === undefined) await reportUnappliedOplog(source, database, tally);
  } finally {
    await Promise.all([from?.close(), to?.close(), rehearsal?.close()]);
  }
}

async function refuseAccounts(
  collection: MongoCollection,
  tally: TransferProgressTracker,
): Promise<void> {
  const { database, name, documents } = collection;
  let count = 0;
  for await (const _ of documents()) count++;
  if (count === 0) return;
  const itemLabel = `${pluralize(count, name.slice(name.lastIndexOf(".") + 1))} in ${database}.${name}`;
  tally.refuse(itemLabel, "users and roles are not copied: create them in CronosDB");
  tally.refuseMany(count - 1);
}

async function openIfRunning(
  given: MongoTransferFlags,
  tally: TransferProgressTracker,
): Promise<MongoClient | undefined> {
  try {
    return await openCronosMongoClient(given, DRY_RUN_WAIT_MS);
  } catch (error) {
    if (!isCronosError(error)) throw error;
    tally.note(`${error.message}. The dry run assumes an empty server`);
    return undefined;
  }
}

interface Dependencies {
  readonly db: Db;
  readonly link: TransferHttpClient;
  readonly tally: TransferProgressTracker;
}

function senderTo(
  deps: Dependencies,
  collection: MongoCollection,
): CollectionCopyDestination["sender"] {
  const { db, link, tally } = deps;
  const { name: bucket, database: namespace, options } = collection;
  const target = { bucket, namespace, isDryRun: false };
  const asJson: CollectionCopyDestination["sender"] = (documents) => {
    const lines = documents.map((each) => printExtendedJson(each, { isCanonical: true }));
    const labelAt = (at: number) => documentLabel(collection, must(documents[at]));
    return async () => {
      // Reject a document that is too large as JSON. Such a document is always alone in its batch.
      if (lines.length === 1 && Buffer.byteLength(must(lines[0])) > LINE_BYTES_MAX) {
        tally.refuse(labelAt(0), "the driver would change it, and it is too large as JSON");
        return [];
      }
      const taken = await sendDocuments({ link, target, tally }, lines, labelAt);
      return taken.map((at) => must(documents[at]));
    };
  };
  return (documents) => {
    const isSpecial = (each: Buffer) => each.length > PLAIN_BYTES_MAX || mayHaveDollarName(each);
    if (!options.has("validator") && !documents.some(isSpecial)) return asJson(documents);
    const { others, send } = prepareInsertBatch(collection, documents);
    const sendOthers = asJson(others);
    return async () => [...(await send(db, tally)), ...(await sendOthers())];
  };
}

/**
 * Returns false and counts a rejection if no bucket could store the document. It is checked locally
 * so that a dry run reports it.
 */
function isStorable(
  document: Buffer,
  collection: MongoCollection,
  tally: TransferProgressTracker,
): boolean {
  let fault = `it has ${document.length} bytes: expected at most ${DOCUMENT_BYTES_MAX}`;
  try {
    if (withIdFirst(document, () => null).length <= DOCUMENT_BYTES_MAX) return true;
  } catch (error) {
    if (!isCronosError(error)) throw error;
    fault = error.message;
  }
  tally.refuse(documentLabel(collection, document), fault);
  return false;
}

/**
 * Looks for a NUL-terminated field name such as $date. Strings can also match, which only selects
 * the slower path.
 */
function mayHaveDollarName(document: Buffer): boolean {
  return /\$[A-Za-z]{3,}\0/.test(document.toString("latin1"));
}
