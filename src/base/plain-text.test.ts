import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { normalizeToUtf8, decodeUserText } from "./plain-text.ts";

const text = 'm,city=Köln s="x" 1\n';
const little = Buffer.from(text, "utf16le");

test("decodeUserText() decodes UTF-8 and UTF-16, with or without a byte-order mark", () => {
  const russian = Buffer.from("погода,город=Москва темп=1", "utf16le");
  const cases: readonly (readonly [string, Uint8Array, string])[] = [
    ["UTF-8", Buffer.from(text), text],
    ["a mark", Buffer.from(`\ufeff${text}`), text],
    ["UTF-16", little, text],
    ["UTF-16 with a mark", Buffer.from(`\ufeff${text}`, "utf16le"), text],
    ["UTF-16, the other order", Buffer.from(little).swap16(), text],
    ["the other order with a mark", Buffer.from(`\ufeff${text}`, "utf16le").swap16(), text],
    ["few signs", russian, russian.toString("utf16le")],
    ["nothing", Buffer.alloc(0), ""],
    ["a zero in UTF-8", Buffer.from(`a\0${"b".repeat(60)}`), `a\0${"b".repeat(60)}`],
  ];
  for (const [name, bytes, expected] of cases)
    assert.equal(decodeUserText(bytes, name), expected, name);
});

test("decodeUserText() reports the position of a byte in another encoding", () => {
  const cases: readonly (readonly [Buffer, string])[] = [
    [Buffer.from("a\r\nbä", "latin1"), 'line 2, column 2 has the byte E4, "ä"'],
    [
      Buffer.concat([Buffer.from("\ufffd"), Buffer.from([0x80])]),
      'line 1, column 2 has the byte 80, "€"',
    ],
  ];
  for (const [bytes, says] of cases) {
    const message = `Text must be UTF-8: ${says} in Windows-1252; save it as UTF-8`;
    assert.throws(() => decodeUserText(bytes, "Text"), { code: "INVALID_ARGUMENT", message });
  }
  const cut = Buffer.from("\ufeffab", "utf16le").subarray(0, 5);
  assert.throws(() => normalizeToUtf8(cut), { code: "INVALID_ARGUMENT", message: /UTF-16/ });
});

test("decodeUserText() round-trips any text with a byte-order mark, and UTF-16 lines without one", () => {
  const tag = fc.string({ unit: "grapheme", maxLength: 3 });
  const line = tag.map((each) => `m,t=${each.replaceAll("\0", "")} v=1`);
  fc.assert(
    fc.property(line, (each) => {
      const marked = Buffer.from(`\ufeff${each}`, "utf16le");
      const saved = [Buffer.from(`\ufeff${each}`), marked, Buffer.from(marked).swap16()];
      for (const bytes of saved) assert.equal(decodeUserText(bytes, "Text"), each);
      assert.equal(decodeUserText(Buffer.from(each, "utf16le"), "Text"), each);
    }),
  );
});

test("decodeUserText() recognizes UTF-16 with characters whose low byte is zero", () => {
  for (const tag of ["😀😀😀😀", "\u{10000}\u{10000}", "一一一", "a\u0300e\u0300o\u0300u\u0300"]) {
    const line = `m,t=${tag} v=1`;
    assert.equal(decodeUserText(Buffer.from(line, "utf16le"), "Text"), line);
    assert.equal(decodeUserText(Buffer.from(line, "utf16le").swap16(), "Text"), line);
  }
});
