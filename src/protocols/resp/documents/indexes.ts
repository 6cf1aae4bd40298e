/** Implements BUCKET.INDEX CREATE, LIST, DESCRIBE, DROP, TASKS and ANALYZE. */
import { isArray, isNumeric } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import type { IndexInfo, MaybePromise } from "../../../engine/documents/documents-api.ts";
import { andThen } from "../../../engine/documents/maybe-promise.ts";
import { makeCollation } from "../../../mql/make-collation.ts";
import { vectorIndexDefinitionOf } from "../../../models/documents/vector/vector-index.ts";
import type { RespClient } from "../command.ts";
import { argumentAt } from "../commands/arguments.ts";
import { ReplyError } from "../reply-error.ts";
import type { ReplyFields, ReplyWriter } from "../reply-writer.ts";
import type { SubcommandDefinitions } from "../subcommands.ts";
import {
  runTranslatingBucketErrors,
  noSuchIndexError,
  bsonTypeDisplayName,
} from "./bucket-errors.ts";
import { findBucket, openBucket } from "./open-bucket.ts";
import type { BucketHandle } from "./open-bucket.ts";
import { fromEngineIndexName, singleIndexField, primaryIndexName } from "./index-names.ts";
import { parseIndexSchema } from "./index-schema.ts";
import type { RequestedIndex } from "./index-schema.ts";

const bucketKey = { first: 2, last: 2, step: 1 } as const;
const reads = ["readonly"] as const;
const writes = ["write", "denyoom"] as const;

export const indexSubcommands: SubcommandDefinitions = {
  create: {
    arity: 4,
    summary: "Creates indexes, which are built in the background",
    flags: writes,
    keys: bucketKey,
    run: create,
  },
  list: {
    arity: 3,
    summary: "Lists the names of all indexes",
    flags: reads,
    keys: bucketKey,
    run: list,
  },
  describe: {
    arity: 4,
    summary: "Describes an index",
    flags: reads,
    keys: bucketKey,
    run: describe,
  },
  drop: {
    arity: 4,
    summary: "Drops an index",
    flags: ["write"],
    keys: bucketKey,
    run: drop,
  },
  tasks: {
    arity: 4,
    summary: "Shows the progress of an index build",
    flags: reads,
    keys: bucketKey,
    run: tasks,
  },
  analyze: {
    arity: 4,
    summary: "For compatibility: plans are chosen by probing the indexes, not by statistics",
    flags: reads,
    keys: bucketKey,
    run: analyze,
  },
};

function create(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): MaybePromise<void> {
  const { name, documents } = openBucket(client, argumentAt(args, 0));
  const collation = findBucket(client, name)?.options.collation;
  const indexes = parseIndexSchema(argumentAt(args, 1), collation);
  checkNew(documents.listIndexes(client.session.context, name), indexes);
  const begun = runTranslatingBucketErrors(name, () =>
    documents.beginIndexes(client.session.context, name, indexes),
  );
  return andThen(begun, () => reply.ok());
}

function checkNew(known: readonly IndexInfo[], indexes: readonly RequestedIndex[]): void {
  for (const { key, name } of indexes) {
    const field = singleIndexField(key);
    const isVector = key.get(field ?? "") === "vector";
    const same = known.find((each) => isSameKey(each.key, key));
    if (same !== undefined && field !== undefined) {
      const what = isVector ? "A vector index" : "An index";
      throw new ReplyError(`ERR ${what} on field '${field}' already exists`);
    }
    if (same !== undefined) {
      throw new ReplyError(
        `ERR A compound index on the same fields already exists: '${same.name}'`,
      );
    }
    const isTaken = name === primaryIndexName || known.some((each) => each.name === name);
    if (isTaken) throw new ReplyError(`ERR '${name}' has already exist`);
  }
}

/** Whether two index keys have the same fields in the same order, ignoring sort directions. */
function isSameKey(a: BsonDocument, b: BsonDocument): boolean {
  const fields = [...a.keys()];
  const others = [...b.keys()];
  const [first = ""] = fields;
  return (
    fields.length === others.length &&
    typeof a.get(first) === typeof b.get(first) &&
    fields.every((field, at) => field === others[at])
  );
}

function list(client: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const { name, documents } = openBucket(client, argumentAt(args, 0));
  const names = documents
    .listIndexes(client.session.context, name)
    .map((index) => fromEngineIndexName(index.name));
  reply.value([primaryIndexName, ...names]);
}

