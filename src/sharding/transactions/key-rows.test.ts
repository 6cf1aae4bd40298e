import assert from "node:assert/strict";
import { test } from "node:test";
import { keysFixture } from "../../../test/support/keys-fixture.ts";
import { must } from "../../base/assert.ts";
import { pushElements } from "../../models/keys/lists/lists.ts";
import { ELEMENT_READ_AHEAD_BYTES, readRequestedRows } from "./key-rows.ts";

test("readRequestedRows() sends a large element only when it is asked for", async () => {
  const db = await keysFixture();
  const values = [1, 2, ELEMENT_READ_AHEAD_BYTES, 3].map((length) => Buffer.alloc(length));
  db.run((tx, at) => pushElements(tx, at, { key: "k", end: "right", values }));
  const { space } = db.context();
  const ahead = must(readRequestedRows(db.shard.tip, [space.header("k")])[0]?.[1]);
  const rest = { start: ahead.end, end: space.elementsEnd, reverse: false, bytes: 1 };
  const next = must(readRequestedRows(db.shard.tip, [rest])[0]?.[1]);
  const lengths = [ahead, next].map(({ rows }) => rows.map(([, value]) => value.length));
  assert.deepEqual(lengths, [[1, 2], [ELEMENT_READ_AHEAD_BYTES]]);
});
