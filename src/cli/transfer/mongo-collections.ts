/** Collections of a running MongoDB, or of a folder that mongodump wrote. Documents stay BSON. */
import { readdir, stat } from "node:fs/promises";
import { basename, join, resolve } from "node:path";
import { BSON } from "mongodb";
import type { Collection, CollectionInfo, Document, MongoClient } from "mongodb";
import { systemCode } from "../../base/any-realm.ts";
import { CronosError, isCronosError } from "../../base/errors.ts";
import { checkDocument, readField } from "../../bson/read.ts";
import { encodeDocument } from "../../bson/write.ts";
import { driverDocument, exact } from "./driver-document.ts";
import { sourceBytes } from "./source-bytes.ts";

const DOCUMENT_BYTES_MAX = 64 * 1024 * 1024;
const ownDatabases: ReadonlySet<string> = new Set(["admin", "config", "local"]);

export interface MongoCollection {
  readonly database: string;
  readonly name: string;
  /** "collection", "view" or "timeseries"; "packed": a time series collection of a dump. */
  readonly type: string;
  readonly options: Document;
  readonly indexes: readonly Document[];
  /** All of them, or those behind the one with this mark. */
  readonly documents: (after?: string) => AsyncIterable<MarkedDocument>;
}

export interface MarkedDocument {
  readonly document: Buffer;
  /** Absent where reading cannot go on behind a document. */
  readonly mark?: (() => string) | undefined;
}

export async function* serverCollections(
  client: MongoClient,
  wanted: string | undefined,
): AsyncGenerator<MongoCollection, void, undefined> {
  const { databases } = await client.db().admin().listDatabases({ nameOnly: true });
  for (const { name: database } of databases) {
    if (!isWanted(database, wanted)) continue;
    const db = client.db(database);
    const found = await db.listCollections({}, { nameOnly: false }).toArray();
    for (const { name, type = "collection", options = {} } of found as CollectionInfo[]) {
      if (name.startsWith("system.")) continue;
      const collection = db.collection(name);
      const isView = type === "view";
      const indexes = isView ? [] : await collection.listIndexes(exact).toArray();
      // Capped ones must keep their order, and time series have no index of _id.
      const isById = type === "collection" && options["capped"] !== true;
      const documents = (after?: string) => {
        return isById ? foundById(collection, after) : foundInOrder(collection);
      };
      yield { database, name, type, options, indexes, documents };
    }
  }
}

/** The mark is the _id, as a document in base64. */
async function* foundById(
  collection: Collection,
  after: string | undefined,
): AsyncGenerator<MarkedDocument, void, undefined> {
  const last = after === undefined ? undefined : driverDocument(Buffer.from(after, "base64"));
  // $gt outside of $expr would find only ids of the same type.
  const isBehind = { $expr: { $gt: ["$_id", { $literal: last?.get("_id") }] } };
  const filter = last === undefined ? {} : isBehind;
  for await (const document of asBytes(collection.find(filter, { raw: true, sort: { _id: 1 } }))) {
    const id = (): Buffer => encodeDocument(new Map([["_id", readField(document, "_id") ?? null]]));
    yield { document, mark: () => id().toString("base64") };
  }
}

async function* foundInOrder(collection: Collection): AsyncGenerator<MarkedDocument, void> {
  for await (const document of asBytes(collection.find({}, { raw: true }))) yield { document };
}

/** With `raw` documents are the bytes that came. */
function asBytes(cursor: AsyncIterable<Document>): AsyncIterable<Buffer> {
  return cursor as AsyncIterable<Buffer>;
}

/** The mark is the count. */
async function* foundInFile(path: string, after = "0"): AsyncGenerator<MarkedDocument, void> {
  let count = 0;
  for await (const document of documentsIn(sourceBytes(path), basename(path))) {
    const own = ++count;
    if (own > Number(after)) yield { document, mark: () => String(own) };
  }
}

