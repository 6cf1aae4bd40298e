/**
 * Reads the listeners' certificate and key. An invalid file is an INVALID_ARGUMENT that names the
 * setting, the path and what to do.
 */
import { createPrivateKey, X509Certificate } from "node:crypto";
import type { KeyObject } from "node:crypto";
import { readFileSync, statSync } from "node:fs";
import { createSecureContext } from "node:tls";
import { isError } from "../../base/any-realm.ts";
import { CronosError } from "../../base/errors.ts";
import { normalizeToUtf8 } from "../../base/plain-text.ts";
import type { TlsCredentials } from "../../protocols/tls-detecting-port.ts";
import type { ClientTlsFiles, TlsFiles } from "./server-config.ts";

/**
 * The validated TLS files, and the period (in Unix ms) in which the whole certificate chain is
 * valid.
 */
export interface ValidatedTlsCredentials {
  readonly content: TlsCredentials;
  readonly validFrom: number;
  readonly validTo: number;
}

/**
 * The prefix of the TLS settings: none for the listeners, and "cluster-" for the NATS connection.
 */
type Prefix = "" | "cluster-";

/** A PEM file, and the setting that names it. */
interface PemFile {
  readonly setting: `${Prefix}tls-${"cert" | "key" | "ca"}`;
  readonly path: string;
  readonly text: string;
}

/** Reads and checks the files; a key that does not match the certificate is an error, too. */
export function readTlsCredentials({ cert, key, ca }: TlsFiles): ValidatedTlsCredentials {
  const own = read("tls-cert", cert);
  const chain = certificatesIn(own);
  const keyFile = read("tls-key", key);
  checkPair(chain, privateKeyIn(keyFile), { own, keyFile });
  const content = { cert: Buffer.from(own.text), key: Buffer.from(keyFile.text) };
  checkContext(content, own);
  const validFrom = Math.max(...chain.map((each) => Date.parse(each.validFrom)));
  const validTo = Math.min(...chain.map((each) => Date.parse(each.validTo)));
  if (ca === undefined) return { content, validFrom, validTo };
  const authorities = read("tls-ca", ca);
  certificatesIn(authorities);
  return { content: { ...content, ca: Buffer.from(authorities.text) }, validFrom, validTo };
}

/** Throws INVALID_ARGUMENT unless connections to the cluster can use the files. */
export function checkClientTlsFiles({ ca, cert, key }: ClientTlsFiles): void {
  if (ca !== undefined) certificatesIn(read("cluster-tls-ca", ca));
  if (cert === undefined || key === undefined) return;
  const own = read("cluster-tls-cert", cert);
  const keyFile = read("cluster-tls-key", key);
  checkPair(certificatesIn(own), privateKeyIn(keyFile), { own, keyFile });
  checkContext({ cert: Buffer.from(own.text), key: Buffer.from(keyFile.text) }, own);
}

/**
 * Returns a string that changes whenever the files do: their content, or the error from reading
 * them. Returns undefined for pipes, such as <(command) in a shell, which can be read only once.
 */
export function tlsFilesSnapshot({ cert, key, ca }: TlsFiles): string | undefined {
  const paths = ca === undefined ? [cert, key] : [cert, key, ca];
  try {
    if (!paths.every((path) => statSync(path).isFile())) return undefined;
    return paths.map((path) => readFileSync(path, "latin1")).join("\0");
  } catch (error) {
    return String(error);
  }
}

const systemReasons: Readonly<Record<string, string>> = {
  ENOENT: "there is no such file",
  EACCES: "the server's user has no permission to read it",
  EISDIR: "it is a directory",
};

