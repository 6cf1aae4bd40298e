/** The permission table for documents. Key patterns also apply to bucket names. */
import { encodeDataValue } from "../../src/protocols/grpc/messages/data-values.ts";
import { encodeObject } from "../support/documents-fixture.ts";
import { transactRequest } from "./operation.ts";
import type { DataArgument, PermissionRow } from "./operation.ts";

/** Builds a DataService call of a bucket method. */
function call(
  name: string,
  args: Readonly<Record<string, unknown>> = {},
): readonly [string, ...DataArgument[]] {
  return [`bucket.${name}`, "{bucket}", encodeObject(args)];
}

const named = { namespace: "{namespace}", arguments: [encodeDataValue("{bucket}")] };
const stream = { ...named, arguments: [...named.arguments, encodeDataValue(encodeObject({}))] };
const update = { filter: {}, update: { $inc: { size: 1 } } };
const replacement = { filter: {}, document: { size: 3 } };

export const documentOperations: readonly PermissionRow[] = [
  {
    does: "find documents",
    needs: "@read, reads the key",
    resp: [
      "BUCKET.QUERY {bucket} {}",
      "BUCKET.COUNT {bucket}",
      "BUCKET.DISTINCT {bucket} size",
      'BUCKET.AGGREGATE {bucket} [{"$match":{}}]',
      "BUCKET.EXPLAIN {bucket} {}",
      "BUCKET.VECTOR {bucket} place [1,2]",
      "BUCKET.WATCH {bucket} TIMEOUT 0",
    ],
    http: [
      "GET /api/v1/buckets/{bucket}/documents",
      "GET /api/v1/buckets/{bucket}/documents/{id}",
      ["POST /api/v1/buckets/{bucket}/find", {}],
      "GET /api/v1/buckets/{bucket}/count",
      ["POST /api/v1/buckets/{bucket}/count", {}],
      "GET /api/v1/buckets/{bucket}/distinct?field=size",
      ["POST /api/v1/buckets/{bucket}/distinct", { field: "size" }],
      "GET /api/v1/buckets/{bucket}/aggregate?pipeline=[]",
      ["POST /api/v1/buckets/{bucket}/aggregate", { pipeline: [{ $unionWith: "{bucket}" }] }],
      "GET /api/v1/buckets/{bucket}/watch",
    ],
    data: [
      call("findOne"),
      call("count"),
      call("distinct", { field: "size" }),
      call("searchVectors", { field: "place", vector: [1, 2] }),
    ],
    grpc: [
      ["DataService.QueryDocuments", stream],
      ["DataService.AggregateDocuments", stream],
      ["DataService.WatchDocuments", named],
      transactRequest(...call("findOne")),
      transactRequest(...call("find")),
      transactRequest(...call("aggregate")),
    ],
  },
  {
    does: "describe a bucket",
    needs: "@read, reads the key",
    resp: [
      "BUCKET.LOCATE {bucket}",
      "BUCKET.INDEX LIST {bucket}",
      "BUCKET.INDEX DESCRIBE {bucket} primary-index",
      "BUCKET.INDEX TASKS {bucket} primary-index",
      "BUCKET.INDEX ANALYZE {bucket} primary-index",
    ],
    data: [call("listIndexes")],
    http: ["GET /api/v1/buckets/{bucket}", "GET /api/v1/buckets/{bucket}/indexes"],
  },
  {
    does: "list the buckets of a namespace",
    needs: "@read",
    resp: ["BUCKET.LIST"],
    http: ["GET /api/v1/buckets", "GET /api/v1/bindings"],
  },
  {
    does: "insert documents",
    needs: "@write, writes the key",
    resp: ['BUCKET.INSERT {bucket} DOCS {"size":2}'],
    http: [
      ["POST /api/v1/buckets/{bucket}/documents", { size: 2 }],
      ["PUT /api/v1/buckets/{bucket}/documents/{id}", { size: 2 }],
    ],
    data: [
      call("insert", { document: { size: 2 } }),
      call("insertMany", { documents: [{ size: 2 }] }),
    ],
  },
  {
    does: "change and delete documents",
    needs: "@write, reads and writes the key",
    resp: [
      'BUCKET.UPDATE {bucket} {} {"$inc":{"size":1}}',
      'BUCKET.FINDANDMODIFY {bucket} {} {"$inc":{"size":1}}',
      "BUCKET.DELETE {bucket} {}",
    ],
    data: [
      call("updateOne", update),
      call("updateMany", update),
      call("replaceOne", replacement),
      call("findOneAndUpdate", update),
      call("findOneAndReplace", replacement),
      call("findOneAndDelete", { filter: {} }),
      call("deleteOne", { filter: {} }),
      call("deleteMany", { filter: {} }),
    ],
    grpc: [transactRequest(...call("updateOne", update))],
    http: [
      ["PATCH /api/v1/buckets/{bucket}/documents/{id}", { size: 3 }],
      "DELETE /api/v1/buckets/{bucket}/documents/{id}",
      ["POST /api/v1/buckets/{bucket}/update", { filter: {}, update: { $inc: { size: 1 } } }],
      ["POST /api/v1/buckets/{bucket}/delete", { filter: {} }],
    ],
  },
  {
    does: "create and drop buckets and indexes",
    needs: "@write, writes the key",
    resp: [
      "BUCKET.CREATE {bucket} IF-NOT-EXISTS",
      'BUCKET.INDEX CREATE {bucket} {"new":{"bson_type":"int32"}}',
      "BUCKET.INDEX DROP {bucket} selector:new.bsonType:INT32",
      "BUCKET.DIVIDE {bucket}",
      "BUCKET.REMOVE {bucket}",
      "BUCKET.PURGE {bucket}",
    ],
    data: [
      call("createIndex", { key: { size: 1 } }),
      call("dropIndex", { index: "size_1" }),
      call("drop"),
    ],
    http: [
      ["PUT /api/v1/buckets/{bucket}", {}],
      ["POST /api/v1/buckets/{bucket}/indexes", { key: { size: 1 } }],
      "DELETE /api/v1/buckets/{bucket}/indexes/{name}",
      "DELETE /api/v1/buckets/{bucket}",
      "DELETE /api/v1/bindings/{name}",
    ],
  },
  {
    does: "let events write documents",
    needs: "@event @write, reads the topic and writes the bucket",
    http: [["PUT /api/v1/bindings/{name}", { topic: "{prefix}quiet", bucket: "{bucket}" }]],
  },
  {
    // A cursor needs the same permissions as the command that opened it.
    does: "go on with cursors of the connection",
    needs: "@read",
    resp: ["BUCKET.CURSORS", "BUCKET.ADVANCE QUERY 1", "BUCKET.CLOSE QUERY 1"],
  },
];
