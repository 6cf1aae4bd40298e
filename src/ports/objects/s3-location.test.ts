import assert from "node:assert/strict";
import { test } from "node:test";
import { resolveS3Location } from "./s3-location.ts";

const keys = { AWS_ACCESS_KEY_ID: "id", AWS_SECRET_ACCESS_KEY: "secret\n" };

const addresses: [url: string, environment: object, bucketUrl: string, prefix: string][] = [
  ["s3://b-1", {}, "https://b-1.s3.us-east-1.amazonaws.com/", ""],
  [
    "S3://b-1//a/b/",
    { AWS_REGION: "eu-west-1" },
    "https://b-1.s3.eu-west-1.amazonaws.com/",
    "a/b/",
  ],
  ["s3://a.b/c", { AWS_DEFAULT_REGION: "x" }, "https://s3.x.amazonaws.com/a.b/", "c/"],
  ["s3://bb/c", { AWS_ENDPOINT_URL: "http://h:9000/" }, "http://h:9000/bb/", "c/"],
  [
    "s3://bb",
    { AWS_ENDPOINT_URL: "x", AWS_ENDPOINT_URL_S3: "https://h/s3" },
    "https://h/s3/bb/",
    "",
  ],
  ["s3://bb", { AWS_ENDPOINT_URL: "https://bb.s3.example.com" }, "https://bb.s3.example.com/", ""],
  ["s3://minio", { AWS_ENDPOINT_URL: "http://minio.local" }, "http://minio.local/minio/", ""],
];

for (const [url, environment, ...expected] of addresses) {
  test(`resolveS3Location() finds ${url} with ${JSON.stringify(environment)}`, () => {
    const { bucketUrl, prefix } = resolveS3Location(url, {}, { ...keys, ...environment });
    assert.deepEqual([bucketUrl, prefix], expected);
  });
}

test("resolveS3Location() prefers options, and keeps a token with its own key", () => {
  const environment = { ...keys, AWS_SESSION_TOKEN: "token" };
  const credentialsOf = (options: object) => {
    const location = resolveS3Location("s3://bb", options, environment);
    return [location.accessKeyId, location.secretAccessKey, location.sessionToken];
  };
  assert.deepEqual(credentialsOf({ accessKeyId: "" }), ["id", "secret", "token"]);
  assert.deepEqual(credentialsOf({ accessKeyId: "a", secretAccessKey: "b" }), [
    "a",
    "b",
    undefined,
  ]);
});

const mistakes: [url: string, environment: object, message: RegExp][] = [
  ["s3://", keys, /Invalid backup URL "s3:\/\/": expected s3:\/\/bucket/],
  ["s3:/bucket", keys, /Invalid backup URL/],
  ["s3://bb/a/../c", keys, /Invalid backup URL/],
  ["s3://id:secret@bb/a", keys, /"s3:\/\/id:\[REDACTED\]@bb\/a"/],
  ["s3://bb", {}, /credentials of s3:\/\/bb are missing: set AWS_ACCESS_KEY_ID/],
  ["s3://bb", { ...keys, AWS_ACCESS_KEY_ID: "a\nb" }, /not printable ASCII/],
  [
    "s3://bb",
    { ...keys, AWS_ENDPOINT_URL: "localhost:9000" },
    /Invalid S3 endpoint "localhost:9000"/,
  ],
  ["s3://bb", { ...keys, AWS_REGION: "a.b/" }, /Invalid S3 region "a.b\/"/],
];

for (const [url, environment, message] of mistakes) {
  test(`resolveS3Location() refuses ${url}: ${message.source}`, () => {
    const expected = { code: "INVALID_ARGUMENT", message };
    assert.throws(() => resolveS3Location(url, {}, { ...environment }), expected);
  });
}
