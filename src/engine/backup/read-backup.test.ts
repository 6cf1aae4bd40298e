import assert from "node:assert/strict";
import { test } from "node:test";
import { positionOfNewLog } from "../../log/segments/open-segments.ts";
import { BlockEncoder } from "./backup-blocks.ts";
import type { BackupBlock } from "./backup-blocks.ts";
import { readBackup } from "./read-backup.ts";

async function* once(bytes: Uint8Array): AsyncGenerator<Uint8Array, void> {
  yield bytes;
}

test("readBackup() rejects invalid block sequences and paths outside the store", async () => {
  const log = { kind: "log", before: positionOfNewLog, needed: 0 } as const;
  const bytes = { kind: "bytes", bytes: Buffer.from("x") } as const;
  const end = { kind: "end", last: positionOfNewLog, time: 0 } as const;
  const cases: readonly (readonly [RegExp, ...BackupBlock[]])[] = [
    [/a file cannot be \.\.\/x/, { kind: "file", path: "../x" }],
    [/a file cannot be store\/runs\/\.\.\/x/, { kind: "file", path: "store/runs/../x" }],
    [/there is data outside of any file/, bytes],
    [/there are two logs/, log, log],
    [/a file follows the log/, log, { kind: "file", path: "store/base.mdb" }],
    [/record 0 is missing/, end],
    [/record 0 is missing/, log, bytes, end],
    [/record 1 is missing/, log, { ...end, last: { ...positionOfNewLog, index: 1 } }],
  ];
  for (const [message, ...blocks] of cases) {
    const encoder = new BlockEncoder();
    const all = [encoder.head(), ...blocks.flatMap((block) => encoder.encode(block))];
    await assert.rejects(readBackup({ name: "x", chunks: once(Buffer.concat(all)) }), message);
  }
});
