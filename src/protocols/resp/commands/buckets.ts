/** Defines the BUCKET commands on documents. Their handlers are in ../documents/. */
import {
  handleCreateBucket,
  handleDivideBucket,
  handleInsertDocuments,
  handleListBuckets,
  handleLocateBucket,
  handlePurgeBucket,
  handleRemoveBucket as removeBucket,
} from "../documents/buckets.ts";
import { handleExplainQuery } from "../documents/explain.ts";
import { indexSubcommands } from "../documents/indexes.ts";
import { isKeyword } from "./arguments.ts";
import { withLargeArguments } from "../documents/large-arguments.ts";
import {
  handleAggregate,
  pipelineHasWriteStage,
  pipelineMayWrite,
  handleCountDocuments,
  handleDistinct,
  handleFindAndModify,
} from "../documents/more-queries.ts";
import {
  handleAdvanceCursor,
  handleCloseCursor,
  handleListCursors,
  handleQueryDocuments,
  handleDeleteDocuments,
  handleUpdateDocuments,
} from "../documents/queries.ts";
import { handleVectorSearch } from "../documents/vectors.ts";
import { handleWatchBucket } from "../documents/watch.ts";
import { defineSubcommands } from "../subcommands.ts";
import {
  defineCommands,
  firstKeyPositions,
  fastReadFlags,
  slowReadFlags,
  fastRemoveFlags,
  slowRemoveFlags,
  slowWriteFlags,
} from "./arguments.ts";

const since = "0.2.0";

export const bucketCommands = defineCommands(
  { group: "document", since, keys: firstKeyPositions },
  {
    "BUCKET.CREATE": {
      arity: -2,
      flags: slowWriteFlags,
      summary: "Creates a bucket for documents",
      run: handleCreateBucket,
    },
    "BUCKET.DIVIDE": {
      arity: -2,
      flags: slowWriteFlags,
      summary: "Divides a bucket among all shards by the hash of _id, or of other fields",
      run: handleDivideBucket,
    },
    "BUCKET.LIST": {
      arity: 1,
      flags: fastReadFlags,
      summary: "Lists the buckets of the namespace",
      keys: "none",
      run: handleListBuckets,
    },
    "BUCKET.LOCATE": {
      arity: 2,
      flags: fastReadFlags,
      summary: "Returns the addresses of the nodes that have a bucket",
      run: handleLocateBucket,
    },
    "BUCKET.REMOVE": {
      arity: 2,
      flags: fastRemoveFlags,
      summary: "Marks a bucket as removed; BUCKET.PURGE deletes it",
      run: removeBucket,
    },
    "BUCKET.PURGE": {
      arity: 2,
      flags: slowRemoveFlags,
      summary: "Deletes a removed bucket with its documents",
      run: handlePurgeBucket,
    },
    "BUCKET.INSERT": {
      arity: -3,
      flags: slowWriteFlags,
      summary: "Inserts documents atomically",
      run: handleInsertDocuments,
    },
    "BUCKET.QUERY": {
      arity: -3,
      flags: slowReadFlags,
      summary: "Finds documents with a filter",
      run: withLargeArguments(handleQueryDocuments, { labels: ["Query"] }),
    },
    "BUCKET.UPDATE": {
      arity: -4,
      flags: slowWriteFlags,
      summary: "Changes documents that match a filter",
      run: withLargeArguments(handleUpdateDocuments, { labels: ["Query", "Update"], writes: true }),
    },
    "BUCKET.DELETE": {
      arity: -3,
      flags: slowRemoveFlags,
      summary: "Deletes documents that match a filter",
      run: withLargeArguments(handleDeleteDocuments, { labels: ["Query"], writes: true }),
    },
    // Advancing an update or delete cursor writes, so the handler checks those permissions itself.
    "BUCKET.ADVANCE": {
      arity: 3,
      flags: slowReadFlags,
      summary: "Continues a query, an update or a delete",
      keys: "none",
      run: handleAdvanceCursor,
    },
    "BUCKET.CLOSE": {
      arity: 3,
      flags: fastReadFlags,
      summary: "Closes a cursor",
      keys: "none",
      run: handleCloseCursor,
    },
    "BUCKET.CURSORS": {
      arity: -1,
      flags: fastReadFlags,
      summary: "Lists the cursors of this connection",
      keys: "none",
      run: handleListCursors,
    },
    "BUCKET.COUNT": {
      arity: -2,
      flags: slowReadFlags,
      summary: "Counts documents that match a filter",
      run: withLargeArguments(handleCountDocuments, { labels: ["Query"] }),
    },
    "BUCKET.DISTINCT": {
      arity: -3,
      flags: slowReadFlags,
      summary: "Returns the distinct values of a field",
      run: withLargeArguments(handleDistinct, { labels: [undefined, "Query"] }),
    },
    "BUCKET.AGGREGATE": {
      arity: -3,
      flags: slowReadFlags,
      summary: "Runs an aggregation pipeline",
      writes: pipelineHasWriteStage,
      run: withLargeArguments(handleAggregate, {
        labels: (args) => (pipelineMayWrite(args) ? [] : ["Pipeline"]),
      }),
    },
    "BUCKET.FINDANDMODIFY": {
      arity: -4,
      flags: slowWriteFlags,
      summary: "Changes or deletes one document and returns it",
      run: withLargeArguments(handleFindAndModify, { labels: ["Query", "Update"], writes: true }),
    },
    "BUCKET.EXPLAIN": {
      arity: -3,
      flags: slowReadFlags,
      summary: "Returns the plan of a query",
      run: withLargeArguments(handleExplainQuery, { labels: ["Query"] }),
    },
    "BUCKET.VECTOR": {
      arity: -4,
      flags: slowReadFlags,
      summary: "Finds the documents with the most similar vectors",
      run: withLargeArguments(handleVectorSearch, {
        labels: (args) => args.map((word) => (isKeyword(word, "FILTER") ? "Filter" : undefined)),
      }),
    },
    "BUCKET.WATCH": {
      arity: -2,
      flags: ["readonly", "blocking"],
      summary: "Waits for changes of documents",
      run: handleWatchBucket,
    },
    "BUCKET.INDEX": {
      flags: slowWriteFlags,
      summary: "Creates, lists, describes and drops indexes",
      keys: "none",
      ...defineSubcommands("BUCKET.INDEX", indexSubcommands),
    },
  },
);
