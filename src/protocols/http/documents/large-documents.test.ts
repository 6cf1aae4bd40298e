import assert from "node:assert/strict";
import { test } from "node:test";
import { serveHttpDocuments } from "../../../../test/support/http-documents.ts";
import { JsonParser } from "../../../bson/json-parser.ts";
import { IndexKeyExtractor } from "../../../models/documents/index-keys.ts";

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

test("writes of a large document prepare its keys, and merge patches lose no change", async (t) => {
  const { ask, close } = await serveHttpDocuments();
  t.after(close);
  await ask("buckets/b/indexes", { body: { key: { "a.s": 1 } } });
  const { mock } = t.mock.method(IndexKeyExtractor.prototype, "keysOf");
  const patch = (body: object) => ask(`${path}/1`, { body, method: "PATCH" });
  await ask(path, { body: { _id: 1, a, pad: "x".repeat(500_000) } });
  await patch({ $pop: { a: 1 } });
  await Promise.all([patch({ x: 1 }), patch({ y: 1 }), patch({ $inc: { z: 1 } })]);
  await patch({ a });
  const filter = { x: 1, y: 1, z: 1, "a.s": a[0]?.s };
  assert.equal(await ask("buckets/b/delete", { body: { filter } }), '200 {"deleted":1}');
  assert.equal(mock.callCount(), 0);
});
