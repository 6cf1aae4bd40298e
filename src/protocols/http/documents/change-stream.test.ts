import assert from "node:assert/strict";
import { test } from "node:test";
import { serveHttpDocuments } from "../../../../test/support/http-documents.ts";

/** Reads a response until its text contains `end`. */
async function readUntil(answer: Response, end: string): Promise<string> {
  const decoder = new TextDecoder();
  const reader = (answer.body as ReadableStream<Uint8Array>).getReader();
  let text = "";
  while (!text.includes(end)) {
    const { done, value } = await reader.read();
    if (done) break;
    text += decoder.decode(value, { stream: true });
  }
  await reader.cancel();
  return text;
}

test("changes are sent as Server-Sent Events and resume after Last-Event-ID", async () => {
  const { ask, fetchPath, close } = await serveHttpDocuments();
  const path = "buckets/b/documents";
  const watching = await fetchPath("buckets/b/watch");
  assert.equal(watching.headers.get("content-type"), "text/event-stream");
  await ask(path, { body: { _id: 1, a: 1 } });
  await ask(`${path}/1`, { method: "PATCH", body: { $set: { a: 2 }, $unset: { b: 1 } } });
  const text = await readUntil(watching, '"kind":"update"');
  assert.match(text, /^: watching\nid: \w{14}\n\n/);
  const inserted = /id: (\w+)\ndata: \{"kind":"insert","id":1,"time":\d{13},/;
  const [, token = ""] = inserted.exec(text) ?? [];
  const headers = { "last-event-id": token };
  await ask(`${path}/1`, { method: "DELETE" });
  const rest = await readUntil(await fetchPath("buckets/b/watch", { headers }), '"delete"');
  assert.doesNotMatch(rest, /"insert"/);
  assert.match(rest, /"kind":"update".*"document":\{"_id":1,"a":2\},"updatedFields":\{"a":2\}/);
  assert.match(await ask("buckets/b/watch?after=x"), /^400 .*Resume token/);
  await close();
});

test("changes are sent as NDJSON until the bucket is dropped or the server closes", async () => {
  const { ask, fetchPath, close } = await serveHttpDocuments();
  await ask("buckets/b/documents", { body: { _id: 1 } });
  const watching = await fetchPath("buckets/b/watch?format=ndjson");
  await ask("buckets/b", { method: "DELETE" });
  const lines = (await watching.text())
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line));
  assert.deepEqual(
    lines.map(({ kind }) => kind),
    [undefined, "drop", "invalidate"],
  );
  const other = await fetchPath("buckets/b/watch");
  const ended = readUntil(other, "event: end");
  await close();
  assert.match(await ended, /event: end\ndata: \{\}/);
});
