/**
 * Reads collections from a running MongoDB or a mongodump folder. Documents are kept as raw BSON.
 */
import { readdir, stat } from "node:fs/promises";
import { basename, join, resolve } from "node:path";
import { MongoServerError } from "mongodb";
import type { Collection, Db, MongoClient } from "mongodb";
import { systemErrorCode } from "../../base/any-realm.ts";
import { CronosError, isCronosError } from "../../base/errors.ts";
import { tryOrUndefined } from "../../base/or-undefined.ts";
import { parseExtendedDocument } from "../../bson/extended-json.ts";
import { validateBsonDocument, readField } from "../../bson/read.ts";
import { isArray, isDocument } from "../../bson/types.ts";
import { encodeDocument } from "../../bson/write.ts";
import { subdocumentOf } from "./document-fields.ts";
import { asRawCursor, toDriverDocument } from "./driver-document.ts";
import { listCollections, listIndexes } from "./mongo-definitions.ts";
import type { CollectionDefinition, ListedCollection } from "./mongo-definitions.ts";
import { isSkippedCollection, isInternalDatabase } from "./mongo-internals.ts";
import { readSourceBytes } from "./source-bytes.ts";
import type { TransferProgressTracker } from "./transfer-progress-tracker.ts";

const DOCUMENT_BYTES_MAX = 64 * 1024 * 1024;

export interface MongoCollection extends CollectionDefinition {
  readonly database: string;
  readonly name: string;
  /** True if the dump has the collection's documents but no metadata file. */
  readonly lacksDefinition?: boolean;
  /** Yields all documents, or only those after the checkpoint position `after`. */
  readonly documents: (after?: string) => AsyncIterable<DocumentWithPosition>;
}

export interface CollectionSelection {
  /** The database to read, or undefined for all databases. */
  readonly wanted: string | undefined;
  /** The tally to which unreadable collections are reported. */
  readonly tally: TransferProgressTracker;
}

export interface DocumentWithPosition {
  readonly document: Buffer;
  /** Returns the document's checkpoint position. It is absent if the source cannot be resumed. */
  readonly mark?: (() => string) | undefined;
}

/**
 * Yields the server's collections. With `isMongodb`, MongoDB's internal collections are skipped.
 */
export async function* readServerCollections(
  client: MongoClient,
  { wanted, tally, isMongodb }: CollectionSelection & { readonly isMongodb: boolean },
): AsyncGenerator<MongoCollection, void, undefined> {
  const { databases } = await client.db().admin().listDatabases({ nameOnly: true });
  for (const { name: database } of databases) {
    if (wanted !== undefined && database !== wanted) continue;
    const db = client.db(database);
    // Tolerate errors on MongoDB's internal databases, which even its read-any-database roles do
    // not cover.
    const mayBeClosed = (error: unknown): error is MongoServerError => {
      return (
        error instanceof MongoServerError && isInternalDatabase(database) && wanted === undefined
      );
    };
    const listed = await listCollections(db).catch((error: unknown) => {
      if (!mayBeClosed(error)) throw error;
      tally.note(`The database ${database} cannot be listed, and is not copied`);
      return [];
    });
    for (const about of listed) {
      if (isMongodb && isSkippedCollection(database, about.name, wanted)) continue;
      const collection = await serverCollection(db, about).catch((error: unknown) => {
        if (!(error instanceof MongoServerError)) throw error;
        tally.refuse(`Collection ${database}.${about.name}`, error.message);
      });
      if (collection !== undefined) yield collection;
    }
  }
}

async function serverCollection(db: Db, about: ListedCollection): Promise<MongoCollection> {
  const collection = db.collection(about.name);
  // Read in _id order, except for capped collections, which must keep their natural order, and time
  // series, which have no _id index.
  const isById = about.type === "collection" && about.options.get("capped") !== true;
  const documents = (after?: string) => {
    return isById ? foundById(collection, after) : foundInOrder(collection);
  };
  return { ...about, database: db.databaseName, indexes: await listIndexes(db, about), documents };
}

/**
 * Yields documents in _id order. The checkpoint position is a base64-encoded document with the _id.
 */
