import assert from "node:assert/strict";
import { test } from "node:test";
import { parseDecimal, printDecimal } from "../../bson/decimal-text.ts";
import { decimalToDouble, unpackDecimal128, packDecimal128 } from "../../bson/decimal.ts";
import type { Decimal, FiniteDecimal } from "../../bson/decimal.ts";
import {
  arcTangent2,
  decimalTrigFunctions,
  expOfDecimal,
  logOfDecimal,
  logToBase,
  powerOfDecimal,
  sqrtOfDecimal,
  convertAngleUnit,
} from "./decimal-functions.ts";

function decimal(text: string): FiniteDecimal {
  const value = parseDecimal(text);
  assert.ok(value);
  return unpackDecimal128(value) as FiniteDecimal;
}

function printed(value: Decimal): string {
  return printDecimal(packDecimal128(value));
}

test("decimal functions are correct in all digits", () => {
  const { sin, cos, tan, asin, acos, atan, sinh, atanh, asinh, acosh } = decimalTrigFunctions;
  const cases = [
    [sqrtOfDecimal(decimal("2")), "1.414213562373095048801688724209698"],
    [sqrtOfDecimal(decimal("6.25")), "2.5"],
    [logOfDecimal(decimal("10")), "2.302585092994045684017991454684364"],
    [logOfDecimal(decimal("1")), "0"],
    [expOfDecimal(decimal("1")), "2.718281828459045235360287471352662"],
    [expOfDecimal(decimal("-2.5")), "0.08208499862389879516952867446715981"],
    [expOfDecimal(decimal("1e7")), "Infinity"],
    [logToBase(decimal("1000"), decimal("10")), "3"],
    [powerOfDecimal(decimal("2"), decimal("10")), "1024.000000000000000000000000000000"],
    [powerOfDecimal(decimal("-2"), decimal("3")), "-8.000000000000000000000000000000000"],
    [powerOfDecimal(decimal("2"), decimal("0.5")), "1.414213562373095048801688724209698"],
    [sin(decimal("1")), "0.8414709848078965066525023216302990"],
    [sin(decimal("1e-40")), "1E-40"],
    [cos(decimal("0")), "1"],
    [tan(decimal("1")), "1.557407724654902230506974807458360"],
    [asin(decimal("1")), "1.570796326794896619231321691639751"],
    [acos(decimal("-1")), "3.141592653589793238462643383279503"],
    [acos(decimal("2")), "NaN"],
    [atan(decimal("1")), "0.7853981633974483096156608458198757"],
    [sinh(decimal("-1")), "-1.175201193643801456882381850595601"],
    [asinh(decimal("1")), "0.8813735870195430252326093249797923"],
    [acosh(decimal("1")), "0"],
    [atanh(decimal("0.5")), "0.5493061443340548456976226184612629"],
    [arcTangent2(decimal("1"), decimal("-1")), "2.356194490192344928846982537459627"],
    [convertAngleUnit(decimal("180"), true), "3.141592653589793238462643383279503"],
    [convertAngleUnit(decimal("3.5"), false), "200.5352282957881230687935418493681"],
  ] as const;
  for (const [value, expected] of cases) {
    const isSame = printed(value).replace(/0+$/, "") === expected.replace(/0+$/, "");
    assert.ok(isSame, `${printed(value)} is not ${expected}`);
  }
});

test("decimal functions agree with their double counterparts", () => {
  for (const [name, compute] of Object.entries(decimalTrigFunctions)) {
    for (const text of [
      "0",
      "0.001",
      "-0.3",
      "0.5",
      "-0.999",
      "1",
      "1.5",
      "-2",
      "10",
      "-300",
      "1e5",
    ]) {
      const expected = Math[name as keyof typeof decimalTrigFunctions](Number(text));
      const value = decimalToDouble(packDecimal128(compute(decimal(text))));
      const isSame = Object.is(value, expected) || Math.abs(value / expected - 1) < 1e-11;
      assert.ok(isSame || value === expected, `${name} of ${text}: ${value}, not ${expected}`);
    }
  }
});
