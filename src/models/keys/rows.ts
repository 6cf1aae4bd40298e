/**
 * Defines the rows that store Redis keys in namespaces. Every row key starts with "K" and the
 * number of its kind. These numbers never change.
 *
 *   kind        row key after "K" + kind                     value
 *   0  count    namespace u32                                u48 keys, u48 keys that expire
 *   1  header   namespace u32, key                           header, including a string's value
 *   2  field    namespace u32, key (escaped, ended), field   one field of a hash
 *   3  expiry   expiry u48, namespace u32, key               empty; an index for background expiry
 *   4  element  namespace u32, id, type-specific suffix      see collection.ts
 *   5  hidden   namespace u32, id                            empty; see hidden-collections.ts
 *
 *   header   0   1   type (header.ts); bit 7: the key is long; bit 6: a hash with an id
 *            1   6   expiry, Unix ms; 0 = none
 *            7       long key only: u32 length, key
 *            …       string: its bytes; hash: u32 count of fields;
 *                    collection, or hash with an id: u48 count of elements, id of 12 bytes,
 *                    the state of its type
 *   field    0   1   bit 7: the field's name is long
 *            1       long name only: u32 length, name
 *            …       value
 *
 * Integers are big-endian in row keys and little-endian in values. A key or field name that is too
 * long for a row key is replaced there by its first bytes and its SHA-256. The result has exactly
 * SHORTENED_NAME_BYTES bytes, so it cannot collide with a short name.
 */
import type { Key } from "../../base/key.ts";
import {
  joinKey,
  keyAfterPrefix,
  encodeKeyBytes,
  encodeKeyU32,
  encodeKeyU48,
  encodeKeyU8,
  readKeyU32,
  readKeyU48,
} from "../../base/key.ts";
import { sha256 } from "../../base/sha256.ts";

const kind = (number: number): Key => `K${encodeKeyU8(number)}`;
export const keyCountPrefix: Key = kind(0);
export const keyCountPrefixEnd: Key = kind(1);
export const headerRowPrefix: Key = kind(1);
export const fieldRowPrefix: Key = kind(2);
export const expiryPrefix: Key = kind(3);
export const expiryPrefixEnd: Key = kind(4);
export const elementRowPrefix: Key = kind(4);
export const hiddenMarkerPrefix: Key = kind(5);
/** The row key prefix of each kind of row. */
export const rowPrefixByKind = {
  count: keyCountPrefix,
  header: headerRowPrefix,
  field: fieldRowPrefix,
  expiry: expiryPrefix,
  element: elementRowPrefix,
  hidden: hiddenMarkerPrefix,
} as const;
/** The prefix of all rows of the keys model. */
export const keysModelPrefix: Key = "K";
export const keysModelPrefixEnd = keyAfterPrefix(keysModelPrefix);

/**
 * The length to which long key and field names are shortened in row keys. Shorter names are
 * unchanged.
 */
export const SHORTENED_NAME_BYTES = 900;
const HASH_BYTES = 32;

/** The keyspace of one namespace: its prefixes, built once. */
export class Keyspace {
  readonly namespaceId: number;
  readonly countKey: Key;
  readonly headers: Key;
  readonly headersEnd: Key;
  readonly fields: Key;
  readonly fieldsEnd: Key;
  readonly elements: Key;
  readonly elementsEnd: Key;
  readonly #namespace: Key;
  /** Caches the last result of header(), because a write needs the same row key several times. */
  #lastKey: Key = "";
  #lastHeader: Key;

  constructor(namespaceId: number) {
    this.namespaceId = namespaceId;
    this.#namespace = encodeKeyU32(namespaceId);
    this.countKey = keyCountPrefix + this.#namespace;
    this.headers = headerRowPrefix + this.#namespace;
    this.#lastHeader = this.headers;
    this.headersEnd = keyAfterPrefix(this.headers) as Key;
    this.fields = fieldRowPrefix + this.#namespace;
    this.fieldsEnd = keyAfterPrefix(this.fields) as Key;
    this.elements = elementRowPrefix + this.#namespace;
    this.elementsEnd = keyAfterPrefix(this.elements) as Key;
  }

  /**
   * The row ranges that hold the namespace's keys, in order. Count and expiry rows are not
   * included.
   */
  get ranges(): readonly { readonly start: Key; readonly end: Key }[] {
    return [
      { start: this.headers, end: this.headersEnd },
      { start: this.fields, end: this.fieldsEnd },
      { start: this.elements, end: this.elementsEnd },
    ];
  }

  /** Returns the row key of a key's header. */
  header(key: Key): Key {
    const tail = shortenLongName(key);
    if (tail !== this.#lastKey) {
      this.#lastKey = tail;
      this.#lastHeader = joinKey(this.headers, tail);
    }
    return this.#lastHeader;
  }

  /** Returns the row key prefix of a hash's fields. */
  hashFields(key: Key): Key {
    return this.fields + encodeKeyBytes(shortenLongName(key));
  }

  /** Returns the row key of a key's entry in the expiry index. */
  expiry(key: Key, at: number): Key {
    return expiryPrefix + encodeKeyU48(at) + this.#namespace + shortenLongName(key);
  }
}

/** Decodes the row key of an expiry row. `tail` is the key's name, shortened if it is long. */
export function decodeExpiryRowKey(row: Key): { at: number; namespaceId: number; tail: Key } {
  return { at: readKeyU48(row, 2), namespaceId: readKeyU32(row, 8), tail: row.slice(12) };
}

/**
 * Returns a key or field name for use in a row key. A long name becomes its first bytes and its
 * hash.
 */
export function shortenLongName(text: Key): Key {
  if (text.length < SHORTENED_NAME_BYTES) return text;
  return text.slice(0, SHORTENED_NAME_BYTES - HASH_BYTES) + sha256(text);
}

/** Returns whether a key or field name must be shortened in row keys. */
export function needsNameShortening(text: Key): boolean {
  return text.length >= SHORTENED_NAME_BYTES;
}
