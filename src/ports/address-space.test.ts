import assert from "node:assert/strict";
import { test } from "node:test";
import { readAddressSpace, parseAddressSpace } from "./address-space.ts";

const limits = (soft: string) => `Limit      Soft Limit   Hard Limit   Units
Max file locks            unlimited            unlimited            locks
Max address space         ${soft}            unlimited            bytes
`;
const status = "Name:\tnode\nVmPeak:\t  900 kB\nVmSize:\t  800 kB\n";
const stat = `7 (a) b) S ${"0 ".repeat(24)}${2 ** 39} 0 0`;

test("parseAddressSpace() takes the lower of ulimit and the top of the address space", () => {
  const used = 819_200;
  assert.deepEqual(parseAddressSpace({ limits: limits("4096"), status, stat }), {
    limit: 4096,
    isAdjustable: true,
    used,
  });
  assert.deepEqual(parseAddressSpace({ limits: limits("unlimited"), status, stat }), {
    limit: 2 ** 39,
    isAdjustable: false,
    used,
  });
  assert.equal(parseAddressSpace({ limits: "", status: "", stat: "" }).limit, Infinity);
});

test("readAddressSpace() reports free address space in this process", () => {
  const { limit, used } = readAddressSpace();
  assert.ok(limit > used);
});
