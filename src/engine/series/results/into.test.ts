import assert from "node:assert/strict";
import { test } from "node:test";
import { parseQuery } from "../../../influxql/parse.ts";
import type { SeriesChunk } from "../../../influxql/result.ts";
import { chunkToIntoLineProtocol, columnsWrittenAsTags, writeSelectInto } from "./into.ts";

const target = { database: "", policy: "", name: "copy", isSameName: false };
const chunk: SeriesChunk = {
  name: "m",
  tags: [["zone", "x y"]],
  columns: ["time", "top", "host"],
  types: ["time", "integer", "tag"],
  rows: [
    [1n, 5, "a"],
    [2n, null, null],
  ],
  isPartial: false,
};

function written(tagColumns: ReadonlySet<string> = new Set()): string {
  return chunkToIntoLineProtocol(chunk, target, tagColumns).join("\n");
}

test("chunkToIntoLineProtocol() writes columns as fields and leaves out rows without values", () => {
  assert.equal(written(), 'copy,zone=x\\ y top=5i,host="a" 1');
});

test("chunkToIntoLineProtocol() keeps the tag arguments of top() as tags", () => {
  const [statement] = parseQuery("SELECT top(v, host, 1) INTO copy FROM m");
  assert.ok(statement?.kind === "select");
  assert.equal(written(columnsWrittenAsTags(statement)), "copy,zone=x\\ y,host=a top=5i 1");
});

test("chunkToIntoLineProtocol() keeps the bins of histogram() apart as tags", () => {
  const [statement] = parseQuery("SELECT histogram(v, 10) INTO copy FROM m");
  assert.ok(statement?.kind === "select");
  const bins: SeriesChunk = {
    ...chunk,
    columns: ["time", "bucket_start", "count"],
    types: ["time", "float", "integer"],
    rows: [
      [0n, 10, 3],
      [0n, 20, 1],
    ],
  };
  assert.deepEqual(chunkToIntoLineProtocol(bins, target, columnsWrittenAsTags(statement)), [
    "copy,zone=x\\ y,bucket_start=10 count=3i 0",
    "copy,zone=x\\ y,bucket_start=20 count=1i 0",
  ]);
});

test("chunkToIntoLineProtocol() names the measurement after a tag", () => {
  const split = { ...target, splitBy: "zone" };
  const lines = (tags: SeriesChunk["tags"]): string =>
    chunkToIntoLineProtocol({ ...chunk, tags }, split, new Set()).join("\n");
  assert.equal(lines([["zone", "x y"]]), 'copy.x\\ y,zone=x\\ y top=5i,host="a" 1');
  assert.equal(lines([["zone", ""]]), 'copy top=5i,host="a" 1');
  assert.throws(() => lines([]), /INTO copy\.\[zone\] needs GROUP BY zone/);
});

test("writeSelectInto() writes many series at once", async () => {
  const writes: string[][] = [];
  const chunks = async function* (): AsyncGenerator<SeriesChunk> {
    for (let host = 0; host < 20_000; host++) yield { ...chunk, tags: [["host", `h${host}`]] };
  };
  const write = async ({ lines }: { readonly lines: Uint8Array }): Promise<{ message: string }> => {
    writes.push(Buffer.from(lines).toString().split("\n"));
    return { message: `partial write ${writes.length}` };
  };
  const report = await writeSelectInto(chunks(), { into: target, fields: [] }, write);
  assert.deepEqual(report, { count: 20_000, message: "partial write 1" });
  assert.ok(writes.length <= 2, `${writes.length} writes`);
  assert.equal(new Set(writes.flat()).size, 20_000);
});
