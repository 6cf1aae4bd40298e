/**
 * An encoded document or array with pending changes. Only the changes are stored. On encoding, the
 * unchanged byte ranges are copied from the original.
 *
 *   source   the original elements
 *   patches  elements of the source that were replaced, removed or opened
 *   added    new fields in order, or new array elements by index, with gaps filled by null
 */
import { countCpuWork } from "../../base/work-meter.ts";
import { ElementCursor, int32At } from "../../bson/read.ts";
import type { RawValue } from "../../bson/read.ts";
import { bsonTypes } from "../../bson/types.ts";
import { BsonWriter, encodeDocument, encodeValue, buildBsonDocument } from "../../bson/write.ts";
import { LARGE_VALUE_BYTES } from "../large-values.ts";
import { mqlError } from "../mql-error.ts";
import { shouldYieldAfter } from "../pauses.ts";
import type { Pausable } from "../steps.ts";
import type { FieldName } from "./field-name.ts";

/** The maximum size of a stored document, in bytes. */
export const DOCUMENT_BYTES_MAX = 16 * 1024 * 1024;

/** The maximum number of nulls added as padding when an index beyond the end of an array is set. */
const PADDING_MAX = 1_500_000;

/** After this many linear searches, a document builds an index of its fields. */
const SEARCHES_MAX = 16;

/** The `cpuWorkMeter` units for looking up the name of an element in a map. */
const LOOKUP_WORK = 4;

export const nullValue = encodeValue(null);
const emptyDocument = encodeDocument(new Map());

/** The value of an element, or undefined if it was removed. */
export type PatchedValue = RawValue | PatchedDocument | undefined;

export interface PatchEntry {
  readonly name: string;
  /**
   * The element's byte range in the source, starting at its type byte. Both offsets are 0 for an
   * added element.
   */
  readonly start: number;
  readonly end: number;
  readonly part: PatchedValue;
  /** Whether change streams report the whole value instead of the changes inside it. */
  readonly isReportedWhole: boolean;
}

interface MutableEntry extends PatchEntry {
  part: PatchedValue;
  isReportedWhole: boolean;
}

export class PatchedDocument {
  readonly isArray: boolean;
  readonly #bytes: Buffer;
  readonly #at: number;
  /**
   * The patched elements by start offset. The map is created lazily, because most documents have
   * few patches or none.
   */
  #patches: Map<number, MutableEntry> | undefined;
  #added: Map<string, MutableEntry> | undefined;
  #parent: PatchedDocument | undefined;
  #isChanged = false;
  /**
   * The length of the source array once it has been counted, and the length including added
   * elements.
   */
  #sourceLength: number | undefined;
  #addedLength = 0;
  #searches = 0;
  #starts: ReadonlyMap<string, number> | undefined;
  /** The start offsets that locate() has searched for. A missing element has none. */
  #located: ReadonlyMap<string, number | undefined> | undefined;
  /** The output of flush(), and the offset in the source at which it ends. */
  #flushed: { readonly chunks: Buffer[]; bytes: number; end: number } | undefined;

  constructor({ bytes, type, at }: Pick<RawValue, "bytes" | "type" | "at">) {
    this.isArray = type === bsonTypes.array;
    this.#bytes = bytes;
    this.#at = at;
  }

  static of(document: Buffer): PatchedDocument {
    return new PatchedDocument({ bytes: document, type: bsonTypes.document, at: 0 });
  }

  static empty(): PatchedDocument {
    return PatchedDocument.of(emptyDocument);
  }

  get isChanged(): boolean {
    return this.#isChanged;
  }

  /** The number of elements of an array. */
  get length(): number {
    return Math.max(this.#addedLength, this.#countSource());
  }

  #countSource(): number {
    if (this.#sourceLength === undefined) {
      const elements = new ElementCursor(this.#bytes, this.#at);
      let length = 0;
      while (elements.next()) length++;
      this.#sourceLength = length;
    }
    return this.#sourceLength;
  }

  /** Finds a field by name, or an array element by index. */
  find(name: FieldName): PatchEntry | undefined {
    if (this.isArray && name.index === undefined) return undefined;
    const key = this.isArray ? String(name.index) : name.text;
    const added = this.#added?.get(key);
    if (added !== undefined) return added.part === undefined ? undefined : added;
    const elements = this.#search(name, key);
    if (elements !== undefined) return this.#entryAt(elements, key);
    const isPadding = this.isArray && Number(name.index) < this.#addedLength;
    return isPadding ? addedEntry(key, nullValue) : undefined;
  }

  #entryAt(elements: ElementCursor, name: string): PatchEntry | undefined {
    const start = elements.nameAt - 1;
    const patched = this.#patches?.get(start);
    if (patched !== undefined) return patched.part === undefined ? undefined : patched;
    return { name, start, end: elements.end, part: elements.toRawValue(), isReportedWhole: false };
  }

