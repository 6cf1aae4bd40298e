/** Implements $project, which includes, excludes and computes fields, and $unset. */
import { isArray, isDocument, isNumeric } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import { compileExpression } from "../../expression/compile-expression.ts";
import type { Expression } from "../../expression/expression.ts";
import { isTruthy } from "../../filter/parse-conditions.ts";
import { mongoCodeOf, mqlError } from "../../mql-error.ts";
import { isOperatorName, parseFieldPath } from "../field-path.ts";
import type { FieldPath } from "../field-path.ts";
import {
  getOrCreateChild,
  fieldsUsedByProjection,
  newProjectionNode,
  createProjector,
} from "../projection-tree.ts";
import type { ProjectionKind, ProjectionNode } from "../projection-tree.ts";
import { mapDocuments } from "../each-document.ts";
import { withStageErrorPrefix } from "../invalid-stage.ts";
import type { Stage, StageContext } from "../stage.ts";
import { noFields, variablesOf } from "../stage.ts";

export function compileProject(argument: BsonValue, context: StageContext): Stage {
  if (!isDocument(argument)) throw mqlError(15969, "$project specification must be an object");
  const { kind, node } = withStageErrorPrefix("$project", () =>
    new ProjectParser(context).parse(argument),
  );
  return projectStage(kind, node, context);
}

export function compileUnset(argument: BsonValue, context: StageContext): Stage {
  if (typeof argument !== "string" && !isArray(argument)) {
    throw mqlError(31002, "$unset specification must be a string or an array");
  }
  const paths = isArray(argument) ? argument : [argument];
  if (paths.length === 0) {
    throw mqlError(
      31119,
      "$unset specification must be a string or an array with at least one field",
    );
  }
  const node = newProjectionNode();
  for (const path of paths) {
    if (typeof path !== "string") {
      const text =
        "$unset specification must be a string or an array containing only string values";
      throw mqlError(31120, text);
    }
    const { parent, name } = withStageErrorPrefix("$unset", () =>
      reserveProjectionSlot(node, parseFieldPath(path), path),
    );
    parent.listed.add(name);
  }
  return projectStage("exclusion", node, context);
}

function projectStage(kind: ProjectionKind, node: ProjectionNode, context: StageContext): Stage {
  const project = createProjector(kind, node, variablesOf(context));
  const isBound = kind === "inclusion";
  return {
    fields: isBound ? fieldsUsedByProjection(node) : noFields,
    isBound,
    passes(field) {
      if (node.children.has(field) || node.computed.has(field)) return false;
      return node.listed.has(field) === isBound;
    },
    run: (documents) => mapDocuments(documents, project),
  };
}

class ProjectParser {
  readonly #context: StageContext;
  readonly #root = newProjectionNode();
  #kind: "inclusion" | "exclusion" | undefined;
  /**
   * The flag given for the top-level _id. Both values are allowed in inclusion and exclusion
   * projections.
   */
  #id: boolean | undefined;
  #namesId = false;

  constructor(context: StageContext) {
    this.#context = context;
  }

  parse(spec: BsonDocument): { readonly kind: ProjectionKind; readonly node: ProjectionNode } {
    if (spec.size === 0) {
      throw mqlError(51272, "projection specification must have at least one field");
    }
    for (const [name, value] of spec) {
      if (name === "_id" || name.startsWith("_id.")) this.#namesId = true;
      this.#field(this.#root, name, value);
    }
    const kind = this.#kind ?? (this.#id === true ? "inclusion" : "exclusion");
    const { listed } = this.#root;
    if (this.#id !== undefined) {
      if (this.#id === (kind === "inclusion")) listed.add("_id");
      else listed.delete("_id");
    } else if (!this.#namesId && kind === "inclusion") listed.add("_id");
    return { kind, node: this.#root };
  }

  #field(parent: ProjectionNode, name: string, value: BsonValue): void {
    if (name === "$" || name.endsWith(".$") || name.includes(".$.")) {
      throw mqlError(31324, "Cannot use positional projection in aggregation projection");
    }
    if (isDocument(value)) this.#document(parent, name, value);
    else if (typeof value === "boolean" || isNumeric(value)) {
      this.#flag(parent, name, isTruthy(value));
    } else {
      const text = `Cannot use an expression ${name} in an exclusion projection`;
      this.#compute(reserveProjectionSlot(parent, parseFieldPath(name), name), value, {
        code: 31310,
        text,
      });
    }
  }

  #flag(parent: ProjectionNode, name: string, isIncluded: boolean): void {
    const slot = reserveProjectionSlot(parent, parseFieldPath(name), name);
    slot.parent.listed.add(slot.name);
    if (parent === this.#root && name === "_id") {
      this.#id = isIncluded;
      return;
    }
    const kind = isIncluded ? "inclusion" : "exclusion";
    if (this.#kind !== undefined && this.#kind !== kind) {
      const code = isIncluded ? 31253 : 31254;
      throw mqlError(code, `Cannot do ${kind} on field ${name} in ${this.#kind} projection`);
    }
    this.#kind = kind;
  }

  #document(parent: ProjectionNode, name: string, value: BsonDocument): void {
    const [first] = value.keys();
    if (first === undefined) {
      const text = "An empty sub-projection is not a valid value. Found empty object at path";
      throw mqlError(51270, text);
    }
    if (value.size === 1 && isOperatorName(first)) {
      const text = "Cannot use expression other than $meta in exclusion projection";
      this.#compute(reserveProjectionSlot(parent, parseFieldPath(name), name), value, {
        code: 31252,
        text,
      });
      return;
    }
    const node = childAt(parent, parseFieldPath(name), name);
    for (const [inner, each] of value) this.#field(node, inner, each);
  }

  #compute(slot: ProjectionSlot, value: BsonValue, refusal: { code: number; text: string }): void {
    if (this.#kind === "exclusion") throw mqlError(refusal.code, refusal.text);
    this.#kind = "inclusion";
    slot.parent.order.push(slot.name);
    slot.parent.computed.set(slot.name, this.#expression(value));
  }

  #expression(value: BsonValue): Expression {
    try {
      return compileExpression(value, this.#context);
    } catch (error) {
      const [name = ""] = isDocument(value) ? value.keys() : [];
      const isUnknown = mongoCodeOf(error) === INVALID_PIPELINE_OPERATOR;
      if (!isUnknown || !String((error as Error).message).includes(`'${name}'`)) throw error;
      throw mqlError(31325, `Unknown expression ${name}`);
    }
  }
}

const INVALID_PIPELINE_OPERATOR = 168;

export interface ProjectionSlot {
  readonly parent: ProjectionNode;
  readonly name: string;
}

/** Returns the position for a new path in the tree. Throws if it collides with an existing path. */
export function reserveProjectionSlot(
  root: ProjectionNode,
  path: FieldPath,
  text: string,
): ProjectionSlot {
  const name = path.at(-1) as string;
  const parent = path.length === 1 ? root : childAt(root, path.slice(0, -1), text);
  if (parent.listed.has(name) || parent.computed.has(name) || parent.children.has(name)) {
    throw mqlError(31250, `Path collision at ${text}`);
  }
  return { parent, name };
}

/** Returns the node at a path, creating it if necessary. */
function childAt(root: ProjectionNode, path: FieldPath, text: string): ProjectionNode {
  let node = root;
  path.forEach((name, at) => {
    if (node.listed.has(name) || node.computed.has(name)) {
      const rest = text
        .split(".")
        .slice(at + 1)
        .join(".");
      throw mqlError(31249, `Path collision at ${text} remaining portion ${rest}`);
    }
    node = getOrCreateChild(node, name);
  });
  return node;
}
