/**
 * Reads the strings and hashes of a dump of Redis (dump.rdb), of versions up to 8.8, or of
 * Valkey up to 9.1. Other types are skipped and named. Values do not say how long they are, so
 * nothing can be read behind one of an unknown type.
 */
import { CronosError } from "../../base/errors.ts";
import { listpackEntries, ziplistEntries } from "../../models/keys/rdb/packed-lists.ts";
import { zipmapEntries } from "../../models/keys/rdb/packed-lists.ts";
import { damaged } from "../../models/keys/rdb/rdb-input.ts";
import { hasCommands, RdbBytes } from "./rdb-bytes.ts";
import { EXPIRING_FIELDS, shownKey } from "./redis-keys.ts";
import type { RedisKeys } from "./redis-keys.ts";

/** Fields that are given at a time. */
const FIELDS = 1000;
const PART_BYTES = 4 * 1024 * 1024;

/** Codes from here on are no types of values. */
const OPCODE_MIN = 0xf0;
/** Valkey and Redis give the types behind this one different meanings. */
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

export interface RdbDatabase {
  /** Its number. */
  readonly wanted: number;
  /** Called for the keys of other databases; by default `count` is 1. */
  readonly onOther: (database: number, count?: number) => void;
}

export async function* readRdb(
  parts: AsyncIterable<Buffer>,
  { wanted, onOther }: RdbDatabase,
): RedisKeys {
  const from = new RdbBytes(parts);
  const start = (await from.bytes(9)).toString("latin1");
  if (/^(?:\*\d+\r\n|#TS:)/.test(start)) throw hasCommands();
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
      // Checksums came with version 5.
      if (!/^REDIS000[1-4]/.test(start)) await from.verify();
      return from.checkEnd();
    }
    if (code === opcodes.expiryMs) expiresAt = Number((await from.bytes(8)).readBigUInt64LE());
    else if (code === opcodes.expirySeconds)
      expiresAt = (await from.bytes(4)).readUInt32LE() * 1000;
    else if (code === opcodes.database) database = await from.length();
    else if (code >= OPCODE_MIN) await skipNote(from, code);
    else {
      const key = await from.text();
      const isWanted = database === wanted;
      if (!isWanted) onOther(database);
      for await (const read of readValue(from, code, isValkey)) {
        if (read === undefined) throw unknown(`the key ${shownKey(key)} has the type ${code}`);
        if (!isWanted) continue;
        if (typeof read === "string") yield { key, expiresAt, kind: read };
        else yield { key, expiresAt, ...read };
      }
      expiresAt = undefined;
    }
  }
}

async function skipNote(from: RdbBytes, code: number): Promise<void> {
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
  return damaged(`${what}, which is unknown. If a newer version wrote it, ${how}`);
}

interface ValuePart {
  readonly value: Buffer | readonly Buffer[];
  readonly isMore?: boolean;
}

/** The value, in parts if it is large; or what it is instead. Undefined: that is unknown. */
async function* readValue(
  from: RdbBytes,
  type: number,
  isValkey: boolean,
): AsyncGenerator<ValuePart | string | undefined, void, undefined> {
  if (type === 0) yield { value: await from.text() };
  else if (type === 4) yield* readHash(from);
  else if (type === 9) yield pairs(zipmapEntries(await from.text()));
  else if (type === 13) yield pairs(ziplistEntries(await from.text()));
  else if (type === 16) yield pairs(listpackEntries(await from.text()));
  else if (isValkey && type > SHARED_TYPE_MAX) yield await skipValkeyValue(from, type);
  else yield await skipValue(from, type);
}

function pairs(entries: Iterable<Buffer>): ValuePart {
  const value = [...entries];
  if (value.length === 0 || value.length % 2 !== 0) {
    throw damaged(`a small hash has ${value.length} entries: expected fields with values`);
  }
  return { value };
}

async function* readHash(from: RdbBytes): AsyncGenerator<ValuePart, void, undefined> {
  let missing = await from.length();
  for (let isMore = false; missing > 0; isMore = true) {
    const value: Buffer[] = [];
    for (let bytes = 0; missing > 0 && value.length < FIELDS * 2 && bytes < PART_BYTES; missing--) {
      const [field, text] = [await from.text(), await from.text()];
      value.push(field, text);
      bytes += field.length + text.length;
    }
    yield { value, isMore };
  }
}

