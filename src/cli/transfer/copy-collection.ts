/**
 * Copies a collection to a server that speaks MongoDB's protocol: options, documents, indexes.
 * Indexes come last: building one is quicker than keeping it up to date.
 */
import type { Db } from "mongodb";
import { readDocument, readField } from "../../bson/read.ts";
import { ObjectId } from "../../bson/types.ts";
import type { BsonDocument } from "../../bson/types.ts";
import { withNewId } from "../../models/documents/bucket-writer.ts";
import { CHECKPOINT_COMPLETED_MARK } from "./checkpoint.ts";
import { pluralize } from "./pluralize.ts";
import { documentDigest } from "./document-digest.ts";
import { BATCH_DOCUMENTS_MAX } from "./document-import-writer.ts";
import { documentLabel } from "./insert-batch.ts";
import type { DocumentWithPosition, MongoCollection } from "./mongo-collections.ts";
import {
  createCollection,
  createIndex,
  differingOptions,
  listCollections,
} from "./mongo-definitions.ts";
import {
  toOrdinaryCollection,
  isTimeseries,
  readTimeseriesDocuments,
  withUniqueMeasurementId,
} from "./mongo-timeseries.ts";
import { BackgroundBatchSender } from "./background-batch-sender.ts";
import { compareWithStored } from "./stored-documents.ts";
import type { TransferProgressTracker } from "./transfer-progress-tracker.ts";

const BATCH_BYTES = 2 * 1024 * 1024;
const validationOptions = ["validator", "validationLevel", "validationAction"];
/**
 * The options that can make a target collection reject or remove documents if they differ from the
 * source.
 */
const retentionOptions = ["viewOn", "capped", "size", "max", "expireAfterSeconds"];

export interface CollectionCopyDestination {
  /** The database in which the collection and its indexes are created. */
  readonly db: Db;
  /** The database that holds the existing documents, if it is not `db`. */
  readonly stored?: Db | undefined;
  /**
   * Prepares a batch while the previous batch is in flight, and returns a function that sends it.
   * That function returns the documents whose _id already exists.
   */
  readonly sender: (documents: readonly Buffer[]) => () => Promise<readonly Buffer[]>;
  readonly isDryRun?: boolean;
  /**
   * Returns the reason why the documents would make an index build fail. It is used in a dry run,
   * where `db` has no documents.
   */
  readonly indexFault?: (name: string) => Promise<string | undefined>;
}

export async function copyCollection(
  collection: MongoCollection,
  target: CollectionCopyDestination,
  tally: TransferProgressTracker,
): Promise<void> {
  const { db } = target;
  const { database, name, type } = collection;
  const collectionLabel = `${database}.${name}`;
  const outcome = await defineCollection(collection, db, tally);
  if (type === "view")
    return outcome === "same" ? tally.note(`${collectionLabel} is a view`) : undefined;
  if (outcome === "unfit") {
    for await (const _ of collection.documents()) tally.refuseMany(1);
    return;
  }
  const before = tally.written + tally.skipped;
  await copyDocuments(collection, target, tally);
  if (collection.options.get("capped") === true && target.isDryRun !== true) {
    // Report the documents that the capped target has evicted. The source can exceed its own limits
    // after an update or a collMod.
    const sent = tally.written + tally.skipped - before;
    const lost = sent - (await db.collection(name).estimatedDocumentCount());
    if (lost > 0) {
      tally.refuse(
        `${pluralize(lost, "documents")} of ${collectionLabel}`,
        "removed to keep within its cap",
      );
      tally.refuseMany(lost - 1);
      tally.wrote(-Math.min(lost, tally.written));
    }
  }
  for (const index of toOrdinaryCollection(collection).indexes) {
    const own = String(index.get("name"));
    if (own === "_id_") continue;
    const fault = (await createIndex(db, name, index)) ?? (await target.indexFault?.(own));
    if (fault !== undefined) tally.refuse(`Index ${own} of ${collectionLabel}`, fault);
  }
}

