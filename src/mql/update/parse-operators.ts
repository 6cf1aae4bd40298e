/** Parses updates such as { $set: { a: 1 }, $inc: { "b.c": 2 } } into a tree. */
import { isDocument, typeNameOfValue } from "../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import { mqlError } from "../mql-error.ts";
import { formatFieldForError, formatValueForError } from "../format-value-for-error.ts";
import type { Pausable } from "../steps.ts";
import { parseArrayFilters } from "./array-filters.ts";
import { parseFieldName } from "./field-name.ts";
import { COMPILE_STEP_ITEMS } from "./modifier.ts";
import { updateOperators } from "./operators/operators.ts";
import type { UpdateContext } from "./update-context.ts";
import { splitPath, UpdateTreeBuilder } from "./update-tree.ts";
import type { ObjectUpdateNode } from "./update-tree.ts";

export function* parseOperators(
  update: BsonDocument,
  context: UpdateContext,
): Pausable<ObjectUpdateNode> {
  const tree = new UpdateTreeBuilder(parseArrayFilters(context.arrayFilters ?? [], context));
  let count = 0;
  for (const [operator, fields] of update) {
    const parse = updateOperators.get(operator);
    if (parse === undefined && operator !== "$rename") {
      const message =
        `Unknown modifier: ${operator}. Expected a valid update modifier or pipeline-style ` +
        "update specified as an array";
      throw mqlError("FailedToParse", message);
    }
    if (!isDocument(fields)) {
      const message =
        `Modifiers operate on fields but we found type ${typeNameOfValue(fields)} instead. ` +
        `For example: {$mod: {<field>: ...}} not {${formatFieldForError(operator, fields)}}`;
      throw mqlError("FailedToParse", message);
    }
    for (const [path, argument] of fields) {
      if (++count % COMPILE_STEP_ITEMS === 0) yield;
      if (parse === undefined) {
        addRename(tree, path, argument);
        continue;
      }
      const parts = splitPath(path);
      const parsed = parse(argument, path, context);
      const modifier = "change" in parsed ? parsed : yield* parsed;
      tree.add(path, parts, { kind: "modify", modifier });
    }
  }
  const [unused] = tree.unusedFilters;
  if (unused === undefined)
    return count < COMPILE_STEP_ITEMS ? tree.finish() : yield* tree.finishInSteps();
  const message = `The array filter for identifier '${unused}' was not used in the update ${formatValueForError(update)}`;
  throw mqlError("FailedToParse", message);
}

function addRename(tree: UpdateTreeBuilder, path: string, argument: BsonValue): void {
  const from = splitPath(path);
  tree.add(path, from, { kind: "moved" });
  const shown = formatFieldForError(path, argument);
  if (typeof argument !== "string") {
    throw mqlError("BadValue", `The 'to' field for $rename must be a string: ${shown}`);
  }
  if (argument.includes("\0")) {
    const message = "The 'to' field for $rename cannot contain an embedded null byte";
    throw mqlError("BadValue", message);
  }
  const to = splitPath(argument);
  if (path === argument) {
    const message = `The source and target field for $rename must differ: ${shown}`;
    throw mqlError("BadValue", message);
  }
  if (`${path}.`.startsWith(`${argument}.`) || `${argument}.`.startsWith(`${path}.`)) {
    const message = `The source and target field for $rename must not be on the same path: ${shown}`;
    throw mqlError("BadValue", message);
  }
  for (const [role, parts] of Object.entries({ source: from, destination: to })) {
    if (!parts.some((part) => part === "$" || /^\$\[.*\]$/s.test(part))) continue;
    const message = `The ${role} field for $rename may not be dynamic: ${parts.join(".")}`;
    throw mqlError("BadValue", message);
  }
  tree.add(argument, to, {
    kind: "move",
    from: from.map(parseFieldName),
    to: to.map(parseFieldName),
  });
}
