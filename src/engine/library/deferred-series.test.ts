import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { EngineFixture } from "../../../test/support/engine-fixture.ts";
import type { CronosError } from "../../base/errors.ts";
import { SeriesWriteService } from "../series/results/write-service.ts";

type Write = string | Buffer | readonly [lines: string, precision: "s"];

const argumentsOf = (write: Write) =>
  typeof write === "string" || Buffer.isBuffer(write)
    ? ([write, {}] as const)
    : ([write[0], { precision: write[1] }] as const);

/** Returns the error, if any, and the stored points. A synchronous transaction joins nothing. */
async function outcomeOf(t: TestContext, writes: readonly Write[], isAsync: boolean) {
  const { engine } = await EngineFixture.start(t);
  await engine.series("db").createDatabase();
  const calls = writes.map(argumentsOf);
  const commit = async () => {
    if (!isAsync) {
      return engine.transact((tx) => {
        for (const [lines, options] of calls) tx.series("db").write(lines, options);
      });
    }
    const conversation = engine.converse();
    await conversation.begin();
    for (const [lines, options] of calls)
      conversation.writeSeries({ database: "db", lines: Buffer.from(lines), ...options });
    return void (await conversation.commit().finally(() => conversation.close()));
  };
  const error = await commit().catch(({ message, details }: CronosError) => ({ message, details }));
  return { error, points: await engine.series("db").query("SELECT * FROM m", { times: "ns" }) };
}

const cases: Record<string, readonly [isValid: boolean, ...Write[]]> = {
  "the last value wins": [true, "m v=1 1000000000", ["m v=2 1", "s"], "m v=3 1000000000"],
  "a large body between": [true, "m v=1 1", "m v=2 1\n".repeat(3000), "m v=3 1"],
  "line endings": [true, "m v=1 1\r", "m v=2 2\rm v=3 3", "", "# note", "m v=4 4\r\n"],
  encodings: [true, "m v=1 1", "\ufeffm v=2 2", Buffer.from("\ufeffm v=3 3", "utf16le")],
  "quoted newlines": [true, 'm s="a\nb" 1', 'm s="c\\"" 2', "m,t=a\\ b v=1 3"],
  "a comment with an open quote": [true, '# a="', "m v=1 1", "# b\\", "m v=2 2"],
  "an open quote": [false, 'm s="a', 'b" 1'],
  "a final backslash": [false, "m,t=a\\", "b v=1 1"],
  "a wrong type": [false, "m v=1 1", "m v=true 2", "m v=false 3"],
  "invalid UTF-8": [false, "m v=1 1", Buffer.from("m,t=\xff v=1 2", "latin1")],
};

for (const [name, [isValid, ...writes]] of Object.entries(cases)) {
  test(`joined writes act like separate ones: ${name}`, async (t) => {
    const joined = await outcomeOf(t, writes, true);
    assert.equal(joined.error === undefined, isValid);
    assert.deepEqual(joined, await outcomeOf(t, writes, false));
  });
}

test("many small writes are parsed as a few bodies", async (t) => {
  const writeIn = t.mock.method(SeriesWriteService.prototype, "writeIn");
  const writes = Array.from({ length: 1200 }, (_, n) => `m v=${n} ${n}`);
  const { points } = await outcomeOf(t, writes, true);
  assert.deepEqual([points[0]?.rows.length, writeIn.mock.callCount()], [1200, 3]);
});
