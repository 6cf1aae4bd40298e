/** All commands of MongoDB's protocol that this server knows. */
import type { CommandLookup, MongoCommand } from "./command.ts";
import { aggregateCommands } from "./commands/aggregate.ts";
import { bulkWriteCommands } from "./commands/bulk-write.ts";
import { collectionCommands } from "./commands/collections.ts";
import { cursorCommands } from "./commands/cursors.ts";
import { databaseCommands } from "./commands/databases.ts";
import { explainCommands } from "./commands/explain.ts";
import { failPointCommands } from "./commands/fail-point.ts";
import { statisticsCommands } from "./commands/statistics.ts";
import { fileCommands } from "./commands/file-digest.ts";
import { findAndModifyCommands } from "./commands/find-and-modify.ts";
import { helloCommands } from "./commands/hello.ts";
import { indexCommands } from "./commands/indexes.ts";
import { loginCommands } from "./commands/login.ts";
import { currentOpCommands } from "./commands/operations.ts";
import { readCommands } from "./commands/reads.ts";
import { replicaSetCommands } from "./commands/replica-set.ts";
import { roleCommands } from "./commands/roles.ts";
import { serverCommands } from "./commands/server.ts";
import { sessionCommands } from "./commands/sessions.ts";
import { settingCommands } from "./commands/settings.ts";
import { shardingCommands } from "./commands/sharding.ts";
import { userCommands } from "./commands/users.ts";
import { writeCommands } from "./commands/writes.ts";

const all: readonly MongoCommand[] = Object.entries({
  ...readCommands,
  ...writeCommands,
  ...findAndModifyCommands,
  ...bulkWriteCommands,
  ...aggregateCommands,
  ...cursorCommands,
  ...collectionCommands,
  ...databaseCommands,
  ...indexCommands,
  ...shardingCommands,
  ...explainCommands,
  ...fileCommands,
  ...statisticsCommands,
  ...helloCommands,
  ...loginCommands,
  ...sessionCommands,
  ...userCommands,
  ...roleCommands,
  ...serverCommands,
  ...settingCommands,
  ...currentOpCommands,
  ...replicaSetCommands,
  ...failPointCommands,
}).map(([name, row]) => ({ name, ...row }));

const byName = new Map<string, MongoCommand>();
for (const command of all) {
  for (const name of [command.name, ...(command.aliases ?? [])]) byName.set(name, command);
}

export const mongoCommands: CommandLookup = { all, find: (name) => byName.get(name) };