function read(setting: PemFile["setting"], path: string): PemFile {
  const file = { setting, path };
  const bytes = attempt(file, () => readFileSync(path));
  // Detect DER by its ASN.1 SEQUENCE tag and a long-form length byte, which is not ASCII.
  if (bytes[0] === 0x30 && (bytes[1] ?? 0) >= 0x80) {
    const kind = setting.endsWith("tls-key") ? "pkey" : "x509";
    throw invalid(file, `it is DER: convert it with openssl ${kind} -inform der -in … -out …`);
  }
  // Normalize the text, because OpenSSL needs the BEGIN marker at the very start of a line, and LF
  // or CRLF line endings.
  const text = attempt(file, () => normalizeToUtf8(bytes).toString("latin1"));
  return { ...file, text: text.replaceAll(/\r\n?/g, "\n") };
}

const certificateBlock = /-----BEGIN ((?:X509 |TRUSTED )?CERTIFICATE)-----[^]*?-----END \1-----/g;

function certificatesIn(file: PemFile): readonly X509Certificate[] {
  const blocks = file.text.match(certificateBlock) ?? [];
  if (blocks.length === 0) throw invalid(file, explainMissingPemBlock("CERTIFICATE", file));
  return blocks.map((block) => attempt(file, () => new X509Certificate(block)));
}

function privateKeyIn(file: PemFile): KeyObject {
  const { text } = file;
  if (/BEGIN ENCRYPTED PRIVATE KEY|^Proc-Type: 4,ENCRYPTED/m.test(text)) {
    const remove = "remove it with openssl pkey -in … -out …";
    throw invalid(file, `it needs a passphrase, which the server cannot ask for: ${remove}`);
  }
  const hasKey = /-----END [A-Z ]*PRIVATE KEY-----/.test(text);
  if (!hasKey) throw invalid(file, explainMissingPemBlock("PRIVATE KEY", file));
  return attempt(file, () => createPrivateKey(text));
}

/** Explains why a file does not contain the expected kind of PEM block. */
function explainMissingPemBlock(
  kind: "CERTIFICATE" | "PRIVATE KEY",
  { setting, text }: PemFile,
): string {
  if (text.trim() === "") return "it is empty";
  if (new RegExp(`-----BEGIN [A-Z0-9 ]*${kind}-----`).test(text)) return "it is truncated";
  const other = kind === "CERTIFICATE" ? "PRIVATE KEY" : "CERTIFICATE";
  const isOther = text.includes(`${other}-----`);
  if (isOther && !setting.endsWith("tls-ca")) {
    const has = other.toLowerCase();
    const lacks = kind.toLowerCase();
    return `it has a ${has} and no ${lacks}: are certificate and key swapped?`;
  }
  return `expected PEM, which has a line -----BEGIN ${kind}-----`;
}

function checkPair(
  chain: readonly X509Certificate[],
  key: KeyObject,
  { own, keyFile }: { readonly own: PemFile; readonly keyFile: PemFile },
): void {
  const matchIndex = chain.findIndex((each) => each.checkPrivateKey(key));
  if (matchIndex === 0) return;
  if (matchIndex > 0) throw invalid(own, "the certificate of the key must be the first in it");
  throw invalid(keyFile, `it is not the key of the certificate in ${own.setting} ${own.path}`);
}

/** Throws if the TLS library rejects the content, for example because the key is too short. */
function checkContext(content: TlsCredentials, own: PemFile): void {
  attempt(own, () => createSecureContext(content));
}

function attempt<T>(file: Omit<PemFile, "text">, run: () => T): T {
  try {
    return run();
  } catch (cause) {
    const code = isError(cause) && "code" in cause ? String(cause.code) : "";
    const message = isError(cause) ? cause.message : String(cause);
    throw invalid(file, systemReasons[code] ?? message, cause);
  }
}

function invalid(
  { setting, path }: Omit<PemFile, "text">,
  reason: string,
  cause?: unknown,
): CronosError {
  const text = `Invalid ${setting} ${JSON.stringify(path)}: ${reason}`;
  const details = { field: setting, value: path };
  return new CronosError("INVALID_ARGUMENT", text, { cause, details });
}
