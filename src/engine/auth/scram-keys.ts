/**
 * SCRAM-SHA-256 keys (RFC 5802, RFC 7677), which let MongoDB clients prove that they know a
 * password without sending it. The keys cannot be derived from the stored password hash, so they
 * are stored next to it, in PostgreSQL's format:
 *
 *   SCRAM-SHA-256$iterations:salt$StoredKey:ServerKey   all in base64
 *
 * All passwords of a user share one salt, because the server sends the salt before it knows which
 * password the client will use.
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

/** Maps each stored password hash to its encoded SCRAM keys. */
export type StoredScramKeys = Readonly<Record<string, string>>;

/** Characters that RFC 3454 maps to a space (C.1.2), and to nothing (B.1). */
const spaces = /[\u00a0\u1680\u2000-\u200b\u202f\u205f\u3000]/gu;
const nothing =
  /\u00ad|\u034f|\u1806|[\u180b-\u180d]|\u200c|\u200d|\u2060|[\ufe00-\ufe0f]|\ufeff/gu;

/**
 * Normalizes a password with SASLprep (RFC 4013), as clients do. Returns undefined if it is not
 * valid UTF-8.
 */
function saslPrep(password: string): string | undefined {
  try {
    const text = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(
      Buffer.from(password, "latin1"),
    );
    return text.replaceAll(spaces, " ").replaceAll(nothing, "").normalize("NFKC");
  } catch {
    return undefined;
  }
}

/** The placeholder stored for a password that no MongoDB client can send. */
const noKeys = "none";

/** Derives and encodes the SCRAM keys for a password given as a binary string. */
export async function makeScramKeys(password: string, salt: string): Promise<string> {
  const text = saslPrep(password);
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

export function parseScramKeys(text: string): ScramKeys | undefined {
  const [, salt, stored = "", server = ""] = form.exec(text) ?? [];
  if (salt === undefined) return undefined;
  return {
    salt,
    storedKey: Buffer.from(stored, "base64"),
    serverKey: Buffer.from(server, "base64"),
  };
}

/** Returns the salt of the user's existing keys, or a new random salt if there are none. */
export function existingOrNewScramSalt(
  keys: StoredScramKeys,
  random: { bytes(count: number): Uint8Array },
): string {
  const [known] = Object.values(keys).flatMap((text) => parseScramKeys(text)?.salt ?? []);
  return known ?? Buffer.from(random.bytes(SALT_BYTES)).toString("base64");
}

/** Returns a stable fake salt for a name without keys, so that it looks like an existing user. */
export function decoySalt(secret: string, name: string): string {
  return hmac(Buffer.from(secret), name).subarray(0, SALT_BYTES).toString("base64");
}

export function hmac(key: Uint8Array, text: string): Buffer {
  return createHmac("sha256", key).update(text).digest();
}
