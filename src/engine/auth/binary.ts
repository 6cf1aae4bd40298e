/**
 * ACL rules match bytes, so names are converted to binary strings: one character per UTF-8 byte.
 */

export function toBinaryString(text: string): string {
  return Buffer.from(text, "utf8").toString("latin1");
}

/** Decodes a binary string for use in a message. This is the inverse of toBinaryString(). */
export function fromBinaryString(name: string): string {
  return Buffer.from(name, "latin1").toString("utf8");
}
