/** Checks that replies are parsed correctly however the network splits them. */
import fc from "fast-check";
import assert from "node:assert/strict";
import { test } from "node:test";
import { rounds, seeds } from "../../test/support/torture.ts";
import { RespReplyParser } from "./resp-reply-parser.ts";

const { reply } = fc.letrec<{ reply: string }>((tie) => ({
  reply: fc.oneof(
    { maxDepth: 3 },
    fc.constantFrom("+OK\r\n", "-ERR x\r\n", ":1\r\n", "_\r\n", "$-1\r\n", "*-1\r\n", "#t\r\n"),
    fc
      .string({ unit: fc.constantFrom(..."\r\n$*1") })
      .map((text) => `$${text.length}\r\n${text}\r\n`),
    fc
      .tuple(fc.constantFrom(..."*~>"), fc.array(tie("reply"), { maxLength: 3 }))
      .map(([type, items]) => {
        return `${type}${items.length}\r\n${items.join("")}`;
      }),
    fc.tuple(tie("reply"), tie("reply")).map((pair) => `%1\r\n${pair.join("")}`),
  ),
}));

for (const seed of seeds(1, 20)) {
  test(`RespReplyParser parses replies from chunks of any size, seed ${seed}`, () => {
    const isFound = (replies: string[], size: number): void => {
      const frames = new RespReplyParser({ isRaw: true });
      const bytes = Buffer.from(replies.join(""));
      const found: unknown[] = [];
      for (let at = 0; at < bytes.length; at += size)
        found.push(...frames.add(bytes.subarray(at, at + size)));
      assert.deepEqual(found.map(String), replies);
    };
    const sizes = fc.integer({ min: 1, max: 40 });
    fc.assert(fc.property(fc.array(reply), sizes, isFound), { seed, numRuns: rounds(300, 20_000) });
  });
}

test("RespReplyParser refuses another protocol", () => {
  for (const text of ["HTTP/1.1 400 Bad Request\r\n", "\n", "$x\r\n", "*1\r\n".repeat(200)]) {
    assert.throws(() => new RespReplyParser().add(Buffer.from(text)), /not the Redis protocol/);
  }
});
