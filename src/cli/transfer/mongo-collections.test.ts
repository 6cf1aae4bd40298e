import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeDocument } from "../../bson/write.ts";
import { readBsonDocuments } from "./mongo-collections.ts";

test("readBsonDocuments() finds the documents however the file is split into chunks", async () => {
  const documents = [1, 2, 3].map((n) => encodeDocument(new Map([["n", "x".repeat(n)]])));
  const bytes = Buffer.concat(documents);
  for (const size of [1, 3, 5, 16, 100]) {
    async function* parts(): AsyncGenerator<Buffer> {
      for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
    }
    const found: Buffer[] = [];
    for await (const document of readBsonDocuments(parts(), "a.bson")) found.push(document);
    assert.deepEqual(found, documents);
  }
  async function* wrong(): AsyncGenerator<Buffer> {
    yield Buffer.from("id,name");
  }
  await assert.rejects(readBsonDocuments(wrong(), "a.bson").next(), /a.bson is damaged or cut/);
});
