import assert from "node:assert/strict";
import { test } from "node:test";
import { eventOperationsByAclName } from "../../../engine/operations/event-operations.ts";
import { aclCategoriesOf } from "../../resp/categories.ts";
import { commandTable } from "../../resp/commands.ts";
import { buildSubcommandSpec } from "../../resp/subcommands.ts";
import { dataOperations } from "./data-operations.ts";

test("dataOperations: each names a RESP command, with its categories and write flag", () => {
  for (const [name, { operation }] of dataOperations) {
    const { command, categories } = operation.rule;
    if (eventOperationsByAclName.has(command)) continue;
    const [word = "", second] = command.split("|");
    const found = commandTable.find(Buffer.from(word));
    assert.ok(found !== undefined, name);
    const shape = found.subcommands?.find((each) => each.name === second);
    if (second !== undefined) assert.ok(shape !== undefined, name);
    const spec = shape === undefined ? found : buildSubcommandSpec(found, shape);
    assert.deepEqual(categories.toSorted(), aclCategoriesOf(spec).toSorted(), name);
    // As in Redis, CONFIG SET has no write flag, although it stores the size of a cache.
    const writes = spec.flags.includes("write") || command === "config|set";
    assert.equal(writes, operation.writes([]), name);
  }
});
