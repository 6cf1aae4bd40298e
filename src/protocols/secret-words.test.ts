import assert from "node:assert/strict";
import { test } from "node:test";
import { redactSecrets } from "./secret-words.ts";

test("redactSecrets() hides passwords and nothing else", () => {
  const cases: readonly (readonly [sent: string, shown: string])[] = [
    ["AUTH pw", "AUTH *"],
    ["auth ann pw", "auth * *"],
    ["HELLO 3 AUTH ann pw SETNAME x", "HELLO 3 AUTH * * SETNAME x"],
    ["ACL SETUSER ann on >pw <old #0a !0b ~k +get", "ACL SETUSER ann * * * * * * *"],
    ["ACL SETUSER ann secret", "ACL SETUSER ann *"],
    ["ACL SETUSR >pw", "ACL SETUSR *"],
    ["ACL LOG 5", "ACL LOG 5"],
    ["CONFIG SET requirepass pw", "CONFIG SET requirepass *"],
    ["CONFIG SET slowlog-max-len 5", "CONFIG SET slowlog-max-len 5"],
    ["SERIES.STREAM db SELECT/v", "SERIES.STREAM db SELECT/v"],
    ["SERIES.STREAM db SET/PASSWORD/FOR/a='x'", "SERIES.STREAM db *"],
    ["SET auth password", "SET auth password"],
  ];
  for (const [sent, shown] of cases) {
    const words = redactSecrets(sent.split(" ").map((word) => Buffer.from(word)));
    assert.equal(words.join(" ").replaceAll("(redacted)", "*"), shown);
  }
  assert.deepEqual(redactSecrets([]), []);
});
