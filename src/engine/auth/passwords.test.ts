import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { processorMs } from "../../../test/support/processor-time.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import { PasswordVerifier } from "./passwords.ts";

const sha256 = (text: string): string => createHash("sha256").update(text).digest("hex");
const client = "here";

test("PasswordVerifier.check caches both correct and wrong passwords", async () => {
  const stored = await new PasswordVerifier(new SeededRandom(1)).store(
    [sha256("a"), sha256("b")],
    [],
  );
  const passwords = new PasswordVerifier(new SeededRandom(2));
  const check = (name: string, password: string, of = stored): Promise<void> | undefined => {
    return passwords.check({ name, sha256: sha256(password), stored: of, client });
  };
  assert.equal(passwords.cachedMatch(sha256("b"), stored), undefined);
  // Concurrent checks share one computation.
  const first = check("bob", "b");
  const second = check("bob", "b");
  assert.ok(first !== undefined && first === second);
  await first;
  assert.ok(passwords.cachedMatch(sha256("b"), stored) !== undefined);
  await check("bob", "wrong");
  assert.equal(passwords.cachedMatch(sha256("wrong"), stored), undefined);
  assert.equal(check("bob", "wrong"), undefined);
  const more = await passwords.store([...stored, sha256("wrong")], stored);
  assert.ok(check("bob", "wrong", more) !== undefined);
  assert.ok(passwords.cachedMatch(sha256("wrong"), more) !== undefined);
  passwords.forget(more);
  assert.equal(passwords.cachedMatch(sha256("b"), stored), undefined);
});

test("PasswordVerifier.check takes as long for an unknown user as for an existing one", async () => {
  const passwords = new PasswordVerifier(new SeededRandom(1));
  const stored = await passwords.store([sha256("a")], []);
  const cases = { somebody: stored, nobody: undefined, "of an old version": [sha256("a")] };
  const times: number[] = [];
  for (const of of Object.values(cases)) {
    let shortest = Infinity;
    for (let guess = 0; guess < 5; guess++) {
      const since = processorMs();
      await passwords.check({ name: "n", sha256: sha256(`${guess}`), stored: of, client });
      shortest = Math.min(shortest, processorMs() - since);
    }
    times.push(shortest);
  }
  // Without hashing, the check would be hundreds of times faster.
  assert.ok(Math.max(...times) < 10 * Math.min(...times), `${Object.keys(cases)}: ${times} ms`);
});
