/** Tests the document routes over a real connection. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { serveHttpDocuments } from "../../../../test/support/http-documents.ts";
import { assertDistinct } from "../../../../test/support/test-layout.ts";

test("documents are inserted, read, changed and deleted by their ids", async () => {
  const { ask, close } = await serveHttpDocuments();
  const path = "buckets/b/documents";
  const body = '{"_id": 1, "n": 2.0, "10": "x", "a": [1]}';
  assert.equal(await ask(path, { body }), '201 {"id":1}');
  assert.equal(await ask(`${path}/1`), '200 {"_id":1,"n":2.0,"10":"x","a":[1]}');
  assert.equal(
    await ask(`${path}/1?json=canonical`),
    '200 {"_id":{"$numberInt":"1"},"n":{"$numberDouble":"2.0"},"10":"x","a":[{"$numberInt":"1"}]}',
  );
  const patch = (change: object, id = "1") => {
    return ask(`${path}/${id}`, { method: "PATCH", body: change });
  };
  assert.equal(await patch({ $inc: { n: 1 } }), '200 {"_id":1,"n":3.0,"10":"x","a":[1]}');
  const merged = '200 {"_id":1,"10":"x","a":{"b":1}}';
  assert.equal(await patch({ n: null, a: { b: 1, c: null } }), merged);
  assert.match(await patch({ _id: 2 }), /^400 .*immutable/);
  assert.match(await patch({ a: 1 }, "7"), /^404 .*no document with the _id 7/);
  const put = (id: string, row: object) => ask(`${path}/${id}`, { method: "PUT", body: row });
  assert.equal(await put("1", { a: 1 }), '200 {"created":false}');
  assert.equal(await put("%221%22", { a: 2 }), '201 {"created":true}');
  assert.match(await put("1", { $set: { a: 1 } }), /^400 .*PATCH takes update operators/);
  assert.match(await put("1", { _id: 5 }), /^400 /);
  assert.equal(await ask(path), '200 {"documents":[{"_id":1,"a":1},{"_id":"1","a":2}]}');
  assert.equal(await ask(`${path}/1`, { method: "DELETE" }), '200 {"deleted":true}');
  assert.equal(await ask(`${path}/1`, { method: "DELETE" }), '200 {"deleted":false}');
  assert.match(await ask(`${path}/1`), /^404 /);
  await close();
});

test("a string _id is found even if it looks like another type", async () => {
  const { ask, close } = await serveHttpDocuments();
  const path = "buckets/b/documents";
  const hex = "65f0a1b2c3d4e5f601234567";
  assert.equal(await ask(path, { body: { _id: hex } }), `201 {"id":"${hex}"}`);
  await ask(path, { body: { _id: "7" } });
  assert.equal(await ask(`${path}/${hex}`), `200 {"_id":"${hex}"}`);
  assert.match(await ask(`${path}/7`), /^404 .*a number here: for a string write \\"7\\" with/);
  const put = (id: string, body: object) => ask(`${path}/${id}`, { method: "PUT", body });
  assert.equal(await put(hex, { a: 1 }), '200 {"created":false}');
  const objectId = `{"$oid":"${hex}"}`;
  assert.equal(await ask(path, { body: `{"_id":${objectId}}` }), `201 {"id":${objectId}}`);
  assert.equal(await ask(`${path}/${hex}`), `200 {"_id":{"$oid":"${hex}"}}`);
  const remove = () => ask(`${path}/${hex}`, { method: "DELETE" });
  assert.equal(await remove(), '200 {"deleted":true}');
  const patched = await ask(`${path}/${hex}`, { method: "PATCH", body: { a: 2 } });
  assert.equal(patched, `200 {"_id":"${hex}","a":2}`);
  assert.equal(await remove(), '200 {"deleted":true}');
  assert.equal(await remove(), '200 {"deleted":false}');
  assert.match(await ask(`${path}/${hex}`), /^404 .*, neither as an ObjectId nor as a string/);
  assert.equal(await put(hex, {}), '201 {"created":true}');
  assert.equal(await ask(`${path}/${hex}`), `200 {"_id":{"$oid":"${hex}"}}`);
  await close();
});

test("errors say what is wrong, and have MongoDB's code", async () => {
  const { ask, close } = await serveHttpDocuments();
  const path = "buckets/b/documents";
  await ask(path, { body: { _id: 1 } });
  assert.match(
    await ask(path, { body: { _id: 1 } }),
    /^409 .*"ALREADY_EXISTS".*E11000.*"keyPattern":\{"_id":1\},"keyValue":\{"_id":1\}.*11000/,
  );
  const cases: readonly (readonly [string, string | undefined, RegExp])[] = [
    [path, '{"a":', /^400 .*Body must be JSON: it ends too early, at line 1/],
    [path, "5", /^400 .*Body must be an object/],
    [path, '[{"a":1},5]', /^400 .*item 2, must be an object/],
    [path, '[{"a":1},]', /^400 .*Body/],
    [path, '{"a":{"$oid":"x"}}', /^400 .*wrong \$oid/],
    [`${path}?filter={`, undefined, /^400 .*query\.filter must be JSON/],
    [`${path}?filter=x`, undefined, /^400 .*Invalid query\.filter.*expected a JSON object/],
    [`${path}?filter={"a":{"$gr":1}}`, undefined, /^400 .*unknown operator: \$gr/],
    [`${path}?sort=age`, undefined, /^400 .*Invalid query\.sort.*such as \{\\"age\\": -1\}/],
    [`${path}?lmit=1`, undefined, /^400 .*did you mean limit/],
    ["buckets/b/find", '{"fliter":{}}', /^400 .*did you mean filter/],
    ["buckets/b/find", '{"limit":-1}', /^400 .*Invalid body\.limit -1: expected a whole number/],
    ["buckets/b/update", '{"update":{"$set":{"a":1}}}', /^400 .*Invalid body\.filter/],
    ["buckets/b/update", '{"filter":{},"update":{"a":1}}', /^400 .*\{\\"\$set\\": .*"mongoCode":9/],
    [path, "", /^400 .*Body must be JSON: it ends too early/],
    ["buckets/b/count?namespace=none", undefined, /^404 .*none/],
    ["buckets/x", undefined, /^404 .*No bucket/],
    [`${path}/{"a`, undefined, /^400 .*path\.id must be JSON/],
  ];
  for (const [url, body, expected] of cases) {
    assert.match(await ask(url, body === undefined ? {} : { body }), expected, url);
  }
  await close();
});

test("a query can be given in the URL or in the body", async () => {
  const { ask, close } = await serveHttpDocuments();
  const rows = Array.from({ length: 5 }, (_, at) => ({ _id: at, city: at % 2 === 0 ? "A" : "B" }));
  const inserted = '{"ids":[0,1,2,3,4],"inserted":5,"failed":0,"errors":[]}';
  assert.equal(await ask("buckets/b/documents", { body: rows }), `201 ${inserted}`);
  const both = async (get: string, post: string, body: Readonly<Record<string, unknown>>) => {
    const query = Object.entries(body).map(([name, value]) => {
      const text = typeof value === "object" ? JSON.stringify(value) : String(value);
      return `${name}=${encodeURIComponent(text)}`;
    });
    const answer = await ask(`buckets/b/${get}?${query.join("&")}`);
    assert.equal(await ask(`buckets/b/${post}`, { body }), answer);
    return answer;
  };
  const filter = { city: "A" };
  const sorted = { filter, sort: { _id: -1 }, projection: { city: 0 }, skip: 1, limit: 1 };
  assert.equal(await both("documents", "find", sorted), '200 {"documents":[{"_id":2}]}');
  assert.equal(await both("count", "count", { filter }), '200 {"count":3}');
  assertDistinct(await both("distinct", "distinct", { field: "city" }), ["A", "B"]);
  const pipeline = [{ $group: { _id: "$city", n: { $sum: 1 } } }, { $sort: { _id: 1 } }];
  const groups = '200 {"documents":[{"_id":"A","n":3},{"_id":"B","n":2}]}';
  assert.equal(await both("aggregate", "aggregate", { pipeline }), groups);
  const update = { filter, update: { $set: { old: true } } };
  assert.equal(await ask("buckets/b/update", { body: update }), '200 {"matched":3,"modified":3}');
  const replaced = { filter: { _id: 3 }, update: {}, multi: false };
  assert.equal(await ask("buckets/b/update", { body: replaced }), '200 {"matched":1,"modified":1}');
  const one = { filter: {}, multi: false };
  assert.equal(await ask("buckets/b/delete", { body: one }), '200 {"deleted":1}');
  const headers = { accept: "application/x-ndjson" };
  const lines = await ask("buckets/b/documents?limit=2", { headers });
  assert.equal(lines, '200 {"_id":1,"city":"B"}\n{"_id":2,"city":"A","old":true}\n');
  await close();
});

test("buckets and indexes are created, listed and dropped", async () => {
  const { ask, close } = await serveHttpDocuments();
  const validator = { n: { $type: "int" } };
  const put = (body: object) => ask("buckets/b", { method: "PUT", body });
  assert.match(await put({ validator }), /^200 \{"name":"b","validator":\{"n":\{"\$type":"int"/);
  assert.match(await ask("buckets/b/documents", { body: { n: "x" } }), /^400 .*failed validation/);
  assert.match(await put({ validationLevel: "off" }), /"validator":.*"validationLevel":"off"/);
  assert.match(await put({ validationLevel: "of" }), /^400 .*expected one of off, strict/);
  assert.match(await put({ collation: { locale: "de" } }), /^400 .*created with/);
  const index = (body: object) => ask("buckets/b/indexes", { body });
  assert.equal(await index({ key: { n: 1 }, unique: true }), '201 {"name":"n_1"}');
  await ask("buckets/b/documents", { body: { n: 1 } });
  assert.match(await ask("buckets/b/documents", { body: { n: 1 } }), /^409 .*index: n_1/);
  const listed = /^200 \{"indexes":\[\{"name":"n_1","key":\{"n":1\},"state":"ready","progress":1/;
  assert.match(await ask("buckets/b/indexes"), listed);
  assert.equal(await ask("buckets/b/indexes/n_1", { method: "DELETE" }), '200 {"deleted":true}');
  assert.match(await ask("buckets/b/indexes/n_1", { method: "DELETE" }), /^404 /);
  assert.match(await ask("buckets/b"), /"documents":1,"bytes":\d+/);
  assert.equal(await ask("buckets/b", { method: "DELETE" }), '200 {"deleted":true}');
  assert.equal(await ask("buckets"), '200 {"buckets":[]}');
  await close();
});
