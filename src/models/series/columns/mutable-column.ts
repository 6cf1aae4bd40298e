/** Builds a column whose values are set in any order. Integers widen to 64 bits when necessary. */
import type { Column } from "./column.ts";
import { fieldTypeCodes } from "./field-type.ts";
import type { FieldType } from "./field-type.ts";

const noNumbers = new Float64Array(0);

export class MutableColumn {
  readonly type: FieldType;
  readonly #count: number;
  readonly #present: Uint8Array;
  #numbers: Float64Array = noNumbers;
  /** The values after widening. Unsigned integers are stored with the same bit pattern. */
  #bigs: BigInt64Array | undefined;
  #texts: string[] = [];
  #presentCount = 0;

  constructor(type: FieldType, count: number) {
    this.type = type;
    this.#count = count;
    this.#present = new Uint8Array(count);
    if (type === fieldTypeCodes.string) this.#texts = Array.from({ length: count }, () => "");
    else this.#numbers = new Float64Array(count);
  }

  has(at: number): boolean {
    return this.#present[at] === 1;
  }

  /** Sets a float, a safe integer or a boolean. */
  setNumber(at: number, value: number): void {
    this.#mark(at);
    if (this.#bigs === undefined) this.#numbers[at] = value;
    else this.#bigs[at] = BigInt(value);
  }

  setBig(at: number, value: bigint): void {
    this.#mark(at);
    this.#bigs ??= BigInt64Array.from(this.#numbers, (number) => BigInt(number));
    this.#bigs[at] = value;
  }

  setText(at: number, value: string): void {
    this.#mark(at);
    this.#texts[at] = value;
  }

  /** Copies the value at index `from` of another column. The value must be present. */
  copy(at: number, column: Column, from: number): void {
    if (column.type === fieldTypeCodes.string) this.setText(at, column.values[from] as string);
    else if (typeof column.values[from] === "bigint") {
      const value = column.values[from] as bigint;
      const number = Number(value);
      if (Number.isSafeInteger(number)) this.setNumber(at, number);
      else this.setBig(at, value);
    } else this.setNumber(at, column.values[from] as number);
  }

  /** Returns the finished column, or undefined if no value was set. */
  finish(): Column | undefined {
    if (this.#presentCount === 0) return undefined;
    const present = this.#presentCount === this.#count ? undefined : this.#present;
    const { type } = this;
    if (type === fieldTypeCodes.string) return { type, values: this.#texts, present };
    if (type === fieldTypeCodes.integer)
      return { type, values: this.#bigs ?? this.#numbers, present };
    if (type === fieldTypeCodes.unsigned) {
      const wide = this.#bigs && new BigUint64Array(this.#bigs.buffer);
      return { type, values: wide ?? this.#numbers, present };
    }
    if (type === fieldTypeCodes.float) return { type, values: this.#numbers, present };
    return { type, values: Uint8Array.from(this.#numbers), present };
  }

  #mark(at: number): void {
    if (this.#present[at] === 1) return;
    this.#present[at] = 1;
    this.#presentCount++;
  }
}
