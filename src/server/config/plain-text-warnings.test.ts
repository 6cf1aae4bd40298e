import assert from "node:assert/strict";
import { test } from "node:test";
import { plainTextWarnings } from "./plain-text-warnings.ts";
import { readSettings } from "./read-settings.ts";

const http = { "http-addr": "0.0.0.0:80" };
const resp = { "resp-addr": "10.0.0.1:1" };
const password = { requirepass: "secret" };
const tls = { "tls-cert": "cert.pem", "tls-key": "key.pem" };
const insecure = { insecure: "true" };

type Flags = Readonly<Record<string, string>>;

const cases: readonly (readonly [string, Flags, RegExp | undefined])[] = [
  ["loopback", password, undefined],
  ["a public address", { ...http, ...password }, / to --http-addr 0\.0\.0\.0:80: .*cert/],
  ["two of them", { ...http, ...resp, ...password }, /-http-addr 0.*, --resp-addr 10.*:1: /],
  ["nobody's password", { ...http, ...insecure }, undefined],
  ["users of time series", { ...http, ...insecure, "auth-enabled": "true" }, /^Passwords /],
  ["TLS", { ...http, ...resp, ...password, ...tls }, undefined],
  [
    "authorities",
    { ...http, ...resp, ...tls, "tls-ca": "ca" },
    /of .*-http-addr \S* bypass .*-ca .*only$/,
  ],
  ["authorities on loopback", { ...tls, "tls-ca": "ca" }, /of --grpc-addr 127\.0\.0\.1:.*-ca /],
  [
    "authorities for RESP",
    { ...resp, ...tls, "tls-ca": "ca", "http-addr": "off", "grpc-addr": "off" },
    undefined,
  ],
  ["TLS alone", { ...http, ...tls, "tls-ca": "ca", "tls-only": "true" }, undefined],
];
for (const [name, flags, expected] of cases) {
  test(`plainTextWarnings: ${name}`, () => {
    const [warning, ...more] = plainTextWarnings(readSettings({ flags, environment: {} }).values);
    assert.deepEqual(more, []);
    if (expected === undefined) assert.equal(warning, undefined);
    else assert.match(warning ?? "", expected);
  });
}