/** Reads a value that CronosDB has no type for, and says what it is. */
async function skipValue(from: RdbBytes, type: number): Promise<string | undefined> {
  switch (type) {
    case 1:
    case 14:
      await skipTexts(from, await from.length());
      return "a list";
    case 2:
      await skipTexts(from, await from.length());
      return "a set";
    case 3:
    case 5:
      await skipScores(from, type === 5);
      return "a sorted set";
    case 7:
      await skipModule(from);
      return "a value of a module";
    case 10:
      await from.text();
      return "a list";
    case 11:
    case 20:
      await from.text();
      return "a set";
    case 12:
    case 17:
      await from.text();
      return "a sorted set";
    case 15:
    case 19:
    case 21:
    case 26:
    case 27:
      await skipStream(from, type);
      return "a stream";
    case 18:
      for (let count = await from.length(); count > 0; count--) {
        await from.length();
        await from.text();
      }
      return "a list";
    case 24:
      await from.bytes(8);
      for (let count = await from.length(); count > 0; count--) {
        await from.length();
        await skipTexts(from, 2);
      }
      return EXPIRING_FIELDS;
    case 25:
      await from.bytes(8);
      await from.text();
      return EXPIRING_FIELDS;
    case 28:
      await skipArray(from);
      return "an array";
    default:
      return undefined;
  }
}

async function skipValkeyValue(from: RdbBytes, type: number): Promise<string | undefined> {
  if (type !== VALKEY_EXPIRING_HASH) return undefined;
  for (let count = await from.length(); count > 0; count--) {
    await skipTexts(from, 2);
    await from.bytes(8);
  }
  return EXPIRING_FIELDS;
}

async function skipArray(from: RdbBytes): Promise<void> {
  const count = await from.length();
  const hasCursor = (await from.length()) === 1;
  if (hasCursor) await from.length();
  for (let left = count; left > 0; left--) {
    await from.length();
    // Behind the index is the form: 1 and 2 are numbers, 0 and 3 texts.
    const form = await from.length();
    await (form === 1 || form === 2 ? from.bytes(8) : from.text());
  }
}

async function skipTexts(from: RdbBytes, count: number): Promise<void> {
  for (let left = count; left > 0; left--) await from.text();
}

async function skipLengths(from: RdbBytes, count: number): Promise<void> {
  for (let left = count; left > 0; left--) await from.length();
}

async function skipScores(from: RdbBytes, isBinary: boolean): Promise<void> {
  for (let count = await from.length(); count > 0; count--) {
    await from.text();
    // As text they have a length, or a sign for one that is no number.
    const size = isBinary ? 8 : await from.byte();
    if (size < 253) await from.bytes(size);
  }
}

/** Values of modules say what follows. */
async function skipModule(from: RdbBytes): Promise<void> {
  await from.length();
  for (;;) {
    const code = await from.length();
    if (code === 0) return;
    if (code === 1 || code === 2) await from.length();
    else if (code === 3) await from.bytes(4);
    else if (code === 4) await from.bytes(8);
    else if (code === 5) await from.text();
    else throw damaged(`a module has the unknown part ${code}`);
  }
}

async function skipStream(from: RdbBytes, type: number): Promise<void> {
  const isNew = type >= 19;
  await skipTexts(from, 2 * (await from.length()));
  // Length and last id; then first id, last deleted id and number of entries.
  await skipLengths(from, isNew ? 8 : 3);
  for (let groups = await from.length(); groups > 0; groups--) {
    await from.text();
    await skipLengths(from, isNew ? 3 : 2);
    for (let pending = await from.length(); pending > 0; pending--) {
      await from.bytes(24);
      await from.length();
    }
    for (let consumers = await from.length(); consumers > 0; consumers--) {
      await from.text();
      await from.bytes(type >= 21 ? 16 : 8);
      await from.bytes(16 * (await from.length()));
    }
    // The ids of entries that consumers gave back.
    if (type >= 27) await from.bytes(16 * (await from.length()));
  }
  if (type >= 26) await skipProducers(from);
}

/** What a stream keeps to know an entry that is added twice. */
async function skipProducers(from: RdbBytes): Promise<void> {
  // How long it is kept, and how much.
  await skipLengths(from, 2);
  for (let producers = await from.length(); producers > 0; producers--) {
    await from.text();
    for (let entries = await from.length(); entries > 0; entries--) {
      await from.text();
      await skipLengths(from, 2);
    }
  }
  // How many entries were added, and how many came twice.
  await skipLengths(from, 2);
}
