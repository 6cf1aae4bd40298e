/** Commands on documents. What they do is in ../documents/. */
import type { CommandSpec } from "../command.ts";
import { create, insert, list, locate, purge } from "../documents/buckets.ts";
import { remove as removeBucket } from "../documents/buckets.ts";
import { explain } from "../documents/explain.ts";
import { indexSubcommands } from "../documents/indexes.ts";
import { aggregate, count, distinct, findAndModify } from "../documents/more-queries.ts";
import { aggregateWrites } from "../documents/more-queries.ts";
import { advance, close, listCursors, query, remove, update } from "../documents/queries.ts";
import { search } from "../documents/vectors.ts";
import { watch } from "../documents/watch.ts";
import { subcommandHandler } from "../subcommands.ts";
import { family, readFast, readSlow, removeFast, removeSlow, writeSlow } from "./arguments.ts";

const since = "0.2.0";

const rows = family("document", {
  "BUCKET.CREATE": {
    arity: -2,
    flags: writeSlow,
    since,
    summary: "Creates a bucket for documents",
    run: create,
  },
  "BUCKET.LIST": {
    arity: 1,
    flags: readFast,
    since,
    summary: "Lists the buckets of the namespace",
    keys: "none",
    run: list,
  },
  "BUCKET.LOCATE": {
    arity: 2,
    flags: readFast,
    since,
    summary: "Returns the addresses of the nodes that have a bucket",
    run: locate,
  },
  "BUCKET.REMOVE": {
    arity: 2,
    flags: removeFast,
    since,
    summary: "Marks a bucket as removed; BUCKET.PURGE deletes it",
    run: removeBucket,
  },
  "BUCKET.PURGE": {
    arity: 2,
    flags: removeSlow,
    since,
    summary: "Deletes a removed bucket with its documents",
    run: purge,
  },
  "BUCKET.INSERT": {
    arity: -3,
    flags: writeSlow,
    since,
    summary: "Inserts documents atomically",
    run: insert,
  },
  "BUCKET.QUERY": {
    arity: -3,
    flags: readSlow,
    since,
    summary: "Finds documents with a filter",
    run: query,
  },
  "BUCKET.UPDATE": {
    arity: -4,
    flags: writeSlow,
    since,
    summary: "Changes documents that match a filter",
    run: update,
  },
  "BUCKET.DELETE": {
    arity: -3,
    flags: removeSlow,
    since,
    summary: "Deletes documents that match a filter",
    run: remove,
  },
  // It writes if the cursor is of a command that does: the user's rights are checked then.
  "BUCKET.ADVANCE": {
    arity: 3,
    flags: readSlow,
    since,
    summary: "Continues a query, an update or a delete",
    keys: "none",
    run: advance,
  },
  "BUCKET.CLOSE": {
    arity: 3,
    flags: readFast,
    since,
    summary: "Closes a cursor",
    keys: "none",
    run: close,
  },
  "BUCKET.CURSORS": {
    arity: -1,
    flags: readFast,
    since,
    summary: "Lists the cursors of this connection",
    keys: "none",
    run: listCursors,
  },
  "BUCKET.COUNT": {
    arity: -2,
    flags: readSlow,
    since,
    summary: "Counts documents that match a filter",
    run: count,
  },
  "BUCKET.DISTINCT": {
    arity: -3,
    flags: readSlow,
    since,
    summary: "Returns the distinct values of a field",
    run: distinct,
  },
  "BUCKET.AGGREGATE": {
    arity: -3,
    flags: readSlow,
    since,
    summary: "Runs an aggregation pipeline",
    writes: aggregateWrites,
    run: aggregate,
  },
  "BUCKET.FINDANDMODIFY": {
    arity: -4,
    flags: writeSlow,
    since,
    summary: "Changes or deletes one document and returns it",
    run: findAndModify,
  },
  "BUCKET.EXPLAIN": {
    arity: -3,
    flags: readSlow,
    since,
    summary: "Returns the plan of a query",
    run: explain,
  },
  "BUCKET.VECTOR": {
    arity: -4,
    flags: readSlow,
    since,
    summary: "Finds the documents with the most similar vectors",
    run: search,
  },
  "BUCKET.WATCH": {
    arity: -2,
    flags: ["readonly", "blocking"],
    since,
    summary: "Waits for changes of documents",
    run: watch,
  },
});

const indexCommand: CommandSpec = {
  name: "BUCKET.INDEX",
  arity: -2,
  flags: writeSlow,
  group: "document",
  since,
  summary: "Creates, lists, describes and drops indexes",
  subcommands: indexSubcommands,
  handler: subcommandHandler("BUCKET.INDEX", indexSubcommands),
};

export const bucketCommands: readonly CommandSpec[] = [...rows, indexCommand];
