/**
 * Reads the keys of an RDB file from Redis up to 8.8 or Valkey up to 9.1. Types that CronosDB does
 * not support are skipped and reported. Values have no length prefix, so reading cannot continue
 * after a value of an unknown type.
 */
import { CronosError } from "../../base/errors.ts";
import { invalidDumpError } from "../../models/keys/rdb/rdb-input.ts";
import { redis8StreamTypeCodes, readRdbStreamValue } from "../../models/keys/rdb/read-stream.ts";
import { valueReadersByRdbType } from "../../models/keys/rdb/read-value.ts";
import { appendOnlyFileError, RdbStreamReader } from "./rdb-bytes.ts";
import { EXPIRING_HASH_DESCRIPTION, isWantedDatabase, formatKeyForMessage } from "./redis-keys.ts";
import type { DatabaseStartMarker, UnsupportedKey, RedisKeyWithValue } from "./redis-keys.ts";

/** Codes from this value up are opcodes, not value types. */
const OPCODE_MIN = 0xf0;
/** The last type code that means the same in Valkey and Redis. */
const SHARED_TYPE_MAX = 21;
const VALKEY_EXPIRING_HASH = 22;

const opcodes = {
  slot: 0xf4,
  library: 0xf5,
  moduleData: 0xf7,
  idle: 0xf8,
  frequency: 0xf9,
  about: 0xfa,
  sizes: 0xfb,
  expiryMs: 0xfc,
  expirySeconds: 0xfd,
  database: 0xfe,
  end: 0xff,
} as const;

export interface ReadRdbOptions {
  /** The number of the database to read, or undefined for all databases that CronosDB supports. */
  readonly wanted: number | undefined;
  /** Called for the keys of other databases; by default `count` is 1. */
  readonly onOther: (database: number, count?: number) => void;
  /** Called if there are function libraries. */
  readonly onLibrary?: () => void;
}

