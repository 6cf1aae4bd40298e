/**
 * Implements configuration and maintenance commands that install scripts and exporters send but
 * this server does not need. Except for `compact`, they change nothing, and report the actual state.
 */
import { BsonDate, bsonDocumentFromFields, Double } from "../../../bson/types.ts";
import type { BsonDocument } from "../../../bson/types.ts";
import { documentOperations } from "../../../engine/operations/document-operations.ts";
import { mqlError } from "../../../mql/mql-error.ts";
import {
  declareCollectionOperation,
  declareDatabaseOperation,
  resolveReplicaSetOperations,
  declareAdminOperation,
} from "../access.ts";
import type { CommandCall, CommandDefinition, CommandDefinitions } from "../command.ts";
import { compact } from "./compact.ts";
import { requireAdminDatabase } from "./databases.ts";
import { mongoFeatureCompatibilityVersion } from "./server-version.ts";

function setVersion({ args }: CommandCall): BsonDocument {
  const version = args.text(args.name);
  if (version === mongoFeatureCompatibilityVersion) return new Map();
  const text = `Invalid feature compatibility version value '${version?.slice(0, 20)}'`;
  throw mqlError(4926900, `${text}; expected '${mongoFeatureCompatibilityVersion}'`);
}

/**
 * Returns fixed default concerns whatever was set, because every write is on disk when it is
 * acknowledged.
 */
function defaultConcerns({ client }: CommandCall): BsonDocument {
  return bsonDocumentFromFields({
    defaultReadConcern: bsonDocumentFromFields({ level: "local" }),
    defaultWriteConcern: bsonDocumentFromFields({ w: "majority", wtimeout: 0 }),
    defaultWriteConcernSource: "implicit",
    defaultReadConcernSource: "implicit",
    localUpdateWallClockTime: new BsonDate(client.server.startedAt),
  });
}

function profile({ args }: CommandCall): BsonDocument {
  const isWanted = (args.number(args.name) ?? 0) > 0;
  const note = isWanted ? "There is no profiler: the level stays 0" : undefined;
  return bsonDocumentFromFields({ was: 0, slowms: 100, sampleRate: new Double(1), note });
}

function fsync({ args }: CommandCall): BsonDocument {
  if (args.flag("lock") !== true) return bsonDocumentFromFields({ numFiles: 1 });
  const text = "fsync with 'lock' is not supported: use cronosdb backup for a consistent copy";
  throw mqlError("CommandNotSupported", text);
}

function adminCommand(
  operations: CommandDefinition["operations"],
  run: CommandDefinition["run"],
): CommandDefinition {
  return {
    operations,
    run(call) {
      requireAdminDatabase(call);
      return run(call);
    },
  };
}

const done = (): BsonDocument => new Map();
const noTotals = bsonDocumentFromFields({ note: "Times are not counted by collection" });

export const settingCommands: CommandDefinitions = {
  setFeatureCompatibilityVersion: adminCommand(resolveReplicaSetOperations, setVersion),
  getDefaultRWConcern: adminCommand(resolveReplicaSetOperations, defaultConcerns),
  setDefaultRWConcern: adminCommand(resolveReplicaSetOperations, defaultConcerns),
  fsync: adminCommand(declareAdminOperation("client|kill"), fsync),
  logRotate: adminCommand(declareAdminOperation("client|kill"), done),
  top: adminCommand(declareAdminOperation("info"), () =>
    bsonDocumentFromFields({ totals: noTotals }),
  ),
  connPoolStats: {
    operations: declareAdminOperation("info"),
    run: () =>
      bsonDocumentFromFields({
        totalInUse: 0,
        totalAvailable: 0,
        totalCreated: 0,
        hosts: new Map(),
      }),
  },
  profile: { operations: declareDatabaseOperation(documentOperations.describe), run: profile },
  compact: { operations: declareCollectionOperation(documentOperations.create), run: compact },
  planCacheClear: { operations: declareCollectionOperation(documentOperations.create), run: done },
};
