import { test } from "node:test";
import { checkExpressionCases } from "./test-cases.ts";

test("$convert reads and writes binary data", () => {
  const uuid = '{"$uuid": "3b241101-e2bb-4255-8caf-4136c566a962"}';
  const hello = '{"$binary": {"base64": "aGVsbG8=", "subType": "00"}}';
  const convert = (input: string, rest: string) => `{"$convert": {"input": ${input}, ${rest}}}`;
  checkExpressionCases([
    ['{"$toUUID": "3b241101-e2bb-4255-8caf-4136c566a962"}', "{}", uuid],
    ['{"$toString": "$v"}', `{"v": ${uuid}}`, '"3b241101-e2bb-4255-8caf-4136c566a962"'],
    [convert('"hello"', '"to": "binData", "format": "utf8"'), "{}", hello],
    [convert('"$v"', '"to": "string", "format": "hex"'), `{"v": ${hello}}`, '"68656C6C6F"'],
    [convert('"$v"', '"to": "string", "format": "base64"'), `{"v": ${hello}}`, '"aGVsbG8="'],
    [
      convert("258", '"to": "binData", "byteOrder": "big"'),
      "{}",
      '{"$binary": {"base64": "AAABAg==", "subType": "00"}}',
    ],
    [
      convert('"$v"', '"to": "int"'),
      '{"v": {"$binary": {"base64": "AgEAAA==", "subType": "00"}}}',
      "258",
    ],
    [convert('"$v"', '"to": "int", "onError": 0'), `{"v": ${hello}}`, "0"],
  ]);
});
