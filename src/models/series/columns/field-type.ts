/** The types of field values and their stored codes. */

/** The code of each type. These numbers are stored and must never change. */
export const fieldTypeCodes = { float: 1, integer: 2, string: 3, boolean: 4, unsigned: 5 } as const;

export type FieldType = (typeof fieldTypeCodes)[keyof typeof fieldTypeCodes];

/** The user-visible type names, in the order of their codes. */
export const fieldTypeNames = ["float", "integer", "string", "boolean", "unsigned"] as const;

export type FieldTypeName = (typeof fieldTypeNames)[number];

const byStrength: readonly FieldType[] = [
  fieldTypeCodes.float,
  fieldTypeCodes.integer,
  fieldTypeCodes.unsigned,
  fieldTypeCodes.string,
  fieldTypeCodes.boolean,
];

/** Returns the type that takes precedence when a field has several, as in InfluxDB 1.x. */
export function highestPrecedenceType(types: readonly FieldType[]): FieldType {
  return byStrength.find((type) => types.includes(type)) as FieldType;
}

export function fieldTypeName(type: FieldType): FieldTypeName {
  return fieldTypeNames[type - 1] as FieldTypeName;
}

export function isFieldType(type: number): type is FieldType {
  return type >= fieldTypeCodes.float && type <= fieldTypeCodes.unsigned;
}

export function isNumberType(type: FieldType): type is NumberType {
  return (
    type === fieldTypeCodes.float ||
    type === fieldTypeCodes.integer ||
    type === fieldTypeCodes.unsigned
  );
}

type NumberType = (typeof fieldTypeCodes)["float" | "integer" | "unsigned"];
