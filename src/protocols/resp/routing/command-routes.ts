/**
 * Determines the route of a command, which is where it runs in a sharded database:
 *
 *   keys       on the shards that own its keys
 *   keyspace   on all shards that have keys, as one transaction
 *   map        on the shard that owns the ordered map of the namespace
 *   meta       on the meta shard, which has all other data
 *   all        in all processes, each of which has its own clients and statistics
 *   shared     locally, but the reply waits until the other processes have been notified
 *   here       in the process that the client is connected to
 */
import { keyFromBytes } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import type { OrderedMapEntryKeys } from "../../../sharding/locks/lock-names.ts";
import { commandKeys } from "../command-keys.ts";
import type { CommandGroup, CommandSpec, ParsedCommand } from "../command.ts";
import { mayWriteOrPublish } from "../command-writes.ts";
import { isKeyword, keyArgumentAt } from "../commands/arguments.ts";
import { findSubcommand, resolveSubcommand } from "../subcommands.ts";

export type CommandRoute = "keys" | "keyspace" | "map" | "meta" | "all" | "shared" | "here";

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

/** The commands whose route differs from that of their group. */
const names: Readonly<Record<CommandRoute, string>> = {
  keys: "memory|usage",
  keyspace: "dbsize flushall flushdb keys randomkey scan swapdb",
  map: "getreadversion",
  meta: "acl function kr.admin script tick volume.admin",
  all: `
    client|kill client|list client|pause client|unblock client|unpause config|resetstat config|set
    getapproximatesize info memory|stats slowlog|get slowlog|len slowlog|reset
    bgsave save snapshotread`,
  shared: `
    client|tracking monitor psubscribe punsubscribe ssubscribe subscribe sunsubscribe unsubscribe`,
  here: `
    acl|cat acl|genpass acl|whoami namespace|current namespace|use object|help wait`,
};

const named: ReadonlyMap<string, CommandRoute> = new Map(
  (Object.keys(names) as CommandRoute[]).flatMap((route) => {
    return names[route]
      .trim()
      .split(/\s+/)
      .map((name) => [name, route] as const);
  }),
);

const routeCache = new WeakMap<CommandSpec, CommandRoute>();

export function routeOfCommand({ spec, args }: Omit<ParsedCommand, "name">): CommandRoute {
  let route = routeCache.get(spec);
  if (route === undefined) {
    route = named.get(spec.name.toLowerCase()) ?? routesByGroup[spec.group];
    routeCache.set(spec, route);
  }
  return spec.subcommands === undefined
    ? route
    : (named.get(fullCommandName({ spec, args })) ?? route);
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
