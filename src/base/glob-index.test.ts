import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { GlobIndex } from "./glob-index.ts";
import { globMatches } from "./glob.ts";

function strings(characters: string, maxLength: number): fc.Arbitrary<string> {
  return fc.array(fc.constantFrom(...characters), { maxLength }).map((all) => all.join(""));
}

test("GlobIndex.matching() finds what globMatches() finds, in the order of adding", () => {
  const patterns = fc.array(strings("aaabb\xe1***?[]^-\\", 7), { minLength: 20, maxLength: 60 });
  const texts = fc.array(strings("aaabb\xe1*[\\", 9), { minLength: 20, maxLength: 30 });
  const property = fc.property(patterns, texts, (given, searched) => {
    const index = new GlobIndex();
    const all = new Set<string>();
    for (const [at, pattern] of given.entries()) {
      const removed = at % 4 === 3 ? given[at >> 1] : undefined;
      for (const each of [index, all]) {
        each.add(pattern);
        if (removed !== undefined) each.delete(removed);
      }
    }
    for (const text of searched) {
      const expected = [...all].filter((pattern) => globMatches(pattern, text));
      assert.deepEqual(index.matching(text), expected);
    }
  });
  fc.assert(property);
});

for (const form of [
  "__keyspace@0__:user#:*",
  "__keyspace@[0-9]__:user#:*",
  "*r#:name",
  "*user#:*",
]) {
  test(`GlobIndex tries few of a thousand patterns like ${form}`, () => {
    const index = new GlobIndex();
    for (let n = 0; n < 1000; n++) index.add(form.replace("#", String(n)));
    const text = "__keyspace@0__:user512:name";
    assert.deepEqual(index.matching(text), [form.replace("#", "512")]);
    const tried = [...index.candidates(text)].length;
    assert.ok(tried < 30, `${tried} patterns were tried`);
  });
}

test("GlobIndex.add() reads only the beginning of a long pattern", (t) => {
  const index = new GlobIndex();
  const reads = t.mock.method(String.prototype, "charCodeAt");
  index.add("a?".repeat(10_000));
  const count = reads.mock.callCount();
  reads.mock.restore();
  assert.ok(count < 2_000, `${count} characters were read`);
  assert.equal(index.matching("ab".repeat(10_000)).length, 1);
});

test("GlobIndex finds a long pattern wherever its beginning ends", () => {
  for (let length = 240; length < 270; length++) {
    const index = new GlobIndex();
    for (let n = 0; n < 100; n++) index.add(`other${n}`);
    const pattern = `${"*".repeat(length)}[^\\]a-]wxyz]\\*b`;
    index.add(pattern);
    assert.deepEqual(index.matching("1*b"), [pattern]);
  }
});

test("searches file many new patterns a part at a time, and find them meanwhile", () => {
  const index = new GlobIndex();
  for (let n = 0; n < 2500; n++) index.add(`user${n}:*`);
  index.add("*:x");
  index.delete("user2400:*");
  const tried = [];
  for (let search = 0; search < 3; search++)
    tried.push(Array.from(index.candidates("other")).length);
  assert.deepEqual(tried, [1500, 500, 0]);
  for (let n = 2500; n < 5000; n++) index.add(`user${n}:*`);
  assert.deepEqual(index.matching("user4999:x"), ["*:x", "user4999:*"]);
  assert.deepEqual(index.matching("user2400:y"), []);
});