async function* foundById(
  collection: Collection,
  after: string | undefined,
): AsyncGenerator<DocumentWithPosition, void, undefined> {
  const last = after === undefined ? undefined : toDriverDocument(Buffer.from(after, "base64"));
  // Compare inside $expr, because a plain $gt would find only ids of the same BSON type.
  const afterLastIdFilter = { $expr: { $gt: ["$_id", { $literal: last?.get("_id") }] } };
  const filter = last === undefined ? {} : afterLastIdFilter;
  for await (const document of asRawCursor(
    collection.find(filter, { raw: true, sort: { _id: 1 } }),
  )) {
    const id = (): Buffer => encodeDocument(new Map([["_id", readField(document, "_id") ?? null]]));
    yield { document, mark: () => id().toString("base64") };
  }
}

async function* foundInOrder(collection: Collection): AsyncGenerator<DocumentWithPosition, void> {
  for await (const document of asRawCursor(collection.find({}, { raw: true }))) yield { document };
}

/** Yields the documents of a dump file. The checkpoint position is the number of documents read. */
async function* foundInFile(path: string, after = "0"): AsyncGenerator<DocumentWithPosition, void> {
  let count = 0;
  for await (const document of readBsonDocuments(readSourceBytes(path), basename(path))) {
    const own = ++count;
    if (own > Number(after)) yield { document, mark: () => String(own) };
  }
}

/** Yields the collections in `folder`, which is a whole dump or one database of a dump. */
export async function* readDumpCollections(
  folder: string,
  { wanted, tally }: CollectionSelection,
): AsyncGenerator<MongoCollection, void, undefined> {
  const entries = await entriesOf(folder);
  const oplog = await findOplogFile(folder);
  const folders: string[] = [];
  // Find the subfolders with stat(), so that symbolic links to folders count too.
  for (const { name } of entries) {
    if ((await stat(join(folder, name))).isDirectory()) folders.push(name);
  }
  const isCollection = (path: string) => collectionFile.test(path) && path !== oplog;
  const own = entries.some(({ name }) => isCollection(join(folder, name))) ? [""] : [];
  if (folders.length + own.length === 0) throw noDump(folder);
  for (const each of [...own, ...folders]) {
    const database = each === "" ? basename(resolve(folder)) : each;
    if (wanted !== undefined && database !== wanted) continue;
    for (const [encoded, files] of await filesIn(join(folder, each), oplog)) {
      if (isSkippedCollection(database, nameOf(encoded), wanted)) continue;
      const collection = await dumpedCollection({ database, name: nameOf(encoded) }, files);
      const collectionRef = `Collection ${database}.${collection.name}`;
      if (collection.type === "timeseries") {
        const reason = "a dump has time series in a form of their own";
        tally.refuse(collectionRef, `${reason}: import from the running server`);
        continue;
      }
      if (files.bson === undefined && collection.type !== "view") {
        tally.refuse(
          collectionRef,
          `the dump lacks its documents: expected the file ${encoded}.bson`,
        );
      }
      yield collection;
    }
  }
}

interface DumpFiles {
  readonly bson?: string;
  readonly metadata?: string;
}

/** The paths of the files of each collection, by its encoded name. */
async function filesIn(folder: string, oplog: string | undefined): Promise<Map<string, DumpFiles>> {
  const found = new Map<string, DumpFiles>();
  for (const { name } of await entriesOf(folder)) {
    const [, encoded, kind] = collectionFile.exec(name) ?? [];
    const path = join(folder, name);
    if (encoded === undefined || path === oplog) continue;
    const files = found.get(encoded);
    const own = kind === "bson" ? "bson" : "metadata";
    if (files?.[own] !== undefined) {
      const text = `The dump has both ${files[own]} and ${name}: expected one of them`;
      throw new CronosError("INVALID_ARGUMENT", text);
    }
    found.set(encoded, { ...files, [own]: path });
  }
  return found;
}

