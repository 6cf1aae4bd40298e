/**
 * Builds the change stream description of a pipeline update by comparing the old and new document
 * field by field. If the diff of a document or nested value is not smaller than its new form, it is
 * reported as replaced instead.
 *
 * Sizes are computed as for MongoDB's oplog entries, so that the same updates get a description.
 */
import { ElementCursor, readValue } from "../../bson/read.ts";
import type { RawValue } from "../../bson/read.ts";
import { bsonTypes } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import { UpdateDescriptionPath } from "./described-path.ts";
import type { PathSegments } from "./described-path.ts";
import { areIdentical } from "./modifier.ts";
import type { UpdateDescription } from "./update.ts";

/** The size of an oplog entry's envelope around the diff. */
const ENTRY_BYTES = 15;
const DOCUMENT_BYTES = 5;
/**
 * The overhead of a diff section: a type byte, a one-letter name with its terminator, and an empty
 * document.
 */
const SECTION_BYTES = 3 + DOCUMENT_BYTES;
/** The overhead of a field: its type byte and the terminator of its name. */
const FIELD_BYTES = 2;
/** The size of the marker of an array diff, and of the field for an array's new length. */
const ARRAY_BYTES = 4;
const RESIZE_BYTES = 7;

/** Returns undefined if the update should be reported as a replacement. */
export function describeDifference(before: Buffer, after: Buffer): UpdateDescription | undefined {
  const difference = new Difference({ size: ENTRY_BYTES });
  const end = { type: bsonTypes.document, at: 0 };
  const wasDescribed = compareDocuments(
    { ...end, bytes: before, end: before.length },
    { ...end, bytes: after, end: after.length },
    difference,
  );
  if (!wasDescribed) return undefined;
  const updatedFields = new Map<string, BsonValue>();
  const removedFields: string[] = [];
  const truncatedArrays: { readonly field: string; readonly newSize: number }[] = [];
  const ambiguousPaths = new Map<string, PathSegments>();
  const reportDifference = (inner: Difference, path?: UpdateDescriptionPath): void => {
    const { newSize, isArray } = inner;
    const pathOf = (name: string): UpdateDescriptionPath =>
      new UpdateDescriptionPath(path, name, isArray);
    if (newSize !== undefined && path !== undefined) {
      truncatedArrays.push({ field: path.report(ambiguousPaths), newSize });
    }
    for (const [name, value] of [...inner.updated, ...inner.inserted]) {
      updatedFields.set(pathOf(name).report(ambiguousPaths), readValue(value));
    }
    for (const name of inner.removed) removedFields.push(pathOf(name).report(ambiguousPaths));
    for (const [name, child] of inner.children) reportDifference(child, pathOf(name));
  };
  reportDifference(difference);
  const description = { updatedFields, removedFields, truncatedArrays };
  return ambiguousPaths.size === 0 ? description : { ...description, ambiguousPaths };
}

class Difference {
  readonly updated = new Map<string, RawValue>();
  readonly inserted = new Map<string, RawValue>();
  readonly removed = new Set<string>();
  readonly children = new Map<string, Difference>();
  /** The new length of an array that was truncated. */
  newSize: number | undefined;
  readonly isArray: boolean;
  /** The size of the diff in bytes, excluding removals and truncation. */
  #size: number;

  constructor({ isArray = false, size = 0 } = {}) {
    this.isArray = isArray;
    this.#size = size + DOCUMENT_BYTES + (isArray ? ARRAY_BYTES : 0);
  }

  get size(): number {
    let size = this.#size + (this.newSize === undefined ? 0 : RESIZE_BYTES);
    if (this.removed.size > 0) size += SECTION_BYTES;
    for (const name of this.removed) size += FIELD_BYTES + name.length + 1;
    return size;
  }

  put(fields: Map<string, RawValue>, name: string, value: RawValue): void {
    if (this.isArray) this.#size += 1;
    else if (fields.size === 0) this.#size += SECTION_BYTES;
    fields.set(name, value);
    this.#size += FIELD_BYTES + name.length + value.end - value.at;
  }

  putChild(name: string, child: Difference): void {
    this.children.set(name, child);
    this.#size += FIELD_BYTES + 1 + name.length + child.size;
  }
}

/**
 * Records the differences between two documents. Returns whether the diff is smaller than the new
 * document.
 */
function compareDocuments(before: RawValue, after: RawValue, difference: Difference): boolean {
  const old = new ElementCursor(before.bytes, before.at);
  const current = elementsAt(after);
  let hasOld = old.next();
  let hasCurrent = current.next();
  while (hasOld && hasCurrent) {
    const { name } = old;
    if (name === current.name) {
      compareFields(name, { before: old, after: current }, difference);
      hasCurrent = current.next();
    } else {
      // The field was removed or moved. A moved field is turned into an insertion below.
      difference.removed.add(name);
    }
    hasOld = old.next();
  }
  for (; hasOld; hasOld = old.next()) difference.removed.add(old.name);
  for (; hasCurrent; hasCurrent = current.next()) {
    difference.put(difference.inserted, current.name, current.toRawValue());
    difference.removed.delete(current.name);
  }
  return difference.size < after.end - after.at;
}

function elementsAt({ bytes, at }: RawValue): ElementCursor {
  return new ElementCursor(bytes, at);
}

function compareArrays(before: RawValue, after: RawValue, difference: Difference): boolean {
  const old = elementsAt(before);
  const current = elementsAt(after);
  let hasOld = old.next();
  let index = 0;
  for (; current.next(); index++) {
    const name = String(index);
    if (hasOld) compareFields(name, { before: old, after: current }, difference);
    else difference.put(difference.updated, name, current.toRawValue());
    hasOld = hasOld && old.next();
  }
  if (hasOld) difference.newSize = index;
  return difference.size < after.end - after.at;
}

function compareFields(
  name: string,
  { before, after }: { readonly before: ElementCursor; readonly after: ElementCursor },
  difference: Difference,
): void {
  if (areIdentical(before, after)) return;
  const isArray = before.type === bsonTypes.array;
  if (before.type === after.type && (isArray || before.type === bsonTypes.document)) {
    const inner = new Difference({ isArray });
    const compare = isArray ? compareArrays : compareDocuments;
    if (compare(before, after, inner)) {
      difference.putChild(name, inner);
      return;
    }
  }
  difference.put(difference.updated, name, after.toRawValue());
}
