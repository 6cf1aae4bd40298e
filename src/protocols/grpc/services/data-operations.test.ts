import assert from "node:assert/strict";
import { test } from "node:test";
import { categoriesOf } from "../../resp/categories.ts";
import { commandTable } from "../../resp/commands.ts";
import { asCommand } from "../../resp/subcommands.ts";
import { dataOperations } from "./data-operations.ts";

test("dataOperations: each names a RESP command, with that command's categories", () => {
  for (const [name, { operation }] of dataOperations) {
    const { command, categories } = operation.rule;
    const [word = "", second] = command.split("|");
    const found = commandTable.find(Buffer.from(word));
    assert.ok(found !== undefined, name);
    const shape = found.subcommands?.find((each) => each.name === second);
    if (second !== undefined) assert.ok(shape !== undefined, name);
    const spec = shape === undefined ? found : asCommand(found, shape);
    assert.deepEqual(categories.toSorted(), categoriesOf(spec).toSorted(), name);
  }
});
