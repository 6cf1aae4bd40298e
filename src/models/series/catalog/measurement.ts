/**
 * The in-memory description of a measurement: its id, its fields and their types.
 *
 * A field whose type differs between shard groups (shard-groups.ts), or was changed, is represented
 * by several fields with the same name: one *variant* (or form) per type. Storage treats variants
 * like unrelated fields. If a point has values in several variants of a field, the value in the
 * newest variant was written last.
 */
import { assert } from "../../../base/assert.ts";
import type { FieldType } from "../columns/field-type.ts";

/** User-supplied documentation of a measurement or a field. */
export interface UnitAndDescription {
  readonly unit?: string;
  readonly description?: string;
}

export interface Field extends UnitAndDescription {
  /** The field's id, which is unique within its measurement. */
  readonly id: number;
  readonly name: string;
  readonly type: FieldType;
  /**
   * Whether every shard group containing the field lists it. Fields that predate groups lack this.
   */
  readonly isGrouped?: boolean;
  /**
   * Whether the type was set explicitly. Values written with earlier types are then converted to
   * this type on read.
   */
  readonly isSet?: boolean;
  /** Whether the field was dropped. A dropped field is hidden, and its id is not reused. */
  readonly isDropped?: boolean;
}

/** A change to all points of a measurement that is in progress. It resumes after a restart. */
export type PendingMeasurementChange =
  | { readonly kind: "drop field"; readonly fieldIds: readonly number[] }
  | ({ readonly kind: "rename value" } & TagValueRename);

export interface TagValueRename {
  readonly tag: string;
  readonly from: string;
  /** The new tag value, or "" to remove the tag. */
  readonly to: string;
}

/** A measurement keeps the same object for its whole lifetime. Only the catalog modifies it. */
export class Measurement {
  readonly id: number;
  readonly databaseId: number;
  /** The current name, which a rename changes in place. */
  name: string;
  about: UnitAndDescription;
  pending: PendingMeasurementChange | undefined;
  #hasDropped = false;
  readonly #byId: Field[] = [];
  /** The newest type variant of each field, keyed by name. */
  readonly #byName = new Map<string, Field>();
  /** The type variants, newest first, of each field that has more than one. */
  readonly #variants = new Map<string, readonly Field[]>();

  constructor(
    identity: { id: number; databaseId: number; name: string },
    about: UnitAndDescription,
  ) {
    this.id = identity.id;
    this.databaseId = identity.databaseId;
    this.name = identity.name;
    this.about = about;
  }

  /** All fields in creation order. A field's index is its id. */
  get fields(): readonly Field[] {
    return this.#byId;
  }

  /** Returns the newest type variant of the named field. */
  field(name: string): Field | undefined {
    return this.#byName.get(name);
  }

  /** Returns all type variants of a field, newest first. */
  variantsOf(name: string): readonly Field[] {
    const only = this.#byName.get(name);
    return this.#variants.get(name) ?? (only === undefined ? [] : [only]);
  }

  /** The newest type variant of each field, in creation order. */
  get newestFields(): readonly Field[] {
    if (this.#variants.size === 0 && !this.#hasDropped) return this.#byId;
    return this.#byId.filter((field) => this.#byName.get(field.name) === field);
  }

  /** Adds a field, or replaces the field with the same id. Only the catalog calls this. */
  setField(field: Field): void {
    assert(field.id <= this.#byId.length, "Field ids must be dense");
    this.#byId[field.id] = field;
    if (field.isDropped === true) {
      this.#hasDropped = true;
      const left = this.variantsOf(field.name).filter(({ id }) => id !== field.id);
      return this.#setVariants(field.name, left);
    }
    const newest = this.#byName.get(field.name);
    const isOnly = newest?.id === field.id && !this.#variants.has(field.name);
    if (newest === undefined || isOnly) {
      this.#byName.set(field.name, field);
      return;
    }
    const others = this.variantsOf(field.name).filter(({ id }) => id !== field.id);
    this.#setVariants(
      field.name,
      [field, ...others].toSorted((a, b) => b.id - a.id),
    );
  }

  /** Renames a field. The new name must be unused. Only the catalog calls this. */
  renameField(name: string, newName: string): void {
    const forms = this.variantsOf(name);
    this.#setVariants(name, []);
    for (const form of forms) this.setField({ ...form, name: newName });
  }

  /** Removes the most recently added field, so that the catalog can undo its creation. */
  dropNewestField(): void {
    const field = this.#byId.pop();
    if (field === undefined) return;
    this.#setVariants(
      field.name,
      this.variantsOf(field.name).filter(({ id }) => id !== field.id),
    );
  }

  #setVariants(name: string, forms: readonly Field[]): void {
    const [newest] = forms;
    if (newest === undefined) this.#byName.delete(name);
    else this.#byName.set(name, newest);
    if (forms.length > 1) this.#variants.set(name, forms);
    else this.#variants.delete(name);
  }
}
