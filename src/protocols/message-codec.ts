/**
 * Converts between protobuf messages and plain objects. int64 values become numbers (exact within
 * ±2^53), and enums become their names. A missing field gets its default value, unless it is marked
 * `optional`.
 */
import type { Type } from "protobufjs/light.js";

export interface MessageCodec {
  serialize(message: object): Buffer;
  /** Decodes a message. Throws if the bytes are not a valid message of this type. */
  deserialize(bytes: Uint8Array): object;
}

const forms = { longs: Number, enums: String, defaults: true, arrays: true, objects: true };

/** Creates a codec for the type that `find` returns. The type is looked up on first use. */
export function createMessageCodec(find: () => Type): MessageCodec {
  let found: Type | undefined;
  const type = (): Type => (found ??= find());
  return {
    serialize(message) {
      // A long response is encoded already: see services/long-list.ts.
      if (Buffer.isBuffer(message)) return message;
      const bytes = type().encode(type().fromObject(message)).finish();
      return Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes);
    },
    deserialize(bytes) {
      return type().toObject(type().decode(bytes), forms);
    },
  };
}
