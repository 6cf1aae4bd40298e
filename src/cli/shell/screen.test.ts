import assert from "node:assert/strict";
import { test } from "node:test";
import { ShellMachine } from "../../../test/support/shell-machine.ts";
import { OutputClosedError } from "./failures.ts";
import { ShellSession } from "./session.ts";

const lines = Array.from({ length: 20 }, (_, n) => `line ${n}`);
const size = { columns: 80, rows: 5 };

test("Screen shows one page, and more when the user asks", async () => {
  const machine = new ShellMachine({ size });
  const session = new ShellSession(machine, {});
  const printing = session.run(({ screen }) => screen.print(lines));
  const numbers = (text: string): string => text.match(/\d+/g)?.join() ?? "";
  assert.equal(numbers(await machine.waitForOutput(/stop --/)), "0,1,2,3");
  assert.equal(numbers(await machine.type("\r", /stop --/)), "4");
  assert.equal(numbers(await machine.type(" ", /stop --/)), "5,6,7,8");
  machine.stdin.write("q");
  await assert.rejects(printing, OutputClosedError);
  session.close();
  assert.equal(machine.isRaw, false);
});

test("Screen uses no paging or colours in a pipe, and no colours with NO_COLOR", async () => {
  for (const [options, count] of [
    [{}, 20],
    [{ size, env: { NO_COLOR: "1" } }, 2],
  ] as const) {
    const machine = new ShellMachine(options);
    const some = lines.slice(0, count);
    await new ShellSession(machine, {}).run(({ screen }) =>
      screen.print([...some, "\x1b[1m"], "bold"),
    );
    assert.equal(machine.written.all, `${some.join("\n")}\n\\x1b[1m\n`);
  }
});
