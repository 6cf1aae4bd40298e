/**
 * Reads, creates and compares the options and indexes of collections. They are read as bytes, kept
 * as BsonDocuments and sent as maps, because the driver's plain objects lose the order of numeric
 * field names, number types and some regular expression flags.
 */
import { BSON, MongoServerError } from "mongodb";
import type { Db, Document } from "mongodb";
import { areEqual } from "../../bson/compare.ts";
import { readDocument } from "../../bson/read.ts";
import { isDocument } from "../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import { encodeDocument } from "../../bson/write.ts";
import { indexDirectionOf } from "../../models/documents/bucket.ts";
import { withCollationDefaults } from "../../mql/full-collation.ts";
import { documentFrom, subdocumentOf, withoutFields } from "./document-fields.ts";
import { asRawCursor, toDriverDocument } from "./driver-document.ts";

/** MongoDB before 6.2 rounds the size of a capped collection up to a multiple of this. */
const CAPPED_SIZE_STEP = 256;
/** The `max` that MongoDB reports for a capped collection without a document limit. */
const CAPPED_COUNT_MAX = 2 ** 31 - 1;

/** The options that affect only the storage engine, and are ignored in comparisons. */
const storageOptions =
  "uuid storageEngine indexOptionDefaults flags autoIndexId recordIdsReplicated";

const defaultOptions = documentFrom({
  capped: false,
  validator: new Map(),
  validationLevel: "strict",
  validationAction: "error",
  pipeline: [],
  changeStreamPreAndPostImages: documentFrom({ enabled: false }),
});

export interface CollectionDefinition {
  /** "collection", "view" or "timeseries". */
  readonly type: string;
  readonly options: BsonDocument;
  readonly indexes: readonly BsonDocument[];
}

export type ListedCollection = Omit<CollectionDefinition, "indexes"> & { readonly name: string };

export async function listCollections(db: Db, filter: Document = {}): Promise<ListedCollection[]> {
  const found: ListedCollection[] = [];
  for await (const bytes of asRawCursor(
    db.listCollections(filter, { nameOnly: false, raw: true }),
  )) {
    const about = readDocument(bytes);
    const name = String(about.get("name"));
    const type = String(about.get("type") ?? "collection");
    found.push({ name, type, options: subdocumentOf(about, "options") });
  }
  return found;
}

export async function listIndexes(db: Db, about: ListedCollection): Promise<BsonDocument[]> {
  if (about.type === "view") return [];
  const found: BsonDocument[] = [];
  for await (const bytes of asRawCursor(db.collection(about.name).listIndexes({ raw: true }))) {
    found.push(readDocument(bytes));
  }
  return found;
}

/** Creates a collection. Returns the error message if it is rejected. */
export function createCollection(
  db: Db,
  name: string,
  options: BsonDocument,
): Promise<string | undefined> {
  return refusalOf(db, new Map([["create", name], ...withoutFields(options, "uuid")]));
}

/** Creates an index. Returns the error message if it is rejected. */
export function createIndex(
  db: Db,
  name: string,
  index: BsonDocument,
): Promise<string | undefined> {
  // MongoDB does not list the "simple" collation. State it, or the index would inherit the
  // collection's collation.
  const collation = index.get("collation") ?? documentFrom({ locale: "simple" });
  // Old MongoDB versions stored the collection's name in the `ns` field of each index.
  const whole = new Map([...withoutFields(index, "ns"), ["collation", collation]]);
  return refusalOf(db, documentFrom({ createIndexes: name, indexes: [whole] }));
}

async function refusalOf(db: Db, command: BsonDocument): Promise<string | undefined> {
  const bytes = encodeDocument(command);
  const sent = toDriverDocument(bytes);
  if (!bytes.equals(BSON.serialize(sent))) return "it has a value that the driver would change";
  try {
    await db.command(Object.fromEntries(sent));
    return undefined;
  } catch (error) {
    if (!(error instanceof MongoServerError)) throw error;
    return error.message;
  }
}

/** The names of the options in which two collections behave differently. */
export function differingOptions(a: BsonDocument, b: BsonDocument): string[] {
  const names = withoutFields(new Map([...a, ...b]), ...storageOptions.split(" ")).keys();
  return [...names].filter((name) => {
    const own = effectiveOption(a, name);
    const other = effectiveOption(b, name);
    // Pipelines and validators are compared as bytes, because a constant's type can change an
    // expression's result.
    if (name !== "pipeline" && name !== "validator") return !areEqual(own, other);
    const bytesOf = (value: BsonValue = null) => encodeDocument(documentFrom({ value }));
    return !bytesOf(own).equals(bytesOf(other));
  });
}

/** Normalizes an option, so that equivalent notations compare as equal. */
function effectiveOption(options: BsonDocument, name: string): BsonValue | undefined {
  const value = options.get(name) ?? defaultOptions.get(name);
  const number = indexDirectionOf(value ?? null) ?? 0;
  if (name === "size") return Math.ceil(number / CAPPED_SIZE_STEP);
  if (name === "max") return number <= 0 || number >= CAPPED_COUNT_MAX ? undefined : number;
  if (name === "clusteredIndex") return value !== undefined;
  if (!isDocument(value)) return value;
  if (name === "timeseries") {
    return [value.get("timeField") ?? null, value.get("metaField") ?? null];
  }
  if (name !== "collation") return value;
  const collation = withCollationDefaults(value);
  return collation && withoutFields(collation, "version");
}
