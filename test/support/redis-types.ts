/** Writes keys of all six types, and reads them in a form that is equal on CronosDB and Redis. */
import assert from "node:assert/strict";
import { RespError } from "../../src/cli/resp-reply-parser.ts";
import type {
  RespCommand,
  PipelinedRespClient,
} from "../../src/cli/transfer/pipelined-resp-client.ts";

const binary = Buffer.from([0, 255, 13, 10]);
const keys = ["string", "hll", "hash", "list", "set", "integers", "zset", "stream", "empty"];

/** Writes nine keys to the selected database. The large ones have about `size` elements. */
export async function writeAllTypes(link: PipelinedRespClient, size: number): Promise<void> {
  const numbers = Array.from({ length: size }, (_, at) => at + 1);
  const odd = ["", binary, "long".repeat(600)];
  const commands: RespCommand[] = [
    ["SET", "string", binary],
    ["PFADD", "hll", ...numbers],
    ["HSET", "hash", binary, size],
    ["RPUSH", "list", ...odd, ...numbers.map((n) => n % 700)],
    ["SADD", "set", ...odd, ...numbers],
    ["SADD", "integers", -1, 2 ** 40],
    ["ZADD", "zset", "-inf", "", "inf", binary, 1e-300, "a", ...numbers.flatMap((n) => [n / 7, n])],
    ...numbers.map((n) => ["XADD", "stream", `${n}-1`, `f${n % 3}`, n, binary, ""]),
    ["XADD", "stream", "18446744073709551615-7", "last", 1],
    ["XGROUP", "CREATE", "stream", "g", 0],
    ["XGROUP", "CREATE", "stream", binary, "$"],
    ["XGROUP", "CREATECONSUMER", "stream", "g", "idle"],
    ["XREADGROUP", "GROUP", "g", "ann", "COUNT", size - 1, "STREAMS", "stream", ">"],
    ["XCLAIM", "stream", "g", binary, 0, "2-1", "IDLE", 7_200_000, "RETRYCOUNT", 5],
    ["XACK", "stream", "g", "1-1"],
    ["XDEL", "stream", "18446744073709551615-7"],
    ["XGROUP", "CREATE", "empty", "g", 0, "MKSTREAM"],
    ...keys.slice(1, -1).map((key) => ["PEXPIREAT", key, 4e12 + size]),
  ];
  assert.deepEqual(
    (await link.run(commands)).filter((reply) => reply instanceof RespError),
    [],
  );
}

export async function readAllTypes(link: PipelinedRespClient): Promise<unknown> {
  const list = async <T>(...command: RespCommand) => (await link.request(command)) as T[];
  const pending = await list<unknown[]>("XPENDING", "stream", "g", "-", "+", 1e6);
  return [
    await link.run([
      ["DBSIZE"],
      ["GET", "string"],
      ["PFCOUNT", "hll"],
      ["HGETALL", "hash"],
      ["LRANGE", "list", 0, -1],
      ["SMEMBERS", "integers"],
      ["ZRANGE", "zset", 0, -1, "WITHSCORES"],
      ["ZRANK", "zset", binary],
      ["XRANGE", "stream", "-", "+"],
      ["XINFO", "GROUPS", "stream"],
      ["XINFO", "GROUPS", "empty"],
      ...keys.map((key) => ["PEXPIRETIME", key]),
    ]),
    (await list<Buffer>("SMEMBERS", "set")).toSorted(Buffer.compare),
    // Omit the radix tree statistics, and round idle times to hours.
    (await list("XINFO", "STREAM", "stream")).toSpliced(2, 4),
    (await list("XINFO", "STREAM", "empty")).toSpliced(2, 4),
    (await list<unknown[]>("XINFO", "CONSUMERS", "stream", "g")).map((each) => each.slice(0, 4)),
    pending.map((each) => each.with(2, Math.round(Number(each[2]) / 3_600_000))),
  ];
}
