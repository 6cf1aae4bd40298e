import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { serveHttpDocuments } from "../../../../test/support/http-documents.ts";
import { encodeObject } from "../../../../test/support/documents-fixture.ts";
import { CronosError } from "../../../base/errors.ts";
import type { DocumentCursor } from "../../../engine/documents/documents-api.ts";
import { streamDocuments } from "./document-stream.ts";

/** Creates a cursor that returns documents forever, or fails after a given number. */
class SomeDocuments implements DocumentCursor {
  readonly isExhausted = false;
  isClosed = false;
  read = 0;
  readonly #failsAt: number;

  constructor(failsAt = Number.POSITIVE_INFINITY) {
    this.#failsAt = failsAt;
  }

  next(): readonly Buffer[] {
    if (this.read >= this.#failsAt) throw new CronosError("TIMEOUT", "It took too long");
    return [encodeObject({ _id: this.read++, text: "x".repeat(10_000) })];
  }

  close(): void {
    this.isClosed = true;
  }
}

test("documents are read only as fast as the client reads, until it disconnects", async () => {
  const { documents, close } = await serveHttpDocuments();
  const cursor = new SomeDocuments();
  const form = { isNdjson: false, style: {} };
  const { body } = await streamDocuments(documents.open(), cursor, form);
  assert.ok(body instanceof Readable);
  await new Promise<void>((resolve) => body.once("readable", resolve));
  for (let turns = 0; turns < 20; turns++) await new Promise((resolve) => setImmediate(resolve));
  assert.ok(cursor.read < 10, String(cursor.read));
  body.destroy();
  await new Promise((resolve) => setImmediate(resolve));
  assert.equal(cursor.isClosed, true);
  await close();
});

test("a failure in mid-stream becomes the last NDJSON line, or aborts a JSON response", async () => {
  const { documents, close } = await serveHttpDocuments();
  const answer = async (isNdjson: boolean): Promise<string> => {
    const cursor = new SomeDocuments(2);
    const { body } = await streamDocuments(documents.open(), cursor, { isNdjson, style: {} });
    return text(body as Readable);
  };
  const lines = (await answer(true)).trim().split("\n");
  assert.equal(lines.length, 3);
  assert.equal(lines[2], '{"error":{"code":"TIMEOUT","message":"It took too long"}}');
  await assert.rejects(answer(false), /It took too long/);
  const form = { isNdjson: true, style: {} };
  const early = streamDocuments(documents.open(), new SomeDocuments(0), form);
  await assert.rejects(early, /It took too long/);
  await close();
});

test("streaming to a fast client does not block the event loop", async () => {
  const { documents, close } = await serveHttpDocuments();
  const cursor = new SomeDocuments(50_000);
  const { body } = await streamDocuments(documents.open(), cursor, { isNdjson: true, style: {} });
  assert.ok(body instanceof Readable);
  body.resume();
  await new Promise((resolve) => setImmediate(resolve));
  assert.ok(cursor.read < 50_000);
  body.destroy();
  await close();
});
