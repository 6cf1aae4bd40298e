/** Defines the BUCKET commands on documents. Their handlers are in ../documents/. */
import {
  create,
  divide,
  insert,
  list,
  locate,
  purge,
  remove as removeBucket,
} from "../documents/buckets.ts";
import { explain } from "../documents/explain.ts";
import { indexSubcommands } from "../documents/indexes.ts";
import {
  aggregate,
  aggregateWrites,
  count,
  distinct,
  findAndModify,
} from "../documents/more-queries.ts";
import { advance, close, listCursors, query, remove, update } from "../documents/queries.ts";
import { search } from "../documents/vectors.ts";
import { watch } from "../documents/watch.ts";
import { withSubcommands } from "../subcommands.ts";
import {
  family,
  firstKey,
  readFast,
  readSlow,
  removeFast,
  removeSlow,
  writeSlow,
} from "./arguments.ts";

const since = "0.2.0";

export const bucketCommands = family(
  { group: "document", since, keys: firstKey },
  {
    "BUCKET.CREATE": {
      arity: -2,
      flags: writeSlow,
      summary: "Creates a bucket for documents",
      run: create,
    },
    "BUCKET.DIVIDE": {
      arity: -2,
      flags: writeSlow,
      summary: "Divides a bucket among all shards by the hash of _id, or of other fields",
      run: divide,
    },
    "BUCKET.LIST": {
      arity: 1,
      flags: readFast,
      summary: "Lists the buckets of the namespace",
      keys: "none",
      run: list,
    },
    "BUCKET.LOCATE": {
      arity: 2,
      flags: readFast,
      summary: "Returns the addresses of the nodes that have a bucket",
      run: locate,
    },
    "BUCKET.REMOVE": {
      arity: 2,
      flags: removeFast,
      summary: "Marks a bucket as removed; BUCKET.PURGE deletes it",
      run: removeBucket,
    },
    "BUCKET.PURGE": {
      arity: 2,
      flags: removeSlow,
      summary: "Deletes a removed bucket with its documents",
      run: purge,
    },
    "BUCKET.INSERT": {
      arity: -3,
      flags: writeSlow,
      summary: "Inserts documents atomically",
      run: insert,
    },
    "BUCKET.QUERY": {
      arity: -3,
      flags: readSlow,
      summary: "Finds documents with a filter",
      run: query,
    },
    "BUCKET.UPDATE": {
      arity: -4,
      flags: writeSlow,
      summary: "Changes documents that match a filter",
      run: update,
    },
    "BUCKET.DELETE": {
      arity: -3,
      flags: removeSlow,
      summary: "Deletes documents that match a filter",
      run: remove,
    },
    // Advancing an update or delete cursor writes, so the handler checks those permissions itself.
    "BUCKET.ADVANCE": {
      arity: 3,
      flags: readSlow,
      summary: "Continues a query, an update or a delete",
      keys: "none",
      run: advance,
    },
    "BUCKET.CLOSE": {
      arity: 3,
      flags: readFast,
      summary: "Closes a cursor",
      keys: "none",
      run: close,
    },
    "BUCKET.CURSORS": {
      arity: -1,
      flags: readFast,
      summary: "Lists the cursors of this connection",
      keys: "none",
      run: listCursors,
    },
    "BUCKET.COUNT": {
      arity: -2,
      flags: readSlow,
      summary: "Counts documents that match a filter",
      run: count,
    },
    "BUCKET.DISTINCT": {
      arity: -3,
      flags: readSlow,
      summary: "Returns the distinct values of a field",
      run: distinct,
    },
    "BUCKET.AGGREGATE": {
      arity: -3,
      flags: readSlow,
      summary: "Runs an aggregation pipeline",
      writes: aggregateWrites,
      run: aggregate,
    },
    "BUCKET.FINDANDMODIFY": {
      arity: -4,
      flags: writeSlow,
      summary: "Changes or deletes one document and returns it",
      run: findAndModify,
    },
    "BUCKET.EXPLAIN": {
      arity: -3,
      flags: readSlow,
      summary: "Returns the plan of a query",
      run: explain,
    },
    "BUCKET.VECTOR": {
      arity: -4,
      flags: readSlow,
      summary: "Finds the documents with the most similar vectors",
      run: search,
    },
    "BUCKET.WATCH": {
      arity: -2,
      flags: ["readonly", "blocking"],
      summary: "Waits for changes of documents",
      run: watch,
    },
    "BUCKET.INDEX": {
      flags: writeSlow,
      summary: "Creates, lists, describes and drops indexes",
      keys: "none",
      ...withSubcommands("BUCKET.INDEX", indexSubcommands),
    },
  },
);
