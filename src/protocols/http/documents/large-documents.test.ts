import assert from "node:assert/strict";
import { test } from "node:test";
import { serveHttpDocuments } from "../../../../test/support/http-documents.ts";
import { JsonParser } from "../../../bson/json-parser.ts";

const a = Array.from({ length: 12_000 }, (_, n) => ({ n, s: 'é"😀' }));
const path = "buckets/b/documents";

test("a large document is parsed in steps, and every route returns it unchanged", async (t) => {
  const { ask, fetchPath, close } = await serveHttpDocuments();
  t.after(close);
  const { mock } = t.mock.method(JsonParser.prototype, "parse");
  const texts = ["w", "x", "y", "z"].map((_id) => JSON.stringify({ _id, a }));
  await ask(path, { body: texts[0] });
  await ask(path, { body: `[${texts[1]}]` });
  await ask(path, { body: texts[2], headers: { "content-type": "application/x-ndjson" } });
  await ask(`${path}/z`, { body: { a }, method: "PUT" });
  assert.equal(
    await ask(`${path}/w`, { body: { $set: { a } }, method: "PATCH" }),
    `200 ${texts[0]}`,
  );
  assert.match(await ask(path, { body: `${texts[0]}\n x` }), /^400 .*line 2, column 2/);
  assert.equal(mock.callCount(), 0);
  for (const query of ["", "?pageSize=9"])
    assert.equal(await ask(path + query), `200 {"documents":[${texts.join(",")}]}`);
  assert.equal(await ask(`${path}?format=ndjson`), `200 ${texts.join("\n")}\n`);
  const one = await fetchPath(`${path}/z`);
  assert.equal(await one.text(), texts[3]);
  assert.equal(one.headers.get("content-encoding"), "gzip");
});
