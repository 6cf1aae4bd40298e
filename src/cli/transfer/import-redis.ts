/**
 * Implements `cronosdb import redis`, which imports keys with their expiry from a server or an RDB
 * file.
 */
import { resolveRdbPath } from "./append-only-files.ts";
import { ItemCountCheckpoint } from "./checkpoint.ts";
import type { ImportCheckpoint } from "./checkpoint.ts";
import { pluralize } from "./pluralize.ts";
import { readRdb } from "./read-rdb.ts";
import { scanRedisKeyPages } from "./read-redis.ts";
import { isWantedDatabase, LIBRARIES_NOT_COPIED_NOTE } from "./redis-keys.ts";
import type { DatabaseStartMarker, UnsupportedKey, RedisKeyWithValue } from "./redis-keys.ts";
import {
  isRedisUrl,
  redisDatabaseNumberIfGiven,
  openCronosRespClient,
  databaseRenumberedMessage,
} from "./redis-connections.ts";
import type { RedisTransferFlags } from "./redis-connections.ts";
import { RedisClusterRouter } from "./redis-cluster-router.ts";
import type { PipelinedRespClient } from "./pipelined-resp-client.ts";
import { readSourceBytes } from "./source-bytes.ts";
import type { TransferProgressTracker } from "./transfer-progress-tracker.ts";
import { cronosWriteSizeLimits, writeRedisKeys } from "./write-keys.ts";
import type { KeyCheckpointMarker } from "./write-keys.ts";

type MarkedKeys = AsyncGenerator<
  RedisKeyWithValue | UnsupportedKey | KeyCheckpointMarker | DatabaseStartMarker,
  void,
  undefined
>;

export async function importRedis(
  source: string,
  given: RedisTransferFlags,
  tally: TransferProgressTracker,
): Promise<void> {
  const wanted = redisDatabaseNumberIfGiven(source, given);
  const from = isRedisUrl(source) ? await RedisClusterRouter.open(source, given.db) : undefined;
  const file = from === undefined ? await resolveRdbPath(source) : source;
  let to: PipelinedRespClient | undefined;
  try {
    if (given.dryRun !== true) to = await openCronosRespClient(given, { createsNamespace: true });
    const others = new Map<number, number>();
    const onOther = (database: number, count = 1): void => {
      others.set(database, (others.get(database) ?? 0) + count);
    };
    const reading = { wanted, onOther, onLibrary: () => tally.note(LIBRARIES_NOT_COPIED_NOTE) };
    const { checkpoint, read } = tally;
    const keys =
      from === undefined
        ? withCheckpoints(readRdb(readSourceBytes(file, read), reading), checkpoint)
        : scanPrimaries(from, reading, checkpoint);
    await writeRedisKeys(keys, { to, limits: cronosWriteSizeLimits }, tally);
    await from?.checkStable();
    if (wanted !== undefined && wanted > 0 && given.namespace === undefined) {
      tally.note(databaseRenumberedMessage(wanted, 0));
    }
    for (const [other, count] of others) {
      const found = `${pluralize(count, "keys")} ${count === 1 ? "is" : "are"}`;
      const what = wanted === undefined ? "Databases 0 to 15 were" : `Database ${wanted} was`;
      tally.note(`${what} read; ${found} in another one: --db ${other}`);
    }
  } finally {
    from?.close();
    to?.close();
  }
}

/**
 * Adds checkpoints between keys and skips those already stored. A partly written key is rewritten
 * from its start.
 */
async function* withCheckpoints(
  keys: ReturnType<typeof readRdb>,
  checkpoint: ImportCheckpoint,
): MarkedKeys {
  const part = new ItemCountCheckpoint(checkpoint, "whole keys");
  let isSkipped = false;
  for await (const key of keys) {
    if ("kind" in key || ("parts" in key && key.isMore !== true)) {
      const onStored = part.whenStored();
      isSkipped = part.skips();
      if (!isSkipped) yield { onStored };
    }
    if (!isSkipped || "database" in key) yield key;
  }
}

/**
 * Scans all primaries. The checkpoint is a primary's index and its SCAN cursor, which stay valid
 * while the same processes own the same slots.
 */
async function* scanPrimaries(
  { primaries, layout }: RedisClusterRouter,
  { wanted, onOther, onLibrary }: Parameters<typeof readRdb>[1],
  checkpoint: ImportCheckpoint,
): MarkedKeys {
  const infos = await Promise.all(
    primaries.map(async (link) => String(await link.request(["INFO"]))),
  );
  const about = infos.join("\n");
  if (/^number_of_libraries:[1-9]/m.test(about)) onLibrary?.();
  const databases = new Set([wanted ?? 0]);
  for (const [, number, count] of about.matchAll(/^db(\d+):keys=(\d+)/gm)) {
    if (isWantedDatabase(Number(number), wanted)) databases.add(Number(number));
    else onOther(Number(number), Number(count));
  }
  const servers = `${about.match(/^run_id:\w+/gm)?.join() ?? "a server"} ${layout}`;
  // Redis and Valkey use different INFO names for the number of hashes with expiring fields.
  const hasExpiringFields = /,(?:subexpiry|keys_with_volatile_items)=[1-9]/.test(about);
  for (const database of databases) {
    if (wanted === undefined && database > 0) {
      for (const link of primaries) await link.request(["SELECT", database]);
      yield { database };
    }
    const part = `scan of database ${database} of ${servers}`;
    const [first = "0", from] = checkpoint.markOf(part)?.split(" ") ?? [];
    for (const [at, link] of primaries.entries()) {
      if (at < Number(first)) continue;
      const scan = { now: Date.now, from: at === Number(first) ? from : "0", hasExpiringFields };
      for await (const { keys, cursor } of scanRedisKeyPages(link, scan)) {
        yield { onStored: () => checkpoint.reach(part, `${at} ${cursor}`) };
        yield* keys;
      }
    }
  }
}
