/**
 * Implements $convert and its shorthands, $type, $isNumber, and the size and timestamp operators.
 */
import { isCronosError } from "../../../base/errors.ts";
import { toExactBigInt } from "../../../bson/arithmetic.ts";
import {
  Binary,
  bsonTypes,
  isDocument,
  isNumeric,
  typeNameOfCode,
  Timestamp,
  typeNameOfValue,
  bsonTypeByName,
} from "../../../bson/types.ts";
import type { BsonValue } from "../../../bson/types.ts";
import { encodeDocument } from "../../../bson/write.ts";
import { mongoCodeOf, mongoErrorCodes, mqlError } from "../../mql-error.ts";
import { binaryFormats } from "../convert-binary.ts";
import { convertValue } from "../convert-value.ts";
import type { ConversionTarget } from "../convert-value.ts";
import type { Expression } from "../expression.ts";
import { createCompositeExpression, parseParameters, defineUnaryOperator } from "../operator.ts";
import type { OperatorCallContext, OperatorCompiler, OperatorTable } from "../operator.ts";
import { isNullish } from "../scope.ts";
import type { ValueOrMissing } from "../scope.ts";

const UUID_SUBTYPE = 4;

export const typeOperators: OperatorTable = {
  $convert: compileConvert,
  $toBool: converting({ type: bsonTypes.boolean }),
  $toDate: converting({ type: bsonTypes.date }),
  $toDecimal: converting({ type: bsonTypes.decimal128 }),
  $toDouble: converting({ type: bsonTypes.double }),
  $toInt: converting({ type: bsonTypes.int32 }),
  $toLong: converting({ type: bsonTypes.int64 }),
  $toObjectId: converting({ type: bsonTypes.objectId }),
  $toString: converting({ type: bsonTypes.string, format: "auto" }),
  $toUUID: converting({ type: bsonTypes.binary, subtype: UUID_SUBTYPE, format: "uuid" }),
  $type: defineUnaryOperator(typeNameOfValue),
  $isNumber: defineUnaryOperator((value) => isNumeric(value)),
  $binarySize: defineUnaryOperator((value) => {
    if (isNullish(value)) return null;
    if (typeof value === "string") return Buffer.byteLength(value);
    if (value instanceof Binary) return value.bytes.length;
    const text = "$binarySize requires a string or BinData argument, found";
    throw mqlError(51276, `${text}: ${typeNameOfValue(value)}`);
  }),
  $bsonSize: defineUnaryOperator((value) => {
    if (isNullish(value)) return null;
    if (isDocument(value)) return encodeDocument(value).length;
    throw mqlError(31393, `$bsonSize requires a document input, found: ${typeNameOfValue(value)}`);
  }),
  $tsSecond: timestampPartOperator(5687301, ({ seconds }) => seconds),
  $tsIncrement: timestampPartOperator(5687302, ({ increment }) => increment),
};

function timestampPartOperator(code: number, part: (value: Timestamp) => number): OperatorCompiler {
  return defineUnaryOperator((value, { name }) => {
    if (isNullish(value)) return null;
    if (value instanceof Timestamp) return BigInt(part(value));
    const text = `Argument to ${name} must be a timestamp, but is`;
    throw mqlError(code, `${text} ${typeNameOfValue(value)}`);
  });
}

function converting(target: ConversionTarget): OperatorCompiler {
  return defineUnaryOperator((value) => (isNullish(value) ? null : convertValue(value, target)));
}

interface ConvertParts {
  readonly input: Expression;
  readonly to: Expression;
  readonly format: Expression | undefined;
  readonly byteOrder: Expression | undefined;
  readonly onError: Expression | undefined;
  readonly onNull: Expression | undefined;
}

