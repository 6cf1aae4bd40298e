/**
 * Compresses and encrypts the objects of a continuous backup. See docs/design/formats/backup.md.
 *
 *   0   8  "CRNSOBJ1"
 *   8   4  crc32 of all bytes after this field
 *   12  4  length of the header
 *   16  h  header, as JSON: the object's name, the key's salt if it is encrypted, and `about`
 *   ..  n  the content in Brotli; encrypted: a nonce of 12 bytes, AES-256-GCM, a tag of 16 bytes
 *
 * The header is readable without the key, but authenticated with it. The checksum distinguishes
 * damage from a wrong key.
 */
import { createCipheriv, createDecipheriv, scrypt } from "node:crypto";
import { promisify } from "node:util";
import { brotliCompress, brotliDecompress, constants, crc32 } from "node:zlib";
import { CronosError } from "../../../base/errors.ts";
import { isRecord } from "../../../base/is-record.ts";
import { getOrCreate } from "../../../base/maps.ts";
import { tryOrUndefined } from "../../../base/or-undefined.ts";
import { freeBuffer } from "../../../ports/free-buffer.ts";
import type { Random } from "../../../ports/random.ts";

/** The size of a backup's pieces. It bounds the memory, and what a failed upload must repeat. */
export const PIECE_BYTES = 2 * 1024 * 1024;
const magic = Buffer.from("CRNSOBJ1", "latin1");
const HEAD_BYTES = 16;
const NONCE_BYTES = 12;
const TAG_BYTES = 16;
const CIPHER = "aes-256-gcm";
/** Quality 1 is several times as fast as gzip's fastest level, at about the same size. */
const compression = { params: { [constants.BROTLI_PARAM_QUALITY]: 1 } };

/** An object whose checksum is right. */
export interface SealedObject {
  /** The object's URL, for messages. */
  readonly label: string;
  readonly about: unknown;
  readonly salt: string | undefined;
  readonly header: Buffer;
  readonly body: Buffer;
}

export class ObjectCodec {
  readonly #passphrase: string | undefined;
  readonly #random: Random;
  readonly #salt: string | undefined;
  readonly #keysBySalt = new Map<string, Promise<Buffer>>();

  constructor(passphrase: string | undefined, random: Random) {
    this.#passphrase = passphrase;
    this.#random = random;
    if (passphrase !== undefined) this.#salt = Buffer.from(random.bytes(16)).toString("hex");
  }

  get hasKey(): boolean {
    return this.#passphrase !== undefined;
  }

  async seal(name: string, content: Uint8Array, about?: object): Promise<Buffer> {
    const salt = this.#salt;
    const header = Buffer.from(JSON.stringify({ name, salt, about }));
    // With enough room for the output, zlib allocates one buffer.
    const options = { ...compression, chunkSize: content.length + 1024 };
    const compressed = await promisify(brotliCompress)(content, options);
    let body: Uint8Array[] = [compressed];
    if (salt !== undefined) {
      const nonce = this.#random.bytes(NONCE_BYTES);
      const cipher = createCipheriv(CIPHER, await this.#keyOf(salt), nonce).setAAD(header);
      body = [nonce, cipher.update(compressed), cipher.final(), cipher.getAuthTag()];
      freeBuffer(compressed);
    }
    const bytes = Buffer.concat([magic, Buffer.alloc(HEAD_BYTES - magic.length), header, ...body]);
    for (const part of body) freeBuffer(part);
    bytes.writeUInt32LE(header.length, 12);
    bytes.writeUInt32LE(crc32(bytes.subarray(12)), 8);
    return bytes;
  }

  /** Returns the content. Throws INVALID_ARGUMENT if the key does not fit. */
  async open(object: SealedObject, { isFull = false } = {}): Promise<Buffer> {
    // A full piece is decompressed into one buffer, so that it leaves no garbage.
    const chunkSize = isFull ? PIECE_BYTES + 1 : 256 * 1024;
    const compressed = await this.#decrypt(object);
    try {
      return await promisify(brotliDecompress)(compressed, {
        maxOutputLength: PIECE_BYTES,
        chunkSize,
      });
    } catch {
      throw damagedObjectError(object.label, "it cannot be decompressed");
    } finally {
      if (compressed !== object.body) freeBuffer(compressed);
    }
  }

  async #decrypt({ label, salt, header, body }: SealedObject): Promise<Buffer> {
    const refused = (state: string) => new CronosError("INVALID_ARGUMENT", `${label} ${state}`);
    if (this.#passphrase === undefined) {
      if (salt === undefined) return body;
      throw refused("is encrypted: give its backup key");
    }
    // Otherwise anybody who may write to the store could supply the data.
    if (salt === undefined) throw refused("is not encrypted: restore it without a backup key");
    const key = await this.#keyOf(salt);
    const plain = tryOrUndefined(() => {
      const nonce = body.subarray(0, NONCE_BYTES);
      const decipher = createDecipheriv(CIPHER, key, nonce, { authTagLength: TAG_BYTES });
      decipher.setAAD(header).setAuthTag(body.subarray(-TAG_BYTES));
      const bytes = decipher.update(body.subarray(NONCE_BYTES, -TAG_BYTES));
      decipher.final();
      return bytes;
    });
    if (plain === undefined) throw refused("was encrypted with another backup key");
    return plain;
  }

  #keyOf(salt: string): Promise<Buffer> {
    const derive = promisify<string, string, number, Buffer>(scrypt);
    return getOrCreate(this.#keysBySalt, salt, () => derive(this.#passphrase ?? "", salt, 32));
  }
}

/** Checks an object and reads its header. Throws CORRUPTION. */
export function parseObject(bytes: Buffer, name: string, storeUrl: string): SealedObject {
  const label = `${storeUrl}/${name}`;
  if (bytes.length < HEAD_BYTES || !magic.equals(bytes.subarray(0, magic.length)))
    throw damagedObjectError(label, "this version does not know its format");
  if (bytes.readUInt32LE(8) !== crc32(bytes.subarray(12)))
    throw damagedObjectError(label, "its checksum is wrong");
  const end = HEAD_BYTES + bytes.readUInt32LE(12);
  const header = bytes.subarray(HEAD_BYTES, end);
  const fields = tryOrUndefined(() => JSON.parse(String(header)) as unknown);
  const { name: ownName, salt, about } = isRecord(fields) ? fields : {};
  if (ownName !== name || (salt !== undefined && typeof salt !== "string"))
    throw damagedObjectError(label, "its header is that of another object");
  return { label, about, salt, header, body: bytes.subarray(end) };
}

export function damagedObjectError(label: string, problem: string): CronosError {
  const details = { file: label };
  return new CronosError("CORRUPTION", `Object ${label} is damaged: ${problem}`, { details });
}
