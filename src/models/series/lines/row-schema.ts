/**
 * The shape of a row is its ordered list of fields and their types. A client's rows have very few
 * distinct shapes, so each row stores only a shape number and its values.
 */
import { fieldTypeCodes } from "../columns/field-type.ts";
import type { FieldType } from "../columns/field-type.ts";
import type { WriteBatch } from "./write-batch.ts";

export class RowSchema {
  readonly number: number;
  readonly measurementId: number;
  readonly fieldIds: Uint16Array;
  readonly types: Uint8Array;
  /** Whether all fields are floats or booleans. Strings and integers may be stored out of line. */
  readonly isPlain: boolean;
  #sortedIds: readonly number[] | undefined;

  constructor(number: number, row: RowSchemaFields) {
    this.number = number;
    this.measurementId = row.measurementId;
    this.fieldIds = row.fieldIds;
    this.types = row.types;
    this.isPlain = row.types.every((type) => {
      return type === fieldTypeCodes.float || type === fieldTypeCodes.boolean;
    });
  }

  /** The distinct field ids in ascending order. */
  get sortedIds(): readonly number[] {
    return (this.#sortedIds ??= [...new Set(this.fieldIds)].sort((a, b) => a - b));
  }

  get size(): number {
    return this.fieldIds.length;
  }

  /** Returns the index of a field among a row's values, or -1 if the shape lacks the field. */
  indexOfField(fieldId: number): number {
    // If a row has a field twice, the later value wins.
    return this.fieldIds.lastIndexOf(fieldId);
  }

  typeAt(fieldIndex: number): FieldType {
    return this.types[fieldIndex] as FieldType;
  }
}

export interface RowSchemaFields {
  readonly measurementId: number;
  readonly fieldIds: Uint16Array;
  readonly types: Uint8Array;
}

/** Interns shapes and numbers them from 0. */
export class RowSchemaInterner {
  readonly all: RowSchema[] = [];
  readonly #byHash = new Map<number, RowSchema[]>();
  #last: RowSchema | undefined;

  /** Returns the shape of a row of the batch, adding it if it is new. */
  of(batch: WriteBatch, row: number): RowSchema {
    const last = this.#last;
    if (last !== undefined && isShapeOf(last, batch, row)) return last;
    const hash = hashOf(batch, row);
    let known = this.#byHash.get(hash);
    if (known === undefined) this.#byHash.set(hash, (known = []));
    const shape = known.find((each) => isShapeOf(each, batch, row)) ?? this.#add(batch, row, known);
    this.#last = shape;
    return shape;
  }

  #add(batch: WriteBatch, row: number, known: RowSchema[]): RowSchema {
    const start = batch.fieldStart[row] as number;
    const end = batch.fieldStart[row + 1] as number;
    const shape = new RowSchema(this.all.length, {
      measurementId: batch.measurementIds[row] as number,
      fieldIds: batch.fieldIds.slice(start, end),
      types: batch.fieldTypes.slice(start, end),
    });
    this.all.push(shape);
    known.push(shape);
    return shape;
  }
}

function isShapeOf(shape: RowSchema, batch: WriteBatch, row: number): boolean {
  const { fieldIds, types } = shape;
  const start = batch.fieldStart[row] as number;
  const count = (batch.fieldStart[row + 1] as number) - start;
  if (count !== fieldIds.length || shape.measurementId !== batch.measurementIds[row]) return false;
  const { fieldIds: ids, fieldTypes } = batch;
  for (let i = 0; i < count; i++) {
    if (ids[start + i] !== fieldIds[i] || fieldTypes[start + i] !== types[i]) return false;
  }
  return true;
}

function hashOf(batch: WriteBatch, row: number): number {
  const end = batch.fieldStart[row + 1] as number;
  let hash = batch.measurementIds[row] as number;
  for (let i = batch.fieldStart[row] as number; i < end; i++) {
    const field = ((batch.fieldIds[i] as number) << 3) | (batch.fieldTypes[i] as number);
    hash = Math.imul(hash ^ field, 0x01000193);
  }
  return hash;
}
