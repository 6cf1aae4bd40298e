/** Implements $addFields and $set, which add or replace fields and keep all other fields. */
import { isDocument, typeNameOfValue } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import { compileExpression } from "../../expression/compile-expression.ts";
import { mqlError } from "../../mql-error.ts";
import { mapDocuments } from "../each-document.ts";
import { withStageErrorPrefix } from "../invalid-stage.ts";
import { parseFieldPath } from "../field-path.ts";
import {
  getOrCreateChild,
  fieldsUsedByProjection,
  newProjectionNode,
  createProjector,
} from "../projection-tree.ts";
import type { ProjectionNode } from "../projection-tree.ts";
import type { Stage, StageContext } from "../stage.ts";
import { variablesOf } from "../stage.ts";
import type { ProjectionSlot } from "./project.ts";

export function compileAddFields(argument: BsonValue, context: StageContext): Stage {
  return additionStage("$addFields", argument, context);
}

export function compileSet(argument: BsonValue, context: StageContext): Stage {
  return additionStage("$set", argument, context);
}

function additionStage(stage: string, argument: BsonValue, context: StageContext): Stage {
  if (!isDocument(argument)) {
    const found = typeNameOfValue(argument);
    throw mqlError(40272, `${stage} specification stage must be an object, got ${found}`);
  }
  const node = withStageErrorPrefix(stage, () => additions(argument, context));
  const project = createProjector("addition", node, variablesOf(context));
  return {
    fields: fieldsUsedByProjection(node),
    passes: (field) => !node.order.includes(field),
    run: (documents) => mapDocuments(documents, project),
  };
}

function additions(argument: BsonDocument, context: StageContext): ProjectionNode {
  const root = newProjectionNode();
  for (const [path, value] of argument) addValue({ root, context, prefix: [] }, path, value);
  return root;
}

interface Addition {
  readonly root: ProjectionNode;
  readonly context: StageContext;
  readonly prefix: readonly string[];
}

function addValue(addition: Addition, name: string, value: BsonValue): void {
  const { root, context, prefix } = addition;
  const path = [...prefix, ...parseFieldPath(name)];
  if (isDocument(value) && value.size > 0 && !isOperator(value)) {
    for (const [inner, each] of value) {
      if (inner.includes(".")) {
        throw mqlError(40183, `cannot use dotted field name '${inner}' in a sub object`);
      }
      addValue({ root, context, prefix: path }, inner, each);
    }
    return;
  }
  const parent = parentOf(root, path);
  const last = path.at(-1) as string;
  parent.order.push(last);
  parent.computed.set(last, compileExpression(value, context));
}

/** Returns whether a document is an operator expression rather than a set of nested fields. */
function isOperator(value: BsonDocument): boolean {
  const hasOperator = [...value.keys()].some((name) => name.startsWith("$"));
  if (hasOperator && value.size !== 1) {
    const text = "an expression specification must contain exactly one field, the name of the";
    throw mqlError(40181, `${text} expression. Found ${value.size} fields`);
  }
  return hasOperator;
}

/**
 * Returns the parent node of a path's last component. Throws if the path conflicts with another
 * path.
 */
function parentOf(root: ProjectionNode, path: readonly string[]): ProjectionNode {
  const slot = tryReserveProjectionSlot(root, path);
  if (slot !== undefined) return slot.parent;
  const text = "specification contains two conflicting paths. Cannot specify both";
  const other = conflictOf(root, path).join(".");
  throw mqlError(40176, `${text} '${path.join(".")}' and '${other}'`);
}

/**
 * Returns the position of a new field in the tree, creating nodes as needed. Returns undefined if
 * the path conflicts with another path.
 */
export function tryReserveProjectionSlot(
  root: ProjectionNode,
  path: readonly string[],
): ProjectionSlot | undefined {
  let node = root;
  for (const [at, name] of path.entries()) {
    const isLast = at === path.length - 1;
    if (node.computed.has(name) || (isLast && node.children.has(name))) return undefined;
    if (isLast) return { parent: node, name };
    node = getOrCreateChild(node, name);
  }
  return undefined;
}

/**
 * Returns the existing path that conflicts with `path`: either a prefix of it, or the first path
 * that extends it.
 */
function conflictOf(root: ProjectionNode, path: readonly string[]): readonly string[] {
  let node: ProjectionNode | undefined = root;
  for (const [at, name] of path.entries()) {
    if (node === undefined || node.computed.has(name)) return path.slice(0, at + 1);
    node = node.children.get(name);
  }
  const rest: string[] = [];
  while (node !== undefined) {
    const [first = ""]: readonly string[] = node.order;
    rest.push(first);
    node = node.children.get(first);
  }
  return [...path, ...rest];
}
