/**
 * Reads the key of a NATS user from a creds file or an nkey file. Errors name the setting and the
 * path, never the content.
 */
import { readFileSync, statSync } from "node:fs";
import { crc16 } from "../../base/crc16.ts";
import { CronosError } from "../../base/errors.ts";
import type { NatsCredentials } from "../../log/jetstream/connect-nats.ts";

export interface CredentialsFile {
  readonly setting: "cluster-creds" | "cluster-nkey";
  readonly path: string;
}

const seedLine = /^\s*(SU[A-Z2-7]{56})\s*$/m;
const jwtLine = /^\s*(eyJ[\w-]+\.[\w-]+\.[\w-]+)\s*$/m;
const base32 = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";

/**
 * Returns a function that rereads the file on each call. While the file is being replaced, or if it
 * is a pipe, the function returns the last valid content. Throws INVALID_ARGUMENT if the first read
 * fails.
 */
export function createCredentialsReader(file: CredentialsFile): () => NatsCredentials {
  let last = read(file);
  return () => {
    try {
      if (statSync(file.path).isFile()) last = read(file);
    } catch {
      // Keep the last valid content. If it has expired, the NATS servers reject it, which is
      // logged.
    }
    return last;
  };
}

function read(file: CredentialsFile): NatsCredentials {
  const text = readText(file);
  const seed = seedLine.exec(text)?.[1];
  if (seed === undefined) throw invalid(file, "expected a line with a user's seed, SU…");
  if (!hasChecksum(seed)) throw invalid(file, "the seed in it is damaged");
  const jwt = jwtLine.exec(text)?.[1];
  if (file.setting === "cluster-nkey") {
    if (jwt === undefined) return { seed };
    throw invalid(file, "it is a creds file: name it with --cluster-creds");
  }
  if (jwt === undefined) throw invalid(file, "it has no JWT: name a seed with --cluster-nkey");
  return { seed, jwt };
}

function readText(file: CredentialsFile): string {
  try {
    return readFileSync(file.path, "utf8");
  } catch (error) {
    throw invalid(file, `it cannot be read (${(error as NodeJS.ErrnoException).code})`);
  }
}

/**
 * Verifies a seed, which is 34 bytes and their CRC-16 in base 32. Given an invalid seed, the NATS
 * client would just close the connection.
 */
function hasChecksum(seed: string): boolean {
  const bits = Array.from(seed, (letter) => base32.indexOf(letter).toString(2).padStart(5, "0"));
  const octets = bits.join("").match(/.{8}/g) ?? [];
  const bytes = Buffer.from(octets.map((octet) => Number.parseInt(octet, 2)));
  return crc16(bytes.subarray(0, -2)) === bytes.readUInt16LE(bytes.length - 2);
}

function invalid({ setting, path }: CredentialsFile, reason: string): CronosError {
  const text = `Invalid ${setting} ${JSON.stringify(path)}: ${reason}`;
  return new CronosError("INVALID_ARGUMENT", text, { details: { field: setting, value: path } });
}
