/**
 * Applies an update tree to a document. Paths are followed as far as they exist, and operators such
 * as $set create the missing parts.
 */
import { assert } from "../../base/assert.ts";
import type { RawValue } from "../../bson/read.ts";
import { readValue } from "../../bson/read.ts";
import { bsonTypes } from "../../bson/types.ts";
import { mqlError } from "../mql-error.ts";
import { formatFieldForError } from "../format-value-for-error.ts";
import { shouldYieldAfter } from "../pauses.ts";
import type { Pausable } from "../steps.ts";
import { checkNestingDepth, rejectDollarPrefixedFields } from "./check-document.ts";
import { parseFieldName } from "./field-name.ts";
import type { FieldName } from "./field-name.ts";
import type { PausableChange, ValueChange, FieldModifier, FieldErrorContext } from "./modifier.ts";
import { elementWork } from "./modifier.ts";
import { createSetModifier } from "./operators/set.ts";
import { encodePatchedValue, nullValue, PatchedDocument } from "./patched-document.ts";
import type { PatchEntry } from "./patched-document.ts";
import { mergeChildren, mergeNodes } from "./update-tree.ts";
import type {
  UpdateAction,
  NamedUpdateNode,
  ArrayUpdateNode,
  ObjectUpdateNode,
  UpdateNode,
} from "./update-tree.ts";

const STEP_APPENDS = 1_024;
/** The `cpuWorkMeter` units for appending one element. */
const APPEND_WORK = 16;

export interface ApplyUpdateOptions {
  /** Whether the document is being inserted by an upsert. */
  readonly isInsert: boolean;
  /**
   * Returns the array index for the positional operator "$", or undefined if the filter matched no
   * element.
   */
  readonly position: () => number | undefined;
}

export function applyUpdateTree(
  tree: ObjectUpdateNode,
  document: PatchedDocument,
  options: ApplyUpdateOptions,
): Pausable<void> {
  return new TreeWalk(document, options).start(tree);
}

/** An entry that has not been removed. */
type Present = PatchEntry & { readonly part: RawValue | PatchedDocument };

/** The result of looking up a path. */
type PathTarget =
  | { readonly kind: "present"; readonly parent: PatchedDocument; readonly entry: Present }
  /** The field is missing but can be created. */
  | { readonly kind: "missing"; readonly parent: PatchedDocument; readonly name: string }
  /** The field cannot be created, because the path leads through a value that cannot contain it. */
  | { readonly kind: "blocked"; readonly name: string; readonly by: () => string };

type PresentTarget = PathTarget & { readonly kind: "present" };

/** The work that a call has left to its caller. Most paths leave none, which saves a generator. */
type Remainder = Pausable<void> | undefined;

/** The `cpuWorkMeter` units for following a path by one field and changing the value. */
const FIELD_WORK = 16;
/** "$[]" encodes the changed elements whenever it has changed this many. */
const FLUSHED_ELEMENTS = 512;

const idName = parseFieldName("_id");

class TreeWalk implements FieldErrorContext {
  readonly #root: PatchedDocument;
  readonly #options: ApplyUpdateOptions;
  readonly #path: string[] = [];

  constructor(root: PatchedDocument, options: ApplyUpdateOptions) {
    this.#root = root;
    this.#options = options;
  }

  get path(): string {
    return this.#path.join(".");
  }

  get name(): string {
    return this.#path.at(-1) ?? "";
  }

  get id(): string {
    const entry = this.#root.find(idName);
    return entry === undefined ? "no id" : showEntry(entry as Present);
  }

  start(tree: ObjectUpdateNode): Pausable<void> {
    return this.#children(tree, (name) => targetIn(this.#root, name, () => ""), this.#root);
  }