  /** Whether locate() should precede this many calls of find(). */
  shouldLocate(count: number): boolean {
    return count > SEARCHES_MAX && int32At(this.#bytes, this.#at) > LARGE_VALUE_BYTES;
  }

  /** Searches for many names in one pass, so that find() need not index all elements at once. */
  *locate(names: readonly FieldName[]): Pausable<void> {
    const starts = new Map<string, number | undefined>();
    for (const { index, text } of names) starts.set(this.isArray ? String(index) : text, undefined);
    const elements = new ElementCursor(this.#bytes, this.#at);
    for (let index = 0; elements.next(); index++) {
      const key = this.isArray ? String(index) : elements.name;
      if (starts.has(key)) starts.set(key, starts.get(key) ?? elements.nameAt - 1);
      if (shouldYieldAfter(LOOKUP_WORK)) yield;
    }
    this.#located = starts;
  }

  #indexFor(key: string): ReadonlyMap<string, number | undefined> | undefined {
    if (this.#located?.has(key) === true) return this.#located;
    if (this.#starts === undefined && ++this.#searches > SEARCHES_MAX) this.#starts = this.#index();
    return this.#starts;
  }

  #search(name: FieldName, key: string): ElementCursor | undefined {
    const starts = this.#indexFor(key);
    if (starts !== undefined) {
      const start = starts.get(key);
      if (start === undefined) return undefined;
      // Start the cursor 4 bytes before the element, because ElementCursor skips a document's
      // 4-byte length prefix.
      const found = new ElementCursor(this.#bytes, start - 4);
      found.next();
      return found;
    }
    const elements = new ElementCursor(this.#bytes, this.#at);
    const wanted = this.isArray ? Number(name.index) : undefined;
    let isFound = false;
    let count = 0;
    for (; !isFound && elements.next(); count++) {
      isFound = wanted === undefined ? elements.isNamed(name.utf8) : count === wanted;
    }
    countCpuWork(count >> 1);
    return isFound ? elements : undefined;
  }

  #index(): ReadonlyMap<string, number> {
    const starts = new Map<string, number>();
    const elements = new ElementCursor(this.#bytes, this.#at);
    for (let index = 0; elements.next(); index++) {
      const key = this.isArray ? String(index) : elements.name;
      if (!starts.has(key)) starts.set(key, elements.nameAt - 1);
    }
    return starts;
  }

  /** Yields the original elements, ignoring all changes. */
  *entries(): Iterable<PatchEntry & { readonly part: RawValue }> {
    const elements = new ElementCursor(this.#bytes, this.#at);
    for (let index = 0; elements.next(); index++) {
      yield {
        name: this.isArray ? String(index) : elements.name,
        start: elements.nameAt - 1,
        end: elements.end,
        part: elements.toRawValue(),
        isReportedWhole: false,
      };
    }
  }

  /** Replaces the value of an entry returned by find(). An undefined value removes it. */
  replace(entry: PatchEntry, part: PatchedValue): void {
    this.#patch(entry).part = part;
    this.#markChanged();
  }

  /** Opens a nested document or array for changes. */
  open(entry: PatchEntry & { readonly part: RawValue | PatchedDocument }): PatchedDocument {
    if (entry.part instanceof PatchedDocument) return entry.part;
    const opened = new PatchedDocument(entry.part);
    opened.#parent = this;
    this.#patch(entry).part = opened;
    return opened;
  }

  markReportedWhole(entry: PatchEntry): void {
    this.#patch(entry).isReportedWhole = true;
  }

  #patch(entry: PatchEntry): MutableEntry {
    if (entry.start === 0) (this.#added ??= new Map()).set(entry.name, entry);
    else (this.#patches ??= new Map()).set(entry.start, entry);
    return entry;
  }

  /**
   * Adds a field at the end of a document, or an array element at an index. Gaps in an array are
   * filled with null.
   */
  add(name: string, part: RawValue | PatchedDocument): void {
    if (part instanceof PatchedDocument) part.#parent = this;
    if (this.isArray) this.#lengthen(Number(name));
    this.#patch(addedEntry(name, part));
    this.#markChanged();
  }

  /** Adds an element at the end of an array. */
  append(part: RawValue): void {
    this.add(String(this.length), part);
  }

  #lengthen(index: number): void {
    const { length } = this;
    if (index - length > PADDING_MAX) {
      const message = `can't backfill more than ${PADDING_MAX} elements`;
      throw mqlError("CannotBackfillArray", message);
    }
    this.#addedLength = Math.max(length, index + 1);
  }

  #markChanged(): void {
    if (this.#isChanged) return;
    this.#isChanged = true;
    const parent = this.#parent;
    if (parent !== undefined) parent.#markChanged();
  }

  /** The changed elements of the source, in the order in which the update visited them. */
  get patches(): readonly PatchEntry[] {
    return this.#patches === undefined ? none : [...this.#patches.values()].filter(isEffective);
  }

  get added(): readonly PatchEntry[] {
    return this.#added === undefined ? none : [...this.#added.values()].filter(isPresent);
  }

  /**
   * Encodes the document with its changes. Throws BSONObjectTooLarge if it exceeds the size limit.
   */
  encode(): Buffer {
    const bytes = buildBsonDocument((writer) => this.write(writer));
    checkUpdatedSize(bytes.length);
    return bytes;
  }

  /** Forgets an element of the source that was opened but not changed. */
  close({ start }: PatchEntry): void {
    this.#patches?.delete(start);
  }

  /**
   * Encodes the patches so far and forgets them, so that a pass over a long array does not keep an
   * object for each element. Afterwards, only later elements may be used, and `patches` is incomplete.
   */
  flush(): void {
    const writer = new BsonWriter();
    const end = this.#writePatches(writer);
    const flushed = (this.#flushed ??= { chunks: [], bytes: 0, end });
    const chunk = writer.finish().subarray(4, -1);
    flushed.chunks.push(chunk);
    flushed.bytes += chunk.length;
    flushed.end = end;
    checkUpdatedSize(flushed.bytes);
    this.#patches = undefined;
  }

  /** Writes the elements up to the last patch, and returns the offset of the rest of the source. */
  #writePatches(writer: BsonWriter): number {
    const bytes = this.#bytes;
    let from = this.#flushed?.end ?? this.#at + 4;
    const { patches } = this;
    const sorted = patches.length > 1 ? patches.toSorted((a, b) => a.start - b.start) : patches;
    for (const { name, start, end, part } of sorted) {
      writer.elements(bytes, from, start);
      from = end;
      if (part !== undefined) writePart(writer, name, part);
    }
    return from;
  }

  /** Writes all elements. */
  write(writer: BsonWriter): void {
    const bytes = this.#bytes;
    this.#flushed?.chunks.forEach((chunk) => writer.elements(chunk, 0, chunk.length));
    const from = this.#writePatches(writer);
    writer.elements(bytes, from, this.#at + int32At(bytes, this.#at) - 1);
    const added = this.#added;
    if (added === undefined) return;
    if (!this.isArray) {
      for (const { name, part } of this.added) writePart(writer, name, part as RawValue);
      return;
    }
    for (let index = this.#countSource(); index < this.#addedLength; index++) {
      const name = String(index);
      writePart(writer, name, added.get(name)?.part ?? nullValue);
    }
  }
}

function addedEntry(name: string, part: RawValue | PatchedDocument): PatchEntry {
  return { name, start: 0, end: 0, part, isReportedWhole: false };
}

const none: readonly PatchEntry[] = [];

function isPresent({ part }: PatchEntry): boolean {
  return part !== undefined;
}

function isEffective({ part }: PatchEntry): boolean {
  return !(part instanceof PatchedDocument) || part.isChanged;
}

function writePart(writer: BsonWriter, name: string, part: RawValue | PatchedDocument): void {
  if (part instanceof PatchedDocument) {
    if (part.isArray) writer.beginArray(name);
    else writer.beginDocument(name);
    part.write(writer);
    writer.end();
  } else {
    writer.rawField(name, part);
  }
  checkUpdatedSize(writer.length);
}

/** Encodes a patched document or array as a RawValue. */
export function encodePatchedValue(part: PatchedDocument): RawValue {
  const bytes = buildBsonDocument((writer) => writePart(writer, "", part));
  return { bytes, type: bytes[4] as number, at: 6, end: bytes.length - 1 };
}

export function checkUpdatedSize(bytes: number): void {
  if (bytes <= DOCUMENT_BYTES_MAX) return;
  const message = `Resulting document after update is larger than ${DOCUMENT_BYTES_MAX}`;
  throw mqlError("BSONObjectTooLarge", message);
}
