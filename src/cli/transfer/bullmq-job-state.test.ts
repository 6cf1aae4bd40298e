import assert from "node:assert/strict";
import { test } from "node:test";
import { readBullmqJobRelatedData } from "./bullmq-job-state.ts";
import type { PipelinedRespClient } from "./pipelined-resp-client.ts";

test("readBullmqJobRelatedData() reads all pages of the results and errors of children", async () => {
  const pages: Readonly<Record<string, readonly [string, readonly string[]]>> = {
    "HSCAN p:processed 0": ["7", ["c:2", "[1]"]],
    "HSCAN p:processed 7": ["0", ["c:1", "", "c:2", "[1]"]],
    "HSCAN p:failed 0": ["0", ["c:3", 'no "x"']],
  };
  const link: Pick<PipelinedRespClient, "run" | "request"> = {
    run: async () => [2, 0, 0, 1],
    request: async (command) => {
      const [cursor = "", texts = []] = pages[command.join(" ")] ?? [];
      return [Buffer.from(cursor), texts.map((text) => Buffer.from(text))];
    },
  };
  const childrenValues = '{"c:1":null,"c:2":[1]}';
  const meta = { childrenValues, childrenFailures: '{"c:3":"no \\"x\\""}' };
  const states = await readBullmqJobRelatedData(link as PipelinedRespClient, ["p", "logged"]);
  assert.deepEqual(states, [{ hasLogs: false, meta }, { hasLogs: true }]);
});