/** Of a whole dump, or of one database in it. */
export async function* folderCollections(
  folder: string,
  wanted: string | undefined,
): AsyncGenerator<MongoCollection, void, undefined> {
  const entries = await entriesOf(folder);
  const oplog = await oplogOf(folder);
  const folders: string[] = [];
  // stat() follows symbolic links.
  for (const { name } of entries) {
    if ((await stat(join(folder, name))).isDirectory()) folders.push(name);
  }
  const isCollection = (path: string) => collectionFile.test(path) && path !== oplog;
  const own = entries.some(({ name }) => isCollection(join(folder, name))) ? [""] : [];
  if (folders.length + own.length === 0) throw noDump(folder);
  for (const each of [...own, ...folders]) {
    const database = each === "" ? basename(resolve(folder)) : each;
    if (!isWanted(database, wanted)) continue;
    const files = (await entriesOf(join(folder, each))).map(({ name }) => name);
    for (const file of files) {
      if (join(folder, each, file) === oplog) continue;
      if (isAlone(file, files)) yield await undocumented(join(folder, each, file), database);
      const [, encoded, end = ""] = collectionFile.exec(file) ?? [];
      if (encoded === undefined || encoded.startsWith("system.")) continue;
      const path = join(folder, each, encoded);
      const about = await aboutCollection(`${path}.metadata.json${end}`);
      const documents = (after?: string) => foundInFile(join(folder, each, file), after);
      yield { database, name: nameOf(encoded), ...about, documents };
    }
  }
}

/** The path of the oplog of `mongodump --oplog`. A collection of that name has metadata. */
export async function oplogOf(folder: string): Promise<string | undefined> {
  const names = (await entriesOf(folder)).map(({ name }) => name);
  if (names.some((name) => name.startsWith("oplog.metadata.json"))) return undefined;
  const file = names.find((name) => /^oplog\.bson(?:\.gz)?$/.test(name));
  return file === undefined ? undefined : join(folder, file);
}

const collectionFile = /^(.+)\.bson(\.gz)?$/;

/** mongodump writes names as in the query of a URL; old versions wrote them as they are. */
function nameOf(encoded: string): string {
  try {
    return decodeURIComponent(encoded.replaceAll("+", " "));
  } catch {
    return encoded;
  }
}

export function isWanted(database: string, wanted: string | undefined): boolean {
  return wanted === undefined ? !ownDatabases.has(database) : database === wanted;
}

async function entriesOf(folder: string) {
  try {
    const entries = await readdir(folder, { withFileTypes: true });
    return entries.toSorted((a, b) => (a.name < b.name ? -1 : 1));
  } catch (error) {
    if (systemCode(error) === undefined) throw error;
    throw noDump(folder);
  }
}

function noDump(folder: string): CronosError {
  const expected = "expected a folder that mongodump wrote, or mongodb://host:27017";
  return new CronosError("NOT_FOUND", `No dump in ${folder}: ${expected}`);
}

/** Whether it describes a collection without a file of documents. */
function isAlone(file: string, files: readonly string[]): boolean {
  const [, encoded, end = ""] = /^(.+)\.metadata\.json(\.gz)?$/.exec(file) ?? [];
  return encoded !== undefined && !files.includes(`${encoded}.bson${end}`);
}

async function undocumented(file: string, database: string): Promise<MongoCollection> {
  const about = await aboutCollection(file);
  const name = nameOf(basename(file).replace(/\.metadata\.json(?:\.gz)?$/, ""));
  const type = about.type === "timeseries" ? "packed" : about.type;
  return { database, name, ...about, type, documents: none };
}

async function* none(): AsyncGenerator<MarkedDocument, void, undefined> {}

async function aboutCollection(
  file: string,
): Promise<Pick<MongoCollection, "type" | "options" | "indexes"> & { readonly name?: string }> {
  const parts: Buffer[] = [];
  try {
    for await (const part of sourceBytes(file)) parts.push(part);
  } catch (error) {
    // mongodump without it wrote documents only.
    if (systemCode(error) === "NOT_FOUND") return { type: "collection", options: {}, indexes: [] };
    throw error;
  }
  const text = Buffer.concat(parts).toString("utf8");
  const about = BSON.EJSON.parse(text, { relaxed: false }) as Document;
  const { type = "collection", options = {}, indexes = [], collectionName: name } = about;
  // The name of the file is cut if that of the collection is long.
  return { type, options, indexes, ...(typeof name === "string" ? { name } : {}) };
}

/** One document after the other, each with its length in front. */
export async function* documentsIn(
  parts: AsyncIterable<Buffer>,
  file: string,
): AsyncGenerator<Buffer, void, undefined> {
  let held: Buffer[] = [];
  let [bytes, needed] = [0, 4];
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
    checkDocument(document);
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
