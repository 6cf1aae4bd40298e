import assert from "node:assert/strict";
import { test } from "node:test";
import { scriptIgnoresPublishReplies } from "./ignored-receipts.ts";

test("scriptIgnoresPublishReplies() accepts only publishes that are statements", () => {
  const ignores = (text: string): boolean => {
    return scriptIgnoresPublishReplies({
      source: text.replaceAll("@", "redis.call('event.publish', 't')"),
    });
  };
  const ignoring = ["@", "redis.call('set', KEYS[1], 1)\n@ return 1", "if a then @ else @ end"];
  const using = ["return @", "local a =\n @", "f(@)", "t = {@}", "t = {1; @}", "@ return a or @"];
  const unclear = ["a = -- b\n@", "a = --[[\n]] @", "@ return redis.call(ARGV[1])", "@ r = redis"];
  assert.deepEqual([...ignoring, ...using, ...unclear].filter(ignores), ignoring);
});
