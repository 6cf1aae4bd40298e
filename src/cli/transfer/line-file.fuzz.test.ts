import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { influxServer } from "../../../test/support/influx-server.ts";
import { LineProtocolImporter } from "./line-file.ts";
import { TransferHttpClient } from "./transfer-http-client.ts";
import { TransferProgressTracker } from "./transfer-progress-tracker.ts";

const field = fc.tuple(
  fc.constantFrom("v=", "w=", "time="),
  fc.constantFrom("1", "2.5", "2i", "3u", "t", '"a"', '"b\n# c"', '"', "x"),
);
const point = fc.tuple(
  fc.constantFrom("m ", "m,a=1 ", "m,a=\\  ", "n ", "m,time=1 "),
  fc.array(field, { minLength: 1, maxLength: 2 }).map((all) => all.map((f) => f.join("")).join()),
  fc.constantFrom(" 1", " 2", " 2\r", " -5000", " 5000", ""),
);
const noise = fc.string({ unit: fc.constantFrom(...'m v=1,"\\#\n'), maxLength: 8 });
const line = fc.oneof({ weight: 6, arbitrary: point.map((parts) => parts.join("")) }, noise);
const file = fc.array(line, { maxLength: 8 }).map((lines) => lines.join("\n"));

test("a dry run of line protocol predicts the counts of the real run", async (t) => {
  const { server } = await influxServer();
  t.after(() => server.close());
  const link = new TransferHttpClient({
    server: await server.listen({ host: "127.0.0.1", port: 0 }),
  });
  let databases = 0;
  const property = fc.asyncProperty(file, file, async (...texts) => {
    const target = { database: `d${databases++}`, precision: "h" };
    for (const text of texts) {
      const counts = async (isDryRun: boolean): Promise<number[]> => {
        const tally = new TransferProgressTracker("points", { write: undefined, now: () => 0 });
        await new LineProtocolImporter(link, { ...target, isDryRun }, tally).write(
          async function* () {
            yield Buffer.from(text);
          },
        );
        return [tally.written, tally.refused];
      };
      assert.deepEqual(await counts(true), await counts(false));
    }
  });
  await fc.assert(property, { numRuns: 20 });
});
