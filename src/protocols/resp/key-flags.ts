/**
 * Computes the key flags that COMMAND reports, as in redis-server 7 (test/conformance compares
 * them).
 *
 *   RO RW OW RM            the value is read, changed, overwritten or removed
 *   access                 data from the value is returned or copied
 *   insert update delete   the kind of write
 *
 * Whether a key is read or written comes from key-use.ts, so the flags agree with the ACL checks.
 */
import { keyAccessesOfCommand } from "../../engine/auth/key-use.ts";
import type { CommandAccessTraits } from "../../engine/auth/key-use.ts";

type Write = readonly [value: "RW" | "OW" | "RM", kind: "insert" | "update" | "delete"];

const change: Write = ["RW", "update"];
const takeFrom: Write = ["RW", "delete"];

/** The write flags of the commands that differ from the default, which is RW and update. */
const writesByName: ReadonlyMap<string, Write> = new Map([
  ...writing("set setex psetex mset copy rename bitop sort restore", ["OW", "update"]),
  ...writing("sunionstore sdiffstore", ["OW", "update"]),
  ...writing("zinterstore zunionstore zdiffstore zrangestore", ["OW", "update"]),
  ...writing("geosearchstore georadius georadiusbymember", ["OW", "update"]),
  ...writing("sadd smove", ["RW", "insert"]),
  ...writing("srem spop zrem zremrangebyrank zremrangebyscore zremrangebylex", takeFrom),
  ...writing("zpopmin zpopmax bzpopmin bzpopmax zmpop bzmpop", takeFrom),
  ...writing("setnx msetnx renamenx", ["OW", "insert"]),
  ...writing("xgroup|create xgroup|createconsumer", ["RW", "insert"]),
  ...writing("xdel xtrim xautoclaim xgroup|destroy xgroup|delconsumer", takeFrom),
  ...writing("lpush rpush lpushx rpushx linsert", ["RW", "insert"]),
  ...writing("lmove blmove rpoplpush brpoplpush", ["RW", "insert"]),
  ...writing("lpop rpop blpop brpop lmpop blmpop lrem ltrim", takeFrom),
  ...writing("append hsetnx pfadd pfmerge", ["RW", "insert"]),
  ...writing("getdel hdel", takeFrom),
  ...writing("del unlink", ["RM", "delete"]),
]);

/** The commands that move data out of their first key. */
const moves: ReadonlySet<string> = new Set(
  "rename renamenx smove lmove blmove rpoplpush brpoplpush".split(" "),
);

/** Returns the flags for each of the first `count` keys of a request. */
export function accessFlagsPerKey(
  command: CommandAccessTraits,
  count: number,
): readonly (readonly string[])[] {
  const positions = Array.from({ length: count }, (_, at) => String(at));
  return keyAccessesOfCommand(command, positions).map(({ reads, writes }, at) => {
    const access = reads ? ["access"] : [];
    // Report PFCOUNT as RW to match Redis, where it caches its result in the key.
    if (!writes) return [command.name === "pfcount" ? "RW" : "RO", ...access];
    const [value, kind] = writeOf(command, at);
    return [value, ...access, kind];
  });
}

function writeOf({ name, getsOld = false }: CommandAccessTraits, at: number): Write {
  if (at === 0 && moves.has(name)) return takeFrom;
  return getsOld ? change : (writesByName.get(name) ?? change);
}

function writing(names: string, write: Write): (readonly [string, Write])[] {
  return names.split(" ").map((name) => [name, write]);
}
