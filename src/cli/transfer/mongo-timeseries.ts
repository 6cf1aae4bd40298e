/** A time series collection of MongoDB as an ordinary one, which has each _id only once. */
import type { Document } from "mongodb";
import { readDocument } from "../../bson/read.ts";
import type { BsonValue } from "../../bson/types.ts";
import { encodeDocument } from "../../bson/write.ts";
import { documentDigest } from "./document-digest.ts";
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

/** A measurement whose _id another one has, with an _id that the next run gives it again. */
export function withOwnId(measurement: Buffer): Buffer {
  const document = readDocument(measurement);
  const digest = documentDigest(document);
  const id = new Map(Object.entries({ id: document.get("_id") ?? null, digest }));
  return encodeDocument(new Map<string, BsonValue>([...document, ["_id", id]]));
}
