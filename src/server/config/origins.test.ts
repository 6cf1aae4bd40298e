import assert from "node:assert/strict";
import { test } from "node:test";
import { parseOrigins } from "./origins.ts";

test("parseOrigins() reads origins as browsers send them, * and off", () => {
  const cases = [
    ["off", []],
    ["*", ["*"]],
    ["https://app.example", ["https://app.example"]],
    [
      "https://App.example:443/ , http://localhost:3000",
      ["https://app.example", "http://localhost:3000"],
    ],
    ["chrome-extension://abcdef", ["chrome-extension://abcdef"]],
    ["", undefined],
    ["app.example", undefined],
    ["https://app.example/path", undefined],
    ["https://*.example", undefined],
    ["https://user@app.example", undefined],
    ["https://a.example,", undefined],
    ["null", undefined],
  ] as const;
  for (const [text, origins] of cases) assert.deepEqual(parseOrigins(text), origins, text);
});
