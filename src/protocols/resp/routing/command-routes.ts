/** Reads from the row of a command where it runs in a sharded database, and which keys it uses. */
import { keyFromBytes } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import type { OrderedMapEntryKeys } from "../../../sharding/locks/lock-names.ts";
import { commandKeys } from "../command-keys.ts";
import type { CommandGroup, CommandRoute, CommandSpec, ParsedCommand } from "../command.ts";
import { mayWriteOrPublish } from "../command-writes.ts";
import { isKeyword, keyArgumentAt } from "../commands/arguments.ts";
import { findSubcommand, helpSubcommand, resolveSubcommand } from "../subcommands.ts";

/** The routes of the commands whose rows have none. */
const routesByGroup: Readonly<Record<CommandGroup, CommandRoute>> = {
  string: "keys",
  hash: "keys",
  list: "keys",
  set: "keys",
  "sorted-set": "keys",
  stream: "keys",
  geo: "keys",
  hyperloglog: "keys",
  generic: "keys",
  scripting: "keys",
  zmap: "map",
  document: "meta",
  event: "meta",
  namespace: "meta",
  connection: "here",
  server: "here",
  pubsub: "here",
  transactions: "here",
  session: "here",
  cluster: "here",
};

export function routeOfCommand({ spec, args }: Omit<ParsedCommand, "name">): CommandRoute {
  const subcommand = spec.subcommands && args[0] && findSubcommand(spec, args[0]);
  const route = subcommand?.route ?? spec.route ?? routesByGroup[spec.group];
  // HELP has no keys by which it could be routed.
  return route === "keys" && subcommand === helpSubcommand ? "here" : route;
}

/** Returns the lower-case name of a command, including any subcommand, such as config|get. */
export function fullCommandName({ spec, args: [second] }: Omit<ParsedCommand, "name">): string {
  const word = spec.subcommands && second && findSubcommand(spec, second)?.name;
  return word === undefined ? spec.name.toLowerCase() : `${spec.name.toLowerCase()}|${word}`;
}

/** Returns the key arguments of WATCH or of a command that is routed by key. */
export function keyArguments({ spec, args }: Omit<ParsedCommand, "name">): readonly Buffer[] {
  return commandKeys(resolveSubcommand(spec, args), args);
}

export function commandKeyNames(command: ParsedCommand): Key[] {
  return keyArguments(command).map(keyFromBytes);
}

/**
 * Returns the ordered map entries that a command uses. A versionstamped write counts as using all
 * entries, so that its versionstamp cannot overtake that of a prepared cross-shard transaction.
 */
export function orderedMapKeysOfCommand({ spec, args }: ParsedCommand): OrderedMapEntryKeys {
  if (spec.keys === undefined || spec.name === "ZGETKEY") return "all";
  const isStamped = spec.name === "ZMUTATE" && isKeyword(args[2], "SET_VERSIONSTAMPED_VALUE");
  return isStamped ? "all" : [keyArgumentAt(args, 0)];
}

export function isPublishCommand({ name }: CommandSpec): boolean {
  return name === "publish" || name === "spublish";
}

/** Whether a command may write. BUCKET.ADVANCE always counts, because its cursor may write. */
export function isWriteCommand(command: ParsedCommand): boolean {
  return mayWriteOrPublish(command) || command.spec.name === "BUCKET.ADVANCE";
}
