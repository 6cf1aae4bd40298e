/**
 * Compiles the projection of the find command. Fields are included, excluded and computed by the
 * same trees as in $project. Array slices and positional elements are then applied in place.
 */
import { readField } from "../bson/read.ts";
import { isArray } from "../bson/types.ts";
import type { BsonDocument, BsonValue } from "../bson/types.ts";
import { compileExpression } from "./expression/compile-expression.ts";
import type { Expression } from "./expression/expression.ts";
import { compileFilter } from "./filter/compile-filter.ts";
import { countConditions } from "./filter/filter-node.ts";
import { createMetadataGetter } from "./meta-operator.ts";
import type { MetaOperatorContext } from "./meta-operator.ts";
import { toEncodedDocument, topLevelValue } from "./mql-document.ts";
import type { MqlDocument } from "./mql-document.ts";
import { mongoCodeOf, mqlError } from "./mql-error.ts";
import { withTopLevelField } from "./pipeline/field-path.ts";
import type { FieldPath } from "./pipeline/field-path.ts";
import {
  getOrCreateChild,
  newProjectionNode,
  createProjector,
} from "./pipeline/projection-tree.ts";
import type { ProjectionKind, ProjectionNode } from "./pipeline/projection-tree.ts";
import { createPositionalProjector, createSliceProjector } from "./projection-arrays.ts";
import type { ArrayProjector } from "./projection-arrays.ts";
import { parseProjection } from "./projection-spec.ts";
import type { ProjectionEntry, ProjectionSpec } from "./projection-spec.ts";
import type { Projection } from "./projection.ts";
import { formatValueForError } from "./format-value-for-error.ts";

/** Testing this many conditions costs about as much as decoding the array. */
const QUICK_CONDITIONS_MAX = 8;

/**
 * Returns undefined for an empty projection. The positional operator "$" refers to the element that
 * `context.filter` matched.
 */
export function compileProjection(
  spec: BsonDocument,
  context: MetaOperatorContext,
): Projection | undefined {
  if (spec.size === 0) return undefined;
  return new FindProjection(parseProjection(spec), context);
}

/**
 * A $slice or positional operator to apply to an array. `original` is the document before the
 * projection.
 */
interface ArrayChange {
  readonly path: FieldPath;
  changeOf(original: Buffer): ArrayProjector;
}

class FindProjection implements Projection {
  readonly mayBeSlow: boolean;
  readonly #context: MetaOperatorContext;
  readonly #steps: readonly ((document: MqlDocument) => MqlDocument)[];
  readonly #changes: readonly ArrayChange[];
  /** The current input document. Computed fields read it in its unprojected form. */
  #original: Buffer = Buffer.alloc(0);
  /** The number of conditions that $elemMatch and "$" test on the elements of arrays. */
  #conditions = 0;

  constructor({ type, parts }: ProjectionSpec, context: MetaOperatorContext) {
    this.#context = context;
    const listed = newProjectionNode();
    const computed = newProjectionNode();
    const isInclusion = type === "inclusion";
    for (const part of parts) {
      const expression = this.#computed(part);
      if (expression !== undefined) compute(isInclusion ? listed : computed, part.path, expression);
      else if (part.kind === "flag" ? part.isIncluded === isInclusion : isInclusion) {
        nodeAt(listed, part.path).listed.add(part.path.at(-1) as string);
      }
    }
    if (isInclusion && !parts.some(({ path }) => path[0] === "_id")) listed.listed.add("_id");
    const variables = context.variables ?? new Map<string, BsonValue>();
    const trees: readonly (readonly [ProjectionKind, ProjectionNode])[] = [
      [type, listed],
      ["addition", computed],
    ];
    this.#steps = trees
      .filter(
        ([kind, { listed: own, order }]) => kind === "inclusion" || own.size + order.length > 0,
      )
      .map(([kind, node]) => createProjector(kind, node, variables));
    this.#changes = parts
      .map((part) => this.#arrayChange(part))
      .filter((each) => each !== undefined);
    if (context.filter && parts.some(({ kind }) => kind === "position"))
      this.#conditions += countConditions(context.filter.node);
    this.mayBeSlow =
      this.#conditions > QUICK_CONDITIONS_MAX || parts.some(({ kind }) => kind === "expression");
  }

  apply(document: Buffer): Buffer {
    this.#original = document;
    let projected: MqlDocument = document;
    for (const step of this.#steps) projected = step(projected);
    let bytes = toEncodedDocument(projected);
    for (const { path, changeOf } of this.#changes) {
      const [top = "", ...rest] = path;
      const value = readField(bytes, top);
      if (value !== undefined)
        bytes = withTopLevelField(bytes, top, changeOf(document)(value, rest));
    }
    return bytes;
  }

  #computed(part: ProjectionEntry): Expression | undefined {
    switch (part.kind) {
      case "expression":
        return this.#expression(part.expression, part.noSlice);
      case "meta": {
        const meta = createMetadataGetter(part.name, this.#context);
        return this.#ofOriginal((document) => meta(document));
      }
      case "element": {
        const filter = compileFilter(part.filter, this.#context);
        this.#conditions += countConditions(filter.node);
        const [name = ""] = part.path;
        return this.#ofOriginal((document) => {
          const index = filter.matches(document) ? filter.positionIn(document) : undefined;
          const array = index === undefined ? undefined : topLevelValue(document, name);
          return isArray(array) ? [array[index as number] as BsonValue] : undefined;
        });
      }
      default:
        return undefined;
    }
  }

  #expression(expression: BsonValue, noSlice: string | undefined): Expression {
    try {
      return compileExpression(expression, this.#context);
    } catch (error) {
      const code = mongoCodeOf(error);
      if (noSlice === undefined || code === undefined) throw error;
      const parts = [
        "Invalid $slice syntax. The given syntax",
        formatValueForError(expression),
        "did not match the find() syntax because ::",
        noSlice,
        ":: The given syntax did not match the expression $slice syntax. :: caused by ::",
        (error as Error).message,
      ];
      throw mqlError(code, parts.join(" "));
    }
  }

  #ofOriginal(evaluate: (document: Buffer) => BsonValue | undefined): Expression {
    return { evaluate: () => evaluate(this.#original), isConstant: false, fields: undefined };
  }

  #arrayChange(part: ProjectionEntry): ArrayChange | undefined {
    if (part.kind === "slice") {
      const change = createSliceProjector(part.slice);
      return { path: part.path, changeOf: () => change };
    }
    if (part.kind !== "position") return undefined;
    const { filter } = this.#context;
    if (filter === undefined) {
      throw mqlError(51050, "Projections with a positional operator require a matcher");
    }
    return {
      path: part.path,
      changeOf: (original) => createPositionalProjector(filter.positionIn(original)),
    };
  }
}

/** Returns the parent node of the last component of `path`, creating missing nodes. */
function nodeAt(root: ProjectionNode, path: FieldPath): ProjectionNode {
  let node = root;
  for (const name of path.slice(0, -1)) {
    node = getOrCreateChild(node, name);
  }
  return node;
}

function compute(root: ProjectionNode, path: FieldPath, expression: Expression): void {
  const node = nodeAt(root, path);
  const name = path.at(-1) as string;
  node.order.push(name);
  node.computed.set(name, expression);
}
