/**
 * The permission table for MongoDB commands. Collections count as keys, databases as namespaces.
 */
import type { PermissionRow } from "./operation.ts";

const lsid = { id: "{id}" };
const ns = "{namespace}.{key}";
const roles: readonly string[] = [];

export const mongoOperations: readonly PermissionRow[] = [
  {
    does: "find out what the server is, and log in",
    needs: "nothing",
    mongo: [
      { hello: 1 },
      { isMaster: 1 },
      { ping: 1 },
      { buildInfo: 1 },
      { connectionStatus: 1 },
      { whatsmyuri: 1 },
      { saslContinue: 1, conversationId: 1, payload: "" },
    ],
  },
  {
    does: "use sessions and cursors of its own",
    needs: "a login",
    mongo: [
      { startSession: 1 },
      { enableSharding: "{namespace}" },
      { refreshSessions: [] },
      { endSessions: [] },
      { killSessions: [lsid] },
      { killCursors: "{key}", cursors: [] },
      { getMore: 1, collection: "{key}" },
      ["admin", { commitTransaction: 1 }],
      ["admin", { abortTransaction: 1 }],
      { getParameter: "*" },
      { features: 1 },
      { rolesInfo: 1 },
      { listCommands: 1 },
      ["admin", { listDatabases: 1 }],
    ],
  },
  {
    does: "find documents",
    needs: "@read, reads the key",
    mongo: [
      { find: "{key}" },
      { count: "{key}" },
      { distinct: "{key}", key: "size" },
      { filemd5: 1, root: "{key}" },
      { aggregate: "{key}", pipeline: [], cursor: {} },
      { aggregate: "{key}", pipeline: [{ $lookup: lookup("{key}") }], cursor: {} },
      { explain: { find: "{key}" } },
    ],
  },
  {
    does: "describe a collection",
    needs: "@read, reads the key",
    mongo: [
      { collStats: "{key}" },
      { dataSize: "{namespace}.{key}" },
      { validate: "{key}" },
      { listIndexes: "{key}" },
    ],
  },
  {
    does: "describe a database",
    needs: "@read",
    mongo: [{ dbStats: 1 }, { profile: -1 }, { listCollections: 1 }],
  },
  {
    does: "insert documents",
    needs: "@write, writes the key",
    mongo: [
      { insert: "{key}", documents: [{ size: 2 }] },
      ["admin", { bulkWrite: 1, ops: [{ insert: 0, document: {} }], nsInfo: [{ ns }] }],
    ],
  },
  {
    does: "change and delete documents",
    needs: "@write, reads and writes the key",
    mongo: [
      { update: "{key}", updates: [{ q: {}, u: { $inc: { size: 1 } } }] },
      { findAndModify: "{key}", query: {}, update: { $inc: { size: 1 } } },
      ["admin", { bulkWrite: 1, ops: [{ delete: 0, filter: {} }], nsInfo: [{ ns }] }],
      { delete: "{key}", deletes: [{ q: {}, limit: 1 }] },
    ],
  },
  {
    does: "create and drop collections and indexes",
    needs: "@write, writes the key",
    mongo: [
      { create: "{key}" },
      { collMod: "{key}" },
      { compact: "{key}" },
      { planCacheClear: "{key}" },
      { createIndexes: "{key}", indexes: [{ key: { size: 1 }, name: "size_1" }] },
      { dropIndexes: "{key}", index: "*" },
      { createSearchIndexes: "{key}", indexes: [] },
      { updateSearchIndex: "{key}", name: "search" },
      { dropSearchIndex: "{key}", name: "search" },
      { drop: "{key}" },
    ],
  },
  {
    does: "divide a collection",
    needs: "@write, writes the key",
    mongo: [["admin", { shardCollection: "{namespace}.{new}", key: { _id: "hashed" } }]],
  },
  {
    does: "rename a collection",
    needs: "@write, reads and writes the key",
    mongo: [["admin", { renameCollection: "{namespace}.{key}", to: "{namespace}.{new}" }]],
  },
  {
    does: "drop a database",
    needs: "@write @dangerous",
    mongo: [{ dropDatabase: 1 }],
  },
  {
    does: "look after the server",
    needs: "@admin",
    mongo: [
      { serverStatus: 1 },
      { hostInfo: 1 },
      { getLog: "*" },
      { getCmdLineOpts: 1 },
      { currentOp: 1 },
      { killOp: 1, op: 0 },
      { killAllSessions: [] },
      { configureFailPoint: "failCommand", mode: "off" },
      { usersInfo: 1 },
      ["admin", { replSetGetStatus: 1 }],
      ["admin", { replSetGetConfig: 1 }],
      ["admin", { replSetInitiate: {} }],
      ["admin", { setFeatureCompatibilityVersion: "8.0" }],
      ["admin", { getDefaultRWConcern: 1 }],
      ["admin", { setDefaultRWConcern: 1 }],
      ["admin", { getDiagnosticData: 1 }],
      ["admin", { fsync: 1 }],
      ["admin", { logRotate: 1 }],
      ["admin", { top: 1 }],
      { connPoolStats: 1 },
      { createRole: "own" },
      { updateRole: "own" },
      { dropRole: "own" },
      { createUser: "eve", pwd: "x", roles },
      { updateUser: "eve", pwd: "y" },
      { grantRolesToUser: "eve", roles: ["read"] },
      { revokeRolesFromUser: "eve", roles: ["read"] },
      { dropUser: "eve" },
      { dropAllUsersFromDatabase: 1 },
    ],
  },
  { does: "log out", needs: "nothing", mongo: [{ saslStart: 1 }, { logout: 1 }] },
];

function lookup(from: string): object {
  return { from, localField: "_id", foreignField: "_id", as: "same" };
}
