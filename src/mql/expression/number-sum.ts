/**
 * Sums numbers. Integers are added exactly, and doubles with compensated summation, so that 0.1 +
 * 0.2 + 0.3 is 0.6. The result has the widest type that was added.
 */
import { isInt64 } from "../../base/bigints.ts";
import { add, isInteger, narrowestInteger, toDouble } from "../../bson/arithmetic.ts";
import type { BsonNumber } from "../../bson/arithmetic.ts";
import { Decimal128, toBsonDouble } from "../../bson/types.ts";

export class NumberSumAccumulator {
  #count = 0;
  /** The sum of the int32 values. It is moved to #large before it loses precision. */
  #small = 0;
  #large = 0n;
  #double = 0;
  /** The accumulated rounding error of #double. */
  #rest = 0;
  /** The uncompensated sum, which gives the correct infinity or NaN. */
  #plain = 0;
  #decimal: BsonNumber | undefined;
  #hasLong = false;
  #hasDouble = false;

  get count(): number {
    return this.#count;
  }

  add(value: BsonNumber): void {
    this.#count++;
    if (value instanceof Decimal128) {
      this.#decimal = this.#decimal === undefined ? value : add(this.#decimal, value);
    } else if (isInteger(value)) this.#addWhole(value);
    else this.#addDouble(toDouble(value));
  }

  #addWhole(value: number | bigint): void {
    if (typeof value === "bigint") {
      this.#hasLong = true;
      this.#large += value;
      return;
    }
    const sum = this.#small + value;
    if (Number.isSafeInteger(sum)) {
      this.#small = sum;
      return;
    }
    this.#large += BigInt(this.#small) + BigInt(value);
    this.#small = 0;
  }

  #addDouble(value: number): void {
    this.#hasDouble = true;
    this.#plain += value;
    const sum = this.#double + value;
    const added = sum - this.#double;
    this.#rest += this.#double - (sum - added) + (value - added);
    this.#double = sum;
  }

  get total(): BsonNumber {
    const whole = this.#large + BigInt(this.#small);
    const decimal = this.#decimal;
    if (decimal !== undefined) {
      const sum = add(decimal, isInt64(whole) ? whole : toBsonDouble(Number(whole)));
      return this.#hasDouble ? add(sum, toBsonDouble(this.#doubles(0n))) : sum;
    }
    if (this.#hasDouble || !isInt64(whole)) return toBsonDouble(this.#doubles(whole));
    return this.#hasLong ? whole : narrowestInteger(whole);
  }

  #doubles(whole: bigint): number {
    const sum = this.#double + (this.#rest + Number(whole));
    return Number.isFinite(sum) ? sum : this.#plain + Number(whole);
  }
}
