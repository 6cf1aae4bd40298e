import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { openQueryFixture } from "../../../../test/support/query-fixture.ts";
import { toBinaryString } from "../index/series-tags.ts";
import { distinctMeasurementsInLines } from "./line-measurements.ts";
import { formatSeriesKey } from "./series-key.ts";

const unit = fc.constantFrom(...'\\\\\\  ,="#%\n\r\t\0\ufeffa5Cé'.split(""), "😀");
const name = fc.string({ unit, minLength: 1, maxLength: 4 });
const tagsOf = fc.uniqueArray(fc.tuple(name, name), { selector: ([key]) => key, maxLength: 2 });

test("formatSeriesKey() round-trips any names, and leaves other lines intact", async () => {
  const { writes, models, shard } = await openQueryFixture();
  const { catalog, index } = models;
  await fc.assert(
    fc.asyncProperty(name, tagsOf, async (measurement, tags) => {
      const key = formatSeriesKey(measurement, tags);
      const lines = Buffer.from(`${key} s="a\nb" 1\n${key} s="c" 2\n${key} s="d" 3`);
      assert.deepEqual([...distinctMeasurementsInLines(lines)], [measurement]);
      const { stored, message } = await writes.write({ database: "db", lines });
      assert.deepEqual([stored, message], [3, undefined]);
      const { id = -1 } = catalog.measurement(catalog.requireDatabase("db"), measurement) ?? {};
      const binary = tags.map(
        ([tag, value]) => [toBinaryString(tag), toBinaryString(value)] as const,
      );
      assert.equal(typeof index.lookUp(shard.tip, id, binary), "number");
    }),
    { numRuns: 500 },
  );
});
