/** Implements shardCollection, and accepts enableSharding, which MongoDB scripts send first. */
import { bsonDocumentFromFields } from "../../../bson/types.ts";
import type { BsonDocument } from "../../../bson/types.ts";
import { documentOperations } from "../../../engine/operations/document-operations.ts";
import { ShardKey } from "../../../mql/divided/shard-key.ts";
import type { CommandCall, CommandDefinitions } from "../command.ts";
import { splitNamespace } from "../request/names.ts";
import { requireAdminDatabase } from "./databases.ts";

function collectionOf({ args }: CommandCall): {
  readonly namespace: string;
  readonly bucket: string;
} {
  const [namespace, bucket] = splitNamespace(args.text(args.name) ?? args.missing(args.name));
  return { namespace, bucket };
}

async function shardCollection(call: CommandCall): Promise<BsonDocument> {
  requireAdminDatabase(call);
  const { args, client } = call;
  const { namespace, bucket } = collectionOf(call);
  const { documents } = client.server;
  const key = args.requiredDocument("key");
  const { paths } = new ShardKey(key);
  const context = call.context.inNamespace(namespace);
  if (args.flag("unique") === true && !key.has("_id")) {
    const index = { key: new Map(paths.map((path) => [path, 1])), isUnique: true };
    await documents.createIndexes(context, bucket, [index]);
  }
  await documents.divide(context, bucket, key);
  return bsonDocumentFromFields({ collectionsharded: `${namespace}.${bucket}` });
}

export const shardingCommands: CommandDefinitions = {
  enableSharding: { takes: ["primaryShard"], operations: "user", run: () => new Map() },
  shardCollection: {
    aliases: ["shardcollection", "reshardCollection"],
    takes: ["key", "unique", "numInitialChunks", "presplitHashedZones", "collation"],
    operations: (call) => {
      const { divide, createIndex } = documentOperations;
      const all = call.args.flag("unique") === true ? [divide, createIndex] : [divide];
      return all.map((operation) => ({ ...collectionOf(call), operation }));
    },
    run: shardCollection,
  },
};
