/** `cronosdb import redis`: strings and hashes with their expiry, of a server or a dump. */
import { dumpOf } from "./append-only-files.ts";
import { CountedPart } from "./checkpoint.ts";
import type { Checkpoint } from "./checkpoint.ts";
import { counted } from "./counted.ts";
import { readRdb } from "./read-rdb.ts";
import { readRedis } from "./read-redis.ts";
import type { OtherKey, RedisKey, RedisKeys } from "./redis-keys.ts";
import { databaseOf, isRedisUrl, openOwnResp } from "./redis-links.ts";
import type { RedisGiven } from "./redis-links.ts";
import { RedisNodes } from "./redis-nodes.ts";
import type { RespLink } from "./resp-link.ts";
import { sourceBytes } from "./source-bytes.ts";
import type { TransferTally } from "./transfer-tally.ts";
import { ownLimits, writeKeys } from "./write-keys.ts";
import type { KeysMark } from "./write-keys.ts";

type MarkedKeys = AsyncGenerator<RedisKey | OtherKey | KeysMark, void, undefined>;

export async function importRedis(
  source: string,
  given: RedisGiven,
  tally: TransferTally,
): Promise<void> {
  const wanted = databaseOf(source, given.db);
  const from = isRedisUrl(source) ? await RedisNodes.open(source, given.db) : undefined;
  const file = from === undefined ? await dumpOf(source) : source;
  let to: RespLink | undefined;
  try {
    if (given.dryRun !== true) to = await openOwnResp(given, { createsNamespace: true });
    const others = new Map<number, number>();
    const onOther = (database: number, count = 1): void => {
      others.set(database, (others.get(database) ?? 0) + count);
    };
    const { checkpoint, read } = tally;
    const keys =
      from === undefined
        ? marked(readRdb(sourceBytes(file, read), { wanted, onOther }), checkpoint)
        : scanned(from, { wanted, onOther }, checkpoint);
    await writeKeys(keys, { to, limits: ownLimits }, tally);
    await from?.checkStable();
    for (const [other, count] of others) {
      const found = `${counted(count, "keys")} ${count === 1 ? "is" : "are"}`;
      tally.note(`Database ${wanted} was read; ${found} in another one: --db ${other}`);
    }
  } finally {
    from?.close();
    to?.close();
  }
}

async function* marked(keys: RedisKeys, checkpoint: Checkpoint): MarkedKeys {
  const part = new CountedPart(checkpoint, "keys");
  for await (const key of keys) {
    const onStored = part.whenStored();
    if (!part.skips()) yield* [{ onStored }, key];
  }
}

/**
 * The mark is the number of a primary and its cursor of SCAN. It holds for as long as the same
 * processes have the same slots.
 */
async function* scanned(
  { primaries, layout }: RedisNodes,
  { wanted, onOther }: Parameters<typeof readRdb>[1],
  checkpoint: Checkpoint,
): MarkedKeys {
  const infos = await Promise.all(primaries.map(async (link) => String(await link.ask(["INFO"]))));
  const about = infos.join("\n");
  for (const [, number, count] of about.matchAll(/^db(\d+):keys=(\d+)/gm)) {
    if (Number(number) !== wanted) onOther(Number(number), Number(count));
  }
  const part = `scan of ${about.match(/^run_id:\w+/gm)?.join() ?? "a server"} ${layout}`;
  // Redis and Valkey count such hashes under these names.
  const hasExpiringFields = /,(?:subexpiry|keys_with_volatile_items)=[1-9]/.test(about);
  const [first = "0", from] = checkpoint.markOf(part)?.split(" ") ?? [];
  for (const [at, link] of primaries.entries()) {
    if (at < Number(first)) continue;
    const scan = { now: Date.now, from: at === Number(first) ? from : "0", hasExpiringFields };
    for await (const { keys, cursor } of readRedis(link, scan)) {
      yield { onStored: () => checkpoint.reach(part, `${at} ${cursor}`) };
      yield* keys;
    }
  }
}
