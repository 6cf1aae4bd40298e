import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import { serveHttpDocuments } from "../../../../test/support/http-documents.ts";
import { insertFromNdjson } from "./insert-documents.ts";

test("lines are inserted independently, and invalid lines are reported", async () => {
  const { ask, close } = await serveHttpDocuments();
  const path = "buckets/b/documents";
  const headers = { "content-type": "application/x-ndjson" };
  const body = '\ufeff{"_id":1}\r\n\r\n{"_id":1}\n{"_id":\n5\n{"_id":2}';
  const answer = await ask(path, { body, headers });
  assert.match(answer, /^201 \{"inserted":2,"failed":3,"errors":\[\{"index":1,"code":"ALREADY_EX/);
  assert.match(answer, /"index":2,"code":"INVALID_ARG.*"Line 4 must be JSON.* line 4,/);
  assert.match(answer, /"index":3,"code":"INVALID_ARGUMENT","message":"Line 5 must be an object/);
  assert.match(answer, /"index":1,"code":"ALREADY_EXISTS","message":"E11000/);
  assert.equal(await ask(path), '200 {"documents":[{"_id":1},{"_id":2}]}');
  const array = await ask(path, { body: '[{"_id":3},\n  {"_id":4}, {"_id" 5}]' });
  assert.match(array, /^400 .*Body, item 3, must be JSON: line 2, column 21 has/);
  const elsewhere = await ask("buckets/b/find", { body: "{}", headers });
  assert.match(elsewhere, /^415 .*Content-Type must be application\/json/);
  await close();
});

test("insertFromNdjson() reads no further than it has inserted", async () => {
  const { documents, close } = await serveHttpDocuments();
  const place = documents.open();
  const count = 30_000;
  let made = 0;
  let aheadMax = 0;
  const bucket = "b";
  const lines = Readable.from(
    (async function* () {
      for (; made < count; made++) {
        if (made % 1000 === 0) {
          const { documents: there } = await place.documents.stats(place.context, bucket);
          aheadMax = Math.max(aheadMax, made - there);
        }
        yield Buffer.from(`{"_id":${made},"text":"${"x".repeat(100)}"}\n`);
      }
    })(),
  );
  place.documents.createBucket(place.context, bucket);
  const { inserted, failed } = await insertFromNdjson(place, bucket, {
    body: lines,
    count: () => 0,
  });
  assert.deepEqual([inserted, failed], [count, 0]);
  assert.ok(aheadMax <= 3000, String(aheadMax));
  await close();
});

test("a line that is too long is rejected, and the client receives the error", async () => {
  const { ask, close } = await serveHttpDocuments();
  const headers = { "content-type": "application/x-ndjson" };
  const body = `{"_id":1}\n{"text":"${"x".repeat(33 * 1024 * 1024)}"}\n`;
  assert.match(await ask("buckets/b/documents", { body, headers }), /^413 .*A line is larger/);
  await close();
});
