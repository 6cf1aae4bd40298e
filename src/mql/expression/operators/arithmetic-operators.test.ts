import { test } from "node:test";
import { checkExpressionCases } from "../test-cases.ts";

test("$add, $subtract and $multiply have the widest type of their operands", () => {
  checkExpressionCases([
    ['{"$add": []}', "{}", "0"],
    ['{"$add": ["$a", 1]}', '{"a": 2147483647}', '{"$numberLong": "2147483648"}'],
    ['{"$add": ["$a", 1, -1]}', '{"a": 2147483647}', "2147483647"],
    ['{"$add": [1, 1.0]}', "{}", "2.0"],
    ['{"$add": [1, {"$numberDecimal": "1.10"}]}', "{}", '{"$numberDecimal": "2.10"}'],
    ['{"$add": [1, null, 2]}', "{}", "null"],
    ['{"$add": [1, "$nope"]}', "{}", "null"],
    ['{"$subtract": [1, {"$numberLong": "3"}]}', "{}", '{"$numberLong": "-2"}'],
    ['{"$multiply": [3, 0.5]}', "{}", "1.5"],
    ['{"$add": ["a"]}', "{}", "14 $add only supports numeric or date types, not string"],
    ['{"$subtract": [1, "a"]}', "{}", "14 can't $subtract string from int"],
    ['{"$multiply": [1, true]}', "{}", "14 $multiply only supports numeric types, not bool"],
  ]);
});

test("$add and $subtract take dates", () => {
  const dates = '{"t": {"$date": "2024-01-01T00:00:00Z"}, "u": {"$date": "2024-01-01T00:00:05Z"}}';
  checkExpressionCases([
    ['{"$add": ["$t", 5000]}', dates, '{"$date": "2024-01-01T00:00:05Z"}'],
    ['{"$subtract": ["$u", 5000.4]}', dates, '{"$date": "2024-01-01T00:00:00Z"}'],
    ['{"$subtract": ["$u", "$t"]}', dates, '{"$numberLong": "5000"}'],
    ['{"$add": ["$u", "$t"]}', dates, "16612 only one date allowed in an $add expression"],
    ['{"$subtract": [1, "$t"]}', dates, "14 can't $subtract date from int"],
    ['{"$add": ["$u", 1e300]}', dates, "15 date overflow in $add"],
  ]);
});

test("$divide makes doubles, and $mod keeps integers", () => {
  checkExpressionCases([
    ['{"$divide": [6, 2]}', "{}", "3.0"],
    ['{"$divide": [7, 2]}', "{}", "3.5"],
    ['{"$mod": [-7, 3]}', "{}", "-1"],
    ['{"$mod": [7.5, 2]}', "{}", "1.5"],
    ['{"$mod": [8, 3.0]}', "{}", "2"],
    ['{"$mod": [{"$numberLong": "8"}, 3.0]}', "{}", '{"$numberLong": "2"}'],
    ['{"$mod": [8.0, 3]}', "{}", "2.0"],
    ['{"$divide": [1, 0]}', "{}", "2 can't $divide by zero"],
    ['{"$mod": [1, 0]}', "{}", "16610 can't $mod by zero"],
    ['{"$mod": [1, "a"]}', "{}", "16611 $mod only supports numeric types, not int and string"],
  ]);
});

test("rounding operators keep the type", () => {
  checkExpressionCases([
    ['{"$round": [2.5]}', "{}", "2.0"],
    ['{"$round": [3.5, 0]}', "{}", "4.0"],
    ['{"$round": [1250, -2]}', "{}", "1200"],
    ['{"$round": [1.255, 2]}', "{}", "1.25"],
    ['{"$trunc": [-7.89, 1]}', "{}", "-7.8"],
    [
      '{"$round": [{"$numberDecimal": "1.298"}, 100]}',
      "{}",
      '{"$numberDecimal": "1.298000000000000000000000000000000"}',
    ],
    ['{"$trunc": [{"$numberDecimal": "23.298"}, -1]}', "{}", '{"$numberDecimal": "2E+1"}'],
    ['{"$round": [1, null]}', "{}", "null"],
    ['{"$ceil": 1.2}', "{}", "2.0"],
    ['{"$floor": -1.2}', "{}", "-2.0"],
    ['{"$abs": -5}', "{}", "5"],
    ['{"$abs": "x"}', "{}", "28765 $abs only supports numeric types, not string"],
    [
      '{"$round": [1, 101]}',
      "{}",
      "51083 cannot apply $round with precision value 101 value must be in [-20, 100]",
    ],
  ]);
});
