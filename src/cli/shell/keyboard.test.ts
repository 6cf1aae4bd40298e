import assert from "node:assert/strict";
import { test } from "node:test";
import { ShellMachine } from "../../../test/support/shell-machine.ts";
import { InterruptedError } from "./failures.ts";
import { TerminalInputReader } from "./keyboard.ts";

const size = { columns: 80, rows: 24 };
const prompt = "> ";

test("TerminalInputReader passes pasted lines to prompts, but never to a confirmation", async () => {
  const machine = new ShellMachine({ size });
  const keyboard = new TerminalInputReader(machine, assert.fail);
  machine.stdin.write("one\ttab\r\ny\r\n");
  assert.equal(await keyboard.line({ prompt, complete: assert.fail }), "one\ttab");
  const answer = keyboard.answer("Go on? ");
  machine.stdin.write("n\r");
  assert.equal(await answer, "n");
  assert.equal(await keyboard.line({ prompt }), "y");
});

test("TerminalInputReader edits, recalls, drops a line at Ctrl-C and ends at Ctrl-D", async () => {
  const machine = new ShellMachine({ size });
  let interrupts = 0;
  const keyboard = new TerminalInputReader(machine, () => machine.emit("interrupt", ++interrupts));
  const typed = (keys: string): Promise<string | undefined> => {
    const line = keyboard.line({ prompt, history: ["newer", "older"] });
    machine.stdin.write(keys);
    return line;
  };
  assert.equal(await typed("ac\x1b[Db\r"), "abc");
  assert.equal(await typed("\x1b[A\x1b[A\r"), "older");
  await assert.rejects(typed("half\x03"), InterruptedError);
  await new Promise((resolve) => machine.once("interrupt", resolve).stdin.write("ahead\x03"));
  assert.deepEqual([await typed("\x04"), interrupts], [undefined, 1]);
});
