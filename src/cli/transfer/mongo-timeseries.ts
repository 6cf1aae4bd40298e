/** A time series collection of MongoDB as an ordinary one, which has each _id only once. */
import type { Db, Document } from "mongodb";
import { readDocument } from "../../bson/read.ts";
import type { BsonValue } from "../../bson/types.ts";
import { encodeDocument } from "../../bson/write.ts";
import { documentDigest } from "./document-digest.ts";
import { driverDocument } from "./driver-document.ts";
import type { MongoCollection } from "./mongo-collections.ts";

/** Its options and indexes. If measurements expire, an index of their time removes them. */
export function asOrdinary({
  options,
  indexes,
}: MongoCollection): Pick<MongoCollection, "options" | "indexes"> {
  const { timeseries, expireAfterSeconds, ...kept } = options;
  if (timeseries === undefined) return { options, indexes };
  if (expireAfterSeconds === undefined) return { options: kept, indexes };
  const field = String((timeseries as Document)["timeField"]);
  const own = indexes.find(({ key }) => Object.keys(key as Document).join() === field);
  const expiry = { ...(own ?? { key: { [field]: 1 }, name: `${field}_1` }), expireAfterSeconds };
  return { options: kept, indexes: [...indexes.filter((index) => index !== own), expiry] };
}

/**
 * Of measurements whose _id is taken, those that differ from the stored one, each with an _id that
 * the next run gives it again.
 */
export async function withOwnIds(
  db: Db,
  name: string,
  taken: readonly Buffer[],
): Promise<Buffer[]> {
  const ids = taken.map((document) => driverDocument(document).get("_id"));
  const filter: Document = { _id: { $in: ids } };
  const stored = new Set<string>();
  // With `raw` documents are the bytes that came.
  const found: AsyncIterable<Document> = db.collection(name).find(filter, { raw: true });
  for await (const document of found) stored.add(documentDigest(readDocument(document as Buffer)));
  return taken.flatMap((bytes) => {
    const document = readDocument(bytes);
    const digest = documentDigest(document);
    if (stored.has(digest)) return [];
    const id = new Map(Object.entries({ id: document.get("_id") ?? null, digest }));
    return [encodeDocument(new Map<string, BsonValue>([...document, ["_id", id]]))];
  });
}
