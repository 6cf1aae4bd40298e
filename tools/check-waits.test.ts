import assert from "node:assert/strict";
import { test } from "node:test";
import { waitFaults } from "./check-waits.ts";

const sleeps = [
  "await new Promise((resolve) => setTimeout(resolve, 20));",
  "const timer = setInterval(look, 5);",
  "globalThis.setTimeout(go, 5);",
  'import { setTimeout as sleep } from "node:timers/promises";',
  'import {\n  scheduler,\n} from "node:timers/promises";',
  'import * as timers from "node:timers";',
  "await page.waitForTimeout(50);",
  "Atomics.wait(cell, 0, 0, 50);",
];

const loops = [
  "while (list.length === 0) await new Promise(setImmediate);",
  "while (!isDone()) await new Promise((resolve) => setImmediate(resolve));",
  "while (!isDone()) await turn();",
  "while (!isDone()) {\n  await scenarioPause(5);\n}",
  "while ((await count()) > 1);",
  "do ask();\nwhile (await isThere());",
  "for (let tries = 0; tries < 100 && !(await isThere()); tries++);",
  "for (let n = 0; !isDone() && n < 9; n++) await db.quiet();",
  "for (;;) {\n  if (isDone()) return;\n  await turn();\n}",
  "while (Date.now() < deadline) look();",
];

const allowed = [
  "await until(() => list.length > 0);",
  "await scenarioPause(random.below(500));",
  "socket.setTimeout(0);",
  'import { setImmediate as turn } from "node:timers/promises";',
  'const script = "setTimeout(() => {}, 50)"; // setTimeout(go)',
  "for (let turns = 0; turns < 20; turns++) await turn();",
  "for (const each of all) await turn();",
  "while (!isDone()) await clock.advance(10);",
  "while (parser.next());",
  "while (!isOver) {\n  await publish();\n  await scenarioPause(5);\n}",
];

for (const [advice, cases] of [
  [/real-time sleep/, sleeps],
  [/polling loop/, loops],
] as const) {
  for (const code of cases) {
    test(`waitFaults() refuses ${JSON.stringify(code)}`, () => {
      const faults = waitFaults("src/a.test.ts", code);
      assert.equal(faults.length, 1);
      assert.match(faults.join(), advice);
    });
  }
}

for (const code of allowed) {
  test(`waitFaults() allows ${JSON.stringify(code)}`, () => {
    assert.deepEqual(waitFaults("src/a.test.ts", code), []);
  });
}

test("waitFaults() checks tests and test/, except the files that implement waiting", () => {
  const places = (path: string) => waitFaults(path, "\nsetTimeout(go);").join().split(": ")[0];
  assert.equal(places("console/a.test.ts"), "console/a.test.ts:2");
  assert.equal(places("test/support/a.ts"), "test/support/a.ts:2");
  for (const path of ["src/a.ts", "test/support/until.ts", "test/support/scenario-pause.ts"]) {
    assert.equal(places(path), "");
  }
});
