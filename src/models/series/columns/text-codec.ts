/**
 * Encodes and decodes a column of strings.
 *
 *   kind u8: 0  plain: the UTF-8 lengths (integer-codec.ts), then all UTF-8 bytes
 *            1  dictionary: entry count, entries (length, UTF-8), indexes (integer-codec.ts)
 */
import { decodeIntegers, encodeIntegers } from "./integer-codec.ts";
import { corruptPointsError } from "./series-bytes.ts";
import type { SeriesByteReader, SeriesByteWriter } from "./series-bytes.ts";

const PLAIN = 0;
const DICTIONARY = 1;
/**
 * The maximum total length of duplicate strings in the plain encoding. The limit keeps a merged
 * block from becoming much larger than its inputs.
 */
const REPEATED_MAX = 64 * 1024;

/** Writes a non-empty list of strings. */
export function encodeStringColumn(writer: SeriesByteWriter, texts: readonly string[]): void {
  const numbers = new Map<string, number>();
  let repeated = 0;
  for (const text of texts) {
    if (numbers.has(text)) repeated += text.length;
    else numbers.set(text, numbers.size);
  }
  if (numbers.size * 2 > texts.length && repeated <= REPEATED_MAX) {
    writer.u8(PLAIN);
    const bytes = texts.map((text) => Buffer.from(text, "utf8"));
    encodeIntegers(
      writer,
      Float64Array.from(bytes, ({ length }) => length),
      bytes.length,
    );
    for (const each of bytes) writer.raw(each);
    return;
  }
  writer.u8(DICTIONARY);
  writer.integer(numbers.size);
  for (const text of numbers.keys()) writer.text(text);
  const dictionaryIndexes = Float64Array.from(texts, (text) => numbers.get(text) as number);
  encodeIntegers(writer, dictionaryIndexes, texts.length);
}

/** Decodes the output of encodeStringColumn(). Throws CORRUPTION if it is invalid. */
export function decodeStringColumn(reader: SeriesByteReader, count: number): string[] {
  const kind = reader.u8();
  if (kind === PLAIN) return decodePlain(reader, count);
  if (kind !== DICTIONARY) throw corruptPointsError(`unknown encoding ${kind} of strings`);
  const size = reader.integerInRange(1, count);
  const dictionary = Array.from({ length: size }, () => reader.text());
  return Array.from(decodeIntegers(reader, count), (number) => {
    const text = dictionary[number];
    if (text === undefined) throw corruptPointsError(`string ${number} is not in the dictionary`);
    return text;
  });
}

function decodePlain(reader: SeriesByteReader, count: number): string[] {
  return Array.from(decodeIntegers(reader, count), (length) => {
    if (length < 0 || length > reader.left) throw corruptPointsError("strings end too early");
    return reader.raw(length).toString("utf8");
  });
}
