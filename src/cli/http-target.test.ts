import assert from "node:assert/strict";
import { test } from "node:test";
import { loginOf } from "./http-target.ts";

test("loginOf() prefers flags to the URL, and the URL to the environment", () => {
  const env = { CRONOS_PASSWORD: "hidden" };
  const plain = new URL("http://db");
  const named = new URL("http://ann:50%25@db");
  assert.equal(loginOf(plain, {}, {}), undefined);
  assert.deepEqual(loginOf(plain, {}, env), { user: "default", password: "hidden" });
  assert.deepEqual(loginOf(named, {}, env), { user: "ann", password: "50%" });
  assert.deepEqual(loginOf(named, { password: "own" }, env), { user: "ann", password: "own" });
  assert.throws(() => loginOf(new URL("http://ann:50%@db")), /expected %25 for %/);
});