/** Creates the collection, or compares the existing one, which is never changed. */
async function defineCollection(
  collection: MongoCollection,
  db: Db,
  tally: TransferProgressTracker,
): Promise<"same" | "different" | "unfit"> {
  const { database, name, type, lacksDefinition = false } = collection;
  const collectionLabel = `${database}.${name}`;
  const what = `${type === "view" ? "View" : "Collection"} ${collectionLabel}`;
  const [existing] = await listCollections(db, { name });
  const isKept = existing?.type === "timeseries";
  const { options } = isKept ? collection : toOrdinaryCollection(collection);
  if (isTimeseries(collection) && !isKept)
    tally.note(`${collectionLabel} is an ordinary collection now`);
  if (lacksDefinition)
    tally.note(`${collectionLabel} has no metadata file, and so no options or indexes`);
  if (existing === undefined) {
    const fault = await createCollection(db, name, options);
    if (fault !== undefined) tally.refuse(what, fault);
    return fault === undefined ? "same" : "different";
  }
  const names = differingOptions(options, existing.options).filter((each) => {
    if (lacksDefinition) return each === "viewOn";
    // A validator that exists only on the target is not a conflict. Each document that it rejects
    // is reported separately.
    return options.has("validator") || !validationOptions.includes(each);
  });
  if (!options.has("validator") && existing.options.has("validator")) {
    tally.note(`${collectionLabel} keeps its validator, which the source does not have`);
  }
  if (names.length === 0) return "same";
  const isUnfit = type !== "view" && losesDocuments(existing.options, names);
  const effect = isUnfit ? "it is not changed, and gets no documents" : "they are not changed";
  const reason = `it exists with different options (${names.join(", ")}); ${effect}`;
  tally.refuse(what, `${reason}. Drop it, or give it the options of the source`);
  return isUnfit ? "unfit" : "different";
}

function losesDocuments(options: BsonDocument, differing: readonly string[]): boolean {
  const isLimited = retentionOptions.some((name) => options.has(name));
  return isLimited && differing.some((name) => retentionOptions.includes(name));
}

/**
 * Adds an _id to dumped documents that lack one. The id is deterministic, so a repeated import
 * creates no duplicates.
 */
async function* withIds(
  { database, name, documents }: MongoCollection,
  after: string | undefined,
  tally: TransferProgressTracker,
): AsyncGenerator<DocumentWithPosition, void> {
  let count = 0;
  for await (const each of documents(after)) {
    const { document, mark } = each;
    if (readField(document, "_id") !== undefined) {
      yield each;
      continue;
    }
    count++;
    // For a dump, use the checkpoint position, which is the document's position in the file.
    const position = Number(mark?.() ?? count)
      .toString(16)
      .padStart(8, "0")
      .slice(-8);
    const id = new ObjectId(position + documentDigest(readDocument(document)));
    yield { document: withNewId(document, id), mark };
  }
  if (count === 0) return;
  const how = "an ObjectId is derived from the position and the content";
  tally.note(`${database}.${name}: ${pluralize(count, "documents")} without an _id: ${how}`);
}

async function copyDocuments(
  collection: MongoCollection,
  target: CollectionCopyDestination,
  tally: TransferProgressTracker,
): Promise<void> {
  const { database, name } = collection;
  const { checkpoint } = tally;
  const part = `${database}.${name}`;
  const after = checkpoint.markOf(part);
  if (after === CHECKPOINT_COMPLETED_MARK) return;
  const batchSender = new BackgroundBatchSender();
  let batch: Buffer[] = [];
  let bytes = 0;
  let markOfLast: (() => string) | undefined;
  const flush = async (): Promise<void> => {
    const send = target.sender(batch);
    const mark = markOfLast?.();
    batch = [];
    bytes = 0;
    await batchSender.send(async () => {
      await resolveDuplicateIds(await send(), { collection, target }, tally);
      if (mark !== undefined) checkpoint.reach(part, mark);
    });
  };
  const documents = isTimeseries(collection)
    ? readTimeseriesDocuments(collection, tally)
    : withIds(collection, after, tally);
  for await (const { document, mark } of documents) {
    // A document that exceeds the batch size, up to 16 MB, is sent in its own batch.
    const isFull = batch.length >= BATCH_DOCUMENTS_MAX || bytes + document.length > BATCH_BYTES;
    if (isFull && batch.length > 0) await flush();
    batch.push(document);
    bytes += document.length;
    markOfLast = mark;
  }
  if (batch.length > 0) await flush();
  await batchSender.end();
  checkpoint.reach(part, CHECKPOINT_COMPLETED_MARK);
}

/**
 * Handles documents whose _id already exists. They count as skipped only if the stored document is
 * identical.
 */
async function resolveDuplicateIds(
  taken: readonly Buffer[],
  {
    collection,
    target,
  }: Readonly<{ collection: MongoCollection; target: CollectionCopyDestination }>,
  tally: TransferProgressTracker,
): Promise<void> {
  if (taken.length === 0) return;
  const { name } = collection;
  const found = await compareWithStored((target.stored ?? target.db).collection(name), taken);
  // Treat a duplicate _id that is not found as a conflict too: it equals another _id under the
  // collection's collation.
  const others = found === undefined ? [] : [...found.different, ...found.missing];
  tally.skipped += taken.length - others.length;
  if (others.length > 0 && isTimeseries(collection)) {
    const there = await target.sender(others.map((each) => withUniqueMeasurementId(each)))();
    tally.skipped += there.length;
    return;
  }
  for (const each of others) {
    tally.refuse(documentLabel(collection, each), "another document has its _id");
  }
}
