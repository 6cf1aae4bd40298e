/** Writes keys to a server that speaks the Redis protocol. Those that exist are overwritten. */
import { OneAhead } from "./one-ahead.ts";
import { shownKey } from "./redis-keys.ts";
import type { OtherKey, RedisKey } from "./redis-keys.ts";
import { RespError } from "./resp-link.ts";
import type { RespCommand, RespLink } from "./resp-link.ts";
import type { TransferTally } from "./transfer-tally.ts";

const COMMANDS_MAX = 500;
const BATCH_BYTES = 4 * 1024 * 1024;

/** Among the keys: is told when those before it are stored. */
export interface KeysMark {
  readonly onStored: () => void;
}

/** Without `to` they are only counted. */
export async function writeKeys(
  keys: AsyncIterable<RedisKey | OtherKey | KeysMark>,
  to: Pick<RespLink, "run"> | undefined,
  tally: TransferTally,
): Promise<void> {
  const ahead = new OneAhead();
  let [batch, bytes]: [RedisKey[], number] = [[], 0];
  let onStored: (() => void) | undefined;
  const flush = async (): Promise<void> => {
    const [sent, stored] = [batch, onStored];
    [batch, bytes] = [[], 0];
    await ahead.send(() => sendKeys(sent, to, tally).then(stored));
  };
  const kinds = new Map<string, number>();
  for await (const key of keys) {
    if ("onStored" in key) {
      ({ onStored } = key);
      continue;
    }
    if ("kind" in key) {
      kinds.set(key.kind, (kinds.get(key.kind) ?? 0) + 1);
      tally.refuse(`Key ${shownKey(key.key)}`, `it is ${key.kind}, which CronosDB does not have`);
      continue;
    }
    batch.push(key);
    bytes += sizeOf(key);
    if (batch.length >= COMMANDS_MAX || bytes >= BATCH_BYTES) await flush();
  }
  await flush();
  await ahead.end();
  for (const [kind, count] of kinds) tally.note(`Not copied, because it is ${kind}: ${count} keys`);
}

async function sendKeys(
  keys: readonly RedisKey[],
  to: Pick<RespLink, "run"> | undefined,
  tally: TransferTally,
): Promise<void> {
  const now = Date.now();
  const current = keys.filter(({ expiresAt = Infinity }) => expiresAt > now);
  const expired = keys.filter((key) => (key.expiresAt ?? Infinity) <= now && key.isMore !== true);
  if (expired.length > 0) tally.note("Keys that have expired are not copied");
  const commands = current.map(commandsOf);
  const replies = (await to?.run(commands.flat())) ?? [];
  let [at, written] = [0, 0];
  for (const [place, { key, isMore }] of current.entries()) {
    const own = replies.slice(at, (at += commands[place]?.length ?? 0));
    const error = own.find((reply) => reply instanceof RespError);
    if (error !== undefined) tally.refuse(`Key ${shownKey(key)}`, (error as RespError).message);
    else if (isMore !== true) written++;
  }
  tally.wrote(written);
}

function commandsOf({ key, value, expiresAt, isMore }: RedisKey): RespCommand[] {
  if (Buffer.isBuffer(value)) {
    const expiry = expiresAt === undefined ? [] : ["PXAT", expiresAt];
    return [["SET", key, value, ...expiry]];
  }
  const fields: RespCommand = ["HSET", key, ...(value as readonly Buffer[])];
  const commands = isMore === true ? [fields] : [["DEL", key], fields];
  return expiresAt === undefined ? commands : [...commands, ["PEXPIREAT", key, expiresAt]];
}

function sizeOf({ key, value }: RedisKey): number {
  const parts = Buffer.isBuffer(value) ? [value] : (value as readonly Buffer[]);
  return parts.reduce((sum, part) => sum + part.length, key.length);
}
