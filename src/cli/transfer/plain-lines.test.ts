import assert from "node:assert/strict";
import { test } from "node:test";
import { normalizeToUtf8Lines } from "./plain-lines.ts";

const text = "# DML\nm,room=küche v=1\nm v=2\n";
const cases: readonly (readonly [string, Buffer, string])[] = [
  ["a byte-order mark", Buffer.from(`\ufeff${text}`), text],
  ["UTF-16", Buffer.from(`\ufeff${text}`, "utf16le"), text],
  ["UTF-16, big-endian", Buffer.from(`\ufeff${text}`, "utf16le").swap16(), text],
  ["carriage returns", Buffer.from(text.replaceAll("\n", "\r")), text],
  ["one in a text", Buffer.from('a\nm s="        \r        "'), 'a\nm s="        \r        "'],
  ["both, cut between them", Buffer.from("12345678\r\nb\r\n"), "12345678\r\nb\r\n"],
];

test("normalizeToUtf8Lines() gives UTF-8 with line feeds", async () => {
  for (const [name, bytes, expected] of cases) {
    async function* parts(): AsyncGenerator<Buffer> {
      for (let at = 0; at < bytes.length; at += 9) yield bytes.subarray(at, at + 9);
    }
    const found: Buffer[] = [];
    for await (const part of normalizeToUtf8Lines(parts())) found.push(part);
    assert.equal(String(Buffer.concat(found)), expected, name);
  }
});