/** Returns the index named by the second argument, or undefined for the _id index. */
function indexAt(
  client: RespClient,
  { name, documents }: BucketHandle,
  args: readonly Buffer[],
): IndexInfo | undefined {
  const wanted = argumentAt(args, 1).toString("utf8");
  if (wanted === primaryIndexName) return undefined;
  const found = documents
    .listIndexes(client.session.context, name)
    .find((each) => each.name === wanted);
  if (found === undefined) throw noSuchIndexError(wanted);
  return found;
}

function describe(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): MaybePromise<void> {
  const bucket = openBucket(client, argumentAt(args, 0));
  const index = indexAt(client, bucket, args);
  const facts = index === undefined ? primary : describeIndexFields(index);
  return andThen(bucket.documents.stats(bucket.context, bucket.name), ({ documents }) => {
    reply.value({ ...facts, statistics: { cardinality: documents } });
  });
}

const states = { building: "BUILDING", ready: "READY", failed: "FAILED" } as const;

function describeIndexFields(index: IndexInfo): ReplyFields {
  const { id, key, state, isUnique = false, collation } = index;
  const status = states[state];
  const vector = vectorIndexDefinitionOf(index);
  if (vector !== undefined) {
    const { field: selector, dimensions, distance } = vector;
    const about = { dimensions, distance: distance.toUpperCase() };
    return { index_type: "vector", id, selector, ...about, status };
  }
  const types = typesOf(index);
  const rest = { status, unique: isUnique, collation: describeCollation(collation) };
  const selector = singleIndexField(key);
  if (selector !== undefined) {
    return { index_type: "single_field", id, selector, bson_type: types[0] ?? "ANY", ...rest };
  }
  const fields = Array.from(key.keys(), (name, at) => {
    return { selector: name, bson_type: types[at] ?? "ANY" };
  });
  return { index_type: "compound", id, fields, ...rest };
}

/**
 * Returns the type names of the indexed fields. Indexes created through other protocols have none.
 */
function typesOf({ others, types = [] }: IndexInfo): readonly string[] {
  const names = others?.get("typeNames");
  return isArray(names) ? names.map(String) : types.map(bsonTypeDisplayName);
}

/** The collation fields, as pairs of BUCKET's name and MongoDB's name. */
const collationNames = [
  ["locale", "locale"],
  ["strength", "strength"],
  ["case_level", "caseLevel"],
  ["case_first", "caseFirst"],
  ["numeric_ordering", "numericOrdering"],
  ["alternate", "alternate"],
  ["backwards", "backwards"],
  ["normalization", "normalization"],
  ["max_variable", "maxVariable"],
] as const;

function describeCollation(collation: BsonDocument | undefined): ReplyFields {
  const options = collation && makeCollation(collation)?.options;
  return Object.fromEntries(collationNames.map(([name, own]) => [name, plain(options?.get(own))]));
}

/** The description of the _id index. */
const primary: ReplyFields = {
  index_type: "single_field",
  id: 0,
  selector: "_id",
  bson_type: "OBJECT_ID",
  status: "READY",
  unique: true,
  collation: describeCollation(undefined),
};

function plain(value: BsonValue | undefined): string | number | boolean | null {
  if (typeof value === "string" || typeof value === "boolean") return value;
  return isNumeric(value) ? Number(value) : null;
}

function drop(client: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const bucket = openBucket(client, argumentAt(args, 0));
  const index = indexAt(client, bucket, args);
  if (index === undefined) throw new ReplyError("ERR Cannot drop the primary index");
  runTranslatingBucketErrors(bucket.name, () => {
    bucket.documents.dropIndexes(bucket.context, bucket.name, index.name);
  });
  reply.ok();
}

const PERCENT = 100;

/** Replies with a map of tasks, which contains the index build until the index is ready. */
function tasks(client: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const index = indexAt(client, openBucket(client, argumentAt(args, 0)), args);
  if (index === undefined || index.state === "ready") {
    reply.map(0);
    return;
  }
  reply.value({
    [`build-${index.id}`]: {
      kind: "BUILD",
      status: index.state === "failed" ? "FAILED" : "RUNNING",
      error: index.error ?? "",
      percent: Math.floor(PERCENT * index.progress),
    },
  });
}

function analyze(client: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const index = indexAt(client, openBucket(client, argumentAt(args, 0)), args);
  if (index !== undefined && index.state !== "ready") {
    throw new ReplyError(`ERR Index '${index.name}' is not ready`);
  }
  reply.ok();
}
