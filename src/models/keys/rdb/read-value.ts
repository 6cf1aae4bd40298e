/**
 * Decodes an RDB value of any of the six key types, keeping only one packed list in memory at a
 * time.
 */
import { parseDouble } from "../sorted/scores.ts";
import { listpackEntries, ziplistEntries, zipmapEntries } from "./packed-lists.ts";
import { invalidDumpError } from "./rdb-input.ts";
import type { RdbInput, RdbParseGenerator } from "./rdb-input.ts";
import { readRdbStreamValue } from "./read-stream.ts";
import { rdbTypes } from "./value-elements.ts";
import type { RdbValueElement } from "./value-elements.ts";

type ValueReader = (input: RdbInput) => RdbParseGenerator<void, RdbValueElement>;

const quicklistNodes = { plain: 1, packed: 2 } as const;
/** The scores that are encoded as reserved values of the length byte. */
const specialScores: Readonly<Record<number, number>> = { 253: NaN, 254: Infinity, 255: -Infinity };

/**
 * The reader for each RDB type. Readers throw INVALID_ARGUMENT, but do not detect duplicate
 * members.
 */
export const valueReadersByRdbType: Readonly<Record<number, ValueReader>> = {
  [rdbTypes.string]: plain("string"),
  [rdbTypes.list]: repeated(plain("list")),
  [rdbTypes.listZiplist]: packed("list", ziplistEntries),
  [rdbTypes.listOfZiplists]: repeated(packed("list", ziplistEntries)),
  [rdbTypes.listOfListpacks]: repeated(function* (input) {
    const node = yield* input.length();
    if (node === quicklistNodes.plain) yield* plain("list")(input);
    else if (node === quicklistNodes.packed) yield* packed("list", listpackEntries)(input);
    else throw invalidDumpError(`a list has a node of the unknown form ${node}`);
  }),
  [rdbTypes.set]: repeated(plain("set")),
  [rdbTypes.setIntset]: packed("set", intsetEntries),
  [rdbTypes.setListpack]: packed("set", listpackEntries),
  [rdbTypes.hash]: repeated(function* (input) {
    yield { kind: "hash", name: yield* input.text(), value: yield* input.text() };
  }),
  [rdbTypes.hashZipmap]: packed("hash", zipmapEntries),
  [rdbTypes.hashZiplist]: packed("hash", ziplistEntries),
  [rdbTypes.hashListpack]: packed("hash", listpackEntries),
  [rdbTypes.zset]: repeated(function* (input) {
    yield scored(yield* input.text(), (yield 8).readDoubleLE());
  }),
  [rdbTypes.zsetWithTextScores]: repeated(function* (input) {
    const member = yield* input.text();
    const size = (yield 1).readUInt8();
    yield scored(member, specialScores[size] ?? parseDouble(String(yield size)));
  }),
  [rdbTypes.zsetZiplist]: packed("zset", ziplistEntries),
  [rdbTypes.zsetListpack]: packed("zset", listpackEntries),
  [rdbTypes.streamWithoutCounters]: (input) =>
    readRdbStreamValue(input, rdbTypes.streamWithoutCounters),
  [rdbTypes.stream]: (input) => readRdbStreamValue(input, rdbTypes.stream),
  [rdbTypes.streamWithActiveTimes]: (input) =>
    readRdbStreamValue(input, rdbTypes.streamWithActiveTimes),
};

/** The pending entries of a stream are all read before the first of them becomes a part. */
const READS_PER_PART_MAX = 16;

/**
 * Runs a reader over a buffer and yields its parts. Throws unless the reader consumes the whole
 * buffer.
 */
export function* runRdbParserOnBuffer<Part>(
  bytes: Buffer,
  reading: RdbParseGenerator<void, Part>,
): Generator<Part> {
  for (const part of runRdbParserWithPauses(bytes, reading)) if (part !== undefined) yield part;
}

/** Also yields undefined after many reads without a part, so that the caller can pause. */
export function* runRdbParserWithPauses<Part>(
  bytes: Buffer,
  reading: RdbParseGenerator<void, Part>,
): Generator<Part | undefined> {
  let at = 0;
  let reads = 0;
  for (let step = reading.next(); step.done !== true;) {
    const { value } = step;
    if (typeof value === "number") {
      if (at + value > bytes.length) throw invalidDumpError("it ends too early");
      step = reading.next(bytes.subarray(at, (at += value)));
      if (++reads > READS_PER_PART_MAX) yield undefined;
    } else {
      reads = 0;
      yield value;
      step = reading.next();
    }
  }
  if (at < bytes.length) throw invalidDumpError("it has bytes after its end");
}

function plain(kind: "string" | "list" | "set"): ValueReader {
  return function* (input) {
    yield { kind, value: yield* input.text() };
  };
}

function repeated(read: ValueReader): ValueReader {
  return function* (input) {
    for (let left = yield* input.length(); left > 0; left--) yield* read(input);
  };
}

function packed(
  kind: "list" | "set" | "hash" | "zset",
  unpack: (bytes: Buffer) => Iterable<Buffer>,
): ValueReader {
  return function* (input) {
    let name: Buffer | undefined;
    for (const value of unpack(yield* input.text())) {
      if (kind === "list" || kind === "set") yield { kind, value };
      else if (name === undefined) name = value;
      else {
        yield kind === "hash" ? { kind, name, value } : scored(name, parseDouble(String(value)));
        name = undefined;
      }
    }
    if (name !== undefined) throw invalidDumpError(`a packed ${kind} has an odd number of entries`);
  };
}

function scored(value: Buffer, score: number): RdbValueElement {
  if (Number.isNaN(score)) throw invalidDumpError("a score is not a number");
  return { kind: "zset", value, score };
}

/** Decodes an intset, which has the integer size (u32), the count (u32), and then the integers. */
function* intsetEntries(bytes: Buffer): Generator<Buffer> {
  const size = bytes.length < 8 ? 0 : bytes.readUInt32LE();
  if (![2, 4, 8].includes(size) || bytes.length !== 8 + size * bytes.readUInt32LE(4)) {
    throw invalidDumpError("a set of integers has a wrong size");
  }
  for (let at = 8; at < bytes.length; at += size) {
    yield Buffer.from(String(size === 8 ? bytes.readBigInt64LE(at) : bytes.readIntLE(at, size)));
  }
}
