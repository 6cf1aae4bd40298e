import assert from "node:assert/strict";
import { test } from "node:test";
import { commandTable } from "../commands.ts";
import { usesOnlyDeclaredKeys } from "./confined-scripts.ts";

test("usesOnlyDeclaredKeys() accepts scripts that pass KEYS to commands with one key", () => {
  const cases = [
    ["if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end", true],
    ["local key = KEYS[1]\nlocal n = redis.call('incr', key) redis.call('time')", true],
    ['for i, key in ipairs(KEYS) do redis.pcall("set", key, ARGV[1]) end', true],
    ["redis.call('get', ARGV[1])", false],
    ["redis.call('get', KEYS[1] .. 'x')", false],
    ["redis.call('del', KEYS[1], 'x')", false],
    ["redis.call('dbsize')", false],
    ["local call = redis.call call('get', 'x')", false],
    ["local key = KEYS[1] .. 'x' redis.call('get', key)", false],
    ["local key = KEYS[1] key, n = 'x', 1 redis.call('get', key)", false],
    ["local key = KEYS[1] local function f(key) redis.call('get', key) end", false],
    ["KEYS[1] = 'x' redis.call('get', KEYS[1])", false],
  ] as const;
  for (const [source, is] of cases)
    assert.equal(usesOnlyDeclaredKeys(source, commandTable), is, source);
});
