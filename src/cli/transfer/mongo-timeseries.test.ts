import assert from "node:assert/strict";
import { test } from "node:test";
import { runAndSummarize } from "../../../test/support/transfer-runs.ts";
import { parseExtendedDocument, printExtendedJson } from "../../bson/extended-json.ts";
import { encodeDocument } from "../../bson/write.ts";
import { toOrdinaryCollection, readTimeseriesDocuments } from "./mongo-timeseries.ts";

const options = parseExtendedDocument('{"timeseries":{"timeField":"t"},"expireAfterSeconds":60}');
const definition = { type: "timeseries", options, indexes: [] };

test("readTimeseriesDocuments() gives the same _ids in whatever order it reads", async () => {
  const read = async (texts: readonly string[]): Promise<string[]> => {
    async function* documents() {
      for (const text of texts) yield { document: encodeDocument(parseExtendedDocument(text)) };
    }
    const found: string[] = [];
    await runAndSummarize(async (tally) => {
      const all = readTimeseriesDocuments(
        { ...definition, database: "d", name: "c", documents },
        tally,
      );
      for await (const { document } of all) found.push(printExtendedJson(document));
    });
    return found;
  };
  const texts = ['{"v":1}', '{"_id":1}', '{"v":2}', '{"v":1}', '{"_id":1}'];
  const found = await read(texts);
  assert.equal(new Set(found).size, 5);
  assert.deepEqual(await read(texts.toReversed()), found);
});

test("toOrdinaryCollection() does not use a partial index for the expiry of all measurements", () => {
  const text = '{"key":{"t":1},"name":"t_1","partialFilterExpression":{"m":1}}';
  const partial = parseExtendedDocument(text);
  const [kept, expiry = new Map()] = toOrdinaryCollection({
    ...definition,
    indexes: [partial],
  }).indexes;
  assert.equal(kept, partial);
  assert.deepEqual([...expiry.values()], [new Map([["t", 1]]), "t_expiry", 60]);
});
