/** `cronosdb import redis`: strings and hashes with their expiry, of a server or a dump. */
import { CountedPart } from "./checkpoint.ts";
import type { Checkpoint } from "./checkpoint.ts";
import { readRdb } from "./read-rdb.ts";
import { readRedis } from "./read-redis.ts";
import type { OtherKey, RedisKey, RedisKeys } from "./redis-keys.ts";
import { databaseOf, isRedisUrl, openOwnResp, openRedis } from "./redis-links.ts";
import type { RedisGiven } from "./redis-links.ts";
import type { RespLink } from "./resp-link.ts";
import { sourceBytes } from "./source-bytes.ts";
import type { TransferTally } from "./transfer-tally.ts";
import { writeKeys } from "./write-keys.ts";
import type { KeysMark } from "./write-keys.ts";

type MarkedKeys = AsyncGenerator<RedisKey | OtherKey | KeysMark, void, undefined>;

export async function importRedis(
  source: string,
  given: RedisGiven,
  tally: TransferTally,
): Promise<void> {
  const wanted = databaseOf(source, given.db);
  const from = isRedisUrl(source) ? await openRedis(source, given.db) : undefined;
  let to: RespLink | undefined;
  try {
    if (given.dryRun !== true) to = await openOwnResp(given, { createsNamespace: true });
    const others = new Set<number>();
    const onOther = (database: number): void => void others.add(database);
    const { checkpoint, read } = tally;
    const keys =
      from === undefined
        ? counted(readRdb(sourceBytes(source, read), { wanted, onOther }), checkpoint)
        : scanned(from, { wanted, onOther }, checkpoint);
    await writeKeys(keys, to, tally);
    if (others.size === 0) return;
    const numbers = [...others].join(", ");
    tally.note(`Database ${wanted} was read; others have keys, too: --db ${numbers}`);
  } finally {
    from?.close();
    to?.close();
  }
}

async function* counted(keys: RedisKeys, checkpoint: Checkpoint): MarkedKeys {
  const part = new CountedPart(checkpoint, "keys");
  for await (const key of keys) {
    const onStored = part.whenStored();
    if (!part.skips()) yield* [{ onStored }, key];
  }
}

/** The mark is a cursor of SCAN, which holds for as long as the server runs. */
async function* scanned(
  from: RespLink,
  { wanted, onOther }: Parameters<typeof readRdb>[1],
  checkpoint: Checkpoint,
): MarkedKeys {
  const about = String(await from.ask(["INFO"]));
  for (const [, number] of about.matchAll(/^db(\d+):/gm)) {
    if (Number(number) !== wanted) onOther(Number(number));
  }
  const part = `scan of ${/^run_id:(\w+)/m.exec(about)?.[1] ?? "a server"}`;
  // Redis and Valkey count such hashes under these names.
  const hasExpiringFields = /,(?:subexpiry|keys_with_volatile_items)=[1-9]/.test(about);
  const scan = { now: Date.now, from: checkpoint.markOf(part), hasExpiringFields };
  for await (const { keys, cursor } of readRedis(from, scan)) {
    yield { onStored: () => checkpoint.reach(part, cursor) };
    yield* keys;
  }
}
