import assert from "node:assert/strict";
import { test } from "node:test";
import { bson } from "../../../../test/support/mongo-fixture.ts";
import { readDocument } from "../../../bson/read.ts";
import { Double } from "../../../bson/types.ts";
import { encodeDocument } from "../../../bson/write.ts";
import { cursorReply, encodeReply, toBsonInt32OrInt64, appendReplyField } from "./reply.ts";

test("encodeReply() adds ok and the common fields", () => {
  const more = encodeDocument(bson({ time: 5 })).subarray(4, -1);
  const answer = readDocument(encodeReply(bson({ n: 1 }), more));
  assert.deepEqual(
    [...answer],
    [
      ["n", 1],
      ["ok", new Double(1)],
      ["time", 5],
    ],
  );
  assert.equal(readDocument(encodeReply(bson({ ok: 0 }))).get("ok"), 0);
});

test("cursorReply() includes the documents unchanged", () => {
  const document = encodeDocument(bson({ a: 1 }));
  const documents = [document, document];
  const answer = cursorReply({ ns: "d.c", id: 7n, documents, isFirst: true });
  const { cursor, more } = Object.fromEntries(
    readDocument(encodeReply(appendReplyField(answer, ["more", 1]))),
  );
  const firstBatch = [bson({ a: 1 }), bson({ a: 1 })];
  assert.deepEqual(cursor, bson({ firstBatch, id: 7n, ns: "d.c" }));
  assert.equal(more, 1);
});

test("toBsonInt32OrInt64() is an int64 when it has to be", () => {
  assert.deepEqual([toBsonInt32OrInt64(5), toBsonInt32OrInt64(2 ** 31)], [5, 2n ** 31n]);
});
