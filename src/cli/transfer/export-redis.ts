/** `cronosdb export redis`: the keys of a namespace into a dump, or into a running Redis. */
import { CronosError } from "../../base/errors.ts";
import { withOutput } from "./output.ts";
import { readRedis } from "./read-redis.ts";
import type { RedisKey } from "./redis-keys.ts";
import { databaseOf, isRedisUrl, openOwnResp } from "./redis-links.ts";
import type { RedisGiven } from "./redis-links.ts";
import { RedisNodes } from "./redis-nodes.ts";
import type { RespLink } from "./resp-link.ts";
import type { TransferTally } from "./transfer-tally.ts";
import { writeKeys } from "./write-keys.ts";
import { writeRdb } from "./write-rdb.ts";

export async function exportRedis(
  target: string,
  given: RedisGiven,
  tally: TransferTally,
): Promise<void> {
  const database = databaseOf(target, given.db);
  if (target === "-" && process.stdout.isTTY) {
    const text = "A terminal cannot show a dump: name a file such as dump.rdb, or a server";
    throw new CronosError("INVALID_ARGUMENT", text);
  }
  const from = await openOwnResp(given, { createsNamespace: false });
  let to: RedisNodes | undefined;
  try {
    if (isRedisUrl(target)) {
      to = await RedisNodes.open(target, given.db);
      return await writeKeys(keysOf(from, tally), { to }, tally);
    }
    await withOutput(target, async (write) => {
      for await (const part of writeRdb(counted(keysOf(from, tally), tally), database)) {
        await write(part);
      }
    });
  } finally {
    from.close();
    to?.close();
  }
}

/** CronosDB scans in the order of the keys, so each comes once. */
async function* keysOf(from: RespLink, tally: TransferTally): AsyncGenerator<RedisKey, void> {
  for await (const { keys } of readRedis(from, { now: Date.now })) {
    for await (const key of keys) {
      if ("kind" in key) tally.refuse(`Key ${String(key.key)}`, "its type changed meanwhile");
      else yield key;
    }
  }
}

async function* counted(
  keys: AsyncIterable<RedisKey>,
  tally: TransferTally,
): AsyncGenerator<RedisKey, void> {
  for await (const key of keys) {
    if (key.isMore !== true) tally.wrote(1);
    yield key;
  }
}
