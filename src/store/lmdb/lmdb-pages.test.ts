import assert from "node:assert/strict";
import { closeSync, mkdtempSync, openSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { refersToMissingPage } from "./lmdb-pages.ts";

const pageBytes = 256;
const branch = 1;
const leaf = 2;

/** Builds a branch node that points to a child page. */
function child(page: number): Buffer {
  const node = Buffer.alloc(8);
  node.writeUIntLE(page, 0, 6);
  return node;
}

/** Builds a leaf node whose value is either in overflow pages or a database with the given root. */
function valueAt(kind: "pages" | "database", page: bigint, count = 1n): Buffer {
  const node = Buffer.alloc(8 + 48);
  node.writeUInt16LE(kind === "pages" ? 1 : 2, 4);
  node.writeBigUInt64LE(page, kind === "pages" ? 8 : 48);
  if (kind === "pages") node.writeBigUInt64LE(count, 24);
  return node;
}

function pageOf(flags: number, ...nodes: readonly Buffer[]): Buffer {
  const page = Buffer.alloc(pageBytes);
  page.writeUInt16LE(flags, 18);
  page.writeUInt16LE(nodes.length * 2, 20);
  let end = pageBytes;
  for (const [at, node] of nodes.entries()) {
    end -= node.length;
    node.copy(page, end);
    page.writeUInt16LE(end - 24, 24 + at * 2);
  }
  return page;
}

const empty = 0xffff_ffff_ffff_ffffn;
type Case = readonly [what: string, pages: Buffer[], root: bigint, missing: boolean];
const cases: readonly Case[] = [
  ["an empty tree", [], empty, false],
  ["a root behind the end", [pageOf(leaf)], 1n, true],
  ["leaves that are there", [pageOf(branch, child(1)), pageOf(leaf)], 0n, false],
  ["a leaf behind the end", [pageOf(branch, child(1), child(2)), pageOf(leaf)], 0n, true],
  ["a large value that is there", [pageOf(leaf, valueAt("pages", 1n)), pageOf(0)], 0n, false],
  ["a large value that is cut", [pageOf(leaf, valueAt("pages", 1n, 2n)), pageOf(0)], 0n, true],
  ["a database that is empty", [pageOf(leaf, valueAt("database", empty))], 0n, false],
  ["a database behind the end", [pageOf(leaf, valueAt("database", 7n))], 0n, true],
  ["a tree that leads back to itself", [pageOf(branch, child(0))], 0n, false],
];

for (const [what, pages, root, missing] of cases) {
  test(`refersToMissingPage() of ${what}: ${missing}`, (t) => {
    const directory = mkdtempSync(join(tmpdir(), "cronosdb-pages-"));
    const path = join(directory, "pages");
    writeFileSync(path, Buffer.concat(pages));
    const descriptor = openSync(path, "r");
    t.after(() => {
      closeSync(descriptor);
      rmSync(directory, { recursive: true });
    });
    const file = { descriptor, pageBytes, pages: pages.length };
    assert.equal(refersToMissingPage(file, root), missing);
  });
}
