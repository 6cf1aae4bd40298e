import assert from "node:assert/strict";
import { test } from "node:test";
import { shellFixture } from "../../../test/support/shell-fixture.ts";
import { builtinCommands } from "./builtin-commands.ts";

test("the backslash commands change how results are shown", async (t) => {
  const { prompt } = await shellFixture(t);
  const shell = await prompt();
  assert.equal(await shell.enter("\\tz Tokyo"), "Times are in Asia/Tokyo");
  await shell.enter("publish mail a x at 2100-01-31 9:00");
  await shell.enter("\\x");
  assert.match(await shell.enter("pending"), /^due +2100-01-31 09:00:00$/m);
  await shell.enter("\\o csv");
  await shell.enter("\\t on");
  assert.match(await shell.enter("pending"), /\nmail,a,2100-01-31T00:00:00.000Z,,x\nTook \d/);
  assert.match(await shell.enter("\\o jsno"), /did you mean json\?/);
  assert.match(await shell.enter("\\y"), /^Unknown command \\y/);
});

test("help covers every built-in command, and asks the server about Redis commands", async (t) => {
  const { output } = await shellFixture(t);
  const help = (name: string): Promise<string> => output(["shell", "-c", `help ${name}`]);
  const all = await help("");
  for (const { name, summary } of builtinCommands)
    assert.match(all, new RegExp(`^  ${name} .*${summary}$`, "m"));
  assert.ok(all.split("\n").every((line) => line.length <= 80));
  assert.match(await help("retry"), /^retry TOPIC \[GROUP\] …\n[^]*^ {2}rate N\/s /m);
  assert.match(await help("get"), /^GET {2}\w/);
  assert.match(await help("PUBLISH"), /^PUBLISH {2}\w/);
});
