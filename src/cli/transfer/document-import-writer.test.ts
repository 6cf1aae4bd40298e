import assert from "node:assert/strict";
import { test } from "node:test";
import { serveHttpDocuments } from "../../../test/support/http-documents.ts";
import { assertDistinct } from "../../../test/support/test-layout.ts";
import { runAndSummarize } from "../../../test/support/transfer-runs.ts";
import { parseExtendedDocument } from "../../bson/extended-json.ts";
import { DocumentImportWriter } from "./document-import-writer.ts";
import type { DocumentImportDestination } from "./document-import-writer.ts";
import { TransferHttpClient } from "./transfer-http-client.ts";
import { TransferProgressTracker } from "./transfer-progress-tracker.ts";

test("DocumentImportWriter writes each document once, however often it runs", async () => {
  const { ask, fetchPath, close } = await serveHttpDocuments();
  const link = new TransferHttpClient({ server: new URL((await fetchPath("buckets")).url).origin });
  const write = async (given: Partial<DocumentImportDestination>, ...rows: readonly string[]) => {
    const tally = new TransferProgressTracker("documents", { write: undefined, now: () => 0 });
    const sink = new DocumentImportWriter(link, { bucket: "b", isDryRun: false, ...given }, tally);
    for (const [at, row] of rows.entries()) {
      await sink.add(parseExtendedDocument(row), `Line ${at + 1}`);
    }
    await sink.end();
    return tally.summary(given).trim();
  };
  const rows = ['{"n":2}', '{"n":1}', '{"n":1}'];
  assert.equal(await write({ isDryRun: true }, ...rows), "3 documents would be written");
  assert.equal(await write({}, ...rows), "3 documents written");
  assert.match(await write({}, ...rows, '{"n":5}'), /^1 document written, 3 skipped/);
  const found = await ask("buckets/b/distinct?field=n");
  assertDistinct(found, [2, 1, 5]);
  // Different documents must not be mistaken for those already imported.
  assert.equal(await write({}, '{"n":3}', '{"n":1}'), "2 documents written");
  const count = await ask("buckets/b/count");
  assert.equal(count, `200 {"count":6}`);
  const mixed = ['{"_id":1}', '{"_id":2}', '{"_id":2}', '{"_id":2,"n":1}', '{"_id":3,"n":1}'];
  await write({}, '{"_id":1}', '{"_id":3}');
  const predicted = await write({ isDryRun: true }, ...mixed);
  assert.match(predicted, /^1 document would be written, 2 skipped .* 2 refused/);
  assert.equal(await write({}, ...mixed), predicted.replace("would be ", ""));
  await close();
});

test("DocumentImportWriter reports a missing id, a duplicate id and a unique index violation", async () => {
  const { ask, fetchPath, close } = await serveHttpDocuments();
  const link = new TransferHttpClient({ server: new URL((await fetchPath("buckets")).url).origin });
  await ask("buckets/b/indexes", { body: { key: { u: 1 }, unique: true } });
  const tally = new TransferProgressTracker("documents", { write: undefined, now: () => 0 });
  const sink = new DocumentImportWriter(link, { bucket: "b", id: "mail", isDryRun: false }, tally);
  const rows = ['{"u":1,"mail":"a"}', '{"u":1,"mail":"b"}', '{"u":3}', '{"u":4,"mail":"a"}'];
  rows.push('{"mail":"a","u":1}');
  for (const [at, row] of rows.entries())
    await sink.add(parseExtendedDocument(row), `Line ${at + 1}`);
  await sink.end();
  const summary = tally.summary();
  assert.match(summary, /^1 document written, 1 skipped \(already there\), 3 refused\n/);
  assert.match(summary, /\nLine 4: another document has the _id "a"\n/);
  assert.match(summary, /Line 3: it has no mail, which is to be the _id\nLine 2: E11000.* u_1 /);
  assert.equal(await ask("buckets/b/documents"), '200 {"documents":[{"_id":"a","u":1}]}');
  await ask("buckets/b", { method: "PUT", body: { validator: { u: { $gt: 0 } } } });
  const summaries: string[] = [];
  for (const isDryRun of [true, false]) {
    summaries.push(
      await runAndSummarize(async (own) => {
        const next = new DocumentImportWriter(link, { bucket: "b", isDryRun }, own);
        for (const u of [1, 0, 2, 2]) await next.add(new Map([["u", u]]), `Row ${u}`);
        await next.end();
      }),
    );
  }
  assert.match(String(summaries[0]), /^1 item written, 3 refused\nRow 1: E11000.*\nRow 0: .*valid/);
  assert.equal(summaries[0], summaries[1]);
  await close();
});
