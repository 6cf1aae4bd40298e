/**
 * Implements `cronosdb export redis`, which copies the keys of a namespace to an RDB file or a
 * running Redis.
 */
import { CronosError } from "../../base/errors.ts";
import { DATABASES_PER_NAMESPACE } from "../../models/namespaces/databases.ts";
import { RespError } from "../resp-reply-parser.ts";
import { withOutputFileWriter } from "./output.ts";
import { scanRedisKeyPages } from "./read-redis.ts";
import { LIBRARIES_NOT_COPIED_NOTE, formatKeyForMessage } from "./redis-keys.ts";
import type { DatabaseStartMarker, RedisKeyWithValue } from "./redis-keys.ts";
import {
  isRedisUrl,
  redisDatabaseNumberIfGiven,
  openCronosRespClient,
  databaseRenumberedMessage,
} from "./redis-connections.ts";
import type { RedisTransferFlags } from "./redis-connections.ts";
import { RedisClusterRouter } from "./redis-cluster-router.ts";
import type { PipelinedRespClient } from "./pipelined-resp-client.ts";
import type { TransferProgressTracker } from "./transfer-progress-tracker.ts";
import { writeRedisKeys } from "./write-keys.ts";
import { writeRdb } from "./write-rdb.ts";

type Exported = AsyncGenerator<RedisKeyWithValue | DatabaseStartMarker, void>;

export async function exportRedis(
  target: string,
  given: RedisTransferFlags,
  tally: TransferProgressTracker,
): Promise<void> {
  const database = redisDatabaseNumberIfGiven(target, given);
  if (target === "-" && process.stdout.isTTY) {
    const text = "A terminal cannot show a dump: name a file such as dump.rdb, or a server";
    throw new CronosError("INVALID_ARGUMENT", text);
  }
  const from = await openCronosRespClient(given, { createsNamespace: false });
  const keys = keysOf(from, database === undefined ? DATABASES_PER_NAMESPACE : 1, tally);
  let to: RedisClusterRouter | undefined;
  try {
    if (database !== undefined && database > 0 && given.namespace === undefined) {
      tally.note(databaseRenumberedMessage(0, database));
    }
    const [libraries] = await from.run([["FUNCTION", "LIST"]]);
    if (Array.isArray(libraries) && libraries.length > 0) tally.note(LIBRARIES_NOT_COPIED_NOTE);
    if (isRedisUrl(target)) {
      to = await RedisClusterRouter.open(target, given.db);
      return await writeRedisKeys(keys, { to }, tally);
    }
    await withOutputFileWriter(target, async (write) => {
      for await (const part of writeRdb(counted(keys, tally), database ?? 0)) {
        await write(part);
      }
    });
  } finally {
    from.close();
    to?.close();
  }
}

/** Yields the keys of each database. CronosDB scans in key order, so no key is returned twice. */
async function* keysOf(
  from: PipelinedRespClient,
  databases: number,
  tally: TransferProgressTracker,
): Exported {
  let announced = 0;
  for (let database = 0; database < databases; database++) {
    const [reply] = database === 0 ? [] : await from.run([["SELECT", database]]);
    if (reply instanceof RespError) return tally.note(`Only database 0 was read: ${reply.message}`);
    for await (const { keys } of scanRedisKeyPages(from, { now: Date.now })) {
      for await (const key of keys) {
        if (announced !== database) yield { database: (announced = database) };
        if ("kind" in key) tally.refuse(`Key ${formatKeyForMessage(key.key)}`, `it is ${key.kind}`);
        else yield key;
      }
    }
  }
}

async function* counted(keys: Exported, tally: TransferProgressTracker): Exported {
  for await (const key of keys) {
    if ("parts" in key && key.isMore !== true) tally.wrote(1);
    yield key;
  }
}
