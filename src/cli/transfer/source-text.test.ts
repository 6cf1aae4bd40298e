import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import { gzipSync } from "node:zlib";
import { gunzipIfNeeded } from "./source-bytes.ts";
import { decodeSourceText } from "./source-text.ts";

async function read(bytes: Buffer, encoding?: string): Promise<string> {
  // Use three-byte chunks, so that multi-byte characters are split.
  const parts = Array.from({ length: Math.ceil(bytes.length / 3) }, (_, at) => {
    return bytes.subarray(at * 3, at * 3 + 3);
  });
  let text = "";
  const source = gunzipIfNeeded(Readable.from(parts), "file");
  for await (const part of decodeSourceText(source, encoding)) text += part;
  return text;
}

const text = "name\nZoë Müller €\n";
const utf16 = Buffer.from(`\ufeff${text}`, "utf16le");

test("decodeSourceText() reads the encodings that spreadsheets save", async () => {
  assert.equal(await read(Buffer.from(text)), text);
  assert.equal(await read(Buffer.from(`\ufeff${text}`)), text);
  assert.equal(await read(utf16), text);
  assert.equal(await read(Buffer.from(utf16).swap16()), text);
  assert.equal(await read(Buffer.from("name\nZo\xeb M\xfcller \x80\n", "latin1")), text);
  assert.equal(await read(gzipSync(text)), text);
  assert.equal(await read(Buffer.from("\xb1", "latin1"), "iso-8859-2"), "ą");
});

test("decodeSourceText() rejects text that stops being UTF-8, and reports the position", async () => {
  const damaged = Buffer.concat([Buffer.from("Zoë\nab"), Buffer.from([0xff, 0x0a])]);
  await assert.rejects(
    read(damaged),
    /must be UTF-8, or say --encoding: line 2, column 3 has the b/,
  );
  await assert.rejects(read(Buffer.from("x"), "nix"), /Invalid --encoding nix/);
  await assert.rejects(read(gzipSync(text).subarray(0, 20)), /file: gzip data is damaged or cut/);
});

test("decodeSourceText() refuses code pages that are not Western, and invalid bytes", async () => {
  const whole = (hex: string) => decodeSourceText(Readable.from([Buffer.from(hex, "hex")])).next();
  await assert.rejects(whole("cceef1eae2e00a"), /--encoding.*windows-1251 \(Москва\)/);
  await assert.rejects(whole("938c8b9e0a"), /--encoding.*shift_jis \(東京\)/);
  await assert.rejects(read(Buffer.from([0x61, 0xff, 0x0a]), "utf-8"), /not valid utf-8/);
  await assert.rejects(read(utf16.subarray(0, -1)), /not valid utf-16le/);
});
