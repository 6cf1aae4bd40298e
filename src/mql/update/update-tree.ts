/**
 * Arranges the paths of an update as a tree, so that common prefixes are walked only once. Children
 * are in MongoDB's order: by name, with numeric names ordered by value.
 *
 *   { $set: { "a.x": 1, "b.$[i].c": 2 } }   fields: a → fields: x → leaf
 *                                                    b → elements: i → fields: c → leaf
 */
import { getOrCreate } from "../../base/maps.ts";
import { sortInSteps, StepMeter } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import { compareUtf8 } from "../../bson/compare.ts";
import { BSON_DEPTH_MAX } from "../../bson/read.ts";
import type { RawValue } from "../../bson/read.ts";
import { mqlError } from "../mql-error.ts";
import { splitAtDots } from "../split-at-dots.ts";
import { parseFieldName } from "./field-name.ts";
import type { FieldName } from "./field-name.ts";
import type { FieldModifier } from "./modifier.ts";

export type ArrayElementPredicate = (element: RawValue) => boolean;

/** The compiled array filters, keyed by the identifier in "$[name]". */
export type ArrayFilters = ReadonlyMap<string, ArrayElementPredicate>;

export type UpdateNode = ObjectUpdateNode | ArrayUpdateNode | LeafUpdateNode;

export interface LeafUpdateNode {
  readonly kind: "leaf";
  readonly action: UpdateAction;
}

export type UpdateAction =
  | { readonly kind: "modify"; readonly modifier: FieldModifier }
  /** The action at the target path of $rename. */
  | {
      readonly kind: "move";
      readonly from: readonly FieldName[];
      readonly to: readonly FieldName[];
    }
  /** A marker at the source path of $rename, which keeps other operators from using that path. */
  | { readonly kind: "moved" };

export interface NamedUpdateNode {
  readonly name: FieldName;
  readonly node: UpdateNode;
}

export interface ObjectUpdateNode {
  readonly kind: "fields";
  /**
   * The children, sorted by compareFieldNames(). "$" is stored separately, because its index
   * depends on the document.
   */
  readonly children: readonly NamedUpdateNode[];
  readonly positional: UpdateNode | undefined;
}

export interface ArrayUpdateNode {
  readonly kind: "elements";
  readonly children: readonly {
    readonly identifier: string;
    /** The array filter, or undefined for "$[]", which matches all elements. */
    readonly test: ArrayElementPredicate | undefined;
    readonly node: UpdateNode;
  }[];
}

/** Compares two numeric names by value, and any other names by their bytes. */
export function compareFieldNames(a: string, b: string): number {
  const areNumbers = number.test(a) && number.test(b);
  return (areNumbers ? a.length - b.length : 0) || compareUtf8(a, b);
}

const number = /^(?:0|[1-9]\d*)$/;
const identifier = /^\$\[(.*)\]$/s;

/** A mutable node that is used while the tree is being built. */
interface MutableUpdateNode {
  readonly kind: "fields" | "elements";
  readonly children: Map<string, MutableUpdateNode | LeafUpdateNode>;
}

export class UpdateTreeBuilder {
  readonly #root: MutableUpdateNode = { kind: "fields", children: new Map() };
  readonly #filters: ArrayFilters;
  readonly #unused: Set<string>;

  constructor(filters: ArrayFilters) {
    this.#filters = filters;
    this.#unused = new Set(filters.keys());
  }

  /** Names of array filters that no path uses. */
  get unusedFilters(): ReadonlySet<string> {
    return this.#unused;
  }

  /**
   * Adds an action at a path. `parts` is the result of splitPath(). Throws an mqlError if the path
   * conflicts with another path.
   */
  add(path: string, parts: readonly string[], action: UpdateAction): void {
    const keys = parts.map((part, at) => this.#keyOf(part, { path, at }));
    let draft = this.#root;
    for (let at = 0; at < parts.length - 1; at++) {
      const kind = identifier.test(parts[at + 1] as string) ? "elements" : "fields";
      const key = keys[at] as string;
      const child = getOrCreate(draft.children, key, (): MutableUpdateNode => ({
        kind,
        children: new Map(),
      }));
      if (child.kind !== kind) throw conflict(path, parts.slice(0, at + 1).join("."));
      draft = child as MutableUpdateNode;
    }
    const last = keys.at(-1) as string;
    if (draft.children.has(last)) throw conflict(path, path);
    draft.children.set(last, { kind: "leaf", action });
  }

  #keyOf(part: string, { path, at }: { readonly path: string; readonly at: number }): string {
    const name = identifier.exec(part)?.[1];
    if (name === undefined) return part;
    if (at === 0) {
      const message =
        "Cannot have array filter identifier (i.e. '$[<id>]') element in the first position " +
        `in path '${path}'`;
      throw mqlError("BadValue", message);
    }
    if (name !== "" && !this.#filters.has(name)) {
      const message = `No array filter found for identifier '${name}' in path '${path}'`;
      throw mqlError("BadValue", message);
    }
    this.#unused.delete(name);
    return name;
  }

