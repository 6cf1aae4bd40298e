import assert from "node:assert/strict";
import { test } from "node:test";
import { distinctMeasurementsInLines } from "./line-measurements.ts";

test("distinctMeasurementsInLines returns each measurement of the well-formed lines once", () => {
  const lines = [
    "cpu,host=a v=1",
    " cpu v=2 5",
    "# disk v=1",
    "",
    "fault",
    String.raw`a\,b\ c v="x`,
    'mem v=1"',
    "é v=1",
  ];
  const names = distinctMeasurementsInLines(Buffer.from(lines.join("\n")));
  assert.deepEqual([...names], ["cpu", "a,b c", "é"]);
});

test("distinctMeasurementsInLines() reads lines as the writer does, however they were saved", () => {
  const text = "a v=1\r\nb ok=t\r\nc v=1 5\r\n";
  const saved = [text, `\ufeff${text}`, text.replaceAll("\r\n", "\r"), 'a v=1\nb v=2\nc s="x"\r'];
  const all = [...saved.map((each) => Buffer.from(each)), Buffer.from(text, "utf16le")];
  for (const bytes of all)
    assert.deepEqual([...distinctMeasurementsInLines(bytes)], ["a", "b", "c"]);
});
