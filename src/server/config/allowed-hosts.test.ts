import assert from "node:assert/strict";
import { test } from "node:test";
import { seeds } from "../../../test/support/torture.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import { findAllowedHost, parseAllowedHosts } from "./allowed-hosts.ts";

test("a host is allowed by its name, a wildcard and its port", () => {
  const cases = [
    ["off", "https://a.example", false],
    ["A.example", "https://a.EXAMPLE:8443/x", true],
    ["a.example", "https://a.example.b.example", false],
    ["a.example", "https://a.example@b.example", false],
    ["b.example, a.example:443", "https://a.example", true],
    ["a.example:443", "http://a.example", false],
    ["*.a.example", "https://x.y.a.example", true],
    ["*.a.example", "https://xa.example", false],
    ["*.a.example", "https://a.example", false],
    ["bücher.example", "https://xn--bcher-kva.example", true],
    ["[::1]:81", "http://[0:0::1]:81", true],
    ["*", "https://a.example:1", true],
    ["*:443", "https://a.example:1", false],
  ] as const;
  for (const [text, url, isAllowed] of cases) {
    const hosts = parseAllowedHosts(text) ?? assert.fail(text);
    assert.equal(findAllowedHost(hosts, new URL(url)) !== undefined, isAllowed, `${text} ${url}`);
  }
});

test("an invalid host list is rejected", () => {
  const texts = ["", "a,", "https://a.example", "a.example/x", "a:0", "a:70000", "*a", "a.*", "*."];
  for (const text of texts) assert.equal(parseAllowedHosts(text), undefined, text);
});

test("only a literal * allows every host", () => {
  const parts = ["a", ".", ":", "1", "[", "]", ",", " ", "%2a", "%", "＊", "\\", "@", "ü"];
  for (const seed of seeds(5000)) {
    const random = new SeededRandom(seed);
    const picked = Array.from({ length: random.below(7) }, () => parts[random.below(parts.length)]);
    const hosts = parseAllowedHosts(picked.join("")) ?? [];
    assert.equal(
      findAllowedHost(hosts, new URL("https://other.example")),
      undefined,
      `seed ${seed}`,
    );
  }
});
