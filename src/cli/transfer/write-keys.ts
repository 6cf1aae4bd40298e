/** Writes keys to a server that speaks the Redis protocol. Existing keys are overwritten. */
import { CronosError } from "../../base/errors.ts";
import { KEY_U48_MAX } from "../../base/key.ts";
import { STRING_BYTES_MAX } from "../../models/keys/key-error.ts";
import { pluralize } from "./pluralize.ts";
import { RedisWriteCommandBuilder } from "./key-commands.ts";
import { BackgroundBatchSender } from "./background-batch-sender.ts";
import { keyAndValueByteLength, splitKeyIntoPieces, formatKeyForMessage } from "./redis-keys.ts";
import type { DatabaseStartMarker, UnsupportedKey, RedisKeyWithValue } from "./redis-keys.ts";
import type { RedisClusterRouter } from "./redis-cluster-router.ts";
import { RespError } from "../resp-reply-parser.ts";
import type { RespCommand } from "./pipelined-resp-client.ts";
import type { TransferProgressTracker } from "./transfer-progress-tracker.ts";

const COMMANDS_MAX = 500;
/** The overhead that is counted per element, so that batches of tiny elements are also bounded. */
const PART_BYTES = 256;
const BATCH_BYTES = 4 * 1024 * 1024;

/** A marker in the stream of keys. `onStored` is called once all earlier keys are stored. */
export interface KeyCheckpointMarker {
  readonly onStored: () => void;
}

/** Size limits that are checked before sending, so that a dry run rejects the same keys. */
export interface RedisWriteSizeLimits {
  readonly stringBytes: number;
  /** The maximum size of a key name together with its string value or one element. */
  readonly writeBytes: number;
}

/** CronosDB's limits. An operation can write 32 MB, a little of which is row overhead. */
export const cronosWriteSizeLimits: RedisWriteSizeLimits = {
  stringBytes: STRING_BYTES_MAX,
  writeBytes: 32 * 1024 * 1024 - 4096,
};

export interface RedisKeyDestination {
  /** The target server, or undefined in a dry run, which only counts the keys. */
  readonly to: Pick<RedisClusterRouter, "run"> | undefined;
  readonly limits?: RedisWriteSizeLimits;
}

export async function writeRedisKeys(
  keys: AsyncIterable<
    RedisKeyWithValue | UnsupportedKey | KeyCheckpointMarker | DatabaseStartMarker
  >,
  target: RedisKeyDestination,
  tally: TransferProgressTracker,
): Promise<void> {
  const batchSender = new BackgroundBatchSender();
  const sender = new KeySender(target, tally);
  let batch: RedisKeyWithValue[] = [];
  let bytes = 0;
  let onStored: (() => void) | undefined;
  const flush = async (): Promise<void> => {
    const sent = batch;
    const stored = onStored;
    batch = [];
    bytes = 0;
    await batchSender.send(() => sender.send(sent).then(stored));
  };
  const kinds = new Map<string, number>();
  let expired = 0;
  let hasExpired = false;
  for await (const key of keys) {
    if ("onStored" in key) {
      ({ onStored } = key);
      continue;
    }
    if ("database" in key) {
      await flush();
      await batchSender.send(() => sender.select(key.database));
      continue;
    }
    // Check expiry only on a key's first piece, so that a key is never copied in part.
    if ("kind" in key || key.isMore !== true) {
      hasExpired = (key.expiresAt ?? Infinity) <= Date.now();
      if (hasExpired) expired++;
    }
    if (hasExpired) continue;
    if ("kind" in key) {
      kinds.set(key.kind, (kinds.get(key.kind) ?? 0) + 1);
      tally.refuse(
        `Key ${formatKeyForMessage(key.key)}`,
        `it is ${key.kind}, which CronosDB does not have`,
      );
      continue;
    }
    if ((key.expiresAt ?? 0) > KEY_U48_MAX) tally.note("Expiry times end with the year 10889");
    for (const part of splitKeyIntoPieces(key)) {
      // Start a new batch for a continuation piece. After a rate limit the rest of a batch is
      // resent, which must not append elements twice.
      if (part.isMore === true && batch.length > 0) await flush();
      batch.push(part);
      bytes += keyAndValueByteLength(part) + PART_BYTES * part.parts.length;
      if (batch.length >= COMMANDS_MAX || bytes >= BATCH_BYTES) await flush();
    }
  }
  await flush();
  await batchSender.end();
  if (expired > 0) tally.note(`Not copied, because it has expired: ${pluralize(expired, "keys")}`);
  if (sender.unclaimed > 0) {
    const ids = pluralize(sender.unclaimed, "pending ids");
    tally.note(`Not copied, because the stream no longer has the entry: ${ids}`);
  }
  for (const [kind, count] of kinds) {
    tally.note(`Not copied, because it is ${kind}: ${pluralize(count, "keys")}`);
  }
}

