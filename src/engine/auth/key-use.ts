/**
 * What commands do with each of their keys, for every protocol: whether they return something of
 * what it holds, and whether they change it. For Redis' commands this is what the key
 * specifications of redis-server 7 say (test/conformance compares them).
 */
import type { Key } from "../../base/key.ts";

export interface KeyUse {
  readonly key: Key;
  readonly reads: boolean;
  readonly writes: boolean;
}

/** A command as rules name it ("get", "memory|usage"), and what is known of its request. */
export interface UsingCommand {
  readonly name: string;
  /** It may change keys. */
  readonly writes: boolean;
  /** SET with its option GET. */
  readonly getsOld?: boolean;
  /** BITFIELD with nothing but GET. */
  readonly getsOnly?: boolean;
}

/** Commands that write and also return what was or is stored. */
const tellingWrites: ReadonlySet<string> = new Set(
  (
    "spop zincrby zpopmin zpopmax bzpopmin bzpopmax zmpop bzmpop " +
    "lpop rpop blpop brpop lmpop blmpop " +
    "incr incrby incrbyfloat decr decrby hincrby hincrbyfloat " +
    "setbit bitfield getdel getex getset move"
  ).split(" "),
);

/** Commands that return facts about a key and nothing of its content: any pattern allows them. */
const describing: ReadonlySet<string> = new Set(
  (
    "exists type touch watch strlen hlen hstrlen hexists llen xlen memory|usage " +
    "scard sismember zcard " +
    "object|encoding object|freq object|idletime object|refcount"
  ).split(" "),
);

type Use = Omit<KeyUse, "key">;
const read: Use = { reads: true, writes: false };
const write: Use = { reads: false, writes: true };
const neither: Use = { reads: false, writes: false };
const both: Use = { reads: true, writes: true };

/** Commands whose first key is used in another way than the others, or against their flags. */
const byPlace: ReadonlyMap<string, readonly [first: Use, others: Use]> = new Map([
  ["smove", [both, write]],
  ["sinterstore", [write, read]],
  ["sunionstore", [write, read]],
  ["sdiffstore", [write, read]],
  ["zinterstore", [write, read]],
  ["zunionstore", [write, read]],
  ["zdiffstore", [write, read]],
  ["zrangestore", [write, read]],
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

export function keyUses(command: UsingCommand, keys: readonly Key[]): readonly KeyUse[] {
  if (command.name === "sort") {
    return keys.map((key, at) => ({ key, ...(at > 0 && at === keys.length - 1 ? write : read) }));
  }
  const same = usualUse(command);
  const [first, others] = byPlace.get(command.name) ?? [same, same];
  return keys.map((key, at) => ({ key, ...(at === 0 ? first : others) }));
}

function usualUse({ name, writes, getsOld = false, getsOnly = false }: UsingCommand): Use {
  if (describing.has(name)) return neither;
  if (name === "eval" || name === "evalsha" || name === "fcall") return both;
  if (!writes || getsOnly) return read;
  return getsOld || tellingWrites.has(name) ? both : write;
}
