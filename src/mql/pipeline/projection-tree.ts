/**
 * Applies $project, $addFields and $unset, which are represented as a tree of path components. When
 * a node meets an array, it applies to each element.
 *
 *   kind        listed fields      other fields
 *   inclusion   kept               removed
 *   exclusion   removed            kept
 *   addition    (none)             kept
 *
 * A computed field that replaces a kept field takes its position. New fields are appended in the
 * order of the specification.
 */
import { getOrCreate } from "../../base/maps.ts";
import { countCpuWork } from "../../base/work-meter.ts";
import { ElementCursor, readValue } from "../../bson/read.ts";
import { isArray, isDocument } from "../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import { buildBsonDocument } from "../../bson/write.ts";
import type { Expression, Variables } from "../expression/expression.ts";
import {
  mapElementsInterruptibly,
  decodeDocumentInterruptibly,
  isLargeValue,
  LARGE_VALUE_BYTES,
  decodeValueInterruptibly,
} from "../large-values.ts";
import { topLevelValue, isDecoded } from "../mql-document.ts";
import type { MqlDocument } from "../mql-document.ts";
import { createFieldPicker, PICKED_FIELDS_MAX } from "./field-picker.ts";
import { unionOfFields } from "./stage.ts";

export type ProjectionKind = "inclusion" | "exclusion" | "addition";

export interface ProjectionNode {
  readonly listed: Set<string>;
  readonly children: Map<string, ProjectionNode>;
  readonly computed: Map<string, Expression>;
  /** The names of children and computed fields, in order of first appearance. */
  readonly order: string[];
}

export function newProjectionNode(): ProjectionNode {
  return { listed: new Set(), children: new Map(), computed: new Map(), order: [] };
}

/** Returns the named child node, creating it if necessary. */
export function getOrCreateChild(node: ProjectionNode, name: string): ProjectionNode {
  return getOrCreate(node.children, name, () => {
    node.order.push(name);
    return newProjectionNode();
  });
}

function computes({ computed, children }: ProjectionNode): boolean {
  return computed.size > 0 || [...children.values()].some(computes);
}

/**
 * Returns the top-level fields that a tree names or reads. Fields that are only kept implicitly are
 * not included.
 */
export function fieldsUsedByProjection(node: ProjectionNode): ReadonlySet<string> | undefined {
  const own = new Set([...node.listed, ...node.children.keys()]);
  return unionOfFields([own, ...expressionsOf(node).map(({ fields }) => fields)]);
}

function expressionsOf({ computed, children }: ProjectionNode): Expression[] {
  return [...computed.values(), ...[...children.values()].flatMap(expressionsOf)];
}

/** Returns a function that applies a projection tree to a document. */
export function createProjector(
  kind: ProjectionKind,
  node: ProjectionNode,
  variables: Variables,
): (document: MqlDocument) => MqlDocument {
  const isComputing = computes(node);
  const names = new Set([...node.listed, ...node.children.keys()]);
  const isPicking = kind === "inclusion" && !isComputing && node.children.size === 0;
  const pick = isPicking && names.size <= PICKED_FIELDS_MAX ? createFieldPicker(names) : undefined;
  return (document) => {
    if (pick !== undefined && !isDecoded(document)) return pick(document);
    const apply = new DocumentProjector(kind, document, variables);
    if (isDecoded(document)) return apply.toDocument(node, document);
    const bytes = document;
    if (bytes.length > LARGE_VALUE_BYTES && node.children.size > 0) {
      // A large document is decoded first, because the paths that work on bytes cannot yield to the
      // event loop.
      const values =
        kind === "inclusion" ? fieldsNamed(bytes, names) : decodeDocumentInterruptibly(bytes);
      return apply.toDocument(node, values);
    }
    if (kind === "addition") return apply.addToBytes(node, bytes);
    if (!isComputing) return apply.toBytes(node, bytes);
    return apply.toDocument(node, fieldsNamed(bytes, names));
  };
}

/** Decodes only the named fields. */
function fieldsNamed(bytes: Buffer, names: ReadonlySet<string>): BsonDocument {
  const fields = new Map<string, BsonValue>();
  const elements = new ElementCursor(bytes);
  while (fields.size < names.size && elements.next()) {
    const { name } = elements;
    if (names.has(name)) fields.set(name, decodeValueInterruptibly(elements));
  }
  return fields;
}

