/**
 * `cronosdb import mongodb`: collections with their options and indexes. Those are made over
 * MongoDB's protocol, which has all of them; documents go as in other imports, which is quicker,
 * unless they must pass a validator by, or JSON would take a field of theirs for a type.
 */
import type { Db, MongoClient } from "mongodb";
import { must } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import { printExtendedJson } from "../../bson/extended-json.ts";
import { copyCollection } from "./copy-collection.ts";
import type { CollectionTarget } from "./copy-collection.ts";
import { sendDocuments } from "./document-sink.ts";
import { documentPlace, insertBatch } from "./insert-batch.ts";
import { folderCollections, serverCollections } from "./mongo-collections.ts";
import type { MongoCollection } from "./mongo-collections.ts";
import { isMongoUrl, openMongodb, openOwnMongo } from "./mongo-links.ts";
import type { MongoGiven } from "./mongo-links.ts";
import { refuseOplog } from "./oplog-file.ts";
import { ServerLink } from "./server-link.ts";
import type { TransferTally } from "./transfer-tally.ts";

export async function importMongodb(
  source: string,
  given: MongoGiven,
  tally: TransferTally,
): Promise<void> {
  const { db: database, dryRun: isDryRun = false } = given;
  if (given.namespace !== undefined && database === undefined) {
    throw new CronosError("INVALID_ARGUMENT", "With --namespace say which database: --db name");
  }
  const from = isMongoUrl(source) ? await openMongodb(source) : undefined;
  let to: MongoClient | undefined;
  try {
    if (!isDryRun) to = await openOwnMongo(given);
    const link = new ServerLink(given);
    const collections =
      from === undefined ? folderCollections(source, database) : serverCollections(from, database);
    let count = 0;
    for await (const collection of collections) {
      count++;
      const namespace = given.namespace ?? collection.database;
      const renamed = { ...collection, database: namespace };
      const db = to?.db(namespace);
      await copyCollection(renamed, { db, sender: senderTo({ db, link, tally }, renamed) }, tally);
    }
    if (count === 0) throw new CronosError("NOT_FOUND", `No collections in ${database ?? "it"}`);
    if (from === undefined) await refuseOplog(source, database, tally);
  } finally {
    await Promise.all([from?.close(), to?.close()]);
  }
}

interface Parts {
  /** Undefined: nothing is written. */
  readonly db: Db | undefined;
  readonly link: ServerLink;
  readonly tally: TransferTally;
}

function senderTo(parts: Parts, collection: MongoCollection): CollectionTarget["sender"] {
  const { db, link, tally } = parts;
  const { name: bucket, database: namespace, options } = collection;
  const target = { bucket, namespace, isDryRun: db === undefined };
  const asJson: CollectionTarget["sender"] = (documents) => {
    const lines = documents.map((each) => printExtendedJson(each, { isCanonical: true }));
    const placeOf = (at: number) => documentPlace(collection, must(documents[at]));
    return async () => {
      const taken = await sendDocuments({ link, target, tally }, lines, placeOf);
      return taken.map((at) => must(documents[at]));
    };
  };
  return (documents) => {
    const isPlain = options["validator"] === undefined && !documents.some(mayHaveDollarName);
    if (db === undefined || isPlain) return asJson(documents);
    const { others, send } = insertBatch(collection, documents);
    const sendOthers = asJson(others);
    return async () => [...(await send(db, tally)), ...(await sendOthers())];
  };
}

/** A name such as $date ends with a zero. So do some texts, which only take the slower way. */
function mayHaveDollarName(document: Buffer): boolean {
  return /\$[A-Za-z]{3,}\0/.test(document.toString("latin1"));
}
