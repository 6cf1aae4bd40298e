import assert from "node:assert/strict";
import { test } from "node:test";
import { hasCode } from "../../../test/support/test-shard.ts";
import { epoch } from "../../base/ids.ts";
import { BlockEncoder, decodeBlocks } from "./backup-blocks.ts";
import type { BackupBlock } from "./backup-blocks.ts";

const before = { index: 5, time: 2 ** 40, epoch: epoch(7), chain: 0xfedc_ba98 };
const blocks: readonly BackupBlock[] = [
  { kind: "file", path: "store/base.mdb" },
  { kind: "bytes", bytes: Buffer.from("some rows") },
  { kind: "bytes", bytes: Buffer.alloc(0) },
  { kind: "log", before, needed: 2 ** 33 },
  { kind: "end", last: { ...before, index: 2 ** 34 }, time: 2 ** 41 },
];

function encode(all: readonly BackupBlock[]): Buffer {
  const encoder = new BlockEncoder();
  return Buffer.concat([encoder.head(), ...all.flatMap((block) => encoder.encode(block))]);
}

async function* inPieces(bytes: Buffer, size: number): AsyncGenerator<Uint8Array, void> {
  const lent = Buffer.alloc(size);
  for (let at = 0; at < bytes.length; at += size) yield lent.subarray(0, bytes.copy(lent, 0, at));
}

async function decode(bytes: Buffer, size = 1000): Promise<BackupBlock[]> {
  const all: BackupBlock[] = [];
  for await (const block of decodeBlocks(inPieces(bytes, size), "x")) {
    all.push(block.kind === "bytes" ? { ...block, bytes: Buffer.from(block.bytes) } : block);
  }
  return all;
}

test("decodeBlocks() returns the encoded blocks however the input is chunked", async () => {
  const bytes = encode(blocks);
  for (const size of [1, 7, 1000]) assert.deepEqual(await decode(bytes, size), blocks);
});

test("decodeBlocks() detects every changed byte, every truncation and extra data", async () => {
  const bytes = encode(blocks);
  for (let at = 0; at < bytes.length; at++) {
    const changed = Buffer.from(bytes);
    changed[at] = (changed[at] ?? 0) ^ 1;
    await assert.rejects(decode(changed), hasCode(at < 8 ? "INVALID_ARGUMENT" : "CORRUPTION"));
    const code = at < 8 ? "INVALID_ARGUMENT" : "CORRUPTION";
    await assert.rejects(decode(bytes.subarray(0, at)), hasCode(code));
  }
  await assert.rejects(decode(Buffer.concat([bytes, bytes])), /there is data after its end/);
  const [head = Buffer.alloc(0)] = new BlockEncoder().encode({ kind: "file", path: "" });
  const moved = Buffer.concat([bytes.subarray(0, 16), head, bytes.subarray(16)]);
  await assert.rejects(decode(moved), /a checksum is wrong/);
});

test("decodeBlocks() reports why a backup was not finished", async () => {
  const bytes = encode([{ kind: "failed", reason: "Disk is gone" }]);
  await assert.rejects(decode(bytes), /Backup x was not finished: Disk is gone/);
});