async function dumpedCollection(
  collectionRef: Pick<MongoCollection, "database" | "name">,
  { bson, metadata }: DumpFiles,
): Promise<MongoCollection> {
  const documents = (after?: string) => (bson === undefined ? none() : foundInFile(bson, after));
  if (metadata !== undefined)
    return { ...collectionRef, ...(await definitionIn(metadata)), documents };
  const definition = { type: "collection", options: new Map(), indexes: [] };
  return { ...collectionRef, ...definition, lacksDefinition: true, documents };
}

/**
 * Returns the path of the oplog from `mongodump --oplog`, if any. A collection named "oplog" is
 * recognized by its metadata file.
 */
export async function findOplogFile(folder: string): Promise<string | undefined> {
  const names = (await entriesOf(folder)).map(({ name }) => name);
  if (names.some((name) => name.startsWith("oplog.metadata.json"))) return undefined;
  const file = names.find((name) => /^oplog\.bson(?:\.gz)?$/.test(name));
  return file === undefined ? undefined : join(folder, file);
}

const collectionFile = /^(.+)\.(bson|metadata\.json)(?:\.gz)?$/;

/** Decodes a file name. mongodump URL-encodes collection names, but old versions did not. */
function nameOf(encoded: string): string {
  return tryOrUndefined(() => decodeURIComponent(encoded.replaceAll("+", " "))) ?? encoded;
}

async function entriesOf(folder: string) {
  try {
    const entries = await readdir(folder, { withFileTypes: true });
    return entries.toSorted((a, b) => (a.name < b.name ? -1 : 1));
  } catch (error) {
    if (systemErrorCode(error) === undefined) throw error;
    throw noDump(folder);
  }
}

function noDump(folder: string): CronosError {
  const expected = "expected a folder that mongodump wrote, or mongodb://host:27017";
  return new CronosError("NOT_FOUND", `No dump in ${folder}: ${expected}`);
}

async function* none(): AsyncGenerator<DocumentWithPosition, void, undefined> {}

async function definitionIn(
  file: string,
): Promise<CollectionDefinition & { readonly name?: string }> {
  const parts: Buffer[] = [];
  for await (const part of readSourceBytes(file)) parts.push(part);
  const text = Buffer.concat(parts).toString("utf8");
  // Parse as a query, because $regex in validators and pipelines is an operator, not a BSON value.
  const about = parseExtendedDocument(text, { what: basename(file), isQuery: true });
  const options = subdocumentOf(about, "options");
  const listed = about.get("indexes");
  const name = about.get("collectionName");
  // Infer the collection's type if necessary, because old versions of mongodump did not write it.
  const type = options.has("viewOn") ? "view" : String(about.get("type") || "collection");
  const indexes = isArray(listed) ? listed.filter(isDocument) : [];
  // Prefer the name in the metadata, because long file names are truncated.
  return { type, options, indexes, ...(typeof name === "string" ? { name } : {}) };
}

/** Splits a byte stream into length-prefixed BSON documents and validates each. */
export async function* readBsonDocuments(
  parts: AsyncIterable<Buffer>,
  file: string,
): AsyncGenerator<Buffer, void, undefined> {
  let held: Buffer[] = [];
  let bytes = 0;
  let needed = 4;
  for await (const part of parts) {
    held.push(part);
    bytes += part.length;
    if (bytes < needed) continue;
    const whole = Buffer.concat(held);
    let at = 0;
    for (needed = 4; whole.length - at >= 4; at += needed) {
      needed = whole.readInt32LE(at);
      if (needed < 5 || needed > DOCUMENT_BYTES_MAX) throw damaged(file);
      if (whole.length - at < needed) break;
      const document = whole.subarray(at, at + needed);
      yield checked(document, file);
    }
    held = [whole.subarray(at)];
    bytes = whole.length - at;
    if (bytes < 4) needed = 4;
  }
  if (bytes > 0) throw damaged(file);
}

function checked(document: Buffer, file: string): Buffer {
  try {
    validateBsonDocument(document);
    return document;
  } catch (cause) {
    if (!isCronosError(cause)) throw cause;
    throw new CronosError(cause.code, `${file} is damaged: ${cause.message}`, { cause });
  }
}

function damaged(file: string): CronosError {
  return new CronosError(
    "INVALID_ARGUMENT",
    `${file} is damaged or cut: it is no list of documents`,
  );
}
