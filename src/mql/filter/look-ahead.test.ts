import assert from "node:assert/strict";
import { test } from "node:test";
import { BsonRegex } from "../../bson/types.ts";
import { encodeValue } from "../../bson/write.ts";
import { regexTest } from "./regex-test.ts";

const texts = ["", "admin", "admin1", "user", "User 7", "a spam b", "x\ny", "a)b1"];

test("patterns that look ahead at the beginning find what JavaScript finds", () => {
  const patterns = [
    "^(?!admin)",
    "^(?!admin$).+",
    String.raw`^(?=.*\d)(?=.*[a-z]).{5,}$`,
    String.raw`^(?=.*[)]|.*\)x)a`,
    "^(?!admin|user)(a|x)",
    "^((?!spam).)*$",
    "^(?:(?!spam|user).)*$",
  ];
  for (const pattern of patterns) {
    for (const options of ["", "i"]) {
      const isFound = regexTest(new BsonRegex(pattern, options));
      for (const text of texts) {
        const { bytes, type, at } = encodeValue(text);
        const wanted = new RegExp(pattern, options).test(text);
        assert.equal(isFound(bytes, type, at), wanted, `/${pattern}/${options} on ${text}`);
      }
    }
  }
});

test("looking ahead elsewhere is refused", () => {
  for (const pattern of ["a(?=b)", "^a(?!b)", "^((?!a)b)*$", "^(?!a)b|c", "^(?!a"]) {
    assert.throws(() => regexTest(new BsonRegex(pattern, "")), /is not supported/, pattern);
  }
});

test("what is quoted does not end a look ahead", () => {
  const isFound = regexTest(new BsonRegex(String.raw`^(?=.*\Q)b\E)a`, ""));
  const found = texts.filter((text) => {
    const { bytes, type, at } = encodeValue(text);
    return isFound(bytes, type, at);
  });
  assert.deepEqual(found, ["a)b1"]);
});