  /** The tree of all paths that were added. */
  finish(): ObjectUpdateNode {
    return this.#finished(this.#root) as ObjectUpdateNode;
  }

  /** Works like finish(). Paths below an array filter are finished in one step. */
  finishInSteps(): Steps<ObjectUpdateNode> {
    return this.#finishedFields(this.#root, new StepMeter());
  }

  *#finishedFields(draft: MutableUpdateNode, meter: StepMeter): Steps<ObjectUpdateNode> {
    const children: NamedUpdateNode[] = [];
    let positional: UpdateNode | undefined;
    for (const [name, child] of draft.children) {
      const node =
        child.kind === "fields" ? yield* this.#finishedFields(child, meter) : this.#finished(child);
      if (name === "$") positional = node;
      else children.push({ name: parseFieldName(name), node });
      if (meter.add(name.length)) yield;
    }
    yield* sortInSteps(children, (a, b) => compareFieldNames(a.name.text, b.name.text));
    return { kind: "fields", children, positional };
  }

  #finished(draft: MutableUpdateNode | LeafUpdateNode): UpdateNode {
    if (draft.kind === "leaf") return draft;
    if (draft.kind === "elements") {
      const children = [...draft.children].sort(([a], [b]) => compareFieldNames(a, b));
      return {
        kind: "elements",
        children: children.map(([name, child]) => {
          return { identifier: name, test: this.#filters.get(name), node: this.#finished(child) };
        }),
      };
    }
    const children: NamedUpdateNode[] = [];
    let positional: UpdateNode | undefined;
    for (const [name, child] of draft.children) {
      if (name === "$") positional = this.#finished(child);
      else children.push({ name: parseFieldName(name), node: this.#finished(child) });
    }
    if (children.length > 1) children.sort((a, b) => compareFieldNames(a.name.text, b.name.text));
    return { kind: "fields", children, positional };
  }
}

function conflict(path: string, at: string): Error {
  const message = `Updating the path '${path}' would create a conflict at '${at}'`;
  return mqlError("ConflictingUpdateOperators", message);
}

/** Validates an update path and splits it into its components. */
export function splitPath(path: string): readonly string[] {
  if (path === "") throw mqlError("EmptyFieldName", "An empty update path is not valid.");
  const parts = splitAtDots(path);
  if (parts.includes("")) {
    const message = `The update path '${path}' contains an empty field name, which is not allowed.`;
    throw mqlError("EmptyFieldName", message);
  }
  if (parts.length > BSON_DEPTH_MAX) {
    const message = `The update path has ${parts.length} parts: at most ${BSON_DEPTH_MAX} are allowed`;
    throw mqlError("Overflow", message);
  }
  const count = parts.filter((part) => part === "$").length;
  if (count > 1) {
    const message = `Too many positional (i.e. '$') elements found in path '${path}'`;
    throw mqlError("BadValue", message);
  }
  if (parts[0] === "$") {
    const message = `Cannot have positional (i.e. '$') element in the first position in path '${path}'`;
    throw mqlError("BadValue", message);
  }
  return parts;
}

/** Merges two nodes that apply to the same element, as "$" and "0" can. Throws if they conflict. */
export function mergeNodes(a: UpdateNode, b: UpdateNode, path: string): UpdateNode {
  if (a.kind === "fields" && b.kind === "fields") {
    const positional =
      a.positional !== undefined && b.positional !== undefined
        ? mergeNodes(a.positional, b.positional, `${path}.$`)
        : (a.positional ?? b.positional);
    return { kind: "fields", children: mergeChildren(a.children, b.children, path), positional };
  }
  if (a.kind !== "elements" || b.kind !== "elements") {
    const message = `Update created a conflict at '${path}'`;
    throw mqlError("ConflictingUpdateOperators", message);
  }
  const children = new Map(a.children.map((child) => [child.identifier, child]));
  for (const child of b.children) {
    const other = children.get(child.identifier);
    const inner = `${path}.$[${child.identifier}]`;
    const node = other === undefined ? child.node : mergeNodes(other.node, child.node, inner);
    children.set(child.identifier, { ...child, node });
  }
  return { kind: "elements", children: [...children.values()] };
}

export function mergeChildren(
  a: readonly NamedUpdateNode[],
  b: readonly NamedUpdateNode[],
  path: string,
): readonly NamedUpdateNode[] {
  const children = new Map(a.map((child) => [child.name.text, child]));
  for (const { name, node } of b) {
    const other = children.get(name.text);
    const inner = path === "" ? name.text : `${path}.${name.text}`;
    const merged = other === undefined ? node : mergeNodes(other.node, node, inner);
    children.set(name.text, { name, node: merged });
  }
  return [...children.values()].sort((x, y) => compareFieldNames(x.name.text, y.name.text));
}
