import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { encodeBytesField } from "../../../../base/protobuf.ts";
import { collectLines } from "../convert-lines.ts";
import { DroppedSampleCounter } from "../dropped-samples.ts";
import { FastSeriesConverter } from "./fast-series-converter.ts";
import { timeSeriesCodec } from "./messages.ts";
import { samplesToLineProtocol } from "./remote-write.ts";

const text = fc.oneof(
  { arbitrary: fc.constantFrom("a", "ab", "instance", "le", "x y", "a,b=c", '"'), weight: 8 },
  fc.constantFrom("", "#", "time", "__time__", "__name__", "A", "é", "a\\", "\n", "z".repeat(9000)),
  fc.string(),
);
const sample = fc.record({
  value: fc.oneof(fc.double(), fc.nat(), fc.maxSafeNat(), fc.constantFrom(0, 1e9, 1e15, 2 ** 53)),
  timestamp: fc.oneof(fc.maxSafeInteger(), fc.nat()),
});
const series = fc
  .tuple(text, fc.array(fc.tuple(text, text), { maxLength: 3 }), fc.array(sample, { maxLength: 3 }))
  .map(([name, pairs, samples]) => {
    const sorted = pairs.toSorted(([a], [b]) => (a < b ? -1 : 1));
    return { pairs: [["__name__", name] as const, ...sorted], samples };
  });
type Series = typeof series extends fc.Arbitrary<infer T> ? T : never;

function encode(all: readonly Series[], version: 1 | 2): Buffer {
  const symbols = version === 1 ? [] : [...new Set(all.flatMap(({ pairs }) => pairs.flat()))];
  const fields = all.map(({ pairs, samples }) => {
    const labels = pairs.map(([name, value]) => ({ name, value }));
    if (version === 1) return encodeBytesField(1, timeSeriesCodec.encode({ labels, samples }));
    const references = Uint8Array.from(pairs.flat(), (each) => symbols.indexOf(each));
    const rest = [timeSeriesCodec.encode({ labels: [], samples }), encodeBytesField(5, "")];
    return encodeBytesField(5, Buffer.concat([encodeBytesField(1, references), ...rest]));
  });
  return Buffer.concat([...fields, ...symbols.map((each) => encodeBytesField(4, each))]);
}

async function outcome(request: Buffer, version: 1 | 2): Promise<unknown> {
  const drops = new DroppedSampleCounter();
  const lines = await collectLines(samplesToLineProtocol(request, version, drops)).catch(String);
  return [String(lines), drops.countOf(["invalid", "exemplar", "native_histogram"])];
}

for (const version of [1, 2] as const) {
  test(`the fast path changes no result of version ${version}, also if it is damaged`, async (t) => {
    const { convert } = FastSeriesConverter.prototype;
    let isEnabled = true;
    let converted = 0;
    t.after(() => void (FastSeriesConverter.prototype.convert = convert));
    FastSeriesConverter.prototype.convert = function (start, end) {
      return isEnabled && convert.call(this, start, end) && ++converted > 0;
    };
    const damage = fc.array(fc.tuple(fc.nat(), fc.nat(255)), { maxLength: 2 });
    const property = fc.asyncProperty(fc.array(series), damage, async (all, changes) => {
      const request = encode(all, version);
      for (const [at, byte] of changes) request[at % request.length] = byte;
      isEnabled = false;
      const expected = await outcome(request, version);
      isEnabled = true;
      assert.deepEqual(await outcome(request, version), expected);
    });
    await fc.assert(property, { numRuns: 400 });
    assert.ok(converted > 50, `${converted} series took the fast path`);
  });
}

test("lines keep their order across pieces and across the two paths", async () => {
  const names = Array.from({ length: 5000 }, (_, n) => (n % 1999 === 0 ? `é${n}` : `m${n}`));
  const samples = [{ value: 0.5, timestamp: 1 }];
  const all = names.map((name) => ({ pairs: [["__name__", name] as const], samples }));
  const lines = names.map((name) => `${name},__name__=${name} value=0.5 1\n`);
  assert.deepEqual(await outcome(encode(all, 1), 1), [lines.join(""), 0]);
});
