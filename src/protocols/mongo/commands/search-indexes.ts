/** Atlas' commands for search indexes. Only those of type vectorSearch are supported. */
import { keyToBytes } from "../../../base/key.ts";
import { sha256 } from "../../../base/sha256.ts";
import { areEqual } from "../../../bson/compare.ts";
import { bsonDocumentFromFields, isDocument } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import type { IndexInfo } from "../../../engine/documents/documents-api.ts";
import { documentOperations } from "../../../engine/operations/document-operations.ts";
import {
  backingIndexesOfSearchIndex,
  groupIntoSearchIndexes,
} from "../../../models/documents/vector/search-index.ts";
import type { SearchIndex } from "../../../models/documents/vector/search-index.ts";
import { mqlError } from "../../../mql/mql-error.ts";
import { declareCollectionOperation } from "../access.ts";
import type { CommandCall, CommandDefinitions } from "../command.ts";
import { FieldReader } from "../request/fields.ts";
import { requireCollectionName } from "../request/names.ts";

const TYPE = "vectorSearch";
const ID_BYTES = 12;

function searchIndexesOf(call: CommandCall, bucket: string): readonly SearchIndex<IndexInfo>[] {
  const { client, context } = call;
  const { documents } = client.server;
  if (documents.findBucket(context, bucket) === undefined) return [];
  return groupIntoSearchIndexes(documents.listIndexes(context, bucket));
}

/**
 * Derives a search index's id from its name, so that the id survives an update, which replaces the
 * underlying indexes.
 */
function idOf(name: string): string {
  const bytes = Buffer.from(name, "utf8").toString("latin1");
  return keyToBytes(sha256(bytes)).toString("hex", 0, ID_BYTES);
}

function isNamed(fields: Pick<FieldReader, "text">): (index: { readonly name: string }) => boolean {
  const name = fields.text("name");
  const id = fields.text("id");
  return ({ name: own }) => (name ?? own) === own && (id === undefined || id === idOf(own));
}

async function createSearchIndexes(call: CommandCall): Promise<BsonDocument> {
  const { args, client, context } = call;
  const bucket = requireCollectionName(args);
  const known = new Map(searchIndexesOf(call, bucket).map((each) => [each.name, each.definition]));
  const specs = (args.array("indexes") ?? args.missing("indexes")).map(parseSpec);
  const parts = specs.flatMap(({ name, definition }) => {
    const there = known.get(name);
    known.set(name, definition);
    if (there === undefined) return backingIndexesOfSearchIndex(name, definition);
    if (areEqual(there, definition)) return [];
    throw mqlError(68, `Search index '${name}' already exists with another definition`, {
      kind: "ALREADY_EXISTS",
    });
  });
  if (parts.length > 0) await client.server.documents.beginIndexes(context, bucket, parts);
  const indexesCreated = specs.map(({ name }) => bsonDocumentFromFields({ id: idOf(name), name }));
  return bsonDocumentFromFields({ indexesCreated });
}

function parseSpec(spec: BsonValue): { readonly name: string; readonly definition: BsonDocument } {
  if (!isDocument(spec)) {
    throw mqlError("TypeMismatch", "The elements of the 'indexes' array must be objects");
  }
  const fields = FieldReader.of("createSearchIndexes.indexes", spec);
  const type = fields.text("type") ?? "search";
  if (type !== TYPE) {
    const text = `Search indexes of type '${type}' need Atlas Search, which is not supported`;
    throw mqlError("SearchNotEnabled", `${text}: use the type ${TYPE}, or a text index with $text`);
  }
  const definition = fields.requiredDocument("definition");
  return { name: fields.text("name") ?? "default", definition };
}

function namedIndex(call: CommandCall, bucket: string): SearchIndex<IndexInfo> {
  const { args } = call;
  const wanted = args.text("name") ?? args.text("id") ?? args.missing("name");
  const found = searchIndexesOf(call, bucket).find(isNamed(args));
  if (found !== undefined) return found;
  const text = `Search index '${wanted}' not found in ${args.database}.${bucket}`;
  // Report a missing collection as NamespaceNotFound, which drivers ignore when they drop a search
  // index.
  const hasBucket = call.client.server.documents.findBucket(call.context, bucket) !== undefined;
  throw mqlError(hasBucket ? "IndexNotFound" : "NamespaceNotFound", text, { kind: "NOT_FOUND" });
}

async function updateSearchIndex(call: CommandCall): Promise<BsonDocument> {
  const { args, client, context } = call;
  const bucket = requireCollectionName(args);
  const { name, definition: before } = namedIndex(call, bucket);
  const definition = args.document("definition") ?? args.missing("definition");
  if (!areEqual(before, definition)) {
    const parts = backingIndexesOfSearchIndex(name, definition);
    await client.server.documents.beginIndexes(context, bucket, parts);
  }
  return new Map();
}

function dropSearchIndex(call: CommandCall): BsonDocument {
  const bucket = requireCollectionName(call.args);
  const [first] = namedIndex(call, bucket).parts;
  call.client.server.documents.dropIndexes(call.context, bucket, first?.name ?? "");
  return new Map();
}

/** Returns the output of the $listSearchIndexes stage. */
export function listSearchIndexes(
  call: CommandCall,
  bucket: string,
  argument: BsonValue,
): readonly BsonDocument[] {
  const fields = FieldReader.of("$listSearchIndexes", isDocument(argument) ? argument : new Map());
  const found = searchIndexesOf(call, bucket).filter(isNamed(fields));
  return found.map(({ name, definition, parts }) => {
    const failed = parts.find(({ state }) => state === "failed");
    const queryable = parts.every(({ state }) => state === "ready");
    return bsonDocumentFromFields({
      id: idOf(name),
      name,
      type: TYPE,
      status: queryable ? "READY" : failed === undefined ? "BUILDING" : "FAILED",
      queryable,
      message: failed?.error,
      latestDefinition: definition,
    });
  });
}

export const searchIndexCommands: CommandDefinitions = {
  createSearchIndexes: {
    takes: ["indexes"],
    operations: declareCollectionOperation(documentOperations.createIndex),
    run: createSearchIndexes,
  },
  updateSearchIndex: {
    takes: ["name", "id", "definition"],
    operations: declareCollectionOperation(documentOperations.createIndex),
    run: updateSearchIndex,
  },
  dropSearchIndex: {
    takes: ["name", "id"],
    operations: declareCollectionOperation(documentOperations.dropIndex),
    run: dropSearchIndex,
  },
};
