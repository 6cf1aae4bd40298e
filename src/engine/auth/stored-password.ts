/**
 * The storage format of passwords. A password is stored as the scrypt hash of its SHA-256, so that
 * rules can also refer to it by SHA-256 (#hash, !hash), as in Redis.
 *
 *   $scrypt$ln=14,r=8,p=1$salt$hash   salt and hash, 16 and 32 bytes, in base64 without padding
 *
 * Earlier versions stored the plain SHA-256 in hexadecimal. A user's passwords normally share one
 * salt, so a single scrypt run checks a password against all of them.
 */
import { scrypt } from "node:crypto";

const SALT_BYTES = 16;
const HASH_BYTES = 32;
/** These scrypt parameters cost about 30 ms of CPU time and 16 MB of memory. */
const cost = { N: 2 ** 14, r: 8, p: 1 };
const head = "$scrypt$ln=14,r=8,p=1$";
const form = /^\$scrypt\$ln=14,r=8,p=1\$([A-Za-z0-9+/]{22})\$[A-Za-z0-9+/]{43}$/;

/** Returns true if the text is in the scrypt format rather than a plain SHA-256. */
export function isStoredPassword(text: string): boolean {
  return form.test(text);
}

/** Returns the salt of a stored password, or undefined for a plain SHA-256. */
export function saltOf(stored: string): string | undefined {
  return form.exec(stored)?.[1];
}

export function newSalt(random: { bytes(count: number): Uint8Array }): string {
  return base64(random.bytes(SALT_BYTES));
}

/** Computes the stored form of a password from its hexadecimal SHA-256, on the thread pool. */
export function deriveStoredPassword(sha256: string, salt: string): Promise<string> {
  return new Promise((resolve, reject) => {
    scrypt(sha256, Buffer.from(salt, "base64"), HASH_BYTES, cost, (error, hash) => {
      if (error === null) resolve(`${head}${salt}$${base64(hash)}`);
      else reject(error);
    });
  });
}

function base64(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("base64").replace(/=+$/, "");
}
