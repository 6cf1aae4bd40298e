import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeStreamIdHalf, lowestStreamIdHalf } from "../streams/stream-id.ts";
import { appendDumpFooter } from "./payload-footer.ts";
import { RdbOutput } from "./rdb-output.ts";
import { decodeDumpPayload } from "./restore-key.ts";
import { rdbTypes } from "./value-elements.ts";
import { writeStreamNode } from "./write-stream.ts";

test("readRdbStreamValue() derives the entries that a group of Redis 6 has read, at both ends", () => {
  const fields = [Buffer.from("f"), Buffer.from("v")];
  const out = new RdbOutput().raw([rdbTypes.streamWithoutCounters]).length(1);
  writeStreamNode(
    out,
    [5, 6, 7].map((ms) => ({ id: encodeStreamIdHalf(ms) + lowestStreamIdHalf, fields })),
  );
  const positions = [0, 5, 6, 7];
  out.length(3).length(7).length(0).length(positions.length);
  for (const ms of positions) out.text(`g${ms}`).length(ms).length(0).length(0).length(0);
  const groups = [...decodeDumpPayload(appendDumpFooter(out, 9))].filter(
    (part) => part.kind === "group",
  );
  assert.deepEqual(
    groups.map(({ entriesRead }) => entriesRead),
    [0, 1, -1, 3],
  );
});
