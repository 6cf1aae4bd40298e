/** Writes keys to a server that speaks the Redis protocol. Existing keys are overwritten. */
import { keyU48Max } from "../../base/key.ts";
import { chunksByteLength } from "../../log/record.ts";
import { STRING_BYTES_MAX } from "../../models/keys/key-error.ts";
import { counted } from "./counted.ts";
import { OneAhead } from "./one-ahead.ts";
import { shownKey } from "./redis-keys.ts";
import type { OtherKey, RedisKey } from "./redis-keys.ts";
import { RespError } from "../reply-reader.ts";
import type { RespCommand, RespLink } from "./resp-link.ts";
import type { TransferTally } from "./transfer-tally.ts";

const COMMANDS_MAX = 500;
/** Of one HSET: the lowest value of --command-max-items. */
const FIELDS_MAX = 1000;
const BATCH_BYTES = 4 * 1024 * 1024;

/** Among the keys: is called when those before it are stored. */
export interface KeysMark {
  readonly onStored: () => void;
}

/** What exceeds them is refused before it is sent, so that a dry run refuses it too. */
export interface KeyLimits {
  readonly stringBytes: number;
  /** Of a key with its string, or with the name and value of one field. */
  readonly writeBytes: number;
}

/** Of CronosDB. An operation writes at most 32 MB, a little of which its rows need themselves. */
export const ownLimits: KeyLimits = {
  stringBytes: STRING_BYTES_MAX,
  writeBytes: 32 * 1024 * 1024 - 4096,
};

export interface KeysTarget {
  /** Undefined: keys are only counted. */
  readonly to: Pick<RespLink, "run"> | undefined;
  readonly limits?: KeyLimits;
}

export async function writeKeys(
  keys: AsyncIterable<RedisKey | OtherKey | KeysMark>,
  target: KeysTarget,
  tally: TransferTally,
): Promise<void> {
  const [ahead, sender] = [new OneAhead(), new KeySender(target, tally)];
  let [batch, bytes]: [RedisKey[], number] = [[], 0];
  let onStored: (() => void) | undefined;
  const flush = async (): Promise<void> => {
    const [sent, stored] = [batch, onStored];
    [batch, bytes] = [[], 0];
    await ahead.send(() => sender.send(sent).then(stored));
  };
  const kinds = new Map<string, number>();
  let [expired, hasExpired] = [0, false];
  for await (const key of keys) {
    if ("onStored" in key) {
      ({ onStored } = key);
      continue;
    }
    // The first part of a hash decides for all of it.
    if ("kind" in key || key.isMore !== true) {
      hasExpired = (key.expiresAt ?? Infinity) <= Date.now();
      if (hasExpired) expired++;
    }
    if (hasExpired) continue;
    if ("kind" in key) {
      kinds.set(key.kind, (kinds.get(key.kind) ?? 0) + 1);
      tally.refuse(`Key ${shownKey(key.key)}`, `it is ${key.kind}, which CronosDB does not have`);
      continue;
    }
    if ((key.expiresAt ?? 0) > keyU48Max) tally.note("Expiry times end with the year 10889");
    for (const part of partsOf(key)) {
      batch.push(part);
      bytes += sizeOf(part);
      if (batch.length >= COMMANDS_MAX || bytes >= BATCH_BYTES) await flush();
    }
  }
  await flush();
  await ahead.end();
  if (expired > 0) tally.note(`Not copied, because it has expired: ${counted(expired, "keys")}`);
  for (const [kind, count] of kinds) {
    tally.note(`Not copied, because it is ${kind}: ${counted(count, "keys")}`);
  }
}

/** Sends batches, one at a time. A hash may continue in the next batch. */
class KeySender {
  readonly #target: KeysTarget;
  readonly #tally: TransferTally;
  /** Whether the key of the last part was refused. */
  #isRefused = false;

  constructor(target: KeysTarget, tally: TransferTally) {
    this.#target = target;
    this.#tally = tally;
  }

  async send(parts: readonly RedisKey[]): Promise<void> {
    const { to, limits } = this.#target;
    const faults = parts.map((part) => limits && limitFault(part, limits));
    let isSkipped = this.#isRefused;
    const commands = parts.map((part, at) => {
      isSkipped = faults[at] !== undefined || (isSkipped && part.isMore === true);
      return isSkipped ? [] : commandsOf(part);
    });
    const replies = (await to?.run(commands.flat())) ?? [];
    const incomplete: RespCommand[] = [];
    let [at, written] = [0, 0];
    for (const [place, { key, isMore = false }] of parts.entries()) {
      const own = replies.slice(at, (at += commands[place]?.length ?? 0));
      if (isMore && this.#isRefused) continue;
      const fault = faults[place] ?? own.find((reply) => reply instanceof RespError)?.message;
      this.#isRefused = fault !== undefined;
      if (fault !== undefined) this.#tally.refuse(`Key ${shownKey(key)}`, fault);
      if (fault === undefined && !isMore) written++;
      else if (fault !== undefined && isMore) incomplete.push(["DEL", key]);
    }
    // A hash arrives whole or not at all. Its first part was counted.
    if (incomplete.length > 0) await to?.run(incomplete);
    this.#tally.wrote(written - incomplete.length);
  }
}

function limitFault(part: RedisKey, { stringBytes, writeBytes }: KeyLimits): string | undefined {
  const { value } = part;
  if (Buffer.isBuffer(value) && value.length > stringBytes) {
    return `its value has ${value.length} bytes: expected at most ${stringBytes}`;
  }
  if (sizeOf(part) <= writeBytes) return undefined;
  // partsOf() puts a large field into a part of its own.
  const what = Buffer.isBuffer(value) ? "its value" : `its field ${shownKey(value[0] ?? part.key)}`;
  return `with ${what} it has ${sizeOf(part)} bytes: expected at most ${writeBytes}`;
}

/** Splits a hash so that each part has at most FIELDS_MAX fields and BATCH_BYTES, or one field. */
function* partsOf(whole: RedisKey): Generator<RedisKey, void> {
  const { value } = whole;
  if (Buffer.isBuffer(value)) return yield whole;
  if (value.length <= 2 * FIELDS_MAX && chunksByteLength(value) <= BATCH_BYTES) return yield whole;
  let [first, bytes] = [0, 0];
  for (let at = 0; at <= value.length; at += 2) {
    const size = at < value.length ? chunksByteLength(value.slice(at, at + 2)) : Infinity;
    if (at > first && (bytes + size > BATCH_BYTES || at - first === 2 * FIELDS_MAX)) {
      yield { ...whole, value: value.slice(first, at), isMore: whole.isMore === true || first > 0 };
      [first, bytes] = [at, 0];
    }
    bytes += size;
  }
}

function commandsOf({ key, value, expiresAt: given, isMore }: RedisKey): RespCommand[] {
  const expiresAt = given === undefined ? undefined : Math.min(given, keyU48Max);
  if (Buffer.isBuffer(value)) {
    const expiry = expiresAt === undefined ? [] : ["PXAT", expiresAt];
    return [["SET", key, value, ...expiry]];
  }
  const fields: RespCommand = ["HSET", key, ...(value as readonly Buffer[])];
  const commands = isMore === true ? [fields] : [["DEL", key], fields];
  return expiresAt === undefined ? commands : [...commands, ["PEXPIREAT", key, expiresAt]];
}

function sizeOf({ key, value }: RedisKey): number {
  return key.length + (Buffer.isBuffer(value) ? value.length : chunksByteLength(value));
}