function withFields(
  document: BsonDocument,
  fields: ReadonlyMap<string, BsonValue | undefined>,
): BsonDocument {
  const result = new Map(document);
  for (const [name, value] of fields) {
    if (value === undefined) result.delete(name);
    else result.set(name, value);
  }
  return result;
}

const empty: BsonDocument = new Map();

/** Applies a projection tree to one document, which is also the input of the tree's expressions. */
class DocumentProjector {
  readonly #kind: ProjectionKind;
  readonly #root: MqlDocument;
  readonly #variables: Variables;

  constructor(kind: ProjectionKind, root: MqlDocument, variables: Variables) {
    this.#kind = kind;
    this.#root = root;
    this.#variables = variables;
  }

  toDocument(node: ProjectionNode, document: BsonDocument): BsonDocument {
    const result = new Map<string, BsonValue>();
    const keepsOthers = this.#kind !== "inclusion";
    countCpuWork(4 + 2 * document.size);
    for (const [name, value] of document) {
      const child = node.children.get(name);
      if (child !== undefined) {
        const own = this.#toValue(child, value);
        if (own !== undefined) result.set(name, own);
      } else if (node.listed.has(name) !== keepsOthers) result.set(name, value);
    }
    for (const name of node.order) {
      const child = node.children.get(name);
      if (child !== undefined && document.has(name)) continue;
      const value = this.#computed(node, name, undefined);
      if (value === undefined) result.delete(name);
      else result.set(name, value);
    }
    return result;
  }

  /** Returns the new value of a field that is computed or has a child node. */
  #computed(
    { children, computed }: ProjectionNode,
    name: string,
    old: BsonValue | undefined,
  ): BsonValue | undefined {
    const child = children.get(name);
    if (child !== undefined) return this.#toValue(child, old);
    return computed.get(name)?.evaluate(this.#root, this.#variables);
  }

  #toValue(node: ProjectionNode, value: BsonValue | undefined): BsonValue | undefined {
    if (isDocument(value)) return this.toDocument(node, value);
    if (isArray(value)) return mapElementsInterruptibly(value, (each) => this.#toValue(node, each));
    if (computes(node)) return this.toDocument(node, empty);
    return this.#kind === "inclusion" ? undefined : value;
  }

  /** Applies a tree without computed fields, copying the kept fields without decoding them. */
  toBytes(node: ProjectionNode, bytes: Buffer): Buffer {
    const { listed, children } = node;
    const keepsOthers = this.#kind === "exclusion";
    const count = listed.size + children.size;
    const elements = new ElementCursor(bytes);
    return buildBsonDocument((writer) => {
      let found = 0;
      while (elements.next()) {
        if (found === count) {
          if (keepsOthers) writer.elements(bytes, elements.nameAt - 1, bytes.length - 1);
          return;
        }
        const { name } = elements;
        const child = children.get(name);
        const isListed = child === undefined && listed.has(name);
        if (isListed || child !== undefined) found++;
        if (child !== undefined) {
          const value = this.#toValue(child, readValue(elements));
          if (value !== undefined) writer.field(name, value);
        } else if (isListed !== keepsOthers) writer.element(elements);
      }
    });
  }

  /**
   * Adds fields to an encoded document. Only the new values are encoded, and the rest is copied.
   */
  addToBytes(node: ProjectionNode, bytes: Buffer): MqlDocument {
    const values = new Map<string, BsonValue | undefined>();
    let isLarge = false;
    for (const name of node.order) {
      const old = node.children.has(name) ? topLevelValue(bytes, name) : undefined;
      const value = this.#computed(node, name, old);
      values.set(name, value);
      isLarge ||= typeof value === "object" && isLargeValue(value);
    }
    // With large values, the result stays decoded, so that it can later be encoded while yielding
    // to the event loop.
    if (isLarge) return withFields(decodeDocumentInterruptibly(bytes), values);
    const elements = new ElementCursor(bytes);
    return buildBsonDocument((writer) => {
      let copied = 4;
      while (values.size > 0 && elements.next()) {
        const { name, nameAt, end } = elements;
        if (!values.has(name)) continue;
        const value = values.get(name);
        values.delete(name);
        writer.elements(bytes, copied, nameAt - 1);
        if (value !== undefined) writer.field(name, value);
        copied = end;
      }
      writer.elements(bytes, copied, bytes.length - 1);
      for (const [name, value] of values) if (value !== undefined) writer.field(name, value);
    });
  }
}
