/** Permission rules match bytes, so names are "binary" text in them: one character per byte. */

export function binary(text: string): string {
  return Buffer.from(text, "utf8").toString("latin1");
}

/** The inverse of binary(), for messages. */
export function shownName(name: string): string {
  return Buffer.from(name, "latin1").toString("utf8");
}
