/** Parses the arguments that refer to a numbered database or select a namespace. */
import { tryOrUndefined } from "../../base/or-undefined.ts";
import {
  numberedDatabasePath,
  DATABASES_PER_NAMESPACE,
} from "../../models/namespaces/databases.ts";
import type { ParsedCommand } from "./command.ts";
import { parseInt32At, isKeyword } from "./commands/arguments.ts";
import { ReplyError } from "./reply-error.ts";

type Command = Omit<ParsedCommand, "name">;

export function parseDatabaseIndexAt(args: readonly Buffer[], at: number): number {
  const database = parseInt32At(args, at);
  if (database < 0 || database >= DATABASES_PER_NAMESPACE)
    throw new ReplyError("ERR DB index is out of range");
  return database;
}

/**
 * Returns the namespace that SELECT or NAMESPACE USE switches to, or undefined for other commands.
 */
export function namespaceSelectedByCommand(
  { spec, args }: Command,
  current: string,
): string | undefined {
  if (spec.name === "select")
    return tryOrUndefined(() => numberedDatabasePath(current, parseDatabaseIndexAt(args, 0)));
  return spec.group === "namespace" && isKeyword(args[0], "USE") ? args[1]?.toString() : undefined;
}

/** Returns the databases that a command uses in addition to the selected database. */
export function extraDatabasesUsedByCommand({ spec: { findDatabase }, args }: Command): number[] {
  const database = findDatabase && tryOrUndefined(() => findDatabase(args));
  return database === undefined ? [] : [database];
}
