import assert from "node:assert/strict";
import { test } from "node:test";
import { resolveLogin } from "./http-target.ts";

test("resolveLogin() prefers flags to the URL, and the URL to the environment", () => {
  const env = { CRONOS_PASSWORD: "hidden" };
  const plain = new URL("http://db");
  const named = new URL("http://ann:50%25@db");
  assert.equal(resolveLogin(plain, {}, {}), undefined);
  assert.deepEqual(resolveLogin(plain, {}, env), { user: "default", password: "hidden" });
  assert.deepEqual(resolveLogin(named, {}, env), { user: "ann", password: "50%" });
  assert.deepEqual(resolveLogin(named, { password: "own" }, env), { user: "ann", password: "own" });
  assert.throws(() => resolveLogin(new URL("http://ann:50%@db")), /expected %25 for %/);
});
