/** Implements $inc, $mul and $bit. The result has the wider type of the two numbers. */
import { addUnlessOverflow, isInteger, multiplyUnlessOverflow } from "../../../bson/arithmetic.ts";
import type { BsonNumber } from "../../../bson/arithmetic.ts";
import { readValue } from "../../../bson/read.ts";
import {
  bsonTypes,
  Decimal128,
  isDocument,
  isNumeric,
  typeNameOfValue,
  bsonTypeOf,
} from "../../../bson/types.ts";
import type { BsonValue } from "../../../bson/types.ts";
import { encodeValue } from "../../../bson/write.ts";
import { mqlError } from "../../mql-error.ts";
import { formatFieldForError, formatValueForError } from "../../format-value-for-error.ts";
import { areIdentical } from "../modifier.ts";
import type { UpdateOperatorParser, FieldErrorContext } from "../modifier.ts";

interface Calculation {
  readonly operator: "$inc" | "$mul";
  readonly verb: string;
  readonly calculate: (a: BsonNumber, b: BsonNumber) => BsonNumber | undefined;
}

function parseCalculation({ operator, verb, calculate }: Calculation): UpdateOperatorParser {
  return (argument, field) => {
    if (!isNumeric(argument)) {
      const message = `Cannot ${verb} with non-numeric argument: {${formatFieldForError(field, argument)}}`;
      throw mqlError("TypeMismatch", message);
    }
    // A missing field counts as 0, so $inc stores the argument, and $mul stores a zero of the
    // argument's type.
    const first = encodeValue(operator === "$inc" ? argument : (calculate(argument, 0) ?? 0));
    return {
      change: (value, location) => {
        const number = readValue(value);
        if (!isNumeric(number)) throw notNumeric(operator, number, location);
        const result = calculate(number, argument);
        if (result === undefined) {
          const message =
            `Failed to apply ${operator} operations to current value ` +
            `(${showNumber(number)}) for document {${location.id}}`;
          throw mqlError("BadValue", message);
        }
        const encoded = encodeValue(result);
        return areIdentical(value, encoded) ? undefined : encoded;
      },
      create: () => first,
    };
  };
}

export const parseInc = parseCalculation({
  operator: "$inc",
  verb: "increment",
  calculate: addUnlessOverflow,
});

export const parseMul = parseCalculation({
  operator: "$mul",
  verb: "multiply",
  calculate: multiplyUnlessOverflow,
});

function notNumeric(operator: string, value: BsonValue, { name, id }: FieldErrorContext): Error {
  const message =
    `Cannot apply ${operator} to a value of non-numeric type. {${id}} has the field '${name}' ` +
    `of non-numeric type ${typeNameOfValue(value)}`;
  return mqlError("TypeMismatch", message);
}

function showNumber(value: BsonNumber): string {
  if (value instanceof Decimal128) return `(NumberDecimal)${formatValueForError(value)}`;
  const type = bsonTypeOf(value);
  if (type === bsonTypes.double) return `(NumberDouble)${formatValueForError(value)}`;
  return `(${type === bsonTypes.int64 ? "NumberLong" : "NumberInt"})${value as bigint}`;
}

const bitOperations: Readonly<Record<string, (a: bigint, b: bigint) => bigint>> = {
  and: (a, b) => a & b,
  or: (a, b) => a | b,
  xor: (a, b) => a ^ b,
};

interface BitStep {
  readonly calculate: (a: bigint, b: bigint) => bigint;
  readonly operand: number | bigint;
}

export const parseBit: UpdateOperatorParser = (argument) => {
  const steps = parseBitSteps(argument);
  const apply = (first: number | bigint): number | bigint => {
    return steps.reduce((value, { calculate, operand }) => {
      const result = calculate(BigInt(value), BigInt(operand));
      const isShort = typeof value === "number" && typeof operand === "number";
      return isShort ? Number(result) : result;
    }, first);
  };
  return {
    change: (value, { name, id }) => {
      const number = readValue(value);
      if (!isNumeric(number) || !isInteger(number)) {
        const message =
          `Cannot apply $bit to a value of non-integral type.${id} has the field ${name} ` +
          `of non-integer type ${typeNameOfValue(number)}`;
        throw mqlError("BadValue", message);
      }
      const encoded = encodeValue(apply(number));
      return areIdentical(value, encoded) ? undefined : encoded;
    },
    create: () => encodeValue(apply(0)),
  };
};

function parseBitSteps(argument: BsonValue): readonly BitStep[] {
  if (!isDocument(argument)) {
    const message =
      `The $bit modifier is not compatible with a ${typeNameOfValue(argument)}. ` +
      "You must pass in an embedded document: {$bit: {field: {and/or/xor: #}}";
    throw mqlError("BadValue", message);
  }
  const steps: BitStep[] = [];
  for (const [name, operand] of argument) {
    const calculate = Object.hasOwn(bitOperations, name) ? bitOperations[name] : undefined;
    if (calculate === undefined) {
      const message =
        `The $bit modifier only supports 'and', 'or', and 'xor', not '${name}' ` +
        `which is an unknown operator: {${formatFieldForError(name, operand)}}`;
      throw mqlError("BadValue", message);
    }
    if (!isNumeric(operand) || !isInteger(operand)) {
      const message =
        `The $bit modifier field must be an Integer(32/64 bit); a '${typeNameOfValue(operand)}' ` +
        `is not supported here: {${formatFieldForError(name, operand)}}`;
      throw mqlError("BadValue", message);
    }
    steps.push({ calculate, operand });
  }
  if (steps.length > 0) return steps;
  const message =
    "You must pass in at least one bitwise operation. " +
    "The format is: {$bit: {field: {and/or/xor: #}}";
  throw mqlError("BadValue", message);
}
