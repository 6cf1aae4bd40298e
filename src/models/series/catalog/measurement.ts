/**
 * A measurement: its number, its fields and their types. All of it is in memory.
 *
 * A field whose type differs between shard groups (shard-groups.ts), or was changed, is several
 * fields of one name here, a *form* for each type. In storage they are as separate as fields of
 * different names. Where a point has several forms of a field, it was given the newest one last.
 */
import { assert } from "../../../base/assert.ts";
import type { FieldType } from "../columns/field-type.ts";

/** What people say about a measurement or a field. */
export interface Description {
  readonly unit?: string;
  readonly description?: string;
}

export interface Field extends Description {
  /** Number within the measurement. */
  readonly id: number;
  readonly name: string;
  readonly type: FieldType;
  /** Whether every shard group that has it says so; not of fields from before there were groups. */
  readonly isGrouped?: boolean;
  /** Whether the field has this type at all times: it was set, and older forms are read as it. */
  readonly isSet?: boolean;
  /** It has no name for users any more; its id stays taken. */
  readonly isDropped?: boolean;
}

/** A change of all points that has begun. It is continued after a restart. */
export type PendingChange =
  | { readonly kind: "drop field"; readonly fieldIds: readonly number[] }
  | ({ readonly kind: "rename value" } & ValueRename);

export interface ValueRename {
  readonly tag: string;
  readonly from: string;
  /** "": the tag is removed. */
  readonly to: string;
}

/** Changed by the catalog only; the same object for as long as the measurement exists. */
export class Measurement {
  readonly id: number;
  readonly databaseId: number;
  /** Changed by a rename. */
  name: string;
  about: Description;
  pending: PendingChange | undefined;
  #hasDropped = false;
  readonly #byId: Field[] = [];
  /** The newest form of each. */
  readonly #byName = new Map<string, Field>();
  /** All forms of fields that have several, the newest first. */
  readonly #forms = new Map<string, readonly Field[]>();

  constructor(place: { id: number; databaseId: number; name: string }, about: Description) {
    this.id = place.id;
    this.databaseId = place.databaseId;
    this.name = place.name;
    this.about = about;
  }

  /** In the order in which they were made: a field's place is its id. */
  get fields(): readonly Field[] {
    return this.#byId;
  }

  /** Its newest form. */
  field(name: string): Field | undefined {
    return this.#byName.get(name);
  }

  /** All forms of a field, the newest first. */
  formsOf(name: string): readonly Field[] {
    const only = this.#byName.get(name);
    return this.#forms.get(name) ?? (only === undefined ? [] : [only]);
  }

  /** The newest form of each field, in the order in which they were made. */
  get newestFields(): readonly Field[] {
    if (this.#forms.size === 0 && !this.#hasDropped) return this.#byId;
    return this.#byId.filter((field) => this.#byName.get(field.name) === field);
  }

  /** For the catalog: a new field, or one that was described or dropped. */
  setField(field: Field): void {
    assert(field.id <= this.#byId.length, "Field ids must be dense");
    this.#byId[field.id] = field;
    if (field.isDropped === true) {
      this.#hasDropped = true;
      const left = this.formsOf(field.name).filter(({ id }) => id !== field.id);
      return this.#setForms(field.name, left);
    }
    const newest = this.#byName.get(field.name);
    const isOnly = newest?.id === field.id && !this.#forms.has(field.name);
    if (newest === undefined || isOnly) {
      this.#byName.set(field.name, field);
      return;
    }
    const others = this.formsOf(field.name).filter(({ id }) => id !== field.id);
    this.#setForms(
      field.name,
      [field, ...others].toSorted((a, b) => b.id - a.id),
    );
  }

  /** For the catalog: gives a field another name, which no other field has. */
  renameField(name: string, newName: string): void {
    const forms = this.formsOf(name);
    this.#setForms(name, []);
    for (const form of forms) this.setField({ ...form, name: newName });
  }

  /** For the catalog: takes the newest field back. */
  dropNewestField(): void {
    const field = this.#byId.pop();
    if (field === undefined) return;
    this.#setForms(
      field.name,
      this.formsOf(field.name).filter(({ id }) => id !== field.id),
    );
  }

  #setForms(name: string, forms: readonly Field[]): void {
    const [newest] = forms;
    if (newest === undefined) this.#byName.delete(name);
    else this.#byName.set(name, newest);
    if (forms.length > 1) this.#forms.set(name, forms);
    else this.#forms.delete(name);
  }
}
