/** The values at a path of a document, as distinct lists them: those of arrays one by one. */
import { Elements, findElement, readValue } from "../bson/read.ts";
import type { RawValue } from "../bson/read.ts";
import { bsonTypes, isArray } from "../bson/types.ts";
import type { BsonValue } from "../bson/types.ts";

export function valuesAt(document: Buffer, path: string): readonly BsonValue[] {
  return wholeValuesAt(document, path).flatMap((value) => (isArray(value) ? value : [value]));
}

/** The same, with the arrays as they are. */
export function wholeValuesAt(document: Buffer, path: string): readonly BsonValue[] {
  const names = path.split(".").map((name) => Buffer.from(name, "utf8"));
  const values: BsonValue[] = [];
  follow({ bytes: document, type: bsonTypes.document, at: 0, end: document.length }, names, values);
  return values;
}

function follow(value: RawValue, names: readonly Buffer[], values: BsonValue[]): void {
  const [name, ...rest] = names;
  if (name === undefined) {
    values.push(readValue(value));
    return;
  }
  if (value.type === bsonTypes.array) {
    const element = findElement(value.bytes, value.at, name);
    if (element !== undefined) follow(element.keep(), rest, values);
    for (const each of elementsOf(value)) {
      if (each.type === bsonTypes.document) follow(each, names, values);
    }
    return;
  }
  if (value.type !== bsonTypes.document) return;
  const field = findElement(value.bytes, value.at, name);
  if (field !== undefined) follow(field.keep(), rest, values);
}

export function elementsOf(array: RawValue): RawValue[] {
  const values: RawValue[] = [];
  const elements = new Elements(array.bytes, array.at);
  while (elements.next()) values.push(elements.keep());
  return values;
}
