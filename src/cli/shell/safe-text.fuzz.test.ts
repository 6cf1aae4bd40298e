/**
 * Checks that untrusted text never produces a control character or a spreadsheet formula in any
 * format.
 */
import fc from "fast-check";
import assert from "node:assert/strict";
import { test } from "node:test";
import { rounds, seeds } from "../../../test/support/torture.ts";
import { csvCell } from "./csv-cell.ts";
import { outputFormats } from "./formats.ts";
import { formatPushMessage, formatReplyLines } from "./reply-lines.ts";
import { toTerminalSafeJson, escapeTerminalLine, tsvCell } from "./safe-text.ts";
import { truncateToWidth, displayWidth } from "./text-width.ts";

const signs = [..."\x1b\x07\x9b\x7f\r\n\t\u202e\u2028=+-@＝\"', \\a1日😀", "\ud800"];
const texts = fc.string({ unit: fc.constantFrom(...signs), maxLength: 6 });
const harmful = /[\p{Cc}\p{Cs}\u202e\u2028]/u;
const formula = /^[\s"]*[=+@＝]|^[\s"]*-(?!\d+$)/;

for (const seed of seeds(1, 20)) {
  test(`text is escaped in every format, seed ${seed}`, () => {
    const isHarmless = (text: string, other: string): void => {
      for (const line of [escapeTerminalLine(text), tsvCell(text), toTerminalSafeJson(text)])
        assert.doesNotMatch(line, harmful);
      assert.deepEqual(JSON.parse(toTerminalSafeJson({ [text]: [other] })), { [text]: [other] });
      for (const cell of [tsvCell(text), csvCell(text)]) assert.doesNotMatch(cell, formula);
      for (const format of outputFormats) {
        const reply = [text, { [text]: other }];
        const lines = [text, reply, { [text]: other }].flatMap((each) =>
          formatReplyLines(each, format),
        );
        for (const line of [...lines, formatPushMessage(reply, format)]) {
          assert.doesNotMatch(line.replaceAll(/[\t\n]/g, ""), harmful);
          if (format === "raw")
            for (const cell of line.split("\t")) assert.doesNotMatch(cell, formula);
        }
      }
      assert.ok(displayWidth(truncateToWidth(escapeTerminalLine(text), 3)) <= 3);
    };
    fc.assert(fc.property(texts, texts, isHarmless), { seed, numRuns: rounds(1000, 50_000) });
  });
}
