/** Tests the redaction of passwords. The parser's tests cover the printing of other statements. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { parseQuery } from "./parse.ts";
import { printStatement, redactedQueryText } from "./print-statement.ts";

test("printStatement() never reveals a password", () => {
  const create = "CREATE USER u WITH PASSWORD 's3cret' WITH ALL PRIVILEGES";
  assert.deepEqual(parseQuery(`${create}; SET PASSWORD FOR u = 's3cret'`).map(printStatement), [
    "CREATE USER u WITH PASSWORD [REDACTED] WITH ALL PRIVILEGES",
    "SET PASSWORD FOR u = [REDACTED]",
  ]);
});

test("redactedQueryText() returns the original text unless it contains a secret", () => {
  const to = "CREATE SUBSCRIPTION s ON d.p DESTINATIONS ALL";
  const cases: readonly (readonly [sent: string, shown: string])[] = [
    ["select v  from m", "select v  from m"],
    ["show users; set password for u='x'", "SHOW USERS; SET PASSWORD FOR u = [REDACTED]"],
    ["create user u with password 'x'", "CREATE USER u WITH PASSWORD [REDACTED]"],
    [`${to}  'http://u@h:1'`, `${to}  'http://u@h:1'`],
    [`${to}  'http://u:x@h:1'`, `${to} 'http://u:[REDACTED]@h:1'`],
  ];
  for (const [sent, shown] of cases) assert.equal(redactedQueryText(sent, parseQuery(sent)), shown);
});
