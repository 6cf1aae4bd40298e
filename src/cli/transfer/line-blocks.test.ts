import assert from "node:assert/strict";
import { test } from "node:test";
import { readLineProtocolBlocks } from "./line-blocks.ts";

async function linesOf(parts: readonly string[], skipped = 0): Promise<string[]> {
  const input = async function* () {
    for (const part of parts) yield Buffer.from(part);
  };
  const found: string[] = [];
  for await (const block of readLineProtocolBlocks(input(), { database: "d" }, skipped)) {
    if ("statement" in block) continue;
    for (const { line, start, end } of block.points) {
      found.push(`${line} ${block.bytes.toString("utf8", start, end).replace(/x+/, "x")}`);
    }
  }
  return found;
}

test("readLineProtocolBlocks() never splits a string, even if its content looks like lines", async () => {
  const parts = ["m v=1 1\r\n\n", `m s="${"x".repeat(4 * 1024 * 1024)} 5\n# DDL\n`, '" 2\nm v=3'];
  assert.deepEqual(await linesOf(parts), ["1 m v=1 1", '3 m s="x 5\n# DDL\n" 2', "6 m v=3"]);
  assert.deepEqual(await linesOf(parts, 3), ["6 m v=3"]);
});

test("readLineProtocolBlocks() limits the length of a line", async () => {
  const parts = ['m v=1\nm s="', "x".repeat(17 * 1024 * 1024), "\n"];
  await assert.rejects(linesOf(parts), /Line 2 has more than 16777216 bytes, or an unclosed quote/);
});