function compileConvert(argument: BsonValue, call: OperatorCallContext): Expression {
  const given = parseParameters(argument, call, {
    required: ["input", "to"],
    optional: ["format", "byteOrder", "onError", "onNull"],
  });
  const part = (name: Parameters<typeof given.get>[0]): Expression | undefined => {
    const value = given.get(name);
    return value === undefined ? undefined : call.scope.compile(value);
  };
  const parts: ConvertParts = {
    input: part("input") as Expression,
    to: part("to") as Expression,
    format: part("format"),
    byteOrder: part("byteOrder"),
    onError: part("onError"),
    onNull: part("onNull"),
  };
  const all = Object.values(parts).filter((each) => each !== undefined) as Expression[];
  return createCompositeExpression(all, (document, variables) => {
    const valueOf = (each: Expression | undefined): ValueOrMissing =>
      each?.evaluate(document, variables);
    const value = valueOf(parts.input);
    const to = valueOf(parts.to);
    const target = isNullish(to)
      ? undefined
      : targetOf(to, valueOf(parts.format), valueOf(parts.byteOrder));
    if (isNullish(value)) return parts.onNull === undefined ? null : valueOf(parts.onNull);
    if (target === undefined) return null;
    try {
      return convertValue(value, target);
    } catch (error) {
      const isFailure =
        isCronosError(error) && mongoCodeOf(error) === mongoErrorCodes.ConversionFailure;
      if (isFailure && parts.onError !== undefined) return valueOf(parts.onError);
      throw error;
    }
  });
}

function targetOf(
  to: ValueOrMissing,
  format: ValueOrMissing,
  byteOrder: ValueOrMissing,
): ConversionTarget {
  const type = isDocument(to) ? to.get("type") : to;
  const subtype = isDocument(to) ? to.get("subtype") : undefined;
  return {
    type: typeNumber(type),
    ...(subtype === undefined ? {} : { subtype: subtypeOf(subtype) }),
    format: isNullish(format) ? undefined : formatOf(format),
    byteOrder: isNullish(byteOrder) ? "little" : byteOrderOf(byteOrder),
  };
}

function typeNumber(type: ValueOrMissing): number {
  if (typeof type === "string") {
    // Accept "missing" as a type name, with code 0, although nothing can be converted to it.
    const known = type === "missing" ? 0 : bsonTypeByName(type);
    if (known === undefined) throw mqlError("BadValue", `Unknown type name: ${type}`);
    return known;
  }
  if (!isNumeric(type)) {
    const text = "$convert's 'to' argument must be a string or number, but is";
    throw mqlError("FailedToParse", `${text} ${typeNameOfValue(type)}`);
  }
  const whole = toExactBigInt(type);
  if (whole === undefined) {
    const text = "In $convert, numeric 'to' argument is not an integer";
    throw mqlError("FailedToParse", text);
  }
  const number = whole === -1n ? bsonTypes.minKey : Number(whole);
  if (number === 0 || typeNameOfCode(number) !== "unknown") return number;
  const text = "In $convert, numeric value for 'to' does not correspond to a BSON type";
  throw mqlError("FailedToParse", `${text}: ${whole}`);
}

function subtypeOf(value: BsonValue): number {
  const subtype = isNumeric(value) ? toExactBigInt(value) : undefined;
  const isKnown = subtype !== undefined && subtype >= 0n && subtype <= 9n;
  const isCustom = subtype !== undefined && subtype >= 128n && subtype <= 255n;
  if (isKnown || isCustom) return Number(subtype);
  const text = "In $convert, numeric value for 'subtype' does not correspond to a BinData type";
  throw mqlError(4341107, text);
}

function formatOf(value: BsonValue): string {
  if (typeof value !== "string") {
    const text = "$convert requires that 'format' be a string, found";
    throw mqlError(4341114, `${text}: ${typeNameOfValue(value)}`);
  }
  if (binaryFormats.some((format) => format === value)) return value;
  throw mqlError(4341125, `Invalid 'format' argument for $convert: ${value}`);
}

function byteOrderOf(value: BsonValue): "little" | "big" {
  if (value === "little" || value === "big") return value;
  const text = "$convert requires that 'byteOrder' be 'little' or 'big'";
  throw mqlError(9130002, text);
}