  *#children(
    node: ObjectUpdateNode,
    spotOf: (name: FieldName) => PathTarget,
    parent?: PatchedDocument,
  ): Pausable<void> {
    const children = node.positional === undefined ? node.children : this.#withPositional(node);
    if (parent?.shouldLocate(children.length))
      yield* parent.locate(children.map(({ name }) => name));
    for (const { name, node: child } of children) {
      this.#path.push(name.text);
      const remainder = this.#walk(child, spotOf(name));
      if (remainder !== undefined) yield* remainder;
      this.#path.pop();
      if (shouldYieldAfter(FIELD_WORK)) yield;
    }
  }

  /** Returns a node's children with "$" resolved to the index that the filter matched. */
  #withPositional({ children, positional }: ObjectUpdateNode): readonly NamedUpdateNode[] {
    const position = this.#options.position();
    if (position === undefined || positional === undefined) {
      const message = "The positional operator did not find the match needed from the query.";
      throw mqlError("BadValue", message);
    }
    const matched = { name: parseFieldName(String(position)), node: positional };
    return mergeChildren([matched], children, this.path);
  }

  #walk(node: UpdateNode, spot: PathTarget): Remainder {
    if (node.kind === "leaf") return this.#act(node.action, spot);
    if (node.kind === "elements") return this.#elements(node, spot);
    if (spot.kind === "blocked") return this.#children(node, () => spot);
    if (spot.kind === "missing") return this.#make(node, spot);
    const { parent, entry } = spot;
    const by = (): string => showEntry(entry);
    if (!isNested(entry))
      return this.#children(node, ({ text }) => ({ kind: "blocked", name: text, by }));
    const opened = parent.open(entry);
    return this.#children(node, (name) => targetIn(opened, name, by), opened);
  }

  /** Creates a missing subdocument, but only if the update adds a field to it. */
  *#make(
    node: ObjectUpdateNode,
    { parent, name }: PathTarget & { readonly kind: "missing" },
  ): Pausable<void> {
    const made = PatchedDocument.empty();
    yield* this.#children(node, (inner) => targetIn(made, inner, () => ""));
    if (made.isChanged) parent.add(name, made);
  }

  /** Applies "$[]" and "$[name]" to the array elements that their filters match. */
  *#elements(node: ArrayUpdateNode, spot: PathTarget): Pausable<void> {
    if (spot.kind !== "present") {
      const message = `The path '${this.path}' must exist in the document in order to apply array updates.`;
      throw mqlError("BadValue", message);
    }
    const { parent, entry: place } = spot;
    if (!isNested(place) || !parent.open(place).isArray) {
      const message = `Cannot apply array updates to non-array element ${showEntry(place)}`;
      throw mqlError("BadValue", message);
    }
    const array = parent.open(place);
    // Two spellings of an index, such as "1" and "01", can lead to the same array.
    const mayFlush = !array.isChanged;
    let matched = 0;
    let changed = 0;
    let first: PatchEntry | undefined;
    for (const entry of array.entries()) {
      this.#path.push(entry.name);
      const { part } = entry;
      const child = this.#matching(node, part);
      if (child !== undefined) {
        matched++;
        const remainder = this.#walk(child, { kind: "present", parent: array, entry });
        if (remainder !== undefined) yield* remainder;
        if (isChanged(entry, part)) {
          first ??= entry;
          if (++changed % FLUSHED_ELEMENTS === 0 && mayFlush) array.flush();
        } else if (entry.part !== part) array.close(entry);
      }
      this.#path.pop();
      if (shouldYieldAfter(node.children.length * (FIELD_WORK + elementWork(part)))) yield;
    }
    if (changed >= FLUSHED_ELEMENTS) parent.replace(place, encodePatchedValue(array));
    // Change streams show an array with several changed elements as a whole.
    if (changed > 1) parent.markReportedWhole(place);
    else if (matched > 1 && first !== undefined) array.markReportedWhole(first);
  }

  /** Returns the update for an element, merged from all array filters that match it. */
  #matching({ children }: ArrayUpdateNode, element: RawValue): UpdateNode | undefined {
    let node: UpdateNode | undefined;
    for (const { test, node: child } of children) {
      if (test !== undefined && !test(element)) continue;
      node = node === undefined ? child : mergeNodes(node, child, this.path);
    }
    return node;
  }

  #act(action: UpdateAction, spot: PathTarget): Remainder {
    if (action.kind === "modify") return this.#modify(action.modifier, spot);
    if (action.kind === "move") this.#move(action, spot);
    return undefined;
  }

  #modify(modifier: FieldModifier, spot: PathTarget): Remainder {
    if (modifier.isForInsert === true && !this.#options.isInsert) return undefined;
    if (spot.kind === "present") return this.#change(modifier, spot);
    this.#create(modifier, spot);
    return undefined;
  }

  #create(modifier: FieldModifier, spot: Exclude<PathTarget, PresentTarget>): void {
    if (spot.kind === "missing") {
      const value = modifier.create?.();
      if (value === undefined) return;
      this.#checkNewValue(value);
      const isInId = this.#path[0] === "_id" && this.#path.length > 1;
      const hadId = isInId && this.#root.find(idName) !== undefined;
      spot.parent.add(spot.name, value);
      if (hadId) throw this.#idGrows(spot.parent);
    } else if (modifier.ignoresBlockedPath !== true) {
      const { name, by } = spot;
      const message =
        modifier.create === undefined
          ? `Cannot use the part (${name}) of (${this.path}) to traverse the element ({${by()}})`
          : `Cannot create field '${name}' in element {${by()}}`;
      throw mqlError("PathNotViable", message);
    }
  }

  #change(modifier: FieldModifier, spot: PresentTarget): Remainder {
    const { part } = spot.entry;
    assert(!(part instanceof PatchedDocument), "Operators have paths of their own");
    const change = modifier.change(part, this);
    if (typeof change === "object" && "next" in change) return this.#patchAfter(change, spot, part);
    this.#patch(change, spot, part);
    return undefined;
  }

  *#patchAfter(change: PausableChange, spot: PresentTarget, part: RawValue): Pausable<void> {
    const result = yield* change;
    if (shouldYieldAfter(0)) yield;
    const isLong =
      typeof result === "object" && "appended" in result && result.appended.length > STEP_APPENDS;
    if (!isLong) return this.#patch(result, spot, part);
    const { appended, isReportedWhole } = result;
    if (this.#path[0] === "_id") throw this.#idChanges();
    const array = spot.parent.open(spot.entry);
    for (let at = 0; at < appended.length; at += STEP_APPENDS) {
      this.#append(array, appended.slice(at, at + STEP_APPENDS));
      if (shouldYieldAfter(STEP_APPENDS * APPEND_WORK)) yield;
    }
    if (isReportedWhole) spot.parent.markReportedWhole(spot.entry);
  }

  #append(array: PatchedDocument, values: readonly RawValue[]): void {
    for (const value of values) {
      checkNestingDepth(value, this.#path.length + 1);
      array.append(value);
    }
  }

  #patch(change: ValueChange | undefined, { parent, entry }: PresentTarget, part: RawValue): void {
    if (change === undefined) return;
    if (this.#path[0] === "_id") throw this.#idChanges();
    if (change === "removed") {
      if (!parent.isArray) parent.replace(entry, undefined);
      else if (part.type !== bsonTypes.null) parent.replace(entry, nullValue);
    } else if ("appended" in change) {
      this.#append(parent.open(entry), change.appended);
      if (change.isReportedWhole) parent.markReportedWhole(entry);
    } else {
      this.#checkNewValue(change);
      parent.replace(entry, change);
    }
  }

  #checkNewValue(value: RawValue): void {
    const [top = ""] = this.#path;
    checkNestingDepth(value, this.#path.length);
    if (top.startsWith("$") && !this.#options.isInsert) {
      if (this.#path.length === 1 || this.#root.find(parseFieldName(top)) === undefined) {
        rejectDollarPrefixedFields([top]);
      }
    }
  }

  #idChanges(): Error {
    const message = `Performing an update on the path '${this.path}' would modify the immutable field '_id'`;
    return mqlError("ImmutableField", message);
  }

  #idGrows(grown: PatchedDocument): Error {
    const path = this.#path.slice(0, -1);
    const shown = formatFieldForError(path.at(-1) ?? "", readValue(encodePatchedValue(grown)));
    const message = `Updating the path '${path.join(".")}' to ${shown} would modify the immutable field '_id'`;
    return mqlError("ImmutableField", message);
  }

  /** $rename: sets the new field, then removes the old one. */
  #move({ from, to }: UpdateAction & { readonly kind: "move" }, spot: PathTarget): void {
    const path = from.map(({ text }) => text).join(".");
    const source = this.#follow(from);
    if (source.blockedBy !== undefined) {
      const message =
        `cannot use the part (${source.blockedBy.name} of ${path}) to traverse the element ` +
        `({${showEntry(source.blockedBy)}})`;
      throw mqlError("PathNotViable", message);
    }
    const { entry, parent } = source;
    if (entry === undefined) return;
    this.#refuseArray("source", path, source.array);
    this.#refuseArray("destination", this.path, this.#follow(to).array);
    assert(!(entry.part instanceof PatchedDocument), "Operators have paths of their own");
    this.#modify(createSetModifier(entry.part), spot);
    if (from[0]?.text === "_id") {
      this.#path.splice(0, Infinity, path);
      throw this.#idChanges();
    }
    parent.replace(entry, undefined);
  }

  #refuseArray(role: string, path: string, array: string | undefined): void {
    if (array === undefined) return;
    const message =
      `The ${role} field cannot be an array element, '${path}' in doc with ${this.id} ` +
      `has an array field called '${array}'`;
    throw mqlError("BadValue", message);
  }

  /**
   * Follows a path as far as it exists. In the result, `array` names the last array that the path
   * passed through.
   */
  #follow(names: readonly FieldName[]): {
    readonly parent: PatchedDocument;
    readonly entry?: Present | undefined;
    readonly array?: string | undefined;
    readonly blockedBy?: Present | undefined;
  } {
    let parent = this.#root;
    let above: Present | undefined;
    let array: string | undefined;
    for (const [at, name] of names.entries()) {
      if (parent.isArray && name.index === undefined) return { parent, array, blockedBy: above };
      const entry = parent.find(name) as Present | undefined;
      if (entry === undefined || at === names.length - 1) return { parent, entry, array };
      if (!isNested(entry)) return { parent, array, blockedBy: entry };
      parent = parent.open(entry);
      above = entry;
      if (parent.isArray) array = entry.name;
    }
    return { parent, array };
  }
}

function targetIn(parent: PatchedDocument, name: FieldName, by: () => string): PathTarget {
  const entry = parent.find(name);
  if (entry !== undefined) return { kind: "present", parent, entry: entry as Present };
  if (!parent.isArray) return { kind: "missing", parent, name: name.text };
  if (name.index === undefined) return { kind: "blocked", name: name.text, by };
  return { kind: "missing", parent, name: String(name.index) };
}

function isChanged({ part }: PatchEntry, before: RawValue): boolean {
  return part instanceof PatchedDocument ? part.isChanged : part !== before;
}

function isNested({ part }: Present): boolean {
  if (part instanceof PatchedDocument) return true;
  return part.type === bsonTypes.document || part.type === bsonTypes.array;
}

function showEntry({ name, part }: Present): string {
  return formatFieldForError(
    name,
    readValue(part instanceof PatchedDocument ? encodePatchedValue(part) : part),
  );
}