/** Sends batches, one at a time. A key may continue in the next batch. */
class KeySender {
  readonly #target: RedisKeyDestination;
  readonly #tally: TransferProgressTracker;
  readonly #commands = new RedisWriteCommandBuilder();
  #database = 0;
  /** The number of pending stream entries that XCLAIM did not create. */
  unclaimed = 0;
  /** True if the key of the previous piece was rejected. */
  #isRefused = false;

  constructor(target: RedisKeyDestination, tally: TransferProgressTracker) {
    this.#target = target;
    this.#tally = tally;
  }

  async select(database: number): Promise<void> {
    if (database === this.#database) return;
    this.#database = database;
    const [reply] = (await this.#target.to?.run([["SELECT", database]])) ?? [];
    if (!(reply instanceof RespError)) return;
    const text = `Cannot write to database ${database}: ${reply.message}`;
    throw new CronosError("INVALID_ARGUMENT", `${text}; copy one database with --db`);
  }

  async send(parts: readonly RedisKeyWithValue[]): Promise<void> {
    const { to, limits } = this.#target;
    const faults = parts.map((part) => limits && limitFault(part, limits));
    let isSkipped = this.#isRefused;
    const commands = parts.map((part, at) => {
      isSkipped = faults[at] !== undefined || (isSkipped && part.isMore === true);
      return isSkipped ? [] : this.#commands.build(part);
    });
    const keys = parts.flatMap(({ key }, at) => commands[at]?.map(() => key) ?? []);
    const replies = (await to?.run(commands.flat(), keys)) ?? [];
    const incomplete: RespCommand[] = [];
    let at = 0;
    let written = 0;
    for (const [place, { key, isMore = false }] of parts.entries()) {
      const own = replies.slice(at, (at += commands[place]?.length ?? 0)).flat();
      if (isMore && this.#isRefused) continue;
      this.unclaimed += own.filter((reply) => Array.isArray(reply) && reply.length === 0).length;
      const fault = faults[place] ?? own.find((reply) => reply instanceof RespError)?.message;
      this.#isRefused = fault !== undefined;
      if (fault !== undefined) this.#tally.refuse(`Key ${formatKeyForMessage(key)}`, fault);
      // A Redis transaction continues after a failed command, so the key may be partly written.
      const isBegun = isMore || own.some((reply) => reply === "QUEUED");
      if (fault !== undefined && isBegun) incomplete.push(["DEL", key]);
      written += Number(!isMore) - Number(fault !== undefined);
    }
    // Delete partly written keys, so that each key is copied completely or not at all.
    if (incomplete.length > 0) await to?.run(incomplete);
    this.#tally.wrote(written);
  }
}

function limitFault(
  piece: RedisKeyWithValue,
  { stringBytes, writeBytes }: RedisWriteSizeLimits,
): string | undefined {
  // Inspect only the first element, because splitKeyIntoPieces() puts a large one into its own
  // piece.
  const [first] = piece.parts;
  const bytes = keyAndValueByteLength(piece);
  if (first?.kind === "string" && first.value.length > stringBytes) {
    return `its value has ${first.value.length} bytes: expected at most ${stringBytes}`;
  }
  if (bytes <= writeBytes) return undefined;
  const what =
    first?.kind === "hash" ? `its field ${formatKeyForMessage(first.name)}` : "one value";
  return `with ${what} it has ${bytes} bytes: expected at most ${writeBytes}`;
}
