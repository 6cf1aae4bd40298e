import { test } from "node:test";
import { checkExpressionCases } from "../test-cases.ts";

test("$concat, $toLower, $toUpper and $strcasecmp", () => {
  const document = '{"t": {"$date": "2024-01-31T10:00:00Z"}, "d": 5.0}';
  checkExpressionCases([
    ['{"$concat": ["a", "b", "ü"]}', "{}", '"abü"'],
    ['{"$concat": ["a", "$nope"]}', "{}", "null"],
    ['{"$concat": ["a", 1]}', "{}", "16702 $concat only supports strings, not int"],
    ['{"$toUpper": "straße é"}', "{}", '"STRAßE é"'],
    ['{"$toLower": "ABC É"}', "{}", '"abc É"'],
    ['{"$toUpper": "$nope"}', "{}", '""'],
    ['{"$toLower": "$t"}', document, '"2024-01-31t10:00:00.000z"'],
    ['{"$toLower": "$d"}', document, '"5"'],
    ['{"$strcasecmp": ["abc", "ABD"]}', "{}", "-1"],
    ['{"$strcasecmp": [null, ""]}', "{}", "0"],
    ['{"$toLower": [true]}', "{}", "16007 can't convert from BSON type bool to String"],
  ]);
});

test("lengths and positions count bytes or code points", () => {
  checkExpressionCases([
    ['{"$strLenCP": "é€😀"}', "{}", "3"],
    ['{"$strLenBytes": "é€😀"}', "{}", "9"],
    ['{"$strLenCP": null}', "{}", "34471 $strLenCP requires a string argument, found: null"],
    ['{"$substrCP": ["😀é€x", 1, 2]}', "{}", '"é€"'],
    ['{"$substrCP": ["abc", 5, 2]}', "{}", '""'],
    ['{"$substrBytes": ["é€x", 2, 3]}', "{}", '"€"'],
    ['{"$substrBytes": ["abc", 1, -1]}', "{}", '"bc"'],
    ['{"$substr": [1234, 1, 2]}', "{}", '"23"'],
    [
      '{"$substrBytes": ["é", 1, 1]}',
      "{}",
      "28656 $substrBytes:  Invalid range, starting index is a UTF-8 continuation byte.",
    ],
    ['{"$indexOfBytes": ["é€x", "x"]}', "{}", "5"],
    ['{"$indexOfCP": ["😀é€x", "x"]}', "{}", "3"],
    ['{"$indexOfCP": ["vanilla", "ll", 0, 2]}', "{}", "-1"],
    ['{"$indexOfCP": ["vanilla", "l", 5]}', "{}", "5"],
    ['{"$indexOfBytes": ["abc", "c", 9]}', "{}", "-1"],
    ['{"$indexOfCP": [null, "a"]}', "{}", "null"],
    [
      '{"$indexOfCP": ["a", "a", -1]}',
      "{}",
      "40097 $indexOfCP requires a nonnegative starting index, found: -1",
    ],
  ]);
});

test("$split, $trim and $replaceOne", () => {
  checkExpressionCases([
    ['{"$split": ["a-b--c", "-"]}', "{}", '["a", "b", "", "c"]'],
    ['{"$split": ["$nope", "-"]}', "{}", "null"],
    ['{"$split": ["a", ""]}', "{}", "40087 $split requires a non-empty separator"],
    ['{"$trim": {"input": " \\n a b\\u00a0"}}', "{}", '"a b"'],
    ['{"$ltrim": {"input": "xyxa x", "chars": "xy"}}', "{}", '"a x"'],
    ['{"$rtrim": {"input": "xa xy", "chars": "yx"}}', "{}", '"xa "'],
    [
      '{"$trim": {"input": 5}}',
      "{}",
      "50699 $trim requires its input to be a string, got 5 (of type int) instead.",
    ],
    ['{"$replaceOne": {"input": "aaa", "find": "a", "replacement": "$$REMOVE"}}', "{}", "null"],
    ['{"$replaceOne": {"input": "abab", "find": "b", "replacement": "x"}}', "{}", '"axab"'],
    ['{"$replaceAll": {"input": "abab", "find": "b", "replacement": ""}}', "{}", '"aa"'],
    ['{"$replaceAll": {"input": "abab", "find": "c", "replacement": "x"}}', "{}", '"abab"'],
    ['{"$replaceAll": {"input": "a😀", "find": "", "replacement": "-"}}', "{}", '"-a-😀-"'],
    ['{"$replaceAll": {"input": "", "find": "", "replacement": "-"}}', "{}", '"-"'],
    [
      '{"$replaceAll": {"input": 1, "find": "c", "replacement": "x"}}',
      "{}",
      "51746 $replaceAll requires that 'input' be a string, found: 1",
    ],
  ]);
});
