/** Updates that consist of operators. */
import { finishSteps } from "../../base/steps.ts";
import { isArray, isDocument } from "../../bson/types.ts";
import type { BsonDocument } from "../../bson/types.ts";
import type { Pausable } from "../steps.ts";
import { applyUpdateTree } from "./apply-tree.ts";
import { describeChanges } from "./describe-changes.ts";
import { withIdFirst } from "./id-first.ts";
import { parseOperators } from "./parse-operators.ts";
import { PatchedDocument } from "./patched-document.ts";
import type { UpdateContext } from "./update-context.ts";
import type { ObjectUpdateNode } from "./update-tree.ts";
import type { ChangedDocument, CompiledUpdate } from "./update.ts";
import { documentFromFilter } from "./upsert-fields.ts";

const FEW_OPERANDS_MAX = 4_096;

/** Compiles an update such as { $set: { a: 1 }, $inc: { "b.c": 2 } }. */
export function compileOperatorUpdate(
  update: BsonDocument,
  context: UpdateContext,
): CompiledUpdate {
  return updateOf(finishSteps(parseOperators(update, context)), context);
}

export function* compileOperatorUpdateInSteps(
  update: BsonDocument,
  context: UpdateContext,
): Pausable<CompiledUpdate> {
  return updateOf(yield* parseOperators(update, context), context);
}

/** Whether an update has operators with so many paths and values that compiling it takes long. */
export function hasManyOperands(update: BsonDocument): boolean {
  let count = 0;
  for (const [operator, fields] of update) {
    if (!operator.startsWith("$") || !isDocument(fields)) return false;
    count += fields.size;
    if (operator !== "$push" && operator !== "$addToSet") continue;
    for (const argument of fields.values()) {
      const each = isDocument(argument) ? argument.get("$each") : undefined;
      if (isArray(each)) count += each.length;
    }
  }
  return count > FEW_OPERANDS_MAX;
}

function updateOf(tree: ObjectUpdateNode, context: UpdateContext): CompiledUpdate {
  const { filter } = context;
  return {
    apply: (document) => finishSteps(applyInSteps(tree, document, context)),
    applyInSteps: (document) => applyInSteps(tree, document, context),
    insert: (newId) => {
      const patched = PatchedDocument.of(documentFromFilter(filter.node));
      finishSteps(applyUpdateTree(tree, patched, { isInsert: true, position: () => undefined }));
      return withIdFirst(patched.encode(), newId);
    },
  };
}

function* applyInSteps(
  tree: ObjectUpdateNode,
  document: Buffer,
  { filter }: UpdateContext,
): Pausable<ChangedDocument | undefined> {
  const patched = PatchedDocument.of(document);
  yield* applyUpdateTree(tree, patched, {
    isInsert: false,
    position: () => filter.positionIn(document),
  });
  if (!patched.isChanged) return undefined;
  return { document: patched.encode(), description: yield* describeChanges(patched) };
}
