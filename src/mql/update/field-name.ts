/** One component of a dotted path, prepared for lookups in documents and arrays. */
export interface FieldName {
  readonly text: string;
  readonly utf8: Buffer;
  /** The component as an array index, or undefined if it is not numeric. */
  readonly index: number | undefined;
}

const indexes = /^\d{1,15}$/;

export function parseFieldName(text: string): FieldName {
  const index = indexes.test(text) ? Number(text) : undefined;
  return { text, utf8: Buffer.from(text, "utf8"), index };
}
