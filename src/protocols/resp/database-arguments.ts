/** Parses the arguments that refer to a numbered database or select a namespace. */
import { tryOrUndefined } from "../../base/or-undefined.ts";
import {
  numberedDatabasePath,
  DATABASES_PER_NAMESPACE,
} from "../../models/namespaces/databases.ts";
import type { SentCommand } from "./command.ts";
import { int32At, isKeyword } from "./commands/arguments.ts";
import { ReplyError } from "./reply-error.ts";

type Command = Omit<SentCommand, "name">;

export function databaseAt(args: readonly Buffer[], at: number): number {
  const database = int32At(args, at);
  if (database < 0 || database >= DATABASES_PER_NAMESPACE)
    throw new ReplyError("ERR DB index is out of range");
  return database;
}

/**
 * Returns the namespace that SELECT or NAMESPACE USE switches to, or undefined for other commands.
 */
export function selectedNamespace({ spec, args }: Command, current: string): string | undefined {
  if (spec.name === "select")
    return tryOrUndefined(() => numberedDatabasePath(current, databaseAt(args, 0)));
  return spec.group === "namespace" && isKeyword(args[0], "USE") ? args[1]?.toString() : undefined;
}

/** Returns the databases that a command uses in addition to the selected database. */
export function otherDatabases({ spec: { findDatabase }, args }: Command): number[] {
  const database = findDatabase && tryOrUndefined(() => findDatabase(args));
  return database === undefined ? [] : [database];
}
