/**
 * Converts a MongoDB time series collection to an ordinary collection. Measurements may lack an
 * _id, share one, or be identical. A generated _id depends only on the content and on the number of
 * identical measurements before it, so every run assigns the same ids regardless of the read order.
 */
import { createHash } from "node:crypto";
import { isCronosError } from "../../base/errors.ts";
import { readDocument, readField } from "../../bson/read.ts";
import { BsonDate, ObjectId } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import { encodeDocument } from "../../bson/write.ts";
import { documentIdKey, withIdFirst, withNewId } from "../../models/documents/bucket-writer.ts";
import { pluralize } from "./pluralize.ts";
import { documentDigest } from "./document-digest.ts";
import type { DocumentWithPosition, MongoCollection } from "./mongo-collections.ts";
import { documentFrom, subdocumentOf, withoutFields } from "./document-fields.ts";
import type { CollectionDefinition } from "./mongo-definitions.ts";
import { ExternalLineSorter } from "./external-line-sorter.ts";
import type { TransferProgressTracker } from "./transfer-progress-tracker.ts";

export function isTimeseries({ options }: CollectionDefinition): boolean {
  return options.has("timeseries");
}

function timeFieldOf({ options }: CollectionDefinition): string {
  return String(subdocumentOf(options, "timeseries").get("timeField"));
}

/**
 * Returns the options and indexes of the equivalent ordinary collection. Expiry becomes a TTL index
 * on the time field.
 */
export function toOrdinaryCollection(
  definition: CollectionDefinition,
): Omit<CollectionDefinition, "type"> {
  if (!isTimeseries(definition)) return definition;
  const { indexes } = definition;
  const options = withoutFields(definition.options, "timeseries", "expireAfterSeconds");
  const expireAfterSeconds = definition.options.get("expireAfterSeconds");
  if (expireAfterSeconds === undefined) return { options, indexes };
  const field = timeFieldOf(definition);
  const own = indexes.find((index) => {
    const isWhole = !index.has("partialFilterExpression");
    return isWhole && [...subdocumentOf(index, "key").keys()].join() === field;
  });
  const isTaken = indexes.some((index) => index.get("name") === `${field}_1`);
  const name = isTaken ? `${field}_expiry` : `${field}_1`;
  const index = own ?? documentFrom({ key: new Map([[field, 1]]), name });
  const expiry = new Map([...index, ["expireAfterSeconds", expireAfterSeconds]]);
  return { options, indexes: [...indexes.filter((each) => each !== own), expiry] };
}

/**
 * Yields the measurements, sorted on disk so that identical ones are adjacent. Different
 * measurements may still share an _id, because only the target knows which of them is already
 * stored under it.
 */
export async function* readTimeseriesDocuments(
  collection: MongoCollection,
  tally: TransferProgressTracker,
): AsyncGenerator<DocumentWithPosition, void> {
  const lines = new ExternalLineSorter();
  const timeField = timeFieldOf(collection);
  let shared = 0;
  let missing = 0;
  try {
    for await (const { document } of collection.documents()) {
      const fields = readDocument(document);
      const id = fields.has("_id") ? Buffer.from(documentIdKey(document), "latin1") : undefined;
      const key = id?.toString("hex") ?? secondsOf(fields.get(timeField));
      lines.add([key, documentDigest(fields), document.toString("base64")].join("\t"));
    }
    let last = { key: "", digest: "", copy: 0 };
    for (const line of lines.sorted()) {
      const [key = "", digest = "", text = ""] = line.split("\t");
      const copy = key === last.key && digest === last.digest ? last.copy + 1 : 0;
      const document = Buffer.from(text, "base64");
      if (readField(document, "_id") === undefined) {
        missing++;
        const hash = createHash("sha256").update(`${digest} ${copy}`).digest("hex");
        yield { document: withNewId(document, new ObjectId(key + hash.slice(0, 16))) };
      } else {
        const isKept = copy === 0 && hasValidId(document);
        if (!isKept || key === last.key) shared++;
        yield { document: isKept ? document : withUniqueMeasurementId(document, copy) };
      }
      last = { key, digest, copy };
    }
  } finally {
    lines.close();
  }
  const collectionLabel = `${collection.database}.${collection.name}`;
  const note = (count: number, text: string): void => {
    if (count > 0) tally.note(`${collectionLabel}: ${pluralize(count, "measurements")} ${text}`);
  };
  note(missing, "without an _id: an ObjectId is derived from the content");
  note(shared, "with a repeated or invalid _id: it becomes {id, digest}");
}

/** Returns the timestamp part of an ObjectId, as eight hex digits. */
function secondsOf(time: BsonValue | undefined): string {
  const seconds = time instanceof BsonDate ? Math.floor(time.ms / 1000) : 0;
  return (seconds >>> 0).toString(16).padStart(8, "0");
}

function hasValidId(measurement: Buffer): boolean {
  try {
    withIdFirst(measurement, () => null);
    return true;
  } catch (error) {
    if (!isCronosError(error)) throw error;
    return false;
  }
}

/**
 * Gives a measurement a unique compound _id. `copy` is the number of identical measurements before
 * it.
 */
export function withUniqueMeasurementId(measurement: Buffer, copy = 0): Buffer {
  const document = readDocument(measurement);
  const id = document.get("_id") ?? null;
  const digest = documentDigest(document);
  const own = documentFrom({ id, digest, ...(copy === 0 ? {} : { copy }) });
  return encodeDocument(new Map<string, BsonValue>([...document, ["_id", own]]));
}
