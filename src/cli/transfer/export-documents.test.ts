import assert from "node:assert/strict";
import { test } from "node:test";
import { serveHttpDocuments } from "../../../test/support/http-documents.ts";
import { runAndSummarize } from "../../../test/support/transfer-runs.ts";
import { parseExtendedDocument } from "../../bson/extended-json.ts";
import { openCsvSource } from "./csv-source.ts";
import { DocumentImportWriter } from "./document-import-writer.ts";
import { exportDocumentsAsNdjson, exportDocumentsAsCsv } from "./export-documents.ts";
import { openNdjsonSource } from "./ndjson-source.ts";
import { TransferHttpClient } from "./transfer-http-client.ts";
import { TransferProgressTracker } from "./transfer-progress-tracker.ts";

/** These values are easily mistaken for other types. */
const documents = [
  '{"_id":1,"t":"=1+1","n":5,"l":{"$numberLong":"5"},"i":{"$numberLong":"9007199254740993"}}',
  '{"_id":2,"d":5.0,"f":1.5e300,"date":{"$date":"2024-01-31T10:00:00.123Z"},"mz":-0.0}',
  '{"_id":3,"date":{"$date":{"$numberLong":"-5"}},"nan":{"$numberDouble":"NaN"},"nul":null}',
  '{"_id":{"$oid":"65f0a1b2c3d4e5f601234567"},"t":"5","n":"5","nest":{"a":[1,2.0,{"b":"x"}]}}',
  '{"_id":"x","t":"plain","n":true,"b":{"$binary":{"base64":"AAE=","subType":"00"}},"e":""}',
  `{"_id":"y","sp":" x ","nl":"a\\r\\nb","q":"{\\"$numberInt\\":\\"5\\"}","z":"01234","ap":"'=x"}`,
  '{"_id":"z","=evil":"@x","dec":{"$numberDecimal":"1.50"},"date":"2024-01-31"}',
];

test("documents are the same after an export and an import, as lines and as a table", async () => {
  const { ask, fetchPath, close } = await serveHttpDocuments();
  const link = new TransferHttpClient({ server: new URL((await fetchPath("buckets")).url).origin });
  const tally = new TransferProgressTracker("documents", { write: undefined, now: () => 0 });
  const source = { link, place: { bucket: "a" } };
  const first = new DocumentImportWriter(link, { bucket: "a", isDryRun: false }, tally);
  for (const document of documents) await first.add(parseExtendedDocument(document), "");
  await first.end();
  const expected = await sorted(await ask("buckets/a/documents?json=canonical&format=ndjson"));
  for (const format of ["csv", "ndjson"] as const) {
    let text = "";
    const write = async (part: string): Promise<void> => void (text += part);
    await (format === "csv" ? exportDocumentsAsCsv : exportDocumentsAsNdjson)(source, write, tally);
    // No cell runs as a formula.
    if (format === "csv") assert.doesNotMatch(text, /(?:^|[,"])[=+@]/m);
    async function* parts(): AsyncGenerator<string> {
      yield text;
    }
    const sink = new DocumentImportWriter(link, { bucket: format, isDryRun: false }, tally);
    const rows =
      format === "csv"
        ? await openCsvSource(parts, { note: assert.fail })
        : openNdjsonSource(parts);
    for await (const batch of rows.read(() => {})) {
      for (const row of batch) {
        assert.ok("document" in row, JSON.stringify(row));
        await sink.add(row.document, "");
      }
    }
    await sink.end();
    const found = await ask(`buckets/${format}/documents?json=canonical&format=ndjson`);
    assert.deepEqual(await sorted(found), expected, format);
  }
  assert.equal(tally.refused, 0);
  await close();
});

/** A table has one order of fields for all documents. */
async function sorted(answer: string): Promise<unknown[]> {
  const lines = answer.slice("200 ".length).trim().split("\n");
  return lines.map((line) => JSON.parse(line) as unknown);
}

test("exportDocumentsAsCsv() writes amounts as digits, and a plain table without marks", async () => {
  const link = new TransferHttpClient({});
  link.lines = async function* () {
    yield '{"t":"50%","p":{"$numberDecimal":"12.50"}}';
    yield '{"t":null,"p":{"$numberDecimal":"3.99"}}';
  };
  const tally = new TransferProgressTracker("documents", { write: undefined, now: () => 0 });
  const table = async (isPlain: boolean): Promise<string> => {
    let text = "";
    const source = { link, place: { bucket: "a" }, isPlain };
    await exportDocumentsAsCsv(source, async (part) => void (text += part), tally);
    return text;
  };
  assert.equal(await table(false), "t,p\n'50%,12.50\n\\N,3.99\n");
  assert.equal(await table(true), "t,p\n50%,12.50\n,3.99\n");
});

test("exports count objects that look like types of Extended JSON, and continue", async () => {
  const link = new TransferHttpClient({});
  link.lines = async function* () {
    yield '{"_id":"a","v":{"$date":"x"}}';
    yield '{"_id":"b","v":[{"$date":"2024-01-31T10:00:00Z"}]}';
    yield '{"_id":"c","v":{"$numberDecimal":"1.5"}}';
  };
  const source = { link, place: { bucket: "a" }, isPlain: true };
  const parts = new Array<string>();
  const write = async (part: string): Promise<void> => void parts.push(part);
  const table = await runAndSummarize((tally) => exportDocumentsAsCsv(source, write, tally));
  assert.match(table, /^1 item written, 2 refused\nDocument "a": it has an .*\nDocument "b"/);
  assert.equal(parts.join(""), "_id,v\nc,1.5\n");
  const lines = await runAndSummarize((tally) => exportDocumentsAsNdjson(source, write, tally));
  assert.match(lines, /^2 documents with an object .*\n3 items written/);
});
