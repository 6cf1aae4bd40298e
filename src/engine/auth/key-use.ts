/**
 * Determines the access mode of each key of a command, for every protocol. A command reads a key if
 * it returns any of its content, and writes a key if it modifies it. For Redis commands this
 * follows the key specifications of redis-server 7, which test/conformance verifies.
 */
import type { Key } from "../../base/key.ts";

export interface RequestedKeyAccess {
  readonly key: Key;
  readonly reads: boolean;
  readonly writes: boolean;
}

/** A command's ACL name ("get", "memory|usage") and the options that affect its key access. */
export interface CommandAccessTraits {
  readonly name: string;
  /** True if the command can modify keys. */
  readonly writes: boolean;
  /** True for SET with the GET option. */
  readonly getsOld?: boolean;
  /** True for a BITFIELD command that has only GET operations. */
  readonly getsOnly?: boolean;
}

/** Write commands that also return the old or new value. */
const readWriteCommands: ReadonlySet<string> = new Set(
  (
    "spop zincrby zpopmin zpopmax bzpopmin bzpopmax zmpop bzmpop " +
    "lpop rpop blpop brpop lmpop blmpop " +
    "incr incrby incrbyfloat decr decrby hincrby hincrbyfloat " +
    "setbit bitfield getdel getex getset move"
  ).split(" "),
);

/** Commands that return only metadata about a key. A matching pattern of any mode allows them. */
const metadataCommands: ReadonlySet<string> = new Set(
  (
    "exists type touch watch strlen hlen hstrlen hexists llen xlen memory|usage " +
    "scard sismember zcard " +
    "object|encoding object|freq object|idletime object|refcount"
  ).split(" "),
);

type Use = Omit<RequestedKeyAccess, "key">;
const read: Use = { reads: true, writes: false };
const write: Use = { reads: false, writes: true };
const neither: Use = { reads: false, writes: false };
const both: Use = { reads: true, writes: true };

/** Commands whose key access depends on the key's position or differs from the command's flags. */
const useByPosition: ReadonlyMap<string, readonly [first: Use, others: Use]> = new Map([
  ["smove", [both, write]],
  ["sinterstore", [write, read]],
  ["sunionstore", [write, read]],
  ["sdiffstore", [write, read]],
  ["zinterstore", [write, read]],
  ["zunionstore", [write, read]],
  ["zdiffstore", [write, read]],
  ["zrangestore", [write, read]],
  ["geosearchstore", [write, read]],
  ["georadius", [read, write]],
  ["georadiusbymember", [read, write]],
  ["copy", [read, write]],
  ["xreadgroup", [read, read]],
  ["lmove", [both, write]],
  ["blmove", [both, write]],
  ["rpoplpush", [both, write]],
  ["brpoplpush", [both, write]],
  ["rename", [both, write]],
  ["renamenx", [both, write]],
  ["pfmerge", [both, read]],
  ["bitop", [write, read]],
]);

export function keyAccessesOfCommand(
  command: CommandAccessTraits,
  keys: readonly Key[],
): readonly RequestedKeyAccess[] {
  return keys.map(keyAccessMapper(command, keys.length));
}

/** Returns a function that gives the access to the key at a position, of `count` keys in all. */
export function keyAccessMapper(
  command: CommandAccessTraits,
  count: number,
): (key: Key, at: number) => RequestedKeyAccess {
  if (command.name === "sort")
    return (key, at) => ({ key, ...(at > 0 && at === count - 1 ? write : read) });
  const same = usualUse(command);
  const [first, others] = useByPosition.get(command.name) ?? [same, same];
  return (key, at) => {
    const { reads, writes } = at === 0 ? first : others;
    return { key, reads, writes };
  };
}

function usualUse({ name, writes, getsOld = false, getsOnly = false }: CommandAccessTraits): Use {
  if (metadataCommands.has(name)) return neither;
  if (name === "eval" || name === "evalsha" || name === "fcall") return both;
  if (!writes || getsOnly) return read;
  return getsOld || readWriteCommands.has(name) ? both : write;
}
