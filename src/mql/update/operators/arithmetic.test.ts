import { test } from "node:test";
import { checkUpdates } from "../../../../test/support/apply-update.ts";

const longMax = '{"$numberLong":"9223372036854775807"}';

test("$inc and $mul keep the types of numbers", () => {
  checkUpdates([
    ['{"a":5}', '{"$inc":{"a":2,"b.c":-1}}', '{"a":7,"b":{"c":-1}}'],
    ['{"a":2147483647}', '{"$inc":{"a":1}}', '{"a":2147483648}'],
    ['{"a":5}', '{"$inc":{"a":0.5}}', '{"a":5.5}'],
    ['{"a":5.5}', '{"$inc":{"a":0.5}}', '{"a":6.0}'],
    ['{"a":5}', '{"$inc":{"a":{"$numberDecimal":"0.10"}}}', '{"a":{"$numberDecimal":"5.10"}}'],
    ['{"a":5}', '{"$inc":{"a":0}}', "same"],
    ['{"a":5}', '{"$mul":{"a":3,"b":2}}', '{"a":15,"b":0}'],
    ['{"a":5}', '{"$mul":{"a":1,"b":1.5}}', '{"a":5,"b":0.0}'],
    ['{"a":5}', '{"$mul":{"a":1}}', "same"],
  ]);
});

test("$inc and $mul reject non-numeric values and overflows", () => {
  checkUpdates([
    [
      '{"_id":1,"a":{"b":"x"}}',
      '{"$inc":{"a.b":1}}',
      "14 Cannot apply $inc to a value of " +
        "non-numeric type. {_id: 1} has the field 'b' of non-numeric type string",
    ],
    [
      '{"a":null}',
      '{"$mul":{"a":1}}',
      "14 Cannot apply $mul to a value of non-numeric type. " +
        "{no id} has the field 'a' of non-numeric type null",
    ],
    ["{}", '{"$inc":{"a":"x"}}', '14 Cannot increment with non-numeric argument: {a: "x"}'],
    ["{}", '{"$mul":{"a":null}}', "14 Cannot multiply with non-numeric argument: {a: null}"],
    [
      `{"_id":1,"a":${longMax}}`,
      '{"$inc":{"a":1}}',
      "2 Failed to apply $inc operations to " +
        "current value ((NumberLong)9223372036854775807) for document {_id: 1}",
    ],
  ]);
});

test("$bit applies bitwise operations to integers", () => {
  checkUpdates([
    ['{"a":13}', '{"$bit":{"a":{"and":10}}}', '{"a":8}'],
    ['{"a":3,"b":1}', '{"$bit":{"a":{"or":5},"b":{"xor":5},"c":{"or":7}}}', '{"a":7,"b":4,"c":7}'],
    ['{"a":-1}', '{"$bit":{"a":{"and":6,"or":1}}}', '{"a":7}'],
    ['{"a":1}', '{"$bit":{"a":{"or":1}}}', "same"],
    [`{"a":${longMax}}`, '{"$bit":{"a":{"and":3}}}', '{"a":3}'],
    [
      '{"_id":1,"a":1.5}',
      '{"$bit":{"a":{"or":1}}}',
      "2 Cannot apply $bit to a value of " +
        "non-integral type._id: 1 has the field a of non-integer type double",
    ],
    [
      "{}",
      '{"$bit":{"a":1}}',
      "2 The $bit modifier is not compatible with a int. You must pass " +
        "in an embedded document: {$bit: {field: {and/or/xor: #}}",
    ],
    [
      "{}",
      '{"$bit":{"a":{}}}',
      "2 You must pass in at least one bitwise operation. The format " +
        "is: {$bit: {field: {and/or/xor: #}}",
    ],
    [
      "{}",
      '{"$bit":{"a":{"not":1}}}',
      "2 The $bit modifier only supports 'and', 'or', and " +
        "'xor', not 'not' which is an unknown operator: {not: 1}",
    ],
    [
      "{}",
      '{"$bit":{"a":{"or":1.5}}}',
      "2 The $bit modifier field must be an Integer(32/64 " +
        "bit); a 'double' is not supported here: {or: 1.5}",
    ],
  ]);
});
