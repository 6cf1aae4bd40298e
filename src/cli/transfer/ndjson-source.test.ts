import assert from "node:assert/strict";
import { test } from "node:test";
import { openNdjsonSource } from "./ndjson-source.ts";

test("openNdjsonSource() keeps digits in points that documents would lose", async () => {
  const date = "2024-01-31T10:00:00.000001Z";
  const inText = `{"$date":"${date}"}`;
  const json = `{"d":${inText},"u":18446744073709551615,"s":${JSON.stringify(inText)}}`;
  const read = async (isSeries: boolean) => {
    const text = async function* () {
      yield json;
    };
    const counts: string[] = [];
    const values: unknown[] = [];
    const source = openNdjsonSource(text, { isSeries });
    for await (const rows of source.read((_, what) => counts.push(what))) {
      for (const row of rows) values.push(...("document" in row ? row.document.values() : []));
    }
    return { counts, values };
  };
  assert.deepEqual(await read(true), { counts: [], values: [date, 2n ** 64n - 1n, inText] });
  assert.deepEqual((await read(false)).counts, ["truncated", "asDecimal"]);
});
