import assert from "node:assert/strict";
import { test } from "node:test";
import { benchProfiles } from "./bench/bench-options.ts";
import { benchCommand, benchOverridesFromFlags } from "./bench-command.ts";

/** Returns the options that the command would run with. */
function parse(args: readonly string[]): Readonly<Record<string, unknown>> {
  const command = benchCommand().action(() => {});
  command.configureOutput({ writeErr: () => {} });
  command.parse(args, { from: "user" });
  return benchOverridesFromFlags(command.opts());
}

test("benchCommand() overrides options of the workload, with units", () => {
  const args = ["lag", "--delay", "2s", "--payload-size", "1KB", "--rate", "500", "--keep-topic"];
  const overrides = { delayMs: 2_000, payloadBytes: 1_024, rate: 500, keepTopic: true };
  assert.deepEqual(parse(args), overrides);
  assert.deepEqual(parse(["--address", "host:1"]), { address: "host:1" });
  assert.deepEqual(parse([]), {});
});

test("benchCommand() rejects unknown workloads and invalid values", () => {
  const cases = [["fast"], ["--rate", "many"], ["--delay", "soon"], ["--batches", "5"]];
  for (const args of cases) assert.throws(() => parse(args), { exitCode: 1 }, args.join(" "));
});

test("benchCommand() refuses unknown measurements of shards, and an empty move", () => {
  for (const flag of ["--only=sets,fast", "--move-size=0", "--move-size=big", "--warm-up=soon"]) {
    const [shards] = benchCommand().commands;
    shards?.action(() => {}).configureOutput({ writeErr: () => {} });
    assert.throws(() => shards?.parse([flag], { from: "user" }), { exitCode: 1 }, flag);
  }
});

test("benchCommand() names every workload", () => {
  const help = benchCommand().helpInformation();
  for (const profile of Object.keys(benchProfiles)) assert.ok(help.includes(profile), profile);
});
