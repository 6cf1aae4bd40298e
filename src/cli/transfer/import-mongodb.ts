/**
 * `cronosdb import mongodb`: collections with their options and indexes. Those are made over
 * MongoDB's protocol, which has all of them; documents go as in other imports.
 */
import type { MongoClient } from "mongodb";
import { CronosError } from "../../base/errors.ts";
import { printExtendedJson } from "../../bson/extended-json.ts";
import { copyCollection } from "./copy-collection.ts";
import { sendDocuments } from "./document-sink.ts";
import { folderCollections, serverCollections } from "./mongo-collections.ts";
import { isMongoUrl, openMongodb, openOwnMongo } from "./mongo-links.ts";
import type { MongoGiven } from "./mongo-links.ts";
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
      const target = { bucket: collection.name, namespace, isDryRun };
      const sender = (documents: readonly Buffer[]) => {
        const lines = documents.map((each) => printExtendedJson(each, { isCanonical: true }));
        const places = documents.map(() => `A document of ${namespace}.${collection.name}`);
        return () => sendDocuments({ link, target, tally }, `${lines.join("\n")}\n`, places);
      };
      const renamed = { ...collection, database: namespace };
      await copyCollection(renamed, { db: to?.db(namespace), sender }, tally);
    }
    if (count === 0) throw new CronosError("NOT_FOUND", `No collections in ${database ?? "it"}`);
  } finally {
    await Promise.all([from?.close(), to?.close()]);
  }
}
