/**
 * Unpacks the Simple-8b words of MongoDB's compressed columns (column.ts).
 *
 * The lowest 4 bits of a 64-bit word select how its other bits are divided into slots of equal
 * width. Selectors 7, 8 and 15 use the next 4 bits as an extension. A slot with all bits set is a
 * missing value.
 */
import { CronosError } from "../base/errors.ts";

/** How a word is divided. A slot's lowest `zeroBits` count the value's trailing zeros. */
interface SlotLayout {
  readonly width: number;
  readonly zeroBits: number;
  /** The number of trailing zeros that each unit of the count stands for. */
  readonly zerosPerUnit: number;
}

const layouts = (widths: readonly number[], zeroBits: number, zerosPerUnit: number) => {
  return widths.map((width): SlotLayout => ({ width, zeroBits, zerosPerUnit }));
};

/** The layouts of selectors 1 to 14. */
const plain = layouts([1, 2, 3, 4, 5, 6, 7, 8, 10, 12, 15, 20, 30, 60], 0, 0);
/** The layouts of selectors 7 and 8, from extension 1 on. */
const extended: Readonly<Record<number, readonly SlotLayout[]>> = {
  7: layouts([6, 7, 8, 9, 11, 14, 18, 28, 56], 4, 1),
  8: [...layouts([8, 9, 11, 14, 18, 28, 56], 4, 4), ...layouts([9, 11, 14, 18, 28, 56], 5, 4)],
};
const RUN_SELECTOR = 15;
const RUN_UNIT = 120;

/** Yields the values of a word, with undefined for a missing one. A run repeats `previous`. */
export function* unpackSimple8bWord(
  word: bigint,
  previous: bigint | undefined,
): Generator<bigint | undefined, void> {
  const selector = Number(word & 15n);
  const extension = Number((word >> 4n) & 15n);
  if (selector === RUN_SELECTOR) {
    for (let left = (extension + 1) * RUN_UNIT; left > 0; left--) yield previous;
    return;
  }
  const choices = extended[selector];
  const layout = choices && extension > 0 ? choices[extension - 1] : plain[selector - 1];
  if (layout === undefined) throw invalidColumnError("it has an unknown Simple-8b selector");
  const { width, zeroBits, zerosPerUnit } = layout;
  const missing = (1n << BigInt(width)) - 1n;
  for (let at = choices ? 8 : 4; at + width <= 64; at += width) {
    const slot = (word >> BigInt(at)) & missing;
    const zeros = BigInt.asUintN(zeroBits, slot) * BigInt(zerosPerUnit);
    yield slot === missing ? undefined : (slot >> BigInt(zeroBits)) << zeros;
  }
}

export function invalidColumnError(reason: string): CronosError {
  return new CronosError("INVALID_ARGUMENT", `Invalid compressed BSON column: ${reason}`);
}
