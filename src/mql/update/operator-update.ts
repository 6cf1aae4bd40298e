/** Updates that consist of operators. */
import { finishSteps } from "../../base/steps.ts";
import { isArray, isDocument } from "../../bson/types.ts";
import type { BsonDocument } from "../../bson/types.ts";
import { countConditions } from "../filter/filter-node.ts";
import type { Filter } from "../filter/filter.ts";
import { computeInSlices, isCurrentCallInterruptible } from "../pauses.ts";
import type { Pausable } from "../steps.ts";
import { applyUpdateTree } from "./apply-tree.ts";
import { DeferredDescription, describeChanges } from "./describe-changes.ts";
import { withIdFirst } from "./id-first.ts";
import { parseOperators } from "./parse-operators.ts";
import { PatchedDocument } from "./patched-document.ts";
import type { UpdateContext } from "./update-context.ts";
import type { ObjectUpdateNode } from "./update-tree.ts";
import type { ChangedDocument, CompiledUpdate } from "./update.ts";
import { documentFromFilter } from "./upsert-fields.ts";

const FEW_OPERANDS_MAX = 4_096;
/** With more conditions in the filter, finding the element for "$" can be slow in a small document. */
const FEW_CONDITIONS_MAX = 64;

/** Compiles an update such as { $set: { a: 1 }, $inc: { "b.c": 2 } }. */
export function compileOperatorUpdate(
  update: BsonDocument,
  context: UpdateContext,
): CompiledUpdate {
  return updateOf(finishSteps(parseOperators(update, context)), update, context);
}

export function* compileOperatorUpdateInSteps(
  update: BsonDocument,
  context: UpdateContext,
): Pausable<CompiledUpdate> {
  return updateOf(yield* parseOperators(update, context), update, context);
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

function hasPositionalPath(update: BsonDocument): boolean {
  return [...update.values()].some((fields) => {
    return isDocument(fields) && [...fields.keys()].some((path) => path.split(".").includes("$"));
  });
}

/** Documents of this total size are described within a millisecond. */
const DEFERRED_DESCRIPTION_BYTES = 8 * 1024;

function updateOf(
  tree: ObjectUpdateNode,
  update: BsonDocument,
  { filter }: UpdateContext,
): CompiledUpdate {
  const hasSlowPosition =
    countConditions(filter.node) > FEW_CONDITIONS_MAX && hasPositionalPath(update);
  const steps = (document: Buffer) =>
    applyInSteps(tree, document, () => filter.positionIn(document));
  return {
    hasSlowPosition,
    apply: (document) => finishSteps(steps(document)),
    applyInSteps: (document) => {
      // A call that can be interrupted already pauses in the filter.
      if (!hasSlowPosition || isCurrentCallInterruptible()) return steps(document);
      return applyAfterSearch(tree, document, filter);
    },
    insert: (newId) => {
      const patched = PatchedDocument.of(documentFromFilter(filter.node));
      finishSteps(applyUpdateTree(tree, patched, { isInsert: true, position: () => undefined }));
      return withIdFirst(patched.encode(), newId);
    },
  };
}

function* applyAfterSearch(
  tree: ObjectUpdateNode,
  document: Buffer,
  filter: Filter,
): Pausable<ChangedDocument | undefined> {
  const position = yield* computeInSlices((own) => filter.positionIn(own), document);
  return yield* applyInSteps(tree, document, () => position);
}

function* applyInSteps(
  tree: ObjectUpdateNode,
  document: Buffer,
  position: () => number | undefined,
): Pausable<ChangedDocument | undefined> {
  const patched = PatchedDocument.of(document);
  yield* applyUpdateTree(tree, patched, { isInsert: false, position });
  if (!patched.isChanged) return undefined;
  const changed = patched.encode();
  const isSmall = document.length + changed.length <= DEFERRED_DESCRIPTION_BYTES;
  const deferred = isSmall ? DeferredDescription.of(patched) : undefined;
  return { document: changed, description: deferred ?? (yield* describeChanges(patched)) };
}
