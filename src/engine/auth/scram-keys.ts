/**
 * Keys of SCRAM-SHA-256 (RFC 5802, RFC 7677), with which MongoDB's clients prove that they know a
 * password without sending it. They cannot be made of a stored password, so they are stored beside
 * it, in the form of PostgreSQL:
 *
 *   SCRAM-SHA-256$iterations:salt$StoredKey:ServerKey   all in base64
 *
 * All passwords of a user have one salt: the server names it before it knows which one is meant.
 */
import { createHmac, hash, pbkdf2 } from "node:crypto";

export const SCRAM_ITERATIONS = 15_000;
const KEY_BYTES = 32;
const SALT_BYTES = 16;
const form =
  /^SCRAM-SHA-256\$15000:([A-Za-z0-9+/=]{24})\$([A-Za-z0-9+/=]{44}):([A-Za-z0-9+/=]{44})$/;

export interface ScramKeys {
  readonly salt: string;
  readonly storedKey: Buffer;
  readonly serverKey: Buffer;
}

/** By the stored password that they belong to. */
export type StoredKeys = Readonly<Record<string, string>>;

/** Characters that RFC 3454 maps to a space (C.1.2), and to nothing (B.1). */
const spaces = /[\u00a0\u1680\u2000-\u200b\u202f\u205f\u3000]/gu;
const nothing =
  /\u00ad|\u034f|\u1806|[\u180b-\u180d]|\u200c|\u200d|\u2060|[\ufe00-\ufe0f]|\ufeff/gu;

/** The password as clients hash it: SASLprep (RFC 4013). Undefined: it is no text. */
function prepared(password: string): string | undefined {
  try {
    const text = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(
      Buffer.from(password, "latin1"),
    );
    return text.replaceAll(spaces, " ").replaceAll(nothing, "").normalize("NFKC");
  } catch {
    return undefined;
  }
}

/** What is stored for a password that no client of MongoDB can send. */
const noKeys = "none";

/** The text to be stored for a password, which is binary. */
export async function makeScramKeys(password: string, salt: string): Promise<string> {
  const text = prepared(password);
  if (text === undefined) return noKeys;
  const salted = await new Promise<Buffer>((resolve, reject) => {
    const saltBytes = Buffer.from(salt, "base64");
    pbkdf2(text, saltBytes, SCRAM_ITERATIONS, KEY_BYTES, "sha256", (error, key) => {
      if (error === null) resolve(key);
      else reject(error);
    });
  });
  const stored = hash("sha256", hmac(salted, "Client Key"), "base64");
  const server = hmac(salted, "Server Key").toString("base64");
  return `SCRAM-SHA-256$${SCRAM_ITERATIONS}:${salt}$${stored}:${server}`;
}

export function readScramKeys(text: string): ScramKeys | undefined {
  const [, salt, stored = "", server = ""] = form.exec(text) ?? [];
  if (salt === undefined) return undefined;
  return {
    salt,
    storedKey: Buffer.from(stored, "base64"),
    serverKey: Buffer.from(server, "base64"),
  };
}

/** A salt for the user; that of the keys it has already, if there are any. */
export function scramSalt(keys: StoredKeys, random: { bytes(count: number): Uint8Array }): string {
  const [known] = Object.values(keys).flatMap((text) => readScramKeys(text)?.salt ?? []);
  return known ?? Buffer.from(random.bytes(SALT_BYTES)).toString("base64");
}

/** A salt for a name without keys: always the same, so that it looks like that of a user. */
export function decoySalt(secret: string, name: string): string {
  return hmac(Buffer.from(secret), name).subarray(0, SALT_BYTES).toString("base64");
}

export function hmac(key: Uint8Array, text: string): Buffer {
  return createHmac("sha256", key).update(text).digest();
}
