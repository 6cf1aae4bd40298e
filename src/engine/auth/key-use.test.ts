import assert from "node:assert/strict";
import { test } from "node:test";
import { keyAccessesOfCommand } from "./key-use.ts";
import type { CommandAccessTraits } from "./key-use.ts";

/** The result shows the read (R) and write (W) access to each of three keys. */
const commands: readonly (readonly [command: CommandAccessTraits, uses: string])[] = [
  [{ name: "mget", writes: false }, "R R R"],
  [{ name: "del", writes: true }, "W W W"],
  [{ name: "set", writes: true }, "W W W"],
  [{ name: "set", writes: true, getsOld: true }, "RW RW RW"],
  [{ name: "incrby", writes: true }, "RW RW RW"],
  [{ name: "zinc.i64", writes: true }, "W W W"],
  [{ name: "bitfield", writes: true }, "RW RW RW"],
  [{ name: "bitfield", writes: true, getsOnly: true }, "R R R"],
  [{ name: "exists", writes: false }, "- - -"],
  [{ name: "memory|usage", writes: false }, "- - -"],
  [{ name: "copy", writes: true }, "R W W"],
  [{ name: "rename", writes: true }, "RW W W"],
  [{ name: "bitop", writes: true }, "W R R"],
];

test("keyAccessesOfCommand: each key requires the access mode that the command uses", () => {
  for (const [command, expected] of commands) {
    const uses = keyAccessesOfCommand(command, ["a", "b", "c"]);
    const shown = uses.map(({ reads, writes }) => `${reads ? "R" : ""}${writes ? "W" : ""}` || "-");
    assert.equal(shown.join(" "), expected, command.name);
    assert.deepEqual(
      uses.map(({ key }) => key),
      ["a", "b", "c"],
    );
  }
});
