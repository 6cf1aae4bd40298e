import assert from "node:assert/strict";
import { test } from "node:test";
import { ReplyWriter } from "./reply-writer.ts";
import { findOffsetAfterReplies } from "./skip-replies.ts";

test("findOffsetAfterReplies() finds the end only of complete replies", () => {
  for (const version of [2, 3] as const) {
    const reply = new ReplyWriter();
    reply.version = version;
    reply.ok();
    reply.map(2);
    reply.text("a\r\nb");
    reply.integer(1);
    reply.text("modules");
    reply.array(0);
    reply.error("ERR no");
    reply.bulkOrNull(undefined);
    const bytes = reply.take() ?? Buffer.alloc(0);
    const all = Buffer.concat([bytes, Buffer.from("+more\r\n")]);
    assert.equal(findOffsetAfterReplies(all, 4), bytes.length);
    assert.equal(findOffsetAfterReplies(all, 1), 5);
    for (let length = 0; length < bytes.length; length++) {
      assert.equal(findOffsetAfterReplies(all.subarray(0, length), 4), undefined);
    }
  }
});