export async function* readRdb(
  parts: AsyncIterable<Buffer>,
  { wanted, onOther, onLibrary }: ReadRdbOptions,
): AsyncGenerator<RedisKeyWithValue | UnsupportedKey | DatabaseStartMarker, void> {
  const from = new RdbStreamReader(parts);
  const start = (await from.bytes(9)).toString("latin1");
  if (/^(?:\*\d+\r\n|#TS:)/.test(start)) throw appendOnlyFileError();
  const isValkey = start.startsWith("VALKEY");
  if (!isValkey && !start.startsWith("REDIS")) {
    throw new CronosError(
      "INVALID_ARGUMENT",
      "The file is no dump of Redis: it must begin with REDIS or VALKEY",
    );
  }
  let expiresAt: number | undefined;
  let database = 0;
  for (;;) {
    const code = await from.byte();
    if (code === opcodes.end) {
      // Checksums were added in RDB version 5.
      if (!/^REDIS000[1-4]/.test(start)) await from.verify();
      return from.checkEnd();
    }
    if (code === opcodes.library) onLibrary?.();
    if (code === opcodes.expiryMs) expiresAt = Number((await from.bytes(8)).readBigUInt64LE());
    else if (code === opcodes.expirySeconds)
      expiresAt = (await from.bytes(4)).readUInt32LE() * 1000;
    else if (code === opcodes.database) {
      database = await from.length();
      if (wanted === undefined && isWantedDatabase(database, wanted)) yield { database };
    } else if (code >= OPCODE_MIN) await skipMetadata(from, code);
    else {
      const key = await from.text();
      const isWanted = isWantedDatabase(database, wanted);
      if (!isWanted) onOther(database);
      let isMore = false;
      for await (const read of readValue(from, code, isValkey)) {
        if (read === undefined)
          throw unknown(`the key ${formatKeyForMessage(key)} has the type ${code}`);
        if (!isWanted) continue;
        if (typeof read === "string") yield { key, expiresAt, kind: read };
        else yield { key, expiresAt, parts: read, isMore };
        isMore = true;
      }
      expiresAt = undefined;
    }
  }
}

async function skipMetadata(from: RdbStreamReader, code: number): Promise<void> {
  if (code === opcodes.library) await from.text();
  else if (code === opcodes.idle) await from.length();
  else if (code === opcodes.frequency) await from.byte();
  else if (code === opcodes.about) await skipTexts(from, 2);
  else if (code === opcodes.sizes) await skipLengths(from, 2);
  else if (code === opcodes.slot) await skipLengths(from, 3);
  else if (code === opcodes.moduleData) await skipModule(from);
  else throw unknown(`it has a part of the type ${code}`);
}

function unknown(what: string): CronosError {
  const how = "load it into a server, and import from there: redis://host:6379";
  return invalidDumpError(`${what}, which is unknown. If a newer version wrote it, ${how}`);
}

/**
 * Yields a value in one or more pieces. It yields a description for an unsupported type, and
 * undefined for an unknown type.
 */
async function* readValue(
  from: RdbStreamReader,
  type: number,
  isValkey: boolean,
): AsyncGenerator<RedisKeyWithValue["parts"] | string | undefined, void, undefined> {
  const read = valueReadersByRdbType[type];
  if (read !== undefined) yield* from.value(read);
  else if (isValkey && type > SHARED_TYPE_MAX) yield await skipValkeyValue(from, type);
  else if (Object.values(redis8StreamTypeCodes).includes(type)) {
    yield* from.value((input) => readRdbStreamValue(input, type));
  } else yield await skipValue(from, type);
}

/**
 * Skips a value of an unsupported type. Returns its description, or undefined if the type is
 * unknown.
 */
async function skipValue(from: RdbStreamReader, type: number): Promise<string | undefined> {
  switch (type) {
    case 7:
      await skipModule(from);
      return "a value of a module";
    case 24:
      await from.bytes(8);
      for (let count = await from.length(); count > 0; count--) {
        await from.length();
        await skipTexts(from, 2);
      }
      return EXPIRING_HASH_DESCRIPTION;
    case 25:
      await from.bytes(8);
      await from.text();
      return EXPIRING_HASH_DESCRIPTION;
    case 28:
      await skipArray(from);
      return "an array";
    default:
      return undefined;
  }
}

async function skipValkeyValue(from: RdbStreamReader, type: number): Promise<string | undefined> {
  if (type !== VALKEY_EXPIRING_HASH) return undefined;
  for (let count = await from.length(); count > 0; count--) {
    await skipTexts(from, 2);
    await from.bytes(8);
  }
  return EXPIRING_HASH_DESCRIPTION;
}

async function skipArray(from: RdbStreamReader): Promise<void> {
  const count = await from.length();
  const hasCursor = (await from.length()) === 1;
  if (hasCursor) await from.length();
  for (let left = count; left > 0; left--) {
    await from.length();
    // Read the element's encoding: 1 and 2 are 8-byte numbers, 0 and 3 are strings.
    const form = await from.length();
    await (form === 1 || form === 2 ? from.bytes(8) : from.text());
  }
}

async function skipTexts(from: RdbStreamReader, count: number): Promise<void> {
  for (let left = count; left > 0; left--) await from.text();
}

async function skipLengths(from: RdbStreamReader, count: number): Promise<void> {
  for (let left = count; left > 0; left--) await from.length();
}

/** Skips a module value, in which each item is preceded by its type code. */
async function skipModule(from: RdbStreamReader): Promise<void> {
  await from.length();
  for (;;) {
    const code = await from.length();
    if (code === 0) return;
    if (code === 1 || code === 2) await from.length();
    else if (code === 3) await from.bytes(4);
    else if (code === 4) await from.bytes(8);
    else if (code === 5) await from.text();
    else throw invalidDumpError(`a module has the unknown part ${code}`);
  }
}
