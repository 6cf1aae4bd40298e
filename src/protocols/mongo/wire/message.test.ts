import assert from "node:assert/strict";
import { test } from "node:test";
import { bson, opMsg } from "../../../../test/support/mongo-fixture.ts";
import { readDocument } from "../../../bson/read.ts";
import { encodeDocument } from "../../../bson/write.ts";
import { compressMessage, compressedOpcode, decompressMessage } from "./compression.ts";
import {
  encodeReplyMessage,
  validateDocumentSequences,
  commandNameOf,
  opcodeOf,
  parseRequestMessage,
  SYNC_VALIDATION_BYTES_MAX,
} from "./message.ts";
import { MessageReader } from "./message-reader.ts";
import { ProtocolError } from "./protocol-error.ts";

const documents = [1, 2, 3].map((_id) => encodeDocument(bson({ _id })));

function sequence(name: string, of: readonly Buffer[]): Buffer {
  const content = Buffer.concat([Buffer.from(`${name}\0`), ...of]);
  const head = Buffer.from([1, 0, 0, 0, 0]);
  head.writeInt32LE(content.length + 4, 1);
  return Buffer.concat([head, content]);
}

const command = Buffer.concat([Buffer.from([0]), encodeDocument(bson({ insert: "c" }))]);

test("parseRequestMessage() finds document sequences before and after the body", () => {
  const before = Buffer.concat([sequence("documents", documents), command]);
  const behind = Buffer.concat([command, sequence("documents", documents), sequence("more", [])]);
  for (const sections of [before, behind]) {
    const { body, sequences, wantsAnswer } = parseRequestMessage(opMsg(sections));
    assert.equal(commandNameOf(body), "insert");
    assert.deepEqual(sequences.get("documents"), documents);
    assert.equal(wantsAnswer, true);
  }
});

test("parseRequestMessage() rejects truncated and duplicate sequences", () => {
  const whole = sequence("documents", documents);
  const long = Buffer.from(whole);
  long.writeInt32LE(whole.length + 9, 1);
  for (const wrong of [long, whole.subarray(0, 8), Buffer.concat([whole, whole])]) {
    assert.throws(() => parseRequestMessage(opMsg(Buffer.concat([command, wrong]))), ProtocolError);
  }
});

test("validateDocumentSequences() checks the documents of a large message in steps", () => {
  const large = Array.from({ length: 30 }, (_, _id) => {
    return encodeDocument(bson({ _id, text: "x".repeat(SYNC_VALIDATION_BYTES_MAX / 10) }));
  });
  const bytes = opMsg(Buffer.concat([command, sequence("documents", large)]));
  const message = parseRequestMessage(bytes);
  assert.deepEqual(message.sequences.get("documents"), large);
  assert.equal([...validateDocumentSequences(message)].length, 3);
  // Corrupt the type byte of the string in the last document.
  bytes[bytes.lastIndexOf("text") - 1] = 99;
  assert.throws(() => [...validateDocumentSequences(parseRequestMessage(bytes))], {
    code: "INVALID_ARGUMENT",
  });
});

test("an OP_QUERY hello is answered with OP_REPLY", () => {
  const body = encodeDocument(bson({ isMaster: 1 }));
  const head = Buffer.alloc(20);
  head.writeInt32LE(2004, 12);
  const message = Buffer.concat([head, Buffer.from("admin.$cmd\0"), Buffer.alloc(8), body]);
  message.writeInt32LE(message.length, 0);
  const read = parseRequestMessage(message);
  assert.deepEqual([read.isOld, read.database], [true, "admin"]);
  assert.equal(commandNameOf(read.body), "isMaster");
  const answer = encodeReplyMessage(read, encodeDocument(bson({ ok: 1 })));
  assert.equal(opcodeOf(answer), 1);
  assert.deepEqual(readDocument(answer, 36), bson({ ok: 1 }));
});

test("compressMessage() and decompressMessage() give the message back; a wrong length is refused", async () => {
  const message = opMsg({ insert: "c", text: "long ".repeat(1000) });
  const compressed = await compressMessage(message);
  assert.equal(opcodeOf(compressed), compressedOpcode);
  assert.ok(compressed.length < message.length / 10);
  assert.deepEqual(await decompressMessage(compressed, 1_000_000), message);
  await assert.rejects(decompressMessage(compressed, 1000), ProtocolError);
  compressed.writeInt32LE(100, 20);
  await assert.rejects(decompressMessage(compressed, 1_000_000), ProtocolError);
});

test("MessageReader gives whole messages, and refuses those that are too long", () => {
  const reader = new MessageReader();
  const messages = [opMsg({ a: 1 }), opMsg({ b: "x".repeat(100) })];
  const all = Buffer.concat(messages);
  const found: Buffer[] = [];
  for (const byte of all) {
    reader.push(Buffer.from([byte]));
    const message = reader.next();
    if (message !== undefined) found.push(message);
  }
  assert.deepEqual([found, reader.waitingBytes], [messages, 0]);
  reader.bytesMax = 50;
  reader.push(all);
  assert.deepEqual(reader.next(), messages[0]);
  assert.throws(() => reader.next(), ProtocolError);
});

test("validateDocumentSequences() checks about a thousand small documents in a step", () => {
  const small = Array.from({ length: 5500 }, (_, _id) => encodeDocument(bson({ _id })));
  const message = parseRequestMessage(
    opMsg(Buffer.concat([command, sequence("documents", small)])),
  );
  assert.equal([...validateDocumentSequences(message)].length, 5);
});
