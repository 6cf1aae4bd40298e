import assert from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom } from "../../ports/seeded-random.ts";
import { decoySalt, makeScramKeys, parseScramKeys, existingOrNewScramSalt } from "./scram-keys.ts";

const salt = Buffer.from("0123456789abcdef").toString("base64");
const binary = (text: string): string => Buffer.from(text).toString("latin1");

test("makeScramKeys() prepares passwords as clients do", async () => {
  const same = [
    ["I\u00adX", "IX"],
    ["a\u00a0b", "a b"],
    ["\u00aa", "a"],
    ["\u2168", "IX"],
  ] as const;
  for (const [written, meant] of same) {
    assert.equal(await makeScramKeys(binary(written), salt), await makeScramKeys(meant, salt));
  }
  assert.notEqual(await makeScramKeys("USER", salt), await makeScramKeys("user", salt));
});

test("parseScramKeys() parses stored keys, and a non-UTF-8 password has none", async () => {
  const keys = parseScramKeys(await makeScramKeys("secret", salt));
  assert.deepEqual([keys?.salt, keys?.storedKey.length, keys?.serverKey.length], [salt, 32, 32]);
  assert.equal(parseScramKeys(await makeScramKeys("\xff\xfe", salt)), undefined);
});

test("a user's passwords share one salt, and an unknown name gets a stable salt", async () => {
  const stored = { first: await makeScramKeys("secret", salt) };
  assert.equal(existingOrNewScramSalt(stored, new SeededRandom(1)), salt);
  assert.equal(existingOrNewScramSalt({}, new SeededRandom(1)).length, salt.length);
  assert.equal(decoySalt("s", "ann"), decoySalt("s", "ann"));
  assert.notEqual(decoySalt("s", "ann"), decoySalt("s", "bob"));
  assert.equal(decoySalt("s", "ann").length, salt.length);
});
