import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { isCronosError } from "../../base/errors.ts";
import { resolveS3Location } from "./s3-location.ts";
import { parseListing } from "./s3-xml.ts";

const text = fc.string({ unit: fc.constantFrom(..."ab&<>;#'\"/é \t", "&amp;", "<Key>", "😀") });
const named: Record<string, string> = { "&": "&amp;", "<": "&lt;", ">": "&#x3E;", '"': "&#34;" };

test("parseListing() returns the keys of a whole listing, and nothing for a cut one", () => {
  const property = fc.property(fc.array(text), fc.nat(), (keys, cut) => {
    const items = keys.map((key) => {
      return `<Contents><Key>${key.replaceAll(/[&<>"]/g, (it) => named[it] ?? it)}</Key></Contents>`;
    });
    const xml = `<ListBucketResult><KeyCount>1</KeyCount>${items.join("")}</ListBucketResult>`;
    assert.deepEqual(parseListing(xml), { keys, isTruncated: false });
    assert.equal(parseListing(xml.slice(0, cut % xml.length)), undefined);
  });
  fc.assert(property);
});

test("parseListing() accepts any entity", () => {
  const entity = fc.stringMatching(/^#?x?[\dA-Fg]{0,9}$/);
  const property = fc.property(entity, (name) => {
    assert.equal(parseListing(`<Key>&${name};</Key></ListBucketResult>`)?.keys.length, 1);
  });
  fc.assert(property);
});

test("resolveS3Location() refuses a URL, or keeps it within the endpoint", () => {
  const options = { endpoint: "http://h", accessKeyId: "a", secretAccessKey: "b" };
  const rest = fc.string({ unit: fc.constantFrom(..."ab./?#@:\\%\n\ud800") });
  const property = fc.property(rest, (path) => {
    try {
      const { bucketUrl } = resolveS3Location(`s3://${path}`, options, {});
      assert.match(new URL(bucketUrl).href, /^http:\/\/h\/[ab][ab.]+\/$/);
    } catch (error) {
      if (!isCronosError(error, "INVALID_ARGUMENT")) throw error;
    }
  });
  fc.assert(property);
});
