import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { serveHttpDocuments } from "../../../test/support/http-documents.ts";
import { runAndSummarize } from "../../../test/support/transfer-runs.ts";
import { startInProcessServer } from "../../../test/support/in-process-server.ts";
import { importRows } from "./import-rows.ts";
import type { RowImportFlags } from "./import-rows.ts";
import { TransferProgressTracker } from "./transfer-progress-tracker.ts";

test("importRows() reads CSV and NDJSON, and reports invalid flags", async (t) => {
  const { ask, fetchPath, close } = await serveHttpDocuments();
  const server = new URL((await fetchPath("buckets")).url).origin;
  const folder = mkdtempSync(join(tmpdir(), "cronosdb-import-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const run = async (format: "csv" | "ndjson", text: string, given: RowImportFlags) => {
    const file = join(folder, `a.${format}`);
    writeFileSync(file, text);
    const tally = new TransferProgressTracker("documents", { write: undefined, now: () => 0 });
    await importRows(format, { file, given: { server, ...given } }, tally);
    return tally.summary();
  };
  const csv = { bucket: "a", id: "id", types: "zip=text" };
  const summary =
    "Columns: id text, zip text\nDelimiter: semicolon\nEncoding: utf-8\n1 document written\n";
  assert.equal(await run("csv", "id;zip\nx;12345\n", csv), summary);
  assert.equal(await ask("buckets/a/documents"), '200 {"documents":[{"_id":"x","zip":"12345"}]}');
  assert.equal(await run("csv", "ID;Zip\ny;12345\n", csv), summary.replace("zip", "Zip"));
  assert.match(await ask("buckets/a/documents"), /\{"_id":"y","Zip":"12345"\}/);
  const lines =
    '{"_id":1,"d":{"$date":"2024-01-01T00:00:00Z"}}\r\n\r\n{"_id":2,}\r\n5\r\n{"_id":3}';
  const found = await run("ndjson", lines, { bucket: "b" });
  assert.match(
    found,
    /^2 documents written, 2 refused\nLine 3: .*line 3, column 10.*\nLine 4: It must/,
  );
  const comma = await run("csv", "a;b, c\n1;2,50\n", { bucket: "e", types: "b, c=text,a=float" });
  assert.match(comma, /^Columns: a float, b, c text\n/);
  const precise = '{"_id":1,"c":[{"$date":"2024-01-31T10:00:00.123456Z"}]}';
  assert.match(await run("ndjson", precise, { bucket: "c" }), /^1 value, .*456Z: truncated to mil/);
  const exact = precise.replace("456", "000");
  assert.equal(await run("ndjson", exact, { bucket: "d" }), "1 document written\n");
  const wrong: readonly (readonly [RowImportFlags, RegExp])[] = [
    [{}, /Say --bucket name, or --series/],
    [{ series: "db" }, /Invalid --series db: expected database.measurement/],
    [{ bucket: "a", types: "zip=zip" }, /Invalid --types zip=zip: expected column=type, with/],
    [{ bucket: "a", id: "c" }, /No column c: there are a, b/],
    [{ bucket: "a", types: "c=text" }, /No column c: there are a, b/],
    [{ bucket: "a", delimiter: "::" }, /Invalid --delimiter ::/],
  ];
  for (const [given, message] of wrong) await assert.rejects(run("csv", "a,b\n", given), message);
  await assert.rejects(
    run("ndjson", '[\n{"_id":1}]', { bucket: "a" }),
    /is a JSON array: make lines/,
  );
  await close();
});

test("importRows() creates a namespace that is missing", async (t) => {
  const { http: server } = await startInProcessServer(t);
  const folder = mkdtempSync(join(tmpdir(), "cronosdb-import-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const source = { file: join(folder, "a.csv"), given: { server, bucket: "a", namespace: "new" } };
  writeFileSync(source.file, "id,n\n1,2\n");
  const run = () => runAndSummarize((tally) => importRows("csv", source, tally));
  assert.match(await run(), /\n1 item written\n$/);
  assert.match(await run(), /\n0 items written, 1 skipped \(already there\)\n$/);
});
