import assert from "node:assert/strict";
import { createPrivateKey, X509Certificate } from "node:crypto";
import { test } from "node:test";
import { CertificateAuthority, writePemFiles } from "../../../test/support/certificates.ts";
import { readTlsCredentials } from "./read-tls.ts";

const authority = new CertificateAuthority();
const own = authority.issue();
const other = authority.issue();
const asDer = new X509Certificate(own.cert).raw;
const secretKey = createPrivateKey(own.key).export({
  type: "pkcs8",
  format: "pem",
  cipher: "aes-256-cbc",
  passphrase: "secret",
});
const keyAsDer = createPrivateKey(own.key).export({ type: "pkcs8", format: "der" });
const windows = (text: string): Buffer => {
  return Buffer.from(`\ufeff${text.replaceAll("\n", "\r\n")}`);
};

type Files = Partial<Record<"cert" | "key" | "ca", string | Buffer>>;

const taken: readonly (readonly [string, Files])[] = [
  ["a certificate and its key", {}],
  ["a chain", { cert: own.cert + authority.cert }],
  ["both in one file", { cert: own.cert + own.key, key: own.key + own.cert }],
  ["files of Windows, with a mark", { cert: windows(own.cert), key: windows(own.key) }],
  ["line ends of old Macs", { cert: own.cert.replaceAll("\n", "\r") }],
  ["UTF-16", { cert: Buffer.from(`\ufeff${own.cert}`, "utf16le") }],
  ["authorities after a text", { ca: `Ours\n${authority.cert}` }],
];
for (const [name, files] of taken) {
  test(`readTlsCredentials() accepts ${name}`, (t) => {
    const { content, validTo } = readTlsCredentials(writePemFiles(t, { ...own, ...files }));
    assert.ok(new X509Certificate(content.cert).checkPrivateKey(createPrivateKey(content.key)));
    assert.equal(content.ca === undefined, files.ca === undefined);
    assert.equal(validTo, Date.parse(new X509Certificate(own.cert).validTo));
  });
}

const refused: readonly (readonly [string, Files, RegExp])[] = [
  ["DER", { cert: asDer }, /^Invalid tls-cert ".*cert\.pem": it is DER: .*x509 -inform der/],
  ["a key in DER", { key: keyAsDer }, /^Invalid tls-key ".*key\.pem": it is DER: .*pkey -inform/],
  ["swapped files", { cert: own.key, key: own.cert }, /^Invalid tls-cert .*swapped\?$/],
  ["a certificate as key", { key: own.cert }, /^Invalid tls-key .*swapped\?$/],
  ["a key with a passphrase", { key: secretKey }, /^Invalid tls-key .*needs a passphrase/],
  ["the key of another", { key: other.key }, /^Invalid tls-key .*not the key of .*cert\.pem$/],
  ["a chain that ends with it", { cert: authority.cert + own.cert }, /^Invalid tls-cert .*first/],
  ["half a certificate", { cert: own.cert.slice(0, 300) }, /^Invalid tls-cert .*it is truncated$/],
  ["half a key", { key: own.key.slice(0, 100) }, /^Invalid tls-key .*it is truncated$/],
  ["a damaged one", { cert: own.cert.replace(/^M.*/m, "MIIB") }, /^Invalid tls-cert ".*": ./],
  ["an empty file", { cert: "" }, /^Invalid tls-cert .*it is empty$/],
  ["another text", { key: "secret" }, /^Invalid tls-key .*-----BEGIN PRIVATE KEY-----$/],
  ["authorities that are none", { ca: own.key }, /^Invalid tls-ca .*BEGIN CERTIFICATE-----$/],
];
for (const [name, files, message] of refused) {
  test(`readTlsCredentials() refuses ${name}`, (t) => {
    const paths = writePemFiles(t, { ...own, ...files });
    assert.throws(() => readTlsCredentials(paths), { code: "INVALID_ARGUMENT", message });
  });
}

test("readTlsCredentials() reports a missing file and a directory", (t) => {
  const paths = writePemFiles(t, own);
  const isMissing = { message: 'Invalid tls-key "/nowhere/key.pem": there is no such file' };
  assert.throws(() => readTlsCredentials({ ...paths, key: "/nowhere/key.pem" }), isMissing);
  const isFolder = { message: 'Invalid tls-ca "/": it is a directory' };
  assert.throws(() => readTlsCredentials({ ...paths, ca: "/" }), isFolder);
});
