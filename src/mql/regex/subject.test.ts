import assert from "node:assert/strict";
import { test } from "node:test";
import { RegexSubject } from "./subject.ts";

test("before() undoes after(), also for bytes that are not UTF-8", () => {
  const invalid = Buffer.from([0x80, 0xe2, 0x82, 0x61, 0xc3, 0xa9, 0xa9, 0xf0, 0x9f]);
  const subject = new RegexSubject(Buffer.concat([Buffer.from("aé€😀"), invalid]));
  const widths: number[] = [];
  for (let at = 0; at < subject.end; at = subject.after(at)) {
    assert.equal(subject.before(subject.after(at)), at);
    widths.push(subject.after(at) - at);
  }
  assert.deepEqual(widths, [1, 2, 3, 4, 1, 1, 1, 1, 2, 1, 1, 1]);
});
