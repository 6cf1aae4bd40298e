import assert from "node:assert/strict";
import { test } from "node:test";
import { Argument, Command, InvalidArgumentError, Option } from "commander";
import { configureErrorOutput } from "./command-errors.ts";

function refuse(): never {
  throw new InvalidArgumentError("It cannot be so.");
}

/** Returns the error that the program prints for an invalid command line. */
function toldOf(args: readonly string[]): string {
  let told = "";
  const write = { writeErr: (text: string) => void (told += text) };
  const run = new Command("run")
    .option("--speed <number>", "")
    .addOption(new Option("--size <size>", "").argParser(refuse))
    .addArgument(new Argument("<place>", "").argParser((text) => (text === "x" ? refuse() : text)))
    .action(() => {});
  const serve = new Command("serve").option("--port <number>", "");
  const program = new Command("p").addCommand(run).addCommand(serve);
  for (const each of [run, program]) each.exitOverride().configureOutput(write);
  configureErrorOutput(program);
  assert.throws(() => program.parse(args, { from: "user" }));
  return told;
}

const cases = [
  ["rnu", "Unknown command rnu: did you mean run?"],
  ["\x1b[2Jwhat", "Unknown command \\x1b[2Jwhat"],
  ["--port=1", "Unknown flag --port: did you mean serve --port?"],
  ["run a --sped 5", "Unknown flag --sped: did you mean --speed?"],
  ["run a --nothing=5", "Unknown flag --nothing"],
  ["run a --speed", "Flag --speed needs a value"],
  ["run a --size 7", "Invalid --size 7: It cannot be so"],
  ["run x", "Invalid place x: It cannot be so"],
  ["run", "Argument <place> is missing"],
  ["run a b c", "Command run takes 1 arguments: got 3"],
] as const;

for (const [line, expected] of cases) {
  test(`an invalid command line is reported in one line: ${line}`, () => {
    assert.equal(toldOf(line.split(" ")), `cronosdb: ${expected}\n`);
  });
}
