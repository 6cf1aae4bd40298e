/**
 * An in-process certificate authority that issues test certificates with any validity period.
 *
 *   certificate = SEQUENCE { to be signed, algorithm, signature }, as in RFC 5280
 */
import { createHash, generateKeyPairSync, sign } from "node:crypto";
import type { KeyObject } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { isIP } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";

/** A certificate and its private key, in PEM format. */
export interface IssuedCertificate {
  readonly cert: string;
  readonly key: string;
}

export interface CertificateOptions {
  /** The host names and IP addresses for which the certificate is valid. */
  readonly hosts?: readonly string[];
  /** The validity period, in Unix milliseconds. The default is one year from yesterday. */
  readonly from?: number;
  readonly to?: number;
}

const day = 86_400_000;
const sequence = 0x30;
const yes = Buffer.of(1, 1, 0xff);
const objectId = {
  ecdsa: "2a8648ce3d040302",
  name: "550403",
  basic: "551d13",
  hosts: "551d11",
  keyId: "551d0e",
  issuerKeyId: "551d23",
  usage: "551d0f",
};

export class CertificateAuthority {
  readonly #name: string;
  readonly #keys = generateKeyPairSync("ec", { namedCurve: "P-256" });
  /** The self-signed certificate of the authority. */
  readonly cert: string;

  constructor(name = "Test authority") {
    this.#name = name;
    this.cert = this.#certify(name, this.#keys.publicKey, { isAuthority: true });
  }

  issue(options: CertificateOptions = {}): IssuedCertificate {
    const { publicKey, privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
    const key = privateKey.export({ type: "pkcs8", format: "pem" }).toString();
    return { cert: this.#certify("localhost", publicKey, options), key };
  }

  #certify(
    subject: string,
    publicKey: KeyObject,
    options: CertificateOptions & { readonly isAuthority?: boolean },
  ): string {
    const { from = Date.now() - day, to = from + 366 * day } = options;
    const { hosts = ["localhost", "127.0.0.1"], isAuthority = false } = options;
    const algorithm = der(sequence, der(6, hex(objectId.ecdsa)));
    const subjectKey = publicKey.export({ type: "spki", format: "der" });
    const serial = createHash("sha256").update(subjectKey).update(String(to)).digest();
    const issuerKey = this.#keys.publicKey.export({ type: "spki", format: "der" });
    const issuerKeyId = createHash("sha1").update(issuerKey).digest();
    // Python 3.13 verifies strictly: it requires the key identifiers and the authority's key usage.
    const extensions = isAuthority
      ? [
          extension(objectId.basic, der(sequence, yes), yes),
          extension(objectId.usage, der(3, Buffer.of(2, 0x04))),
          extension(objectId.keyId, der(4, issuerKeyId)),
        ]
      : [
          extension(objectId.hosts, der(sequence, ...hosts.map(hostName))),
          extension(objectId.issuerKeyId, der(sequence, der(0x80, issuerKeyId))),
        ];
    const body = der(
      sequence,
      der(0xa0, der(2, Buffer.of(2))),
      der(2, Buffer.of(1), serial.subarray(0, 8)),
      algorithm,
      nameOf(this.#name),
      der(sequence, timeOf(from), timeOf(to)),
      nameOf(subject),
      subjectKey,
      der(0xa3, der(sequence, ...extensions)),
    );
    const signature = sign("sha256", body, this.#keys.privateKey);
    const whole = der(sequence, body, algorithm, der(3, Buffer.of(0), signature));
    const lines = whole.toString("base64").match(/.{1,64}/g) ?? [];
    return ["-----BEGIN CERTIFICATE-----", ...lines, "-----END CERTIFICATE-----", ""].join("\n");
  }
}

/** Encodes a DER value: its type, length and content. */
function der(type: number, ...parts: readonly Buffer[]): Buffer {
  const content = Buffer.concat(parts);
  const { length } = content;
  if (length < 128) return Buffer.concat([Buffer.of(type, length), content]);
  // Use the shortest encoding of the length, because Go rejects any other.
  if (length < 256) return Buffer.concat([Buffer.of(type, 0x81, length), content]);
  return Buffer.concat([Buffer.of(type, 0x82, length >> 8, length & 0xff), content]);
}

function hex(text: string): Buffer {
  return Buffer.from(text, "hex");
}

function nameOf(text: string): Buffer {
  const pair = der(sequence, der(6, hex(objectId.name)), der(12, Buffer.from(text)));
  return der(sequence, der(0x31, pair));
}

/** Encodes a time as a GeneralizedTime, such as "20261222214000Z". */
function timeOf(at: number): Buffer {
  const digits = new Date(at).toISOString().replaceAll(/\.\d+|\D/g, "");
  return der(24, Buffer.from(`${digits}Z`));
}

function hostName(host: string): Buffer {
  if (isIP(host) === 4) return der(0x87, Buffer.from(host.split(".").map(Number)));
  if (host === "::1") return der(0x87, hex("1".padStart(32, "0")));
  return der(0x82, Buffer.from(host));
}

function extension(id: string, value: Buffer, ...critical: readonly Buffer[]): Buffer {
  return der(sequence, der(6, hex(id)), ...critical, der(4, value));
}

/** Writes PEM files to a directory that is removed after the test, and returns their paths. */
export function writePemFiles<Files extends object>(
  t: TestContext,
  files: Files,
): { readonly [Name in keyof Files]: string } {
  const directory = mkdtempSync(join(tmpdir(), "cronosdb-tls-"));
  t.after(() => rmSync(directory, { recursive: true, force: true }));
  const contents = Object.entries(files as Readonly<Record<string, string | Buffer>>);
  const paths = contents.map(([name, content]) => {
    const path = join(directory, `${name}.pem`);
    writeFileSync(path, content);
    return [name, path];
  });
  return Object.fromEntries(paths) as { readonly [Name in keyof Files]: string };
}
